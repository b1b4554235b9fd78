/**
 * Alters the bytes of a backup, one at a time, and checks that each altered backup is rejected. A torture run
 * alters every byte. Other runs alter a sample that includes bytes of every part.
 *
 * Verifying a whole backup ten thousand times would take a quarter of an hour, mostly for instances of the
 * proof that have not changed. So this file runs the steps of `verify` (info, reopen, complete, challenge)
 * separately, and repeats only those that the altered byte affects. It also verifies the whole altered file
 * for the first and last byte of some parts, and for one header byte in 32.
 */
import assert from 'node:assert/strict';
import { bytesToBigint, equalBytes, toHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { statementOf } from '#src/mpc/backup/backup.js';
import { type Backup, parseBackup } from '#src/mpc/backup/backup-file.js';
import {
  type Ciphertext,
  challenge,
  complete,
  cover,
  cutOf,
  type FirstMessage,
  infoHash,
  reopen,
  seedAt,
  verify,
} from '#src/mpc/backup/pve.js';
import { POINT_BYTES } from '#src/mpc/crypto/curve/curve.js';
import { either } from '../torture.js';

/** The number of instances in the proof. It is the same for every backup to a single recovery key. */
const INSTANCES = cutOf('rsa-oaep').instances;

/** A part of the file, with a function that checks whether the backup is rejected if this part is altered. */
interface Part {
  readonly name: string;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly refused: (altered: Uint8Array) => boolean;
}

/** The parts that only the proof protects: seeds, and c and z of every row. */
function proofParts(file: Uint8Array, backup: Backup): Part[] {
  const { ciphertext } = backup;
  const { salt, closed, seeds, rows } = ciphertext;
  const statement = statementOf(backup.subject, backup.recipient);
  const info = infoHash(statement, salt);
  const message = complete(statement, ciphertext, reopen(statement, info, ciphertext))!;
  const differs = (altered: FirstMessage) => challenge(info, altered).some((j, index) => j !== closed[index]);
  assert.equal(differs(message), false, 'unaltered, it verifies');

  const nodes = cover(closed);
  const withSeeds = (bytes: Uint8Array): boolean => {
    const index = nodes.findIndex((_, k) => !equalBytes(seedAt(seeds, k), seedAt(bytes, k)));
    // Reopen only the instances below the altered seed. All others count as closed.
    const others = range(INSTANCES).filter((j) => !isBelow(nodes[index]!, j));
    const reopened = reopen(statement, info, { closed: others, seeds: seedAt(bytes, index) });
    return differs(withInstances(reopened, message, others, statement.recipient.ciphertextBytes));
  };
  const withRow = (index: number, row: Ciphertext['rows'][number]): boolean =>
    row.z >= statement.curve.q ||
    differs(complete(statement, { closed: [closed[index]!], rows: [row] }, message)!);

  const at = (bytes: Uint8Array): number => Buffer.from(file).indexOf(bytes);
  return [
    { name: 'seeds', offset: at(seeds), bytes: seeds, refused: withSeeds },
    ...rows.flatMap(({ c, z }, index): Part[] => {
      const zBytes = statement.curve.scalarBytes(z);
      return [
        { name: `c ${index}`, offset: at(c), bytes: c, refused: (bytes) => withRow(index, { c: bytes, z }) },
        {
          name: `z ${index}`,
          offset: at(zBytes),
          bytes: zBytes,
          refused: (bytes) => withRow(index, { c, z: bytesToBigint(bytes) }),
        },
      ];
    }),
  ];
}

const range = (length: number): number[] => Array.from({ length }, (_, k) => k);

/** Whether node v of the seed tree is the leaf of instance j, or an ancestor of that leaf. */
function isBelow(v: number, j: number): boolean {
  let node = INSTANCES + j;
  while (node > v) node >>= 1;
  return node === v;
}

/** Copies the instances `which` from `source` into `message`, and returns `message`. */
function withInstances(
  message: FirstMessage,
  source: FirstMessage,
  which: readonly number[],
  ciphertextBytes: number,
): FirstMessage {
  const copy = (from: Uint8Array, to: Uint8Array, size: number, j: number) =>
    to.set(from.subarray(size * j, size * (j + 1)), size * j);
  for (const j of which) {
    copy(source.R, message.R, POINT_BYTES, j);
    copy(source.c, message.c, ciphertextBytes, j);
  }
  return message;
}

const flipped = (bytes: Uint8Array, i: number): Uint8Array => bytes.with(i, bytes[i]! ^ (1 << (i % 8)));

const isRefusal = (error: unknown): boolean => error instanceof MpcError && error.code === 'BACKUP';

function readUnlessRefused(file: Uint8Array): Backup | undefined {
  try {
    return parseBackup(file);
  } catch (error) {
    if (isRefusal(error)) return undefined;
    throw error;
  }
}

/** Alters byte `i`, and asserts that the whole file then fails to parse or to verify. */
function assertFileRefused(file: Uint8Array, i: number): void {
  const backup = readUnlessRefused(flipped(file, i));
  if (backup === undefined) return;
  const statement = statementOf(backup.subject, backup.recipient);
  assert.equal(verify(statement, backup.ciphertext), false, `byte ${i}`);
}

/** Parts for which the whole altered file is verified, with their first and last byte altered. */
const FULLY_VERIFIED_PARTS = new Set(either(['z 29'], ['seeds', 'c 0', 'z 0', 'c 29', 'z 29']));

/**
 * The distance between two altered bytes. It is less than 32, so every point and scalar is hit. It is odd, so
 * every bit position gets flipped.
 */
export const STRIDE = either(29, 1);

/**
 * Flips one bit at a time, in every {@link STRIDE}-th byte of `file`. Throws if an altered file is accepted.
 * Returns the number of bytes that it has altered.
 */
export function flipBytes(file: Uint8Array): number {
  const backup = parseBackup(file);
  const covered = new Uint8Array(file.length);
  for (const { name, offset, bytes, refused } of proofParts(file, backup)) {
    assert.ok(offset > 0, name);
    for (let i = 0; i < bytes.length; i++) {
      if ((offset + i) % STRIDE !== 0) continue;
      assert.ok(refused(flipped(bytes, i)), `${name}, byte ${i}`);
      covered[offset + i] = 1;
    }
    if (!FULLY_VERIFIED_PARTS.has(name)) continue;
    assertFileRefused(file, offset);
    assertFileRefused(file, offset + bytes.length - 1);
  }
  for (let i = 0; i < file.length; i += STRIDE) {
    if (covered[i] === 0) flipHeaderByte(file, backup, i);
    covered[i] = 1;
  }
  return covered.reduce((sum, one) => sum + one, 0);
}

/**
 * Alters a byte of the statement, the salt, the set T of closed instances, or the CBOR structure. Checks that
 * the file then fails to parse, that `info` changes, or that T changes and verification fails.
 */
function flipHeaderByte(file: Uint8Array, original: Backup, i: number): void {
  const altered = readUnlessRefused(flipped(file, i));
  if (altered === undefined) return;
  const infoOf = (backup: Backup) =>
    toHex(infoHash(statementOf(backup.subject, backup.recipient), backup.ciphertext.salt));
  const sameInfo = infoOf(altered) === infoOf(original);
  if (sameInfo) assert.notDeepEqual(altered.ciphertext.closed, original.ciphertext.closed, `byte ${i}`);
  if (sameInfo || i % 32 === 0) assertFileRefused(file, i);
}
