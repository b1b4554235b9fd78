// Tests the AWS KMS endpoint against AWS's own client and its model of the service.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { createHash, createHmac, createPublicKey, verify } from 'node:crypto';
import { request } from 'node:http';
import { after, before, test } from 'node:test';
import { KMS, type KMSClientConfig, paginateListAliases, paginateListKeys } from '@aws-sdk/client-kms';
import { serveApplications } from '#src/apps/endpoints/http/server.js';
import { assembleService } from '#src/apps/serve/assemble-service.js';
import { type Clock, systemClock } from '#src/core/clock.js';
import type { MessageTypeName } from '#src/policy/content/content.js';
import type { Permission } from '#src/signer/api/client-schemas.js';
import type { OperationResult, Status } from '#src/signer/api/schemas.js';
import type { Approval } from '#src/signer/daemon/approvals/approval-request.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import { KeyDates } from '#src/signer/party/key-dates.js';
import { type Client, secretText } from '#src/signer/service/clients/clients.js';
import type { ServiceParts } from '#src/signer/service/parts.js';
import { freePort, HOST } from '../../signer/network/node.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { always, type Daemons, DaemonsWithKey, nobody } from '../../support/daemons/daemons.js';
import { handleLine } from '../../support/daemons/params.js';
import { solanaTransfer } from '../../support/input/solana.js';
import { certificateContent, keyBlob, string } from '../../support/programs/ssh.js';
import { until } from '../../support/until.js';

process.env.AWS_EC2_METADATA_DISABLED = 'true';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
const closers: (() => unknown)[] = [];
after(async () => {
  for (const close of closers) await close();
  shared[Symbol.dispose]();
});

let daemons: Daemons;
let alice: ServiceParts;
let port: number;
let began: number;

/**
 * While `isHeld` is true, requests wait at bob. While `isHurried` is true, the endpoint tells a waiting
 * client to retry almost immediately.
 */
let isHeld = false;
let isHurried = false;
const bob = new ManualApprovals();
const approval: Approval = (...asked) => (isHeld ? bob.wait(...asked) : always(...asked));
const clock: Clock = {
  ...systemClock,
  after: (millis, act) => systemClock.after(millis === 10_000 ? (isHurried ? 20 : 60_000) : millis, act),
};

async function serve(): Promise<void> {
  const started = daemons.at('alice');
  alice = {
    ...started,
    context: { ...started.context, clock },
    approvals: started.waiting,
    status: async () => ({}) as Status,
  };
  port = await freePort();
  const server = await serveApplications({
    address: { host: HOST, port, address: `${HOST}:${port}`, tls: false },
    context: assembleService(alice),
    version: '0.0.0',
    log: () => {},
    failed: (error) => assert.fail(error),
  });
  closers.push(() => server.close());
}

const sendLine = (line: object) => handleLine(alice, line, nobody()) as Promise<OperationResult>;

before(async () => {
  ({ daemons } = await shared.make());
  await daemons.start('bob', { approval });
  await daemons.start('alice');
  await serve();
  began = Date.now();
  await sendLine({ do: 'keygen', name: 'notes', kinds: ['jwt', 'certificate', 'text', 'ssh'] });
  await sendLine({ do: 'keygen', name: 'hashes', kinds: ['digest'] });
});

let clients = 0;
const clientOf = (keys: string[], may: Permission[] = ['sign'], kinds?: MessageTypeName[]): Client =>
  alice.clients.add({ name: `app-${++clients}`, keys, may, kinds });
const maker = (kinds?: MessageTypeName[]): Client => clientOf(['notes'], ['sign', 'keygen'], kinds);

function kmsOf(client: Client, config: KMSClientConfig = {}): KMS {
  const credentials = { accessKeyId: client.accessKeyId, secretAccessKey: secretText(client.secret!) };
  const endpoint = `http://${HOST}:${port}`;
  const kms = new KMS({ region: 'local', endpoint, credentials, maxAttempts: 1, ...config });
  closers.unshift(() => kms.destroy());
  return kms;
}

const NOTES = { KeyId: 'alias/notes' };
const HELLO = { Message: Buffer.from('hello'), SigningAlgorithm: 'ECDSA_SHA_256' } as const;
const NEW_KEY = { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' } as const;
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

const countKeys = (): number => alice.context.store.list().length;
const attributesOf = (KeyId = '') => alice.context.store.find(KeyId.replaceAll('-', ''))[0]!.terms;
const sha256 = (data: string | Uint8Array) => createHash('sha256').update(data).digest();

async function assertSigns(kms: KMS, KeyId: string, MessageType: 'RAW' | 'DIGEST' = 'RAW'): Promise<void> {
  const Message = MessageType === 'RAW' ? HELLO.Message : sha256(HELLO.Message);
  const { Signature } = await kms.sign({ ...HELLO, KeyId, Message, MessageType });
  const { PublicKey } = await kms.getPublicKey({ KeyId });
  const key = createPublicKey({ key: Buffer.from(PublicKey!), format: 'der', type: 'spki' });
  assert.ok(verify('sha256', HELLO.Message, key, Signature!));
}

type Headers = Record<string, string>;
const basicTime = (time = new Date()): string => time.toISOString().replace(/[-:]|\.\d+/g, '');

/**
 * Returns the headers of a command, signed step by step as the AWS specification says. `dates` are the
 * headers that carry `time`, and default to `x-amz-date`.
 */
function signed(client: Client, command: string, body: string, time = new Date(), dates?: Headers): Headers {
  const headers: Headers = {
    host: `${HOST}:${port}`,
    'x-amz-target': `TrentService.${command}`,
    ...(dates ?? { 'x-amz-date': basicTime(time) }),
  };
  const names = Object.keys(headers).sort();
  const lines = names.map((name) => `${name}:${headers[name]}`);
  const canonical = ['POST', '/', '', ...lines, '', names.join(';'), sha256(body).toString('hex')].join('\n');
  const scope = [basicTime(time).slice(0, 8), 'local', 'kms', 'aws4_request'];
  const text = ['AWS4-HMAC-SHA256', basicTime(time), scope.join('/'), sha256(canonical).toString('hex')];
  let mac: Buffer = Buffer.from(`AWS4${secretText(client.secret!)}`);
  for (const part of [...scope, text.join('\n')]) mac = createHmac('sha256', mac).update(part).digest();
  const credential = `Credential=${client.accessKeyId}/${scope.join('/')}`;
  const authorization = `AWS4-HMAC-SHA256 ${credential}, SignedHeaders=${names.join(';')}, Signature=${mac.toString('hex')}`;
  return { ...headers, authorization };
}

const post = (headers: Headers, body: string, signal?: AbortSignal) =>
  new Promise<{ status: number; id: unknown; body: Record<string, unknown> }>((resolve, reject) => {
    request({ method: 'POST', host: HOST, port, headers, agent: false, signal }, async (response) => {
      const text = (await response.toArray()).join('');
      resolve({
        status: response.statusCode!,
        id: response.headers['x-amzn-requestid'],
        body: JSON.parse(text),
      });
    })
      .on('error', reject)
      .end(body);
  });

test('a key keeps its creation date after a refresh and a restart', async () => {
  const kms = kmsOf(clientOf(['notes']));
  const { CreationDate } = (await kms.describeKey(NOTES)).KeyMetadata!;
  assert.ok(began <= CreationDate!.getTime() && CreationDate! <= new Date());
  assert.deepEqual((await kms.listAliases({})).Aliases![0]!.CreationDate, CreationDate);
  await sendLine({ do: 'refresh', key: 'notes' });
  const { store } = alice.context;
  const dates = new KeyDates(store.folder);
  assert.deepEqual(await dates.of(store.find('notes')), [CreationDate]);
  // The fixture's first key was not created through a daemon.
  const [oldest] = await dates.of(store.list().filter(({ terms: attributes }) => attributes.name === null));
  assert.ok(oldest!.getTime() < began);
});

test('every response has a request id, and every error has a type', async () => {
  const client = clientOf(['notes']);
  const { $metadata } = await kmsOf(client).listKeys({});
  assert.match($metadata.requestId!, UUID);
  const sent = (body: string, command = 'ListKeys') => post(signed(client, command, body), body);
  const ids = new Set<unknown>();
  for (const [status, type, answer] of [
    [413, 'ValidationException', () => sent('{}'.padEnd(129 * 1024))],
    [400, 'ValidationException', () => sent(`{"a":[${'0,'.repeat(3_000)}0]}`)],
    [400, 'ValidationException', () => sent('{')],
    [400, 'ValidationException', () => sent('[]')],
    [400, 'ValidationException', () => sent('{"KeyId":{"length":{"toString":1}}}', 'DescribeKey')],
    [400, 'UnsupportedOperationException', () => sent('{}', 'Encrypt')],
    [400, 'MissingAuthenticationTokenException', () => post({}, '{}')],
  ] as const) {
    const { status: got, id, body } = await answer();
    assert.deepEqual([got, body.__type], [status, type]);
    assert.match(String(id), UUID);
    assert.ok(!ids.has(id) && ids.add(id));
  }
  for (const body of ['', '{"Limit":null,"Marker":null}']) assert.equal((await sent(body)).status, 200);
});

test('a signature may take its timestamp from the Date header', async () => {
  const client = clientOf(['notes']);
  const now = new Date();
  const [basic, date] = [basicTime(now), now.toUTCString()];
  const dated = (dates: Headers, time = now) => signed(client, 'ListKeys', '{}', time, dates);
  const typeOf = async (headers: Headers) => (await post(headers, '{}')).body.__type;
  for (const each of [basic, date, date.replace('GMT', '-0000')])
    assert.equal(await typeOf(dated({ date: each })), undefined, each);
  assert.equal(await typeOf(dated({ date, 'x-amz-date': basic })), undefined);
  assert.equal(await typeOf({ ...dated({ date: basic }), date: `${basic}, ${basic}` }), undefined);
  const old = new Date(now.getTime() - 6 * 60_000);
  const stale = dated({ date: old.toUTCString() }, old);
  for (const headers of [stale, { ...stale, date }, { ...stale, 'x-amz-date': basic }])
    assert.equal(await typeOf(headers), 'InvalidSignatureException');
  assert.equal(await typeOf({ ...dated({}), date }), 'IncompleteSignatureException');
});

test('lists are paginated, and reject a marker from another list', async () => {
  const kms = kmsOf(clientOf(['notes', 'hashes']));
  const names: unknown[] = [];
  for await (const { Aliases } of paginateListAliases({ client: kms, pageSize: 1 }, {}))
    names.push(Aliases!.map(({ AliasName }) => AliasName));
  assert.deepEqual(names, [['alias/hashes'], ['alias/notes']]);
  const ids = new Set<unknown>();
  for await (const { Keys } of paginateListKeys({ client: kms, pageSize: 1 }, {})) ids.add(Keys![0]!.KeyId);
  assert.equal(ids.size, 2);
  const { NextMarker } = await kms.listKeys({ Limit: 1 });
  const invalid = { name: 'InvalidMarkerException' };
  await assert.rejects(kms.listKeys({ Marker: 'nonsense' }), invalid);
  for (const list of ['listAliases', 'listGrants', 'listResourceTags'] as const)
    await assert.rejects(kms[list]({ ...NOTES, Marker: NextMarker }), invalid, list);
});

test("a key's policy shows the client's permissions, and there are no grants", async () => {
  const kms = kmsOf(clientOf(['notes']));
  const maySign = async (of: KMS) =>
    JSON.parse((await of.getKeyPolicy(NOTES)).Policy!).Statement[0].Action.includes('kms:Sign');
  assert.deepEqual([await maySign(kms), await maySign(kmsOf(clientOf(['notes'], [])))], [true, false]);
  assert.deepEqual((await kms.listKeyPolicies(NOTES)).PolicyNames, ['default']);
  const { Grants, Truncated } = await kms.listGrants(NOTES);
  assert.deepEqual([Grants, Truncated], [[], false]);
  assert.equal((await kms.getKeyRotationStatus(NOTES)).KeyRotationEnabled, false);
  const missing = { name: 'NotFoundException' };
  await assert.rejects(kms.getKeyPolicy({ ...NOTES, PolicyName: 'other' }), missing);
  await assert.rejects(kms.getKeyPolicy({ KeyId: 'alias/hashes' }), missing);
  await assert.rejects(kms.listGrants({ KeyId: 'alias/hashes' }), missing);
});

test('a key that signs digests signs the SHA-256 of a raw message', async () => {
  await assertSigns(kmsOf(clientOf(['hashes'])), 'alias/hashes');
  const limited = kmsOf(clientOf(['hashes'], ['sign'], ['text']));
  await assert.rejects(limited.sign({ ...HELLO, KeyId: 'alias/hashes' }), { name: 'AccessDeniedException' });
});

test('an invalid message gets the error of the decoder for its apparent message type', async () => {
  const kms = kmsOf(clientOf(['notes']));
  const refusalOf = (asked: Promise<unknown>) =>
    asked.then(
      () => assert.fail('it was signed'),
      (error: Error) => error,
    );
  const token = `${Buffer.from('{"alg":"HS256"}').toString('base64url')}.e30`;
  for (const [kind, Message] of [
    ['jwt', Buffer.from(token)],
    ['text', Buffer.from('one\r\ntwo')],
    ['certificate', Buffer.from('3008a003020102020181', 'hex')],
    ['ssh', Buffer.from('SSHSIG\0\0\0\0')],
  ] as const) {
    const items = [{ kind, message: Message.toString('base64') }];
    const own = await refusalOf(sendLine({ do: 'sign', key: 'notes', items }));
    const { name, message } = await refusalOf(kms.sign({ ...NOTES, ...HELLO, Message }));
    assert.deepEqual([name, message.slice(0, own.message.length)], ['ValidationException', own.message]);
  }
  await assert.rejects(kms.sign({ ...NOTES, ...HELLO, Message: Buffer.of(0xff) }), /as jwt, .*; as text, /);
  const claims = ['{"alg":"ES256"}', '{"sub":"ann"}'].map((part) => Buffer.from(part).toString('base64url'));
  const line = Buffer.from(`${claims.join('.')}\n`);
  await assert.rejects(
    kms.sign({ ...NOTES, ...HELLO, Message: line }),
    /type jwt but is not in the exact form/,
  );
  const tokens = kmsOf(clientOf(['notes'], ['sign'], ['jwt']));
  await assert.rejects(tokens.sign({ ...NOTES, ...HELLO }), { name: 'AccessDeniedException' });
});

test('Verify has a dry run, and refuses an empty message and a disabled key', async () => {
  const kms = kmsOf(clientOf(['notes']));
  const { Signature } = await kms.sign({ ...NOTES, ...HELLO });
  const check = (more: object) => kms.verify({ ...NOTES, ...HELLO, Signature, ...more });
  const empty = new Uint8Array(0);
  await assert.rejects(kms.sign({ ...NOTES, ...HELLO, Message: empty }), { name: 'ValidationException' });
  for (const [name, more] of [
    ['DryRunOperationException', { DryRun: true }],
    ['KMSInvalidSignatureException', { DryRun: true, Signature: Buffer.of(1) }],
    ['ValidationException', { Message: empty }],
    ['ValidationException', { Signature: empty }],
  ] as const)
    await assert.rejects(check(more), { name });
  await sendLine({ do: 'terms', key: 'notes', state: 'disabled' });
  try {
    for (const DryRun of [false, true])
      await assert.rejects(check({ DryRun }), { name: 'DisabledException' });
  } finally {
    await sendLine({ do: 'terms', key: 'notes', state: 'enabled' });
  }
});

test('a frozen key is unavailable: it signs nothing, and still verifies', async () => {
  const kms = kmsOf(clientOf(['notes']));
  const { Signature } = await kms.sign({ ...NOTES, ...HELLO });
  await sendLine({ do: 'freeze', key: 'notes' });
  try {
    await assert.rejects(kms.sign({ ...NOTES, ...HELLO }), {
      name: 'KMSInvalidStateException',
      message: /frozen at alice/,
    });
    const { Enabled, KeyState } = (await kms.describeKey(NOTES)).KeyMetadata!;
    assert.deepEqual([Enabled, KeyState], [false, 'Unavailable']);
    assert.ok((await kms.verify({ ...NOTES, ...HELLO, Signature })).SignatureValid);
  } finally {
    await sendLine({ do: 'freeze', key: 'notes', on: false });
  }
});

test('a dry run creates no request, and fails if the real call would', async () => {
  const kms = kmsOf(clientOf(['hashes']));
  const dry = { ...HELLO, KeyId: 'alias/hashes', MessageType: 'DIGEST', DryRun: true } as const;
  const { n } = alice.context.audit.head;
  await assert.rejects(kms.sign({ ...dry, Message: sha256('a') }), { name: 'DryRunOperationException' });
  await assert.rejects(kms.sign({ ...dry, Message: Buffer.alloc(32) }), /the digest is 0/);
  assert.equal(alice.context.audit.head.n, n);
});

test('a client creates a key, can name it only once, and signs with it', async () => {
  const kms = kmsOf(maker());
  const Tags = [{ TagKey: 'name', TagValue: 'release' }];
  const { KeyMetadata } = await kms.createKey({ ...NEW_KEY, Description: 'Created by a tool', Tags });
  const { KeyId: TargetKeyId, Arn } = KeyMetadata!;
  assert.deepEqual((await kms.describeKey({ KeyId: Arn })).KeyMetadata, KeyMetadata);
  assert.deepEqual(attributesOf(TargetKeyId).kinds, ['bytes']);
  const alias = (AliasName: string, by = kms) => by.createAlias({ AliasName, TargetKeyId });
  for (const name of ['release', 'alias/Release', 'alias/aws/kms', 'alias/beef'])
    await assert.rejects(alias(name), { name: 'InvalidAliasNameException' }, name);
  await assert.rejects(alias('alias/hashes'), { name: 'AlreadyExistsException' });
  const denied = { name: 'AccessDeniedException' };
  const given = kmsOf(clientOf([TargetKeyId!.replaceAll('-', '')], ['sign', 'keygen']));
  await assert.rejects(alias('alias/mine', given), denied);
  await assert.rejects(alias('alias/mine', kmsOf(maker())), { name: 'NotFoundException' });
  await alias('alias/release');
  await assertSigns(kms, 'alias/release');
  assert.equal(daemons.at('bob').keystore.find('release').length, 1);
  await assert.rejects(alias('alias/release'), { name: 'AlreadyExistsException' });
  await assert.rejects(alias('alias/second'), denied);
});

test('tags and a description survive a restart, and only a client with the keygen permission can change them', async () => {
  const client = maker();
  let kms = kmsOf(client);
  const tag = (TagKey: string, TagValue = '') => ({ TagKey, TagValue });
  const { KeyMetadata } = await kms.createKey({
    ...NEW_KEY,
    Description: 'für Läden',
    Tags: [tag('a', '1'), tag('b')],
  });
  const key = { KeyId: KeyMetadata!.KeyId! };
  const labels = async () => [
    (await kms.describeKey(key)).KeyMetadata!.Description,
    (await kms.listResourceTags(key)).Tags,
  ];
  assert.deepEqual(await labels(), ['für Läden', [tag('a', '1'), tag('b')]]);
  await kms.tagResource({ ...key, Tags: [tag('a', '2'), tag('c')] });
  await kms.untagResource({ ...key, TagKeys: ['b', 'unknown'] });
  await kms.updateKeyDescription({ ...key, Description: 'new' });

  const untag = JSON.stringify({ ...key, TagKeys: ['b'] });
  const headers = signed(client, 'UntagResource', untag);
  assert.equal((await post(headers, untag)).status, 200);
  assert.equal((await post(headers, untag)).body.__type, 'ThrottlingException');

  const many = (length: number) => Array.from({ length }, (_, at) => tag(`t${at}`));
  const count = countKeys();
  await assert.rejects(kms.createKey({ ...NEW_KEY, Tags: many(51) }), { name: 'LimitExceededException' });
  assert.equal(countKeys(), count);
  for (const [by, Tags, name] of [
    [kms, many(49), 'LimitExceededException'],
    [kms, [tag('\ud800')], 'ValidationException'],
    [kmsOf(clientOf([key.KeyId.replaceAll('-', '')])), many(1), 'AccessDeniedException'],
    [kmsOf(maker()), many(1), 'NotFoundException'],
  ] as const)
    await assert.rejects(by.tagResource({ ...key, Tags: [...Tags] }), { name });
  await daemons.restart('alice');
  await serve();
  kms = kmsOf(client);
  assert.deepEqual(await labels(), ['new', [tag('a', '2'), tag('c')]]);
});

test("access to a digest key does not make a client's new keys sign raw digests", async () => {
  const { KeyMetadata } = await kmsOf(clientOf(['hashes'], ['keygen'])).createKey(NEW_KEY);
  assert.deepEqual(attributesOf(KeyMetadata!.KeyId).kinds, ['bytes']);
});

test('a key for SSH logins and certificates reports what is wrong with an invalid certificate', async () => {
  const { publicKey } = await sendLine({ do: 'keygen', name: 'ssh-ca', kinds: ['ssh', 'ssh-certificate'] });
  const Message = certificateContent(keyBlob(Buffer.from(publicKey!, 'hex')), { principals: string('') });
  await assert.rejects(kmsOf(clientOf(['ssh-ca'])).sign({ ...HELLO, KeyId: 'alias/ssh-ca', Message }), {
    message: /^the SSH certificate has no principal/,
  });
});

test("an Ed25519 key can be created, sign and verify with AWS's algorithm name, and rejects other algorithms", async () => {
  const kms = kmsOf(maker());
  const { KeyMetadata } = await kms.createKey({ ...NEW_KEY, KeySpec: 'ECC_NIST_EDWARDS25519' });
  const { KeyId, KeySpec, SigningAlgorithms } = KeyMetadata!;
  assert.deepEqual([KeySpec, SigningAlgorithms], ['ECC_NIST_EDWARDS25519', ['ED25519_SHA_512']]);
  const sendLine = { ...HELLO, KeyId, SigningAlgorithm: 'ED25519_SHA_512' } as const;
  const { Signature, SigningAlgorithm } = await kms.sign(sendLine);
  const { PublicKey } = await kms.getPublicKey({ KeyId });
  const key = createPublicKey({ key: Buffer.from(PublicKey!), format: 'der', type: 'spki' });
  assert.ok(verify(null, HELLO.Message, key, Signature!));
  assert.equal(SigningAlgorithm, 'ED25519_SHA_512');
  assert.ok((await kms.verify({ ...sendLine, Signature })).SignatureValid);
  for (const wrong of [{ Message: Buffer.from('other') }, { Signature: Signature!.subarray(1) }])
    await assert.rejects(kms.verify({ ...sendLine, Signature, ...wrong }), {
      name: 'KMSInvalidSignatureException',
    });
  for (const wrong of [HELLO, { SigningAlgorithm: 'ED25519_PH_SHA_512' } as const, NOTES])
    await assert.rejects(kms.sign({ ...sendLine, ...wrong }), { name: 'InvalidKeyUsageException' });
  const digest = { Message: sha256('hello'), MessageType: 'DIGEST' } as const;
  await assert.rejects(kms.sign({ ...sendLine, ...digest }), { name: 'ValidationException' });
});

test('a Solana message is decoded and signed in full', async () => {
  const kms = kmsOf(maker(['solana', 'text']));
  const KeyId = (await kms.createKey({ ...NEW_KEY, KeySpec: 'ECC_NIST_EDWARDS25519' })).KeyMetadata!.KeyId;
  assert.deepEqual(attributesOf(KeyId).kinds, ['solana']);
  const der = Buffer.from((await kms.getPublicKey({ KeyId })).PublicKey!);
  const Message = solanaTransfer(der);
  const sendLine = { KeyId, Message, MessageType: 'RAW', SigningAlgorithm: 'ED25519_SHA_512' } as const;
  const { Signature } = await kms.sign(sendLine);
  assert.ok(verify(null, Message, { key: der, format: 'der', type: 'spki' }, Signature!));
  await assert.rejects(kms.sign({ ...sendLine, Message: Message.subarray(0, -1) }), /is cut off/);
});

test('a new key gets the message types of its client', async () => {
  const wallet = kmsOf(maker(['text', 'digest']));
  const made = await wallet.createKey({ CustomerMasterKeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
  await assertSigns(wallet, made.KeyMetadata!.KeyId!, 'DIGEST');
  const { KeyMetadata } = await kmsOf(maker(['ethereum', 'jwt', 'text'])).createKey(NEW_KEY);
  assert.deepEqual(attributesOf(KeyMetadata!.KeyId).kinds, ['jwt', 'text']);
  await assert.rejects(kmsOf(maker(['ethereum'])).createKey(NEW_KEY), /signs none of the message types /);
});

test('CreateKey rejects unsupported options, and a client without the keygen permission', async () => {
  const count = countKeys();
  const kms = kmsOf(maker());
  for (const more of [
    { KeySpec: undefined },
    { KeySpec: 'RSA_2048' },
    { KeyUsage: 'KEY_AGREEMENT' },
    { Origin: 'EXTERNAL' },
    { MultiRegion: true },
    { Policy: '{}' },
  ] as const)
    await assert.rejects(kms.createKey({ ...NEW_KEY, ...more }), { name: 'UnsupportedOperationException' });
  const signer = kmsOf(clientOf(['notes']));
  const denied = { name: 'AccessDeniedException' };
  await assert.rejects(signer.createKey(NEW_KEY), denied);
  await assert.rejects(signer.createAlias({ AliasName: 'alias/hashes', TargetKeyId: NOTES.KeyId }), denied);
  assert.equal(countKeys(), count);
});

/**
 * Holds requests at bob until `act` has finished, checks that exactly one is waiting, and then approves it.
 */
async function approvingOne(act: () => Promise<unknown>, hurried = true): Promise<void> {
  [isHeld, isHurried] = [true, hurried];
  try {
    await act();
    await until(() => bob.waiting.length > 0, 'a request');
    assert.equal(bob.waiting.length, 1);
  } finally {
    [isHeld, isHurried] = [false, false];
    for (const id of bob.waiting) bob.approve(id);
  }
}

test('retries and a later new call all get the single key or alias that was approved', async () => {
  const count = countKeys();
  const kms = kmsOf(maker(), { maxAttempts: 3 });
  const waits = { name: 'DependencyTimeoutException' };
  await approvingOne(() => assert.rejects(kms.createKey(NEW_KEY), waits));
  await until(() => alice.daemon.initiator.list().length === 0, 'the key');
  const { KeyMetadata } = await kms.createKey(NEW_KEY);
  assert.equal(countKeys(), count + 1);
  const alias = { AliasName: 'alias/patient', TargetKeyId: KeyMetadata!.KeyId };
  await approvingOne(() => assert.rejects(kms.createAlias(alias), waits));
  await until(() => alice.daemon.initiator.list().length === 0, 'the alias');
  await kms.createAlias(alias);
  assert.equal(attributesOf(alias.TargetKeyId).name, 'patient');
});

test('a client that has disconnected gets its key with the next call', async () => {
  const count = countKeys();
  const [client, body] = [maker(), JSON.stringify(NEW_KEY)];
  await approvingOne(async () => {
    const hangUp = new AbortController();
    const asked = post(signed(client, 'CreateKey', body), body, hangUp.signal);
    await until(() => bob.waiting.length > 0, 'the request');
    hangUp.abort();
    await assert.rejects(asked, { name: 'AbortError' });
    // Once this call returns, the endpoint has noticed that the other connection is closed.
    await kmsOf(client).listKeys({});
  }, false);
  await kmsOf(client).createKey(NEW_KEY);
  await until(() => alice.daemon.initiator.list().length === 0, 'the end of all requests');
  assert.equal(countKeys(), count + 1);
});

test('concurrent CreateKey calls each get their own key', async () => {
  const kms = kmsOf(maker());
  const made = await Promise.all([kms.createKey(NEW_KEY), kms.createKey(NEW_KEY)]);
  assert.notEqual(made[0].KeyMetadata!.KeyId, made[1].KeyMetadata!.KeyId);
});

test('a repeated CreateKey does not create a second key', async () => {
  const count = countKeys();
  const [client, body] = [maker(), JSON.stringify(NEW_KEY)];
  // boto3 does not sign this header.
  const call = { 'amz-sdk-invocation-id': 'one' };
  const headers = signed(client, 'CreateKey', body);
  const first = await post({ ...headers, ...call }, body);
  assert.equal(first.status, 200);
  const later = signed(client, 'CreateKey', body, new Date(Date.now() + 5_000));
  assert.deepEqual((await post({ ...later, ...call }, body)).body, first.body);
  const replays = [headers, { ...headers, 'amz-sdk-invocation-id': 'two' }, later].map((each) =>
    post(each, body),
  );
  for (const replay of await Promise.all(replays)) assert.equal(replay.body.__type, 'ThrottlingException');
  assert.equal(countKeys(), count + 1);
});

test('the approval rules evaluate a dry run, and stop a client from taking a key name that they mention', async () => {
  const rules = [
    { name: 'new keys', operation: 'keygen', approvals: 0 },
    { name: 'terms', operation: 'terms', approvals: 0 },
    { name: 'petty cash', operation: 'sign', key: 'petty', approvals: 0 },
    { name: 'notes', operation: 'sign', key: 'notes', approvals: 1 },
  ];
  const { alice: atAlice, bob: atBob } = policyFile().consoles;
  const file = { ...policyFile(), consoles: { alice: atAlice, bob: atBob }, rules, tests: [] };
  await daemons.restart('alice', { policy: JSON.stringify(file) });
  await serve();
  const kms = kmsOf(maker());
  const { KeyId } = (await kms.createKey(NEW_KEY)).KeyMetadata!;
  await assert.rejects(kms.createAlias({ AliasName: 'alias/petty', TargetKeyId: KeyId }), {
    name: 'AccessDeniedException',
    message: /takes or gives up the name petty/,
  });
  assert.equal(attributesOf(KeyId).name, null);
  await assert.rejects(kms.sign({ ...HELLO, ...NOTES, DryRun: true }), { name: 'DryRunOperationException' });
  await assert.rejects(kms.sign({ ...HELLO, KeyId, DryRun: true }), (error: Error) => {
    assert.equal(error.name, 'AccessDeniedException');
    assert.match(error.message, /would reject/);
    return !error.message.includes('petty');
  });
});
