import assert from 'node:assert/strict';
import { constants, createHash, privateDecrypt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { before, test } from 'node:test';
import * as fc from 'fast-check';
import { randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { decode, encode, type PlainData } from '#src/core/codec.js';
import { MpcError } from '#src/core/errors.js';
import { savedText } from '#src/core/saved-text.js';
import { createBackup, type Expected, recoverShare, verifyBackup } from '#src/mpc/backup/backup.js';
import {
  type Backup,
  backupToText,
  describeBackup,
  FORMAT_VERSION,
  parseBackup,
} from '#src/mpc/backup/backup-file.js';
import { privateKeyFromPem, SCHEMES, type Scheme } from '#src/mpc/backup/recipient.js';
import { type Policy, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName, type Point } from '#src/mpc/crypto/curve/curve.js';
import { keyIdOf } from '#src/mpc/crypto/curve/key-id.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { makeSharing } from '#src/mpc/protocol/key-share.js';
import { savedForms, wrapped } from '../../support/input/saved-forms.js';
import {
  backupOf,
  newRecoveryKey,
  PARTIES,
  type RecoveryKey,
  type Shared,
  sharedKey,
} from '../../support/protocol/backups.js';

const compute = inlineCompute(randomBytes);

interface Example {
  readonly shared: Shared;
  readonly key: RecoveryKey;
  readonly file: Uint8Array;
  readonly backup: Backup;
}

function example(key: RecoveryKey, shared: Shared): Example {
  const file = backupOf(shared, key.recipient);
  return { shared, key, file, backup: parseBackup(file) };
}

let rsa: Example;
let hpke: Example;
before(async () => {
  rsa = example(await newRecoveryKey('rsa-oaep'), sharedKey('P-256'));
  hpke = example(await newRecoveryKey('hpke-p256'), sharedKey('P-256'));
});

const refusal = (message: RegExp) => (error: unknown) => {
  assert.ok(error instanceof MpcError);
  assert.equal(error.code, 'BACKUP');
  assert.match(error.message, message);
  assert.ok(error.hint, 'a hint');
  return true;
};

const recovered = (backup: Backup, { privateKey }: RecoveryKey): string => {
  using x = recoverShare(backup, privateKey);
  return toHex(x.bytes);
};

// Round trips

const THRESHOLD = parsePolicy({ threshold: 2, of: ['bob', { or: ['alice', 'dave'] }, 'charlie'] }, PARTIES);

for (const [curve, policy] of [
  ['P-256', undefined],
  ['secp256k1', THRESHOLD],
  ['Ed25519', THRESHOLD],
] as const) {
  for (const scheme of SCHEMES) {
    test(`${scheme}, ${curve}: made, read as text, verified, recovered`, async () => {
      const live = Secret.live;
      const { key } = scheme === 'rsa-oaep' ? rsa : hpke;
      const shared = sharedKey(curve, policy);
      using x = Secret.own(Uint8Array.from(shared.x));
      const text = backupToText(await createBackup(compute, shared.subject, x, key.recipient));
      assert.equal(toHex(x.bytes), toHex(shared.x), 'the caller keeps its secret');
      const backup = parseBackup(text);
      assert.equal(backup.bytes * 2 + 1, text.length);
      assert.equal(await verifyBackup(compute, backup), 'itself');
      assert.equal(recovered(backup, key), toHex(shared.x));
      const { subject } = backup;
      assert.deepEqual([...subject.publicShares.keys()].sort(), PARTIES);
      for (const [name, X] of subject.publicShares) {
        assert.ok(shared.subject.publicShares.get(name)!.equals(X), name);
      }
      assert.deepEqual(subject.policy, shared.subject.policy);
      assert.equal(Secret.live, live + 1);
    });
  }
}

test('at four parties a backup has at most 15 KiB (RSA-3072) and 7 KiB (HPKE), however T falls', () => {
  for (const [{ backup }, limit] of [
    [rsa, 15 * 1024],
    [hpke, 7 * 1024],
  ] as const) {
    const largest = backup.bytes + (16 * 92 - backup.ciphertext.seeds.length);
    assert.ok(largest <= limit, `${largest} bytes`);
  }
});

test('the largest backup that can be made can be read', async () => {
  const names = Array.from({ length: 64 }, (_, i) => `party-with-the-longest-name-${1000 + i}`);
  const policy: Policy = parsePolicy({ and: ['alice', ...names.slice(1)] }, ['alice', ...names.slice(1)]);
  const shared = sharedKey('P-256', policy);
  const sharing = makeSharing({ ...shared.subject, epoch: 0xffffffff }, shared.subject.history!);
  const subject = { ...shared.subject, ...sharing, label: '~'.repeat(128) };
  const backup = parseBackup(backupOf({ ...shared, subject }, rsa.key.recipient));
  assert.equal(await verifyBackup(compute, backup), 'itself');
});

test('refuses to back up another party’s share, or a share with wrong metadata', async () => {
  const { shared, key } = hpke;
  const { subject } = shared;
  using x = Secret.own(Uint8Array.from(shared.x));
  const refused = (changed: object, reason: RegExp) =>
    assert.rejects(createBackup(compute, { ...subject, ...changed }, x, key.recipient), reason);
  await refused({ party: 'bob' }, /not the logarithm/);
  await refused({ keyId: new Uint8Array(16) }, /key id/);
  await refused({ publicShares: new Map([...subject.publicShares].slice(0, 3)) }, /public shares/);
  for (const label of ['', 'x'.repeat(129), 'two\nlines', 'é']) await refused({ label }, /not a label/);
});

// Comparing a backup with what the verifier knows

test('verification says what the backup was compared with', async () => {
  const { subject } = hpke.shared;
  const { publicKey } = subject;
  const publicShare = subject.publicShares.get('alice')!;
  const against = (expected: Expected) => verifyBackup(compute, hpke.backup, expected);
  assert.equal(await against({}), 'itself');
  assert.equal(await against({ shareOf: 'alice', recipient: hpke.key.recipient }), 'itself');
  assert.equal(await against({ publicKey }), 'public key');
  assert.equal(await against({ publicKey, publicShare }), 'public share');
});

test('a backup of another key, party or share, or for another recipient, is refused', async () => {
  const { subject } = hpke.shared;
  const sameBytes = (point: Point) => curveByName('secp256k1').multiplyBase(point.x);
  const cases: readonly [Expected, RegExp][] = [
    [{ publicKey: subject.publicShares.get('alice')! }, /of the public key 0[23][0-9a-f]{64}, not 0[23]/],
    [{ publicKey: subject.publicKey.negate() }, /of the public key/],
    [{ publicKey: sameBytes(subject.publicKey) }, /on the curve P-256, not secp256k1/],
    [{ publicShare: subject.publicShares.get('bob')! }, /of the share 0/],
    [{ shareOf: 'bob' }, /of the share of alice, not bob/],
    [{ recipient: rsa.key.recipient }, /encrypted to the key [0-9a-f]{64}, not [0-9a-f]{64}/],
  ];
  for (const [expected, message] of cases) {
    await assert.rejects(verifyBackup(compute, hpke.backup, expected), refusal(message));
  }
});

test('a wrong recovery key and a damaged backup give different errors', async () => {
  const other = await newRecoveryKey('hpke-p256');
  assert.throws(() => recoverShare(hpke.backup, other.privateKey), refusal(/wrong recovery key/));
  assert.throws(() => recoverShare(hpke.backup, rsa.key.privateKey), refusal(/wrong recovery key/));
  const salt = new Uint8Array(32);
  const damaged = { ...hpke.backup, ciphertext: { ...hpke.backup.ciphertext, salt } };
  assert.throws(() => recoverShare(damaged, hpke.key.privateKey), refusal(/does not open/));
});

// Altered files

type Fields = Record<string, PlainData>;
const fieldsOf = (file: Uint8Array): Fields => ({ ...(decode(file, 1 << 20) as Fields) });
const altered = ({ file }: Example, change: (fields: Fields) => object): Uint8Array => {
  const fields = fieldsOf(file);
  return encode({ ...fields, ...change(fields) } as PlainData);
};
type RowFields = { c: Uint8Array; z: Uint8Array };
const rowsOf = (fields: Fields) => fields.rows as unknown as RowFields[];

test('well-formed but false: refused when verified', async () => {
  const secp = curveByName('P-256');
  const { publicShares, publicKey } = hpke.shared.subject;
  const points = [...publicShares.values()].map((X) => X.toBytes());
  const otherKey = secp.multiplyBase(5n);
  const cases: Readonly<Record<string, [(fields: Fields) => object, RegExp]>> = {
    label: [() => ({ label: 'another' }), /proof/],
    epoch: [() => ({ epoch: 2 }), /proof/],
    shid: [() => ({ shid: new Uint8Array(32) }), /proof/],
    party: [() => ({ party: 'bob' }), /proof/],
    recipient: [() => ({ recipient: otherRecipient }), /proof/],
    policy: [() => ({ policy: ['threshold', 4, ...PARTIES] }), /proof/],
    'a weaker policy': [() => ({ policy: ['threshold', 2, ...PARTIES] }), /do not add up/],
    'parties in another order': [() => ({ policy: ['and', ...PARTIES.toReversed()] }), /do not add up|proof/],
    'another share': [
      () => ({ publicShares: [points[0]!, publicKey.toBytes(), ...points.slice(2)] }),
      /do not add up/,
    ],
    'shares swapped': [
      () => ({ publicShares: [points[1]!, points[0]!, ...points.slice(2)] }),
      /add up|proof/,
    ],
    'another key': [
      () => ({ publicKey: otherKey.toBytes(), keyId: keyIdOf(secp, otherKey) }),
      /do not add up/,
    ],
    salt: [() => ({ salt: new Uint8Array(32) }), /proof/],
    seeds: [
      ({ seeds }) => ({ seeds: (seeds as Uint8Array).with(100, 1 ^ (seeds as Uint8Array)[100]!) }),
      /proof/,
    ],
    'rows swapped': [
      (fields) => ({ rows: [rowsOf(fields)[1], rowsOf(fields)[0], ...rowsOf(fields).slice(2)] }),
      /proof/,
    ],
    'rows of another backup': [
      () => ({ rows: fieldsOf(backupOf(hpke.shared, hpke.key.recipient)).rows }),
      /proof/,
    ],
  };
  const otherRecipient = hpkeOther.recipient.encoded;
  // Where there is a history, most of these are refused when read: shid is a hash of them all.
  const { key, shared } = hpke;
  const withoutHistory = example(key, { ...shared, subject: { ...shared.subject, history: undefined } });
  for (const [name, [change, message]] of Object.entries(cases)) {
    const backup = parseBackup(altered(withoutHistory, change));
    await assert.rejects(verifyBackup(compute, backup), refusal(message), name);
  }
  const cut = parseBackup(altered(hpke, () => ({ history: null })));
  await assert.rejects(verifyBackup(compute, cut), refusal(/proof/), 'the history left out');
});

let hpkeOther: RecoveryKey;
before(async () => {
  hpkeOther = await newRecoveryKey('hpke-p256');
});

test('not well-formed: refused when read', () => {
  const order = Buffer.from('ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551', 'hex');
  const withRow = (change: Partial<RowFields>) => (fields: Fields) => ({
    rows: rowsOf(fields).with(5, { ...rowsOf(fields)[5]!, ...change }),
  });
  const closed = (change: (closed: Uint8Array) => Uint8Array) => (fields: Fields) => ({
    closed: change(Uint8Array.from(fields.closed as Uint8Array)),
  });
  const cases: Readonly<Record<string, [(fields: Fields) => object, RegExp]>> = {
    'another format': [() => ({ format: 'something' }), /another format/],
    'another epoch': [() => ({ epoch: 2 }), /history/],
    'another history': [
      ({ history }) => ({ history: { ...(history as object), chainCode: new Uint8Array(32) } }),
      /history/,
    ],
    'an unknown curve': [() => ({ curve: 'P-384' }), /unknown curve/],
    'an unknown scheme': [() => ({ scheme: 'rsa' }), /unknown curve or scheme/],
    'the other scheme': [() => ({ scheme: 'rsa-oaep' }), /recipient|rows/],
    'the other curve': [() => ({ curve: 'secp256k1' }), /not a point|keyId/],
    'a field more': [() => ({ more: 1 }), /more/],
    'a label with a control character': [() => ({ label: 'a\u001b[31m' }), /label/],
    'an empty label': [() => ({ label: '' }), /label/],
    'a negative epoch': [() => ({ epoch: -1 }), /epoch/],
    'a party outside the policy': [() => ({ party: 'mallory' }), /party/],
    'another key id': [() => ({ keyId: new Uint8Array(16) }), /keyId/],
    'a short shid': [() => ({ shid: new Uint8Array(31) }), /shid/],
    'a key that is no point': [() => ({ publicKey: new Uint8Array(33) }), /publicKey/],
    'a share too few': [
      ({ publicShares }) => ({ publicShares: (publicShares as PlainData[]).slice(1) }),
      /publicShares/,
    ],
    'a policy that one party satisfies': [() => ({ policy: ['or', ...PARTIES] }), /act alone/],
    'a policy that is none': [() => ({ policy: 7 }), /policy/],
    'a recipient that is none': [() => ({ recipient: new Uint8Array(91) }), /recipient/],
    'an RSA recipient': [() => ({ recipient: rsa.key.recipient.encoded }), /recipient/],
    'a short salt': [() => ({ salt: new Uint8Array(31) }), /salt/],
    'T with 29': [closed((T) => T.slice(1)), /closed/],
    'T not ascending': [closed((T) => T.reverse()), /closed/],
    'T with a repeat': [closed((T) => T.with(1, T[0]!)), /closed/],
    'a seed too few': [({ seeds }) => ({ seeds: (seeds as Uint8Array).slice(16) }), /seeds/],
    'a seed too many': [
      ({ seeds }) => ({ seeds: Buffer.concat([seeds as Uint8Array, order.subarray(16)]) }),
      /seeds/,
    ],
    'half a seed more': [
      ({ seeds }) => ({ seeds: Buffer.concat([seeds as Uint8Array, new Uint8Array(8)]) }),
      /seeds/,
    ],
    'half a seed less': [({ seeds }) => ({ seeds: (seeds as Uint8Array).slice(8) }), /seeds/],
    'a row too few': [(fields) => ({ rows: rowsOf(fields).slice(1) }), /rows/],
    'a row too many': [(fields) => ({ rows: [...rowsOf(fields), rowsOf(fields)[0]] }), /rows/],
    'a short c': [withRow({ c: new Uint8Array(112) }), /rows\.5\.c/],
    'z = q': [withRow({ z: new Uint8Array(order) }), /rows\.5\.z/],
  };
  for (const [name, [change, message]] of Object.entries(cases)) {
    assert.throws(() => parseBackup(altered(hpke, change)), refusal(message), name);
  }
  assert.throws(() => parseBackup(altered(hpke, () => ({ version: 0 }))), refusal(/version/));
  for (const name of Object.keys(fieldsOf(hpke.file))) {
    const { [name]: _, ...rest } = fieldsOf(hpke.file);
    assert.throws(
      () => parseBackup(encode(rest)),
      refusal(/is damaged, or is not a backup/),
      `without ${name}`,
    );
  }
});

test('the hex of a backup is read however it was saved, and other text is refused with its cause', () => {
  const text = backupToText(hpke.file);
  const expected = describeBackup(parseBackup(text));
  const forms = [
    text.toUpperCase(),
    `0x${text}`,
    ...savedForms(wrapped(text, 75)).map(([, saved]) => savedText(saved)),
  ];
  for (const form of forms) assert.deepEqual(describeBackup(parseBackup(form)), expected);
  assert.throws(() => parseBackup(text.slice(1)), refusal(/an odd number of hex digits/));
  assert.throws(
    () => parseBackup(`${text}Regards, Ann\n`),
    refusal(/: line 2 has other characters than hex digits$/),
  );
  for (const empty of ['', '\n']) assert.throws(() => parseBackup(empty), refusal(/it is empty/));
});

test('only the one canonical encoding is read', () => {
  const { file } = hpke;
  const keys = Object.keys(fieldsOf(file));
  // first in canonical order: the shortest, then bytewise
  const firstKey = Buffer.from(file).indexOf('curve');
  const binaryForms: Readonly<Record<string, Uint8Array>> = {
    'a byte after the end': Buffer.concat([file, Buffer.from([0])]),
    'a byte less': file.subarray(0, -1),
    'a map of undeclared length': Buffer.concat([Buffer.from([0xbf]), file.subarray(1), Buffer.from([0xff])]),
    'a long form of the number of fields': Buffer.concat([
      Buffer.from([0xb8, keys.length]),
      file.subarray(1),
    ]),
    'a field twice': Buffer.concat([
      Buffer.from([file[0]! + 1]),
      file.subarray(1),
      file.subarray(firstKey - 1, firstKey + 5 + 6),
    ]),
    'a tag before': Buffer.concat([Buffer.from([0xd9, 0xd9, 0xf7]), file]),
    'fields in another order': Buffer.concat([
      file.subarray(0, 1),
      file.subarray(firstKey - 1 + 12),
      file.subarray(1, firstKey - 1 + 12),
    ]),
    empty: new Uint8Array(0),
    'a megabyte': new Uint8Array(1 << 20),
    text: Buffer.from(backupToText(file)),
  };
  for (const [name, form] of Object.entries(binaryForms)) {
    assert.throws(() => parseBackup(form), refusal(/is damaged, or is not a backup/), name);
  }
  assert.throws(() => parseBackup(toHex(file.subarray(0, -40))), refusal(/its end is missing/));
});

// Any file is either read or refused with BACKUP

const plain = fc.letrec<{ value: PlainData }>((tie) => ({
  value: fc.oneof(
    { depthSize: 'small' },
    fc.constant(null),
    fc.boolean(),
    fc.maxSafeInteger(),
    fc.string(),
    fc.uint8Array(),
    fc.array(tie('value'), { maxLength: 4 }),
    fc.dictionary(fc.string(), tie('value'), { maxKeys: 4 }),
  ),
})).value;

const readsOrRefuses = (file: Uint8Array | string): void => {
  try {
    parseBackup(file);
  } catch (error) {
    assert.ok(error instanceof MpcError, String(error));
    assert.equal(error.code, 'BACKUP');
    assert.match(error.message, /^\P{C}+$/u);
  }
};

test('fuzz: a field of another kind', async () => {
  const names = fc.nat().map((n) => Object.keys(fieldsOf(hpke.file))[n % 17]!);
  await fc.assert(
    fc.property(names, plain, (name, value) => readsOrRefuses(altered(hpke, () => ({ [name]: value })))),
    { numRuns: 400 },
  );
});

test('fuzz: bytes changed, put in, taken out', async () => {
  const edits = fc.array(
    fc.record({ at: fc.nat(8000), remove: fc.nat(3), insert: fc.uint8Array({ maxLength: 4 }) }),
    { minLength: 1, maxLength: 4 },
  );
  await fc.assert(
    fc.property(edits, (list) => {
      const bytes = [...hpke.file];
      for (const { at, remove, insert } of list) bytes.splice(at % bytes.length, remove, ...insert);
      readsOrRefuses(Uint8Array.from(bytes));
    }),
    { numRuns: 400 },
  );
});

test('fuzz: any bytes, any text', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), fc.string({ unit: 'binary' }), (bytes, text) => {
      readsOrRefuses(bytes);
      readsOrRefuses(text);
      readsOrRefuses(backupToText(bytes));
    }),
    { numRuns: 400 },
  );
});

// Without this program

test('the output of inspect, RSA-OAEP of Node.js and two lines of arithmetic give the share', () => {
  const shown = JSON.parse(JSON.stringify(describeBackup(rsa.backup)));
  const { c, z } = shown.rows[11];
  const key = { key: rsa.key.privatePem, padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' };
  const r = BigInt(`0x${privateDecrypt(key, Buffer.from(c, 'hex')).toString('hex', 0, 32)}`);
  const { q } = curveByName('P-256');
  const x = (BigInt(`0x${z}`) - r + q) % q;
  assert.equal(((x % q) + q) % q, BigInt(`0x${toHex(rsa.shared.x)}`));
});

test('inspect shows everything, and no key', () => {
  const { subject } = rsa.shared;
  const shown = describeBackup(rsa.backup);
  assert.ok('pem' in shown.recipient);
  const spki = Buffer.from(shown.recipient.pem.replace(/-----.*-----|\n/g, ''), 'base64');
  assert.deepEqual(
    { ...shown, recipient: undefined, seeds: undefined, rows: undefined },
    {
      format: 'ecdsa-mpc backup',
      version: 2,
      bytes: rsa.file.length,
      scheme: 'rsa-oaep' satisfies Scheme,
      curve: 'P-256',
      label: 'backup-alice-1',
      keyId: toHex(subject.keyId),
      epoch: 1,
      shid: toHex(subject.shid),
      party: 'alice',
      publicKey: toHex(subject.publicKey.toUncompressed()),
      publicShares: Object.fromEntries(
        [...subject.publicShares].map(([name, X]) => [name, toHex(X.toBytes())]),
      ),
      history: {
        sid: toHex(subject.history!.sid),
        chainCode: toHex(subject.history!.chainCode),
        onceWhole: false,
      },
      policy: 'And(Leaf(alice), Leaf(bob), Leaf(charlie), Leaf(dave))',
      instances: 256,
      closed: rsa.backup.ciphertext.closed,
      salt: toHex(rsa.backup.ciphertext.salt),
      recipient: undefined,
      seeds: undefined,
      rows: undefined,
    },
  );
  assert.equal(shown.recipient.fingerprint, createHash('sha256').update(spki).digest('hex'));
  assert.equal(shown.rows.length, 30);
  assert.equal(16 * shown.seeds.length, rsa.backup.ciphertext.seeds.length);
  assert.ok(!JSON.stringify(shown).includes(toHex(rsa.shared.x)));
});

// Files of other versions

test('a file of a newer version is refused as such, whatever else it contains', () => {
  const newer = [
    altered(hpke, () => ({ version: FORMAT_VERSION + 1 })),
    encode({
      format: 'ecdsa-mpc backup',
      version: FORMAT_VERSION + 1,
      curve: 'P-384',
      trustees: new Uint8Array(60_000),
    }),
  ];
  for (const file of newer)
    for (const form of [file, backupToText(file)])
      assert.throws(
        () => parseBackup(form),
        refusal(/^the backup was written by a newer version of ecdsa-mpc/),
      );
});

const fixture = (name: string): URL =>
  new URL(`../../../../test/fixtures/backup-v1/${name}`, import.meta.url);

for (const scheme of SCHEMES) {
  test(`${scheme}: a backup of format version 1 that was stored long ago verifies and recovers`, async () => {
    const backup = parseBackup(readFileSync(fixture(`${scheme}.hex`), 'latin1'));
    assert.equal(await verifyBackup(compute, backup), 'itself');
    const privateKey = privateKeyFromPem(readFileSync(fixture(`${scheme}.key.pem`)));
    using x = recoverShare(backup, privateKey);
    assert.equal(`${toHex(x.bytes)}\n`, readFileSync(fixture(`${scheme}.share`), 'latin1'));
  });
}
