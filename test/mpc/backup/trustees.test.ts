import assert from 'node:assert/strict';
import { constants, createPrivateKey, privateDecrypt } from 'node:crypto';
import { before, test } from 'node:test';
import { Aes256Gcm, CipherSuite, DhkemP256HkdfSha256, HkdfSha256 } from '@hpke/core';
import { bytesToBigint, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { decode, encode, type PlainData } from '#src/core/codec.js';
import { hash } from '#src/core/transcript.js';
import { statementOf } from '#src/mpc/backup/backup.js';
import { parseBackup } from '#src/mpc/backup/backup-file.js';
import { NENC } from '#src/mpc/backup/hpke.js';
import {
  answerRequest,
  areEnough,
  isTrusteeBackup,
  Opening,
  requestFromText,
  requestToText,
  type TrusteeBackup,
} from '#src/mpc/backup/opening.js';
import { challenge, infoHash, verify } from '#src/mpc/backup/pve.js';
import { type RecipientPrivateKey, shortForm } from '#src/mpc/backup/recipient.js';
import { isTrustees, partOf, type Trustees } from '#src/mpc/backup/trustees.js';
import { recipientFromBytes, recipientFromText } from '#src/mpc/backup/trustees-file.js';
import { parseTrusteePolicy } from '#src/mpc/crypto/access/policy.js';
import { coefficients } from '#src/mpc/crypto/access/sharing.js';
import {
  backupOf,
  newRecoveryKey,
  type RecoveryKey,
  type Shared,
  sharedKey,
} from '../../support/protocol/backups.js';
import { either, TORTURE } from '../../support/torture.js';

const NAMES = ['ann', 'ben', 'cleo', 'dan', 'eve'];
const POLICY = { threshold: 3, of: NAMES };

/** Trustees with these keys, in the order of {@link NAMES}. */
function trusteesWith(keys: readonly RecoveryKey[], policy: unknown = POLICY): Trustees {
  const pems = Object.fromEntries(NAMES.map((name, index) => [name, pemOf(keys[index]!)]));
  const trustees = recipientFromText(JSON.stringify({ policy, keys: pems }));
  assert.ok(isTrustees(trustees));
  return trustees;
}

const pemOf = ({ recipient }: RecoveryKey): string =>
  `-----BEGIN PUBLIC KEY-----\n${Buffer.from(recipient.encoded).toString('base64')}\n-----END PUBLIC KEY-----\n`;

function read(file: Uint8Array): TrusteeBackup {
  const backup = parseBackup(file);
  assert.ok(isTrusteeBackup(backup));
  return backup;
}

const isVerified = ({ subject, recipient, ciphertext }: TrusteeBackup): boolean =>
  verify(statementOf(subject, recipient), ciphertext);

let p256: RecoveryKey[];
let shared: Shared;
let file: Uint8Array;
let backup: TrusteeBackup;

before(async () => {
  p256 = await Promise.all(NAMES.map(() => newRecoveryKey('hpke-p256')));
  shared = sharedKey('secp256k1');
  file = backupOf(shared, trusteesWith(p256));
  backup = read(file);
});

/** The text that the trustee with this key returns. */
const answerOf = (opening: Opening, key: RecipientPrivateKey, of = backup): string =>
  answerRequest(of, requestFromText(of, requestToText(opening.request)), key, randomBytes);

const shareFrom = (opening: Opening): string | undefined => {
  using x = opening.open();
  return x && toHex(x.bytes);
};

/** The length of a file, were its challenge the worst: 108 seeds, when T is spread out; with RSA keys 112. */
const largestOfRsa = (backup: TrusteeBackup): number => largest(backup) + 16 * 4;
const largest = ({ bytes, ciphertext }: TrusteeBackup): number => bytes + 16 * 108 - ciphertext.seeds.length;

test('3 of 5 trustees: the backup verifies, any three open it, and it has at most 9 KB', async () => {
  const live = Secret.live;
  assert.ok(isVerified(backup));
  assert.ok(largest(backup) <= 9 * 1024, `${largest(backup)} bytes`);
  for (const quorum of [
    [0, 1, 2],
    [4, 1, 3],
  ]) {
    using opening = await Opening.start(backup);
    for (const index of quorum) {
      assert.equal(shareFrom(opening), undefined);
      assert.equal(opening.take(answerOf(opening, p256[index]!.privateKey)), NAMES[index]);
    }
    assert.ok(areEnough(backup, opening.answered));
    assert.equal(shareFrom(opening), toHex(shared.x));
  }
  assert.equal(Secret.live, live);
});

test('trustees open the backup of a key on Ed25519', async () => {
  const edwards = sharedKey('Ed25519');
  const its = read(backupOf(edwards, trusteesWith(p256)));
  assert.ok(isVerified(its));
  using opening = await Opening.start(its);
  for (const index of [4, 1, 3]) opening.take(answerOf(opening, p256[index]!.privateKey, its));
  assert.equal(shareFrom(opening), toHex(edwards.x));
});

if (TORTURE)
  test('five RSA keys: at most 40 KB', async () => {
    const rsa = await Promise.all(NAMES.map(() => newRecoveryKey('rsa-oaep')));
    const large = largestOfRsa(read(backupOf(shared, trusteesWith(rsa))));
    assert.ok(large <= 40_000, `${large} bytes`);
  });

test('RSA and P-256 keys may be mixed', async () => {
  const keys = [
    await newRecoveryKey('rsa-oaep'),
    p256[1]!,
    await newRecoveryKey('rsa-oaep'),
    p256[3]!,
    p256[4]!,
  ];
  const mixed = read(backupOf(shared, trusteesWith(keys)));
  assert.ok(isVerified(mixed));
  using opening = await Opening.start(mixed);
  for (const index of [2, 3, 0]) opening.take(answerOf(opening, keys[index]!.privateKey, mixed));
  assert.equal(shareFrom(opening), toHex(shared.x));

  // Each part is standard: other programs decrypt them, and the sum is the mask.
  const { recipient, ciphertext, subject } = mixed;
  const [{ c, z }] = ciphertext.rows as [(typeof ciphertext.rows)[number]];
  const shares = new Map<string, bigint>();
  for (const index of [0, 2]) {
    const padding = constants.RSA_PKCS1_OAEP_PADDING;
    const key = { key: keys[index]!.privatePem, padding, oaepHash: 'sha256' };
    const opened = privateDecrypt(key, partOf(recipient, c, NAMES[index]!));
    shares.set(NAMES[index]!, bytesToBigint(opened.subarray(0, 32)));
  }
  const suite = new CipherSuite({
    kem: new DhkemP256HkdfSha256(),
    kdf: new HkdfSha256(),
    aead: new Aes256Gcm(),
  });
  const jwk = createPrivateKey(keys[4]!.privatePem).export({ format: 'jwk' });
  const algorithm = { name: 'ECDH', namedCurve: 'P-256' };
  const part = partOf(recipient, c, 'eve');
  const opened = await suite.open(
    {
      recipientKey: await crypto.subtle.importKey('jwk', jwk, algorithm, true, ['deriveBits']),
      enc: part.slice(0, NENC).buffer,
      info: infoHash(statementOf(subject, recipient), ciphertext.salt).slice().buffer,
    },
    part.slice(NENC).buffer,
  );
  shares.set('eve', bytesToBigint(new Uint8Array(opened)));
  const { curve } = subject;
  const r = [...coefficients(curve, recipient.policy, shares.keys())].reduce(
    (sum, [name, lambda]) => sum + lambda * shares.get(name)!,
    0n,
  );
  assert.equal(curve.mod(z - r), bytesToBigint(shared.x));
});

test('a liar among the trustees does not keep four others from opening the backup', async () => {
  const liar = { ...p256[0]!.privateKey, decrypt: () => Secret.own(new Uint8Array(32).fill(7)) };
  using opening = await Opening.start(backup);
  for (const key of [liar, p256[1]!.privateKey, p256[2]!.privateKey])
    assert.ok(opening.take(answerOf(opening, key)));
  assert.equal(shareFrom(opening), undefined);
  opening.take(answerOf(opening, p256[3]!.privateKey));
  assert.equal(shareFrom(opening), toHex(shared.x));
});

test('when a row is bad, the next one opens, and answers about another row are refused', async () => {
  const { ciphertext } = backup;
  const rows = ciphertext.rows.with(0, { ...ciphertext.rows[0]!, z: 5n });
  const bad: TrusteeBackup = { ...backup, ciphertext: { ...ciphertext, rows } };
  using opening = await Opening.start(bad);
  const keys = [p256[2]!, p256[3]!, p256[4]!];
  const first = keys.map(({ privateKey }) => answerOf(opening, privateKey, bad));
  for (const answer of first) opening.take(answer);
  assert.equal(shareFrom(opening), undefined);
  assert.ok(opening.nextRow());
  assert.equal(opening.answered.size, 0);
  assert.equal(opening.take(first[0]!), undefined);
  for (const { privateKey } of keys) opening.take(answerOf(opening, privateKey, bad));
  assert.equal(shareFrom(opening), toHex(shared.x));
  for (let row = 2; row < 19; row++) assert.ok(opening.nextRow());
  assert.equal(opening.nextRow(), false);
});

test('an answer counts for its trustee and its request only', async () => {
  using opening = await Opening.start(backup);
  using another = await Opening.start(backup);
  const answer = answerOf(opening, p256[0]!.privateKey);
  assert.equal(another.take(answer), undefined);
  for (const text of [
    answer.replace('ann', 'ben'),
    answer.replace('ann', 'zoe'),
    answer.slice(0, -2),
    '',
    'ann',
  ])
    assert.equal(opening.take(text), undefined, text);
  assert.equal(opening.take(`  ${answer}\n`), 'ann');
  const stranger = await newRecoveryKey('hpke-p256');
  assert.throws(() => answerOf(opening, stranger.privateKey), /not that of a trustee/);
  const request = requestToText(opening.request);
  for (const text of ['', 'zz', request.slice(2), `13${request.slice(2)}`, `${request.slice(0, -1)}x`])
    assert.throws(() => requestFromText(backup, text), /not a request to open this backup/, text);
});

test('a repeated key is refused by who makes a backup and by who reads one', () => {
  const repeated = [...p256.slice(0, 4), p256[0]!];
  assert.throws(() => trusteesWith(repeated), /two trustees have the same key/);
  const [policy, ...keys] = decode(backup.recipient.encoded, 16_384) as PlainData[];
  const encoded = encode([policy!, ...keys.slice(0, 4), keys[0]!]);
  assert.throws(() => recipientFromBytes('trustees', encoded), /a key is repeated/);
  assert.throws(
    () => recipientFromBytes('trustees', encode([policy!, ...keys.slice(1)])),
    /one key for each/,
  );
  assert.throws(
    () => recipientFromBytes('trustees', encode([policy!, ...keys.slice(1), new Uint8Array(33)])),
    /not a recovery key/,
  );
});

test('a list of trustees that is wrong says why; one trustee may be enough', () => {
  const keys = Object.fromEntries(NAMES.map((name, index) => [name, pemOf(p256[index]!)]));
  const refused = (changed: object, reason: RegExp) =>
    assert.throws(() => recipientFromText(JSON.stringify({ policy: POLICY, keys, ...changed })), reason);
  refused({ keys: { ...keys, zoe: keys.ann } }, /does not name/);
  refused({ keys: { ann: keys.ann } }, /no key of ben/);
  refused({ more: 1 }, /fields "policy" and "keys"/);
  refused({ policy: { threshold: 6, of: NAMES } }, /threshold is out of range/);
  refused({ keys: { ...keys, ben: 'nothing' } }, /the key of the trustee ben: not a public key/);
  assert.throws(() => recipientFromText('{'), /not JSON/);
  assert.throws(() => recipientFromText('// ours\n{"policy": "ann"}'), /not JSON.*: line 1 has a comment/);
  assert.equal(trusteesWith(p256, { or: NAMES }).policy.threshold, 1);
  assert.equal(parseTrusteePolicy({ or: NAMES }).kind, 'or');
});

test('a backup altered in any part is refused', () => {
  const { salt, seeds, rows } = backup.ciphertext;
  const at = (bytes: Uint8Array): number => Buffer.from(file).indexOf(bytes);
  const last = rows.at(-1)!.c;
  const places = [at(salt), at(seeds), at(seeds) + seeds.length - 1, at(last), at(last) + last.length - 1];
  for (const place of either(places.slice(-1), places)) {
    const altered = file.with(place, file[place]! ^ 1);
    assert.equal(isVerified(read(altered)), false, `byte ${place}`);
  }
  // The first byte of a compressed point is its sign.
  const key = at(shortForm(p256[2]!.recipient));
  assert.equal(isVerified(read(file.with(key, file[key]! ^ 1))), false, 'another key');
  assert.throws(() => parseBackup(file.with(key, 5)), /not a recovery key/);
});

test('a maker who garbles the part of one trustee in every row is caught', () => {
  const honest = trusteesWith(p256);
  const cheat: Trustees = {
    ...honest,
    encryptAll: (info, inputs, curve) =>
      honest.encryptAll(info, inputs, curve).map((c) => c.with(c.length - 1, c.at(-1)! ^ 1)),
  };
  assert.equal(isVerified(read(backupOf(shared, cheat))), false);
});

test('T is the first 19 different positions of two bytes modulo 1024, in order', () => {
  const info = new Uint8Array(32);
  const message = { R: new Uint8Array(1024 * 33), c: new Uint8Array(1024) };
  const stream = hash('pve challenge', [info, message.R, message.c], 256);
  const expected = new Set<number>();
  for (let k = 0; expected.size < 19; k += 2) expected.add((256 * stream[k]! + stream[k + 1]!) % 1024);
  assert.deepEqual(
    challenge(info, message, { instances: 1024, closed: 19 }),
    [...expected].sort((a, b) => a - b),
  );
});
