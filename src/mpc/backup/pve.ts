/**
 * Publicly verifiable encryption (PVE) of a discrete logarithm x of Q = x·G (docs/security/protocol.md §10).
 * Anybody can check that the recipient's private key opens the ciphertext to x, and learns nothing about x.
 *
 * Cut and choose in the asymmetric form (Camenisch–Damgård, ASIACRYPT 2000), with the seed tree and
 * parameters of Takahashi–Zaverucha (ePrint 2021/1704). The prover encrypts M = 256 masks r_j. A random 30 of
 * them stay closed, and x + r_j is published for each; the others are opened by their seeds. A cheat passes
 * only if its bad instances are exactly the closed ones: probability 1/C(256, 30) < 2^-129 for each hash that
 * it tries. Schemes with longer ciphertexts have more instances, of which fewer stay closed: for trustees 19
 * of 1024, and 16 of 2048 if some have RSA keys.
 */
import { bytesToBigint, concatBytes, type Random, Secret, viewOf } from '../../core/bytes.js';
import { invariant } from '../../core/errors.js';
import { type HashField, hash } from '../../core/transcript.js';
import { baseMultiples } from '../crypto/curve/base-multiples.js';
import { type Curve, POINT_BYTES, type Point, SCALAR_BYTES } from '../crypto/curve/curve.js';
import type { Secrecy } from '../crypto/curve/group.js';
import type { Recipient, RecipientPrivateKey } from './recipient.js';

/** Version of this scheme. Part of every hash. */
const PROOF_VERSION = 1;
/** How many instances there are, and how many of them stay closed. */
export interface Cut {
  /** M, a power of 2: the leaves of the seed tree. */
  readonly instances: number;
  readonly closed: number;
}

const CUTS: Readonly<Record<Recipient['scheme'], Cut>> = {
  'rsa-oaep': { instances: 256, closed: 30 },
  'hpke-p256': { instances: 256, closed: 30 },
  trustees: { instances: 1024, closed: 19 },
  'trustees-rsa': { instances: 2048, closed: 16 },
};
export const cutOf = (scheme: Recipient['scheme']): Cut => CUTS[scheme];
export const SALT_BYTES = 32;

/** The statement of the proof: the recipient can decrypt the discrete logarithm of Q. */
export interface Statement {
  readonly curve: Curve;
  readonly label: string;
  readonly Q: Point;
  readonly recipient: Recipient;
  /** The key and sharing that x belongs to, as fields of a hash. */
  readonly subject: readonly HashField[];
}

/** The answer of a closed instance j: c_j = Encrypt(r_j) and z_j = x + r_j mod q. */
export interface Row {
  readonly c: Uint8Array;
  readonly z: bigint;
}

/** Everything in a backup but the statement. Its lengths are checked by the parser of its format. */
export interface Ciphertext {
  readonly salt: Uint8Array;
  /** T, ascending. */
  readonly closed: readonly number[];
  /** The seeds of the nodes {@link cover}(T), in its order, one after another. */
  readonly seeds: Uint8Array;
  /** One row for each of T, in its order. */
  readonly rows: readonly Row[];
}

// Hashes

/** info, 32 bytes. Binds every hash and every encryption below to the statement and the salt. */
export function infoHash({ curve, label, Q, recipient, subject }: Statement, salt: Uint8Array): Uint8Array {
  const { instances, closed } = cutOf(recipient.scheme);
  const parameters = [BigInt(PROOF_VERSION), recipient.scheme, BigInt(instances), BigInt(closed)];
  return hash('pve info', [
    ...parameters,
    curve.name,
    label,
    ...subject,
    Q.toBytes(),
    recipient.encoded,
    salt,
  ]);
}

/** R_j of every instance, one after another, and c_j likewise. */
export interface FirstMessage {
  readonly R: Uint8Array;
  readonly c: Uint8Array;
}

/**
 * T, ascending: the first distinct positions in the challenge stream. Each position takes one byte, or two
 * bytes for M > 256, and is reduced modulo M.
 */
export function challenge(info: Uint8Array, { R, c }: FirstMessage, cut = CUTS['hpke-p256']): number[] {
  const stream = viewOf(hash('pve challenge', [info, R, c], 256));
  const size = cut.instances > 256 ? 2 : 1;
  const positions = Array.from(
    { length: stream.byteLength / size },
    (_, k) => (size === 1 ? stream.getUint8(k) : stream.getUint16(2 * k)) % cut.instances,
  );
  const closed = [...new Set(positions)].slice(0, cut.closed);
  invariant(closed.length === cut.closed, 'too few positions in the challenge'); // probability 2^-670
  return closed.sort((a, b) => a - b);
}

// The seed tree, numbered as a heap: the root is 1, the children of v are 2v and 2v + 1, instance j is node M
// + j.

export const SEED_BYTES = 16;
const ROOT = 1;
export const seedAt = (seeds: Uint8Array, k: number): Uint8Array =>
  seeds.subarray(k * SEED_BYTES, (k + 1) * SEED_BYTES);

/**
 * All seeds below the nodes `given`, each at its own node; the rest is zero. No given node is below another.
 */
function growTree(info: Uint8Array, given: ReadonlyMap<number, Uint8Array>, { instances }: Cut): Secret {
  const tree = Secret.own(new Uint8Array(2 * instances * SEED_BYTES));
  const known = new Set(given.keys());
  for (const [v, seed] of given) seedAt(tree.bytes, v).set(seed);
  for (let v = ROOT; v < instances; v++) {
    if (!known.has(v)) continue;
    using children = Secret.own(hash('pve tree', [info, BigInt(v), seedAt(tree.bytes, v)], 2 * SEED_BYTES));
    tree.bytes.set(children.bytes, 2 * v * SEED_BYTES);
    known.add(2 * v).add(2 * v + 1);
  }
  return tree;
}

/** The fewest nodes, ascending, whose seeds give every instance outside `closed` and none inside. */
export function cover(closed: readonly number[], { instances } = CUTS['hpke-p256']): number[] {
  const hidden = new Set<number>();
  for (const j of closed) for (let v = instances + j; v >= ROOT; v >>= 1) hidden.add(v);
  return [...hidden]
    .filter((v) => v < instances)
    .flatMap((v) => [2 * v, 2 * v + 1])
    .filter((v) => !hidden.has(v))
    .sort((a, b) => a - b);
}

/** Writes c_j of the instances `js`, whose seeds are in `tree`, and returns their r_j. */
function openInstances(
  { curve, recipient }: Statement,
  info: Uint8Array,
  tree: Secret,
  js: readonly number[],
  { c }: FirstMessage,
  secrecy: Secrecy,
): bigint[] {
  const { instances } = cutOf(recipient.scheme);
  const expanded = js.map((j) =>
    hash('pve instance', [info, BigInt(j), seedAt(tree.bytes, instances + j)], 48 + recipient.coinsBytes),
  );
  const r = expanded.map((bytes) => curve.mod(bytesToBigint(bytes.subarray(0, 48))));
  const inputs = r.map((r_j, k) => ({ plaintext: curve.scalarBytes(r_j), coins: expanded[k]!.subarray(48) }));
  try {
    for (const [k, c_j] of recipient.encryptAll(info, inputs, curve, secrecy).entries())
      c.set(c_j, js[k]! * recipient.ciphertextBytes);
    return r;
  } finally {
    for (const bytes of expanded) bytes.fill(0);
    for (const { plaintext } of inputs) plaintext.fill(0);
  }
}

/** Writes R_j = r_j·G of the instances `js`. */
function writeR({ R }: FirstMessage, js: readonly number[], points: readonly Uint8Array[]): void {
  // r_j = 0 has no encoding, and probability 2^-256.
  for (const [index, j] of js.entries()) R.set(points[index]!, j * POINT_BYTES);
}

const allOf = ({ instances }: Cut): number[] => Array.from({ length: instances }, (_, j) => j);

const emptyFirstMessage = ({ ciphertextBytes }: Recipient, { instances }: Cut): FirstMessage => ({
  R: new Uint8Array(instances * POINT_BYTES),
  c: new Uint8Array(instances * ciphertextBytes),
});

// Encrypt, verify, decrypt

/** Encrypts `x`, 32 bytes. Throws `BUG` unless Q = x·G. */
export function encrypt(statement: Statement, x: Secret, random: Random): Ciphertext {
  const { curve, Q, recipient } = statement;
  invariant(curve.multiplyBase(x.toBigint()).equals(Q), 'what is encrypted is not the logarithm of Q');
  const salt = random(SALT_BYTES);
  const info = infoHash(statement, salt);
  const cut = cutOf(recipient.scheme);
  const all = allOf(cut);
  const message = emptyFirstMessage(recipient, cut);

  using root = Secret.own(random(SEED_BYTES));
  using tree = growTree(info, new Map([[ROOT, root.bytes]]), cut);
  const r = openInstances(statement, info, tree, all, message, 'secret');
  writeR(message, all, baseMultiples(curve, r, 'compressed', 'secret'));
  const closed = challenge(info, message, cut);
  const seeds = concatBytes(...cover(closed, cut).map((v) => seedAt(tree.bytes, v)));
  const rows = closed.map((j) => ({ c: cOf(message, recipient, j), z: curve.mod(x.toBigint() + r[j]!) }));
  return { salt, closed, seeds, rows };
}

const cOf = ({ c }: FirstMessage, { ciphertextBytes }: Recipient, j: number): Uint8Array =>
  c.slice(j * ciphertextBytes, (j + 1) * ciphertextBytes);

/** Whether `ciphertext` holds, for the recipient, the logarithm of Q. */
export function verify(statement: Statement, ciphertext: Ciphertext): boolean {
  const info = infoHash(statement, ciphertext.salt);
  const message = complete(statement, ciphertext, reopen(statement, info, ciphertext));
  const cut = cutOf(statement.recipient.scheme);
  return message !== undefined && challenge(info, message, cut).join() === ciphertext.closed.join();
}

/**
 * The first message of all open instances, computed from their seeds; the closed ones stay zero. This step is
 * most of the work of a verification.
 */
export function reopen(
  statement: Statement,
  info: Uint8Array,
  { closed, seeds }: Pick<Ciphertext, 'closed' | 'seeds'>,
): FirstMessage {
  const cut = cutOf(statement.recipient.scheme);
  const message = emptyFirstMessage(statement.recipient, cut);
  const given = new Map(cover(closed, cut).map((v, index) => [v, seedAt(seeds, index)]));
  using tree = growTree(info, given, cut);
  const open = allOf(cut).filter((j) => !closed.includes(j));
  const r = openInstances(statement, info, tree, open, message, 'public');
  writeR(message, open, baseMultiples(statement.curve, r, 'compressed', 'public'));
  return message;
}

/** `opened` with the closed instances: R_j = z_j·G − Q, and c_j. `undefined` when an R_j is the identity. */
export function complete(
  { curve, Q, recipient }: Statement,
  { closed, rows }: Pick<Ciphertext, 'closed' | 'rows'>,
  opened: FirstMessage,
): FirstMessage | undefined {
  const message = { R: opened.R.slice(), c: opened.c.slice() };
  const multiples = curve.multiplesOf(
    curve.G,
    rows.map(({ z }) => z),
    'public',
  );
  const R = curve.normalized(multiples.map((multiple) => multiple.subtract(Q)));
  if (R.some((R_j) => R_j.isIdentity)) return undefined;
  writeR(
    message,
    closed,
    R.map((R_j) => R_j.toBytes()),
  );
  for (const [index, j] of closed.entries()) message.c.set(rows[index]!.c, j * recipient.ciphertextBytes);
  return message;
}

/**
 * x, 32 bytes, or `undefined` when no row opens to it. No need to verify first, because x·G is compared with
 * Q: a damaged ciphertext still gives x if the salt and one row are intact.
 */
export function decrypt(
  statement: Statement,
  { salt, rows }: Ciphertext,
  privateKey: RecipientPrivateKey,
): Secret | undefined {
  const info = infoHash(statement, salt);
  for (const { c, z } of rows) {
    using r = privateKey.decrypt(info, c);
    const x = r && unmask(statement, z, r.toBigint());
    if (x !== undefined) return x;
  }
  return undefined;
}

/** x = z − r mod q, 32 bytes; `undefined` unless it is the logarithm of Q. */
export function unmask({ curve, Q }: Statement, z: bigint, r: bigint): Secret | undefined {
  const x = curve.mod(z - r);
  return curve.multiplyBase(x).equals(Q) ? Secret.fromBigint(x, SCALAR_BYTES) : undefined;
}
