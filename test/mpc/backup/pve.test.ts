import assert from 'node:assert/strict';
import { constants, privateDecrypt } from 'node:crypto';
import { before, test } from 'node:test';
import * as fc from 'fast-check';
import { bytesToBigint, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { hash } from '#src/core/transcript.js';
import { statementOf } from '#src/mpc/backup/backup.js';
import {
  type Ciphertext,
  challenge,
  cover,
  cutOf,
  decrypt,
  encrypt,
  infoHash,
  SALT_BYTES,
  type Statement,
  seedAt,
  verify,
} from '#src/mpc/backup/pve.js';
import { type Recipient, SCHEMES, type Scheme } from '#src/mpc/backup/recipient.js';
import { type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import {
  newRecoveryKey,
  PARTIES,
  type RecoveryKey,
  seededRandom,
  sharedKey,
} from '../../support/protocol/backups.js';

const { instances: INSTANCES, closed: CLOSED } = cutOf('rsa-oaep');
const CURVES: readonly CurveName[] = ['P-256', 'secp256k1'];
const keys = new Map<Scheme, RecoveryKey>();
before(async () => {
  for (const scheme of SCHEMES) keys.set(scheme, await newRecoveryKey(scheme));
});

/** A statement about alice's share, and the share. */
function example(curve: CurveName, scheme: Scheme) {
  const { subject, x } = sharedKey(curve);
  return { statement: statementOf(subject, keys.get(scheme)!.recipient), x, share: subject };
}

function encrypted(statement: Statement, x: Uint8Array, random = randomBytes): Ciphertext {
  using secret = Secret.own(Uint8Array.from(x));
  return encrypt(statement, secret, random);
}

const decrypted = (statement: Statement, ciphertext: Ciphertext): string | undefined => {
  using x = decrypt(statement, ciphertext, keys.get(statement.recipient.scheme as Scheme)!.privateKey);
  return x && toHex(x.bytes);
};

for (const curve of CURVES) {
  for (const scheme of SCHEMES) {
    test(`${curve}, ${scheme}: a ciphertext verifies and decrypts, and no secret is left behind`, () => {
      const live = Secret.live;
      const { statement, x } = example(curve, scheme);
      const ciphertext = encrypted(statement, x);
      assert.equal(verify(statement, ciphertext), true);
      assert.equal(decrypted(statement, ciphertext), toHex(x));
      assert.equal(ciphertext.rows.length, CLOSED);
      assert.equal(Secret.live, live);
    });
  }
}

test('encryption is deterministic, given its coins', () => {
  const { statement, x } = example('P-256', 'hpke-p256');
  const ciphertext = encrypted(statement, x, seededRandom('a'));
  assert.deepEqual(encrypted(statement, x, seededRandom('a')), ciphertext);
  assert.notDeepEqual(encrypted(statement, x, seededRandom('b')), ciphertext);
});

// The salt is public. Whoever can guess the root seed has every r_j, and so the share.
test('every backup has a new root seed, whatever its salt', () => {
  const { statement, x } = example('P-256', 'hpke-p256');
  const sameSalt = (length: number) => (length === SALT_BYTES ? new Uint8Array(length) : randomBytes(length));
  const [one, other] = [encrypted(statement, x, sameSalt), encrypted(statement, x, sameSalt)];
  assert.deepEqual(one.salt, other.salt);
  assert.notDeepEqual(one.seeds, other.seeds);
});

/** The fields of a statement about a logarithm that belongs to no key. */
const EMPTY = new Uint8Array();
const NO_SHARE = [EMPTY, EMPTY, 0n, '', EMPTY, [], EMPTY];

test('a logarithm without a cluster', () => {
  const { statement, x } = example('P-256', 'hpke-p256');
  const alone = { ...statement, subject: NO_SHARE };
  const ciphertext = encrypted(alone, x);
  assert.equal(verify(alone, ciphertext), true);
  assert.equal(decrypted(alone, ciphertext), toHex(x));
  assert.equal(verify(statement, ciphertext), false);
  assert.equal(decrypted(statement, ciphertext), undefined);
});

test('encryption refuses a number that is not the logarithm of Q', () => {
  const { statement, x } = example('P-256', 'hpke-p256');
  const other = statement.curve.scalarBytes(bytesToBigint(x) + 1n);
  assert.throws(() => encrypted(statement, other), /not the logarithm of Q/);
});

test('info binds every field of the statement, and the salt', () => {
  const { statement, share } = example('P-256', 'hpke-p256');
  const { G } = statement.curve;
  const salt = new Uint8Array(32);
  const shares = (name: string) => new Map([...share.publicShares, [name, G] as const]);
  const variants: Statement[] = [
    statement,
    { ...statement, curve: curveByName('secp256k1') },
    { ...statement, label: 'b label' },
    { ...statement, Q: G },
    { ...statement, recipient: keys.get('rsa-oaep')!.recipient },
    { ...statement, recipient: { ...statement.recipient, encoded: new Uint8Array(91) } },
    ...[
      { keyId: new Uint8Array(16) },
      { shid: new Uint8Array(32) },
      { epoch: 2 },
      { party: 'bob' },
      { publicKey: G },
      ...PARTIES.map((name) => ({ publicShares: shares(name) })),
      { policy: { ...share.policy, kind: 'threshold' as const } },
    ].map((changed) => {
      const { subject } = statementOf({ ...share, ...changed }, statement.recipient);
      return { ...statement, subject };
    }),
  ];
  const infos = [...variants.map((each) => infoHash(each, salt)), infoHash(statement, salt.with(31, 1))];
  assert.equal(new Set(infos.map(toHex)).size, variants.length + 1);
});

test('T is the first 30 different bytes of the challenge stream, in order', () => {
  const info = new Uint8Array(32);
  const message = { R: new Uint8Array(256 * 33), c: new Uint8Array(256) };
  const expected: number[] = [];
  for (const byte of hash('pve challenge', [info, message.R, message.c], 256)) {
    if (expected.length < 30 && !expected.includes(byte)) expected.push(byte);
  }
  expected.sort((a, b) => a - b);
  assert.deepEqual(challenge(info, message), expected);
  for (const part of [message.R, message.c]) {
    part[7] = 1;
    assert.notDeepEqual(challenge(info, message), expected);
    part[7] = 0;
  }
});

// The seed tree

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i);

/** The instances below node v. */
function below(v: number): number[] {
  return v >= INSTANCES ? [v - INSTANCES] : [...below(2 * v), ...below(2 * v + 1)];
}

const closedSets = fc
  .uniqueArray(fc.integer({ min: 0, max: INSTANCES - 1 }), { minLength: CLOSED, maxLength: CLOSED })
  .map((closed) => closed.sort((a, b) => a - b));

test('the cover gives every seed outside T and none inside, with the fewest nodes', async () => {
  await fc.assert(
    fc.property(closedSets, (closed) => {
      const nodes = cover(closed);
      const given = nodes.flatMap(below);
      const open = range(0, INSTANCES).filter((j) => !closed.includes(j));
      assert.deepEqual(
        given.sort((a, b) => a - b),
        open,
      );
      assert.deepEqual(
        nodes,
        [...nodes].sort((a, b) => a - b),
      );
      assert.ok(nodes.every((v) => !nodes.includes(v ^ 1)));
      assert.ok(nodes.length <= 92);
    }),
    { numRuns: 200 },
  );
});

test('the cover is at its largest, 92 nodes, when T is spread out', () => {
  // At most one in each subtree of eight leaves. The two subtrees without any are far apart.
  const spread = range(0, 32)
    .filter((i) => i !== 0 && i !== 16)
    .map((i) => 8 * i);
  assert.equal(cover(spread).length, 92);
});

// Cheats

/** Calls `encrypt` of an honest recipient, but with another plaintext in the instances `bad`. */
function garbling(honest: Recipient, bad: ReadonlySet<number>): Recipient {
  return {
    ...honest,
    encryptAll(info, inputs, curve) {
      const plaintext = new Uint8Array(32).fill(0xee);
      const garbled = inputs.map((input, j) => (bad.has(j) ? { ...input, plaintext } : input));
      return honest.encryptAll(info, garbled, curve);
    },
  };
}

/** The statement and ciphertext of a prover who garbles the instances `bad`. */
function cheat(bad: Iterable<number>, name: string) {
  const { statement, x } = example('P-256', 'hpke-p256');
  const recipient = garbling(statement.recipient, new Set(bad));
  return { statement, x, ciphertext: encrypted({ ...statement, recipient }, x, seededRandom(name)) };
}

test('a prover who garbles a chosen set of instances is caught', () => {
  // With 30 bad instances nothing could be decrypted, but only if they are exactly T.
  const sets = {
    first: range(0, 30),
    last: range(226, 256),
    all: range(0, 256),
    spread: range(0, 30).map((i) => 8 * i),
  };
  for (const [name, bad] of Object.entries(sets)) {
    const { statement, ciphertext } = cheat(bad, name);
    assert.notDeepEqual(ciphertext.closed, bad);
    assert.equal(verify(statement, ciphertext), false, name);
  }
});

test('a bad instance is not detected only if it is closed, and then the others still decrypt', () => {
  const seen = new Set<boolean>();
  for (let attempt = 0; attempt < 200 && seen.size < 2; attempt++) {
    const { statement, x, ciphertext } = cheat([77], `attempt ${attempt}`);
    const closed = ciphertext.closed.includes(77);
    assert.equal(verify(statement, ciphertext), closed);
    assert.equal(decrypted(statement, ciphertext), toHex(x));
    seen.add(closed);
  }
  assert.equal(seen.size, 2); // An instance is closed with probability 30/256: one run in 10^10 fails.
});

test('a cheat cannot garble exactly T, because T depends on what was garbled', () => {
  // A cheat would have to guess T before it computes T: a chance of 1/C(256, 30) < 2^-129 for each hash.
  const { statement, x } = example('P-256', 'hpke-p256');
  const ciphertext = encrypted(statement, x);
  const rows = ciphertext.rows.map(({ c, z }) => ({ c: new Uint8Array(c.length).fill(4), z }));
  assert.equal(decrypted(statement, { ...ciphertext, rows }), undefined);
  assert.equal(verify(statement, { ...ciphertext, rows }), false);

  const shifted = ciphertext.rows.map(({ c, z }) => ({ c, z: statement.curve.mod(z + 1n) }));
  assert.equal(decrypted(statement, { ...ciphertext, rows: shifted }), undefined);
  assert.equal(verify(statement, { ...ciphertext, rows: shifted }), false);
});

test('an instance whose z is x itself, so that R is the identity, does not verify', () => {
  const { statement, x } = example('P-256', 'hpke-p256');
  const ciphertext = encrypted(statement, x);
  const rows = ciphertext.rows.with(3, { ...ciphertext.rows[3]!, z: bytesToBigint(x) });
  assert.equal(verify(statement, { ...ciphertext, rows }), false);
});

test('one intact row is enough to decrypt', () => {
  const { statement, x } = example('P-256', 'rsa-oaep');
  const ciphertext = encrypted(statement, x);
  const rows = ciphertext.rows.map((row, index) => (index === 17 ? row : { ...row, c: new Uint8Array(384) }));
  assert.equal(decrypted(statement, { ...ciphertext, rows }), toHex(x));
});

test('RSA-OAEP of Node.js opens any row, and two lines of arithmetic give the share', () => {
  const { statement, x } = example('secp256k1', 'rsa-oaep');
  const { rows } = encrypted(statement, x);
  const key = keys.get('rsa-oaep')!.privatePem;
  for (const { c, z } of rows) {
    const opened = privateDecrypt({ key, padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' }, c);
    const r = BigInt(`0x${opened.toString('hex', 0, 32)}`);
    const { q } = statement.curve;
    assert.equal((((z - r) % q) + q) % q, bytesToBigint(x));
  }
});

test('a verifier written from the text of the specification agrees', () => {
  const { statement, x } = example('P-256', 'hpke-p256');
  const { curve, Q, recipient } = statement;
  const { salt, closed, seeds, rows } = encrypted(statement, x);
  const info = infoHash(statement, salt);

  const seedOf = new Map(cover(closed).map((v, index) => [v, seedAt(seeds, index)]));
  const leafSeed = (v: number): Uint8Array => {
    const given = seedOf.get(v);
    if (given !== undefined) return given;
    const parent = v >> 1;
    const both = hash('pve tree', [info, BigInt(parent), leafSeed(parent)], 32);
    return v % 2 === 0 ? both.subarray(0, 16) : both.subarray(16);
  };
  const R: Uint8Array[] = [];
  const c: Uint8Array[] = [];
  for (let j = 0; j < 256; j++) {
    const row = rows[closed.indexOf(j)];
    if (row === undefined) {
      const expanded = hash('pve instance', [info, BigInt(j), leafSeed(256 + j)], 80);
      const r = bytesToBigint(expanded.subarray(0, 48)) % curve.q;
      R.push(curve.G.multiplyPublic(r).toBytes());
      const input = { plaintext: curve.scalarBytes(r), coins: expanded.subarray(48) };
      c.push(...recipient.encryptAll(info, [input], curve));
    } else {
      R.push(curve.G.multiplyPublic(row.z).subtract(Q).toBytes());
      c.push(row.c);
    }
  }
  assert.deepEqual(challenge(info, { R: Buffer.concat(R), c: Buffer.concat(c) }), closed);
});
