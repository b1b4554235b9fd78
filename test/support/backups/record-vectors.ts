/**
 * Writes examples/backup-vectors.json: `node dist/test/support/backups/record-vectors.js`, and then
 * `npm run format`. All randomness is seeded, so the vectors stay the same while the format does.
 *
 * An invalid vector fails one check only. Where an edit would also break the proof, the vector has a file of
 * its own, with a valid proof of the false statement.
 */
import assert from 'node:assert/strict';
import { createECDH, createPublicKey } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { toHex } from '#src/core/bytes.js';
import { decode, encode, type PlainData } from '#src/core/codec.js';
import { statementOf } from '#src/mpc/backup/backup.js';
import { type Backup, parseBackup } from '#src/mpc/backup/backup-file.js';
import { infoHash } from '#src/mpc/backup/pve.js';
import {
  fingerprint,
  privateKeyFromPem,
  type Recipient,
  recipientFromPoint,
} from '#src/mpc/backup/recipient.js';
import { recipientFromText } from '#src/mpc/backup/trustees-file.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import type { CurveName } from '#src/mpc/crypto/curve/curve.js';
import { makeSharing } from '#src/mpc/protocol/key-share.js';
import { backupOf, PARTIES, type Shared, seededRandom, sharedKey } from '../protocol/backups.js';
import { REPOSITORY } from '../repository.js';
import { VECTORS_PATH, type Vector, type VectorResult, type Vectors } from './vectors.js';

const random = seededRandom('backup vectors');
const fixture = (name: string): Buffer => readFileSync(join(REPOSITORY, 'test/fixtures/backup-v1', name));

function newP256Key(): Recipient {
  const ecdh = createECDH('prime256v1');
  ecdh.setPrivateKey(random(32));
  return recipientFromPoint(ecdh.getPublicKey())!;
}

function trustees(policy: object, keys: Readonly<Record<string, Recipient>>): Recipient {
  const pemOf = ({ encoded }: Recipient): string | Buffer =>
    createPublicKey({ key: Buffer.from(encoded), format: 'der', type: 'spki' }).export({
      format: 'pem',
      type: 'spki',
    });
  const pems = Object.fromEntries(Object.entries(keys).map(([name, key]) => [name, pemOf(key)]));
  return recipientFromText(JSON.stringify({ policy, keys: pems }));
}

const [p256, ann, ben] = [newP256Key(), newP256Key(), newP256Key()];
const rsa = privateKeyFromPem(fixture('rsa-oaep.key.pem')).recipient;
const nested = parsePolicy({ threshold: 2, of: ['bob', { or: ['alice', 'dave'] }, 'charlie'] }, PARTIES);
const twoOfThree = parsePolicy({ threshold: 2, of: PARTIES.slice(0, 3) }, PARTIES, true);
const shareOn = (curve: CurveName, policy = twoOfThree): Shared => sharedKey(curve, policy, random);

/** Changes the sharing of a share, and computes its shid anew. */
function changed({ subject, x }: Shared, parts: object, history: object = {}): Shared {
  const sharing = makeSharing({ ...subject, ...parts }, { ...subject.history!, ...history });
  return { subject: { ...subject, ...sharing }, x };
}

const files: Record<string, string> = {};
const vectors: Vector[] = [];

const expectedOf = ({ subject, recipient }: Pick<Backup, 'subject' | 'recipient'>) => ({
  publicKey: toHex(subject.publicKey.toUncompressed()),
  party: subject.party,
  recoveryKey: fingerprint(recipient),
});

function addValid(name: string, file: string, hex: string): Vector {
  const backup = parseBackup(hex);
  const info = toHex(infoHash(statementOf(backup.subject, backup.recipient), backup.ciphertext.salt));
  files[file] = hex;
  vectors.push({ name, file, ...expectedOf(backup), result: 'valid', info });
  return { name, file, ...expectedOf(backup), result: 'valid' };
}

const hexOf = (shared: Shared, recipient = p256): string => toHex(backupOf(shared, recipient, random));

function addFalse(name: string, result: VectorResult, file: string, shared: Shared): void {
  files[file] = hexOf(shared);
  vectors.push({ name, file, ...expectedOf({ ...shared, recipient: p256 }), result });
}

/** Adds `base` with another content, as the shortest replacement that is unambiguous. */
function addEdit(name: string, result: VectorResult, base: Vector, edit: (hex: string) => string): void {
  const before = files[base.file]!;
  const after = edit(before);
  assert.notEqual(after, before, name);
  let [head, tail] = [0, 0];
  while (head < before.length && before[head] === after[head]) head++;
  const rest = Math.min(before.length, after.length) - head;
  while (tail < rest && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const around = (hex: string): string =>
    hex.slice(Math.max(0, (head & ~1) - 12), hex.length - (tail & ~1) + 12);
  assert.equal(before.split(around(before)).length, 2, name);
  vectors.push({ ...base, name, replace: [around(before), around(after)], result });
}

interface Fields {
  version: number;
  label: string;
  salt: Uint8Array;
  seeds: Uint8Array;
  rows: { c: Uint8Array; z: Uint8Array }[];
  history: { sid: Uint8Array; onceWhole: boolean; network?: string };
}

const withFields = (change: (fields: Fields) => unknown) => (hex: string) => {
  const fields = decode(Buffer.from(hex, 'hex'), 2 ** 20);
  change(fields as unknown as Fields);
  return toHex(encode(fields));
};
const flip = (bytes: Uint8Array): number => (bytes[bytes.length - 1]! ^= 1);
const cbor = (...values: PlainData[]): string => values.map((value) => toHex(encode(value))).join('');

const base = addValid('secp256k1, a nested policy', 'secp256k1', hexOf(shareOn('secp256k1', nested)));
const edwards = addValid('Ed25519', 'ed25519', hexOf(shareOn('Ed25519')));
addValid('P-256, version 1', 'version1', fixture('hpke-p256.hex').toString().trim());
const imported = changed(shareOn('BIP-340'), { epoch: 0 }, { onceWhole: true, network: 'signet' });
const signet = addValid('BIP-340, version 3, imported, an RSA recovery key', 'rsa', hexOf(imported, rsa));
const ofP256 = trustees({ and: ['ann', 'ben'] }, { ann, ben });
addValid('P-256, two trustees', 'trustees', hexOf(shareOn('P-256'), ofP256));
const mixed = trustees({ threshold: 2, of: ['cleo', { and: ['ann', 'ben'] }] }, { cleo: rsa, ann, ben });
addValid('Ed25519, nested trustees with an RSA key', 'trusteesRsa', hexOf(shareOn('Ed25519'), mixed));

vectors.push(
  { ...base, name: 'another key is expected', publicKey: signet.publicKey, result: 'public-key' },
  { ...base, name: 'another party is expected', party: 'bob', result: 'party' },
  {
    ...base,
    name: 'another recovery key is expected',
    recoveryKey: signet.recoveryKey,
    result: 'recovery-key',
  },
);

for (const [name, result, from, change] of [
  ['a changed seed', 'proof', base, ({ seeds }) => flip(seeds)],
  ['a changed ciphertext', 'proof', base, ({ rows }) => flip(rows[0]!.c)],
  ['a changed RSA ciphertext', 'proof', signet, ({ rows }) => flip(rows[29]!.c)],
  ['a changed z', 'proof', base, ({ rows }) => flip(rows[29]!.z)],
  ['a changed salt', 'proof', base, ({ salt }) => flip(salt)],
  ['a changed label', 'proof', base, (fields) => Object.assign(fields, { label: 'another label' })],
  ['the history is removed', 'proof', base, (fields) => Object.assign(fields, { history: null })],
  ['a changed sid', 'sharing-id', base, ({ history }) => flip(history.sid)],
  [
    'the import is denied',
    'sharing-id',
    signet,
    ({ history }) => Object.assign(history, { onceWhole: false }),
  ],
  ['another network', 'sharing-id', signet, ({ history }) => Object.assign(history, { network: 'regtest' })],
  ['version 1 with a history', 'encoding', base, (fields) => Object.assign(fields, { version: 1 })],
  ['version 3 without a network', 'encoding', base, (fields) => Object.assign(fields, { version: 3 })],
  ['version 2 with a network', 'encoding', signet, (fields) => Object.assign(fields, { version: 2 })],
  ['an unknown field', 'encoding', base, (fields) => Object.assign(fields, { a: 0 })],
] satisfies [string, VectorResult, Vector, (fields: Fields) => unknown][])
  addEdit(name, result, from, withFields(change));

addEdit('z is not reduced modulo q', 'encoding', edwards, (hex) => {
  const { subject, ciphertext } = parseBackup(hex);
  const { z } = ciphertext.rows[0]!;
  const digits = (n: bigint): string => n.toString(16).padStart(64, '0');
  return hex.replace(digits(z), digits(z + subject.curve.q));
});
addEdit('an integer in a longer form', 'encoding', base, (hex) =>
  hex.replace(cbor('epoch', 1), `${cbor('epoch')}1801`),
);
addEdit('keys in another order', 'encoding', base, (hex) =>
  hex.replace(cbor('curve', 'secp256k1', 'epoch', 1), cbor('epoch', 1, 'curve', 'secp256k1')),
);
addEdit('a byte after the end', 'encoding', base, (hex) => `${hex}00`);
addEdit('the last byte is missing', 'encoding', base, (hex) => hex.slice(0, -2));

const honest = shareOn('secp256k1');
const { curve, publicShares } = honest.subject;
const stranger = curve.multiplyBase(curve.randomScalar(random));
addFalse(
  'the shares are of another key',
  'public-shares',
  'otherKey',
  changed(honest, { publicKey: stranger }),
);
const offLine = changed(honest, { publicShares: new Map([...publicShares, ['charlie', stranger]]) });
addFalse('only the first two shares fit', 'public-shares', 'thirdShare', offLine);
addFalse('the id of another key', 'key-id', 'keyId', {
  ...honest,
  subject: { ...honest.subject, keyId: random(16) },
});

const about =
  'Test vectors for backups: see docs/security/verifiable-backups.md. Take the hex of `file` from `files`. If there ' +
  'is `replace`, put its second text in the place of its first. Verify that against `publicKey`, `party` and the ' +
  'fingerprint `recoveryKey`. `result` is "valid", or the only check that fails. All keys here are public.';
writeFileSync(VECTORS_PATH, `${JSON.stringify({ about, vectors, files } satisfies Vectors, null, 2)}\n`);
