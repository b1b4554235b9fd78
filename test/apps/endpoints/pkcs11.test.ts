// Tests the PKCS#11 endpoint call by call: which calls create a request, which are refused, and the limits.
// The tests in `test/jobs/pkcs11` use real applications.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { createHash, generateKeyPairSync, randomBytes, verify, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, beforeEach, type TestContext, test } from 'node:test';
import { MAX_SESSIONS } from '#src/apps/endpoints/pkcs11/application.js';
import { MAX_ATTRIBUTES } from '#src/apps/endpoints/pkcs11/attributes.js';
import {
  MAX_CERTIFICATES,
  placeholderCertificate,
  readCertificates,
} from '#src/apps/endpoints/pkcs11/certificates.js';
import { CKR } from '#src/apps/endpoints/pkcs11/constants.js';
import { MAX_WAITING, MAX_WAITING_BYTES, Pkcs11Server } from '#src/apps/endpoints/pkcs11/server.js';
import { Pkcs11SignRequests, REPETITION_MILLIS } from '#src/apps/endpoints/pkcs11/signing.js';
import { MAX_FRAME_BYTES, MAX_MESSAGE_BYTES } from '#src/apps/endpoints/pkcs11/wire.js';
import { assembleService } from '#src/apps/serve/assemble-service.js';
import { MpcError } from '#src/core/errors.js';
import type { Status } from '#src/signer/api/schemas.js';
import type { Pkcs11Settings } from '#src/signer/config/settings.js';
import type { ApprovalRequest } from '#src/signer/daemon/approvals/approval-request.js';
import type { ServiceParts } from '#src/signer/service/parts.js';
import { Service } from '#src/signer/service/service.js';
import { TestClock } from '../../support/daemons/clock.js';
import { always, DaemonsWithKey, nobody, undecided } from '../../support/daemons/daemons.js';
import { handleLine } from '../../support/daemons/params.js';
import {
  body,
  CERTIFICATE,
  CLASS,
  calls,
  ECDSA,
  ECDSA_SHA256,
  HUNG_UP,
  ID,
  LABEL,
  numbersIn,
  Pkcs11Client,
  PRIVATE,
  PRIVATE_KEY,
  PUBLIC_KEY,
  type Reply,
  SUBJECT,
  u32,
  u64,
  VALUE,
} from '../../support/programs/pkcs11.js';
import { certificateContent, keyBlob, toBeSigned } from '../../support/programs/ssh.js';
import { until } from '../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
const reject: typeof always = async () => ({ decision: 'rejected', by: 'rule', reason: 'not today' });
let parts: ServiceParts;
let folder: string;
let endpoint: Pkcs11Server;
let client: Pkcs11Client;
/**
 * Bob's approval function. `asked` collects the requests that bob received, and `notices` collects alice's
 * log messages.
 */
let decide = always;
let asked: { readonly request: ApprovalRequest; readonly signal: AbortSignal }[];
let notices: string[];

const sendLine = (line: object): Promise<object> => handleLine(parts, line, nobody());
const listen = (place: Partial<Pkcs11Settings>): Promise<Pkcs11Server> =>
  Pkcs11Server.listen({ socket: join(folder, 'p.sock'), ...place }, assembleService(parts).service, (what) =>
    notices.push(what),
  );
const connect = (name = 'p.sock'): Pkcs11Client => new Pkcs11Client(join(folder, name));

before(async () => {
  const { daemons } = await shared.make();
  [asked, notices] = [[], []];
  await daemons.start('bob', {
    approval: (request, signal) => {
      asked.push({ request, signal });
      return decide(request, signal);
    },
  });
  const alice = await daemons.start('alice');
  parts = { ...alice, approvals: alice.waiting, status: async () => ({}) as Status };
  await sendLine({ do: 'keygen', name: 'notes', kinds: ['text', 'jwt'] });
  await sendLine({ do: 'keygen', name: 'blind', kinds: ['digest'] });
  folder = daemons.homes.folderOf('alice');
  mkdirSync(join(folder, 'issued'));
  endpoint = await listen({ certificates: [join(folder, 'issued')] });
});
beforeEach(() => {
  [decide, asked, notices] = [always, [], []];
  client = connect();
});
afterEach(() => void client.socket.destroy());
after(async () => {
  using _daemons = shared;
  await endpoint.close();
});

async function certificateOf(label: string): Promise<X509Certificate> {
  const session = await client.session();
  const [handle] = await client.find(session, [CLASS, CERTIFICATE], [LABEL, label]);
  return new X509Certificate(await client.bytes(session, handle!, VALUE));
}

async function assertSigned(
  { code, fields }: Reply,
  label: string,
  message: string | Uint8Array,
  hash = 'sha256',
) {
  assert.equal(code, CKR.OK, notices.join());
  const key = (await certificateOf(label)).publicKey;
  assert.ok(verify(hash, Buffer.from(message), { key, dsaEncoding: 'ieee-p1363' }, fields.subarray(5)));
}

const kindsAsked = () => asked.map(({ request }) => request.messages.map(({ kind }) => kind).join());
const base64url = (json: object): string => Buffer.from(JSON.stringify(json)).toString('base64url');
const TOKEN = `${base64url({ alg: 'ES256' })}.${base64url({ sub: 'build' })}`;

test('only the user of the daemon can open the socket', () => {
  assert.equal(statSync(join(folder, 'p.sock')).mode & 0o777, 0o600);
});

test('the socket can be shared with a group', async (context) => {
  const open = mkdtempSync(join(tmpdir(), 'pkcs11-'));
  context.after(() => rmSync(open, { recursive: true }));
  chmodSync(open, 0o755);
  const [socket, group] = [join(open, 'p.sock'), process.getgid!()];
  const forGroup = await listen({ socket, group: String(group) });
  const { mode, gid } = statSync(socket);
  await forGroup.close();
  assert.deepEqual([mode & 0o777, gid], [0o660, group]);
});

test('a message becomes one request of the matching message type, whether it is sent whole or in parts', async () => {
  await assertSigned(
    await client.call(calls.sign(await client.signing('notes'), 'a note')),
    'notes',
    'a note',
  );
  const session = await client.signing('notes');
  for (const part of [TOKEN.slice(0, 9), '', TOKEN.slice(9)]) await client.ok(calls.update(session, part));
  await assertSigned(await client.call(calls.final(session)), 'notes', TOKEN);
  assert.deepEqual(kindsAsked(), ['text', 'jwt']);
  assert.equal(asked[0]!.request.client, 'pkcs11');
  assert.equal(await client.code(calls.final(session)), CKR.OPERATION_NOT_INITIALIZED);
});

test("detects each message type of a key, whatever its position in the key's list", async () => {
  await sendLine({ do: 'keygen', name: 'many', kinds: ['certificate', 'ssh', 'ssh-certificate', 'dsse'] });
  const spki = (await certificateOf('many')).publicKey.export({ type: 'spki', format: 'der' });
  const messages = {
    dsse: Buffer.from('DSSEv1 10 text/plain 6 a note'),
    'ssh-certificate': certificateContent(keyBlob(spki.subarray(-65))),
    ssh: toBeSigned('file', 'sha256', randomBytes(32)),
  };
  asked = [];
  for (const message of Object.values(messages))
    await assertSigned(await client.call(calls.sign(await client.signing('many'), message)), 'many', message);
  assert.deepEqual(kindsAsked(), Object.keys(messages));
});

test('asking for the signature length creates no request, and keeps the operation active', async () => {
  const [whole, inParts] = [await client.signing('notes'), await client.signing('notes')];
  await client.ok(calls.update(inParts, 'a note'));
  for (const room of [0, 63, 0xffffffff])
    for (const call of [calls.sign(whole, 'a note', room), calls.final(inParts, room)])
      assert.equal((await client.ok(call)).fields.toString('hex'), '0000000040');
  assert.deepEqual(asked, []);
  await assertSigned(await client.call(calls.sign(whole, 'a note')), 'notes', 'a note');
  await assertSigned(await client.call(calls.final(inParts)), 'notes', 'a note');
});

test('an operation that is ended without data creates no request', async () => {
  const session = await client.signing('notes');
  assert.equal(await client.code(calls.final(session)), CKR.OPERATION_NOT_INITIALIZED);
  assert.deepEqual(asked, []);
});

test("a message that matches none of the key's types creates no request, and the log says why", async () => {
  assert.equal(await client.code(calls.sign(await client.signing('notes'), '\u001b[2J')), CKR.DATA_INVALID);
  assert.match(
    notices.join(),
    /^pkcs11: no signature with the key notes: the text has the control character/,
  );
  // The JWT decoder accepts a trailing newline, but the signature would then cover different bytes than the
  // application sent.
  assert.equal(await client.code(calls.sign(await client.signing('notes'), `${TOKEN}\n`)), CKR.DATA_INVALID);
  assert.deepEqual(asked, []);
});

test('a rejected message is not submitted again, neither as another message type nor in parts', async () => {
  decide = reject;
  assert.equal(await client.code(calls.sign(await client.signing('notes'), TOKEN)), CKR.FUNCTION_REJECTED);
  decide = always;
  const session = await client.signing('notes');
  await client.ok(calls.update(session, TOKEN));
  assert.equal(await client.code(calls.final(session)), CKR.FUNCTION_REJECTED);
  assert.deepEqual(kindsAsked(), ['jwt']);
  assert.match(
    notices.join('\n'),
    /^pkcs11: no signature with the key notes: bob refused the request: not today.*$/,
  );
  await client.ok(calls.sign(await client.signing('notes'), 'another note'));
});

test('an application can retry a failed message after a minute', async () => {
  const clock = new TestClock();
  let count = 0;
  const requests = new Pkcs11SignRequests(() => {
    count += 1;
    throw new MpcError('UNREACHABLE', 'bob is away');
  }, clock);
  const [key] = parts.context.store.find('notes');
  for (const [millis, expected] of [
    [0, 1],
    [REPETITION_MILLIS - 1, 1],
    [1, 2],
  ]) {
    clock.pass(millis!);
    const asking = requests.ask(key!, { message: Buffer.from('a') }, new AbortController().signal);
    await assert.rejects(asking, { code: CKR.FUNCTION_FAILED });
    assert.equal(count, expected);
  }
});

test('a raw digest is signed only by a key with the message type digest', async () => {
  const session = await client.session();
  const [notes] = await client.find(session, [CLASS, PRIVATE_KEY], [LABEL, 'notes']);
  assert.equal(await client.code(calls.signInit(session, notes!, ECDSA)), CKR.MECHANISM_INVALID);
  assert.match(notices.join(), /only a digest .* the key notes does not sign the message type digest/);
  assert.equal(await client.code(calls.signInit(session, notes!, 0x1045)), CKR.MECHANISM_INVALID);
  for (const hash of ['sha256', 'sha384']) {
    const digest = createHash(hash).update('a note').digest();
    const reply = await client.call(calls.sign(await client.signing('blind', ECDSA), digest));
    await assertSigned(reply, 'blind', 'a note', hash);
  }
  await assertSigned(
    await client.call(calls.sign(await client.signing('blind'), 'a note')),
    'blind',
    'a note',
  );
  for (const size of [0, 20, 33])
    assert.equal(
      await client.code(calls.sign(await client.signing('blind', ECDSA), randomBytes(size))),
      CKR.DATA_LEN_RANGE,
    );
  assert.deepEqual(kindsAsked(), ['digest', 'digest', 'digest']);
});

for (const [how, end] of Object.entries<(session: number) => unknown>({
  'its connection': () => client.socket.destroy(),
  'its session': (session) => client.ok(calls.close(session)),
  'its library': () => client.ok(calls.finalize()),
  'its operation': (session) => client.ok(calls.signInit(session, 0, 0xffffffff)),
}))
  test(`a call that waits for approval does not block other calls, and is withdrawn when ${how} is closed`, async () => {
    decide = undecided;
    const session = await client.signing('notes');
    const waiting = client.code(calls.sign(session, 'a note'));
    const { signal } = await until(() => asked[0], 'the request');
    assert.equal(await client.code(calls.sign(session, 'a note')), CKR.OPERATION_ACTIVE);
    decide = always;
    await client.ok(calls.sign(await client.signing('notes'), 'another note'));
    assert.ok(!signal.aborted);
    await end(session);
    await until(() => signal.aborted, 'the request has left bob', 10);
    assert.equal(await waiting, how === 'its connection' ? HUNG_UP : CKR.FUNCTION_CANCELED);
  });

test('objects cannot be created, changed, wrapped or destroyed, and a private key cannot be read', async () => {
  const session = await client.session();
  await client.ok(calls.login(session));
  const [key] = await client.find(session, [CLASS, PRIVATE_KEY], [LABEL, 'notes']);
  const offered = [
    1, 2, 3, 4, 5, 6, 7, 8, 10, 11, 12, 13, 18, 19, 24, 26, 27, 28, 42, 43, 44, 45, 48, 49, 50, 51,
  ];
  const changes = [9, 14, 15, 20, 21, 22, 25, 58, 59, 60, 61, 62];
  for (let call = 0; call < 100; call += 1)
    if (!offered.includes(call))
      assert.equal(
        await client.code(body(call, 'uu', u64(session), u64(key!))),
        changes.includes(call) ? CKR.TOKEN_WRITE_PROTECTED : CKR.FUNCTION_NOT_SUPPORTED,
      );
  assert.equal(notices.length, changes.length);
  const { fields } = await client.ok(calls.value(session, key!, VALUE));
  assert.deepEqual(fields, Buffer.concat([u32(1), u32(VALUE), Buffer.of(0), u64(CKR.ATTRIBUTE_SENSITIVE)]));
  assert.deepEqual(asked, []);
});

test('objects are found by class, label and id, and only a private key signs', async () => {
  const session = await client.session();
  const found = await client.find(session, [LABEL, 'notes']);
  assert.equal(found.length, 3);
  const id = await client.bytes(session, found[0]!, ID);
  assert.deepEqual(await client.find(session, [ID, id]), found);
  for (const wanted of [
    [LABEL, 'note'],
    [ID, id.subarray(0, 8)],
    [0x120, 'x'],
    [LABEL, 'a'.repeat(9000)],
  ] as const)
    assert.deepEqual(await client.find(session, wanted), []);
  const [publicKey] = await client.find(session, [CLASS, PUBLIC_KEY], [ID, id]);
  assert.equal(await client.code(calls.signInit(session, publicKey!)), CKR.KEY_HANDLE_INVALID);
  const tooSmall = await client.ok(calls.value(session, publicKey!, LABEL, 4));
  assert.deepEqual(tooSmall.fields.subarray(8), Buffer.concat([Buffer.of(0), u64(CKR.BUFFER_TOO_SMALL)]));
});

test('after a login, step-ca finds the private key by CKA_PRIVATE', async () => {
  const session = await client.session();
  const [key] = await client.find(session, [CLASS, PRIVATE_KEY], [LABEL, 'notes']);
  await client.ok(calls.login(session));
  assert.deepEqual(await client.find(session, [PRIVATE, true], [LABEL, 'notes']), [key]);
});

test('a public key verifies a message, its parts or its digest, without a request', async () => {
  const session = await client.signing('notes');
  const signature = (await client.ok(calls.sign(session, 'a note'))).fields.subarray(5);
  const keyOf = async (label: string, type = PUBLIC_KEY) =>
    (await client.find(session, [CLASS, type], [LABEL, label]))[0]!;
  const [key, digest] = [await keyOf('notes'), createHash('sha256').update('a note').digest()];
  for (const [handle, mechanism, data, given, code] of [
    [key, ECDSA_SHA256, 'a note', signature, CKR.OK],
    [key, ECDSA, Buffer.concat([digest, digest]), signature, CKR.OK],
    [key, ECDSA, '', signature, CKR.DATA_LEN_RANGE],
    [key, ECDSA_SHA256, 'another', signature, CKR.SIGNATURE_INVALID],
    [key, ECDSA_SHA256, 'a note', Buffer.alloc(64), CKR.SIGNATURE_INVALID],
    [key, ECDSA_SHA256, 'a note', signature.subarray(1), CKR.SIGNATURE_LEN_RANGE],
    [await keyOf('blind'), ECDSA_SHA256, 'a note', signature, CKR.SIGNATURE_INVALID],
  ] as const) {
    await client.ok(calls.verifyInit(session, handle, mechanism));
    assert.equal(await client.code(calls.verify(session, data, given)), code);
  }
  assert.equal(await client.code(calls.verifyInit(session, key, 1)), CKR.MECHANISM_INVALID);
  assert.equal(
    await client.code(calls.verifyInit(session, await keyOf('notes', PRIVATE_KEY))),
    CKR.KEY_HANDLE_INVALID,
  );
  await client.ok(calls.verifyInit(session, key));
  assert.equal(await client.code(calls.verifyInit(session, key)), CKR.OPERATION_ACTIVE);
  for (const part of ['a ', 'note']) await client.ok(calls.verifyUpdate(session, part));
  await client.ok(calls.verifyFinal(session, signature));
  assert.equal(await client.code(calls.verifyFinal(session, signature)), CKR.OPERATION_NOT_INITIALIZED);
  assert.equal(asked.length, 1);
});

test('a disabled key is hidden, and a signing operation in progress with it fails', async () => {
  const session = await client.signing('notes');
  await sendLine({ do: 'terms', key: 'notes', state: 'disabled' });
  try {
    assert.deepEqual(await client.find(session, [LABEL, 'notes']), []);
    assert.equal(await client.code(calls.sign(session, 'a note')), CKR.KEY_HANDLE_INVALID);
  } finally {
    await sendLine({ do: 'terms', key: 'notes', state: 'enabled' });
  }
});

test('a token that is configured with a list of keys shows no other keys', async (context) => {
  const narrow = await listen({ socket: join(folder, 'q.sock'), keys: ['notes'] });
  context.after(() => narrow.close());
  const other = connect('q.sock');
  const session = await other.session();
  assert.equal((await other.find(session)).length, 3);
  assert.deepEqual(await other.find(session, [LABEL, 'blind']), []);
  assert.deepEqual(numbersIn(await other.ok(calls.mechanisms())), [ECDSA_SHA256]);
  assert.deepEqual(numbersIn(await client.ok(calls.mechanisms())), [ECDSA_SHA256, ECDSA]);
});

test("refuses to sign while an API client has the endpoint's name", async (context) => {
  parts.clients.add({ name: 'pkcs11', keys: ['notes'], may: ['sign'] });
  context.after(() => parts.clients.remove('pkcs11'));
  assert.equal(await client.code(calls.sign(await client.signing('notes'), 'a note')), CKR.FUNCTION_FAILED);
  assert.match(notices.join(), /a client is named pkcs11/);
  assert.deepEqual(asked, []);
});

test('a key has an unsigned placeholder certificate until its real one is in the folder, in any encoding', async () => {
  const first = await certificateOf('notes');
  assert.deepEqual([first.subject, first.ca, first.verify(first.publicKey)], ['CN=notes', false, false]);
  const spki = first.publicKey.export({ type: 'spki', format: 'der' });
  const given = placeholderCertificate('Notes Ltd', randomBytes(16), spki);
  const stranger = placeholderCertificate(
    'Issuer',
    randomBytes(16),
    generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'der' }),
  );
  const pem = [stranger, given]
    .map(
      ({ der }) =>
        `-----BEGIN CERTIFICATE-----\r\n${Buffer.from(der).toString('base64')}\r\n-----END CERTIFICATE-----\r\n`,
    )
    .join('# a chain\r\n');
  const path = join(folder, 'issued', 'chain.crt');
  for (const saved of [given.der, `\ufeff${pem}`, Buffer.from(`\ufeff${pem}`, 'utf16le')]) {
    writeFileSync(path, saved);
    await client.ok(calls.initialize());
    assert.equal((await certificateOf('notes')).subject, 'CN=Notes Ltd');
  }
  const session = await client.session();
  const [issuer, ...more] = await client.find(session, [CLASS, CERTIFICATE], [SUBJECT, stranger.subject]);
  assert.deepEqual([await client.bytes(session, issuer!, VALUE), more], [Buffer.from(stranger.der), []]);
  assert.deepEqual(notices, []);
  writeFileSync(path, first.publicKey.export({ type: 'spki', format: 'pem' }));
  await client.ok(calls.initialize());
  assert.match(notices.join(), /chain.crt contains something other than certificates/);
  assert.equal((await certificateOf('notes')).subject, 'CN=notes');
  assert.equal(await client.code(calls.value(session, issuer!, VALUE)), CKR.OBJECT_HANDLE_INVALID);
  rmSync(path);
});

test('the certificate folder must exist, and the number of certificates is limited', async () => {
  const many = join(folder, 'many');
  await assert.rejects(listen({ socket: join(folder, 'q.sock'), certificates: [many] }), { code: 'FILE' });
  mkdirSync(many);
  const spki = (await certificateOf('notes')).publicKey.export({ type: 'spki', format: 'der' });
  for (let count = 0; count <= MAX_CERTIFICATES; count += 1)
    writeFileSync(join(many, `${count}.der`), placeholderCertificate('a', randomBytes(16), spki).der);
  assert.equal(readCertificates([join(many, '0.der')], assert.fail).length, 1);
  assert.equal(readCertificates([many], (why) => notices.push(why)).length, MAX_CERTIFICATES);
  assert.match(notices.join(), /later files are left out/);
  rmSync(many, { recursive: true });
});

test('limits the message size, and a rejected part ends the operation', async () => {
  const session = await client.signing('notes');
  await client.ok(calls.update(session, 'a'.repeat(MAX_MESSAGE_BYTES)));
  assert.equal(await client.code(calls.update(session, 'a')), CKR.DATA_LEN_RANGE);
  assert.equal(await client.code(calls.final(session)), CKR.OPERATION_NOT_INITIALIZED);
  assert.match(notices.join(), /more than 1 MiB/);
});

test('closes the connection as soon as a frame header announces too large a frame', async () => {
  client.socket.write(Buffer.concat([u32(1), u32(1), u32(MAX_FRAME_BYTES)]));
  await until(() => client.socket.destroyed, 'the endpoint has hung up', 10);
  assert.match(notices.join(), /a connection is closed: a call has 1052673 bytes/);
});

test('sessions and attributes have limits', async () => {
  for (let count = 0; count < MAX_SESSIONS; count += 1) await client.session();
  assert.equal(await client.code(calls.open()), CKR.SESSION_COUNT);
  await client.ok(calls.close(1));
  const session = await client.session();
  const template = Array.from({ length: MAX_ATTRIBUTES }, () => [LABEL, 'notes'] as const);
  assert.equal((await client.find(session, ...template)).length, 3);
  assert.equal(await client.code(calls.search(session, [...template, [CLASS, 3]])), CKR.ARGUMENTS_BAD);
  // One application cannot use another application's session.
  const other = connect();
  assert.equal(await other.code(calls.close(session)), CKR.SESSION_HANDLE_INVALID);
  other.socket.destroy();
});

test('at the connection limit, only a connection that has sent nothing is evicted', async (context) => {
  const full = await listen({ socket: join(folder, 'q.sock') });
  context.after(() => full.close());
  const silent = connect('q.sock');
  await once(silent.socket, 'data');
  const first = connect('q.sock');
  await first.session();
  for (let count = 1; count < 1024; count += 1) await connect('q.sock').session();
  assert.equal(await silent.code(calls.open()), HUNG_UP);
  assert.equal(await connect('q.sock').code(calls.open()), HUNG_UP);
  assert.deepEqual(notices, ['pkcs11: too many clients are active']);
  await first.session();
});

test('limits the total size of unfinished messages, and disconnects the application that holds the most', async () => {
  const modest = connect();
  const kept = await modest.signing('notes');
  await modest.ok(calls.update(kept, 'a note'));
  const part = Buffer.alloc(MAX_MESSAGE_BYTES);
  for (let count = 1; count < 16; count += 1)
    await client.ok(calls.update(await client.signing('notes'), part));
  void client.call(calls.update(await client.signing('notes'), part));
  await until(() => client.socket.destroyed, 'the endpoint has hung up', 10);
  await modest.ok(calls.final(kept));
  modest.socket.destroy();
});

/**
 * Fills the endpoint with waiting requests, and checks that further requests are refused until these have
 * ended.
 */
async function assertRoomFor(context: TestContext, count: number, size: number): Promise<void> {
  let end = (): void => {};
  const ended = new Promise<never>((_resolve, fail) => {
    end = () => fail(new MpcError('REJECTED', 'no'));
  });
  const { mock } = context.mock.method(Service.prototype, 'ask', () => ended);
  const programs = Array.from({ length: 1 + Math.floor(count / MAX_SESSIONS) }, () => connect());
  const ask = async (index: number): Promise<{ code: Promise<number> }> => {
    const program = programs[index % programs.length]!;
    return { code: program.code(calls.sign(await program.signing('blind'), randomBytes(size))) };
  };
  const waiting = [];
  for (let index = 0; index < count; index += 1) waiting.push((await ask(index)).code);
  await until(() => mock.callCount() === count, 'the requests');
  const next = (await ask(count)).code;
  await until(() => notices.length > 0 || mock.callCount() > count, 'the next request');
  end();
  assert.equal(await next, CKR.FUNCTION_FAILED);
  assert.match(notices[0]!, /too many requests wait/);
  await Promise.all(waiting);
  assert.equal(await (await ask(0)).code, CKR.FUNCTION_REJECTED);
  for (const { socket } of programs) socket.destroy();
}

test('limits the total size of waiting requests', (context) =>
  assertRoomFor(context, MAX_WAITING_BYTES / MAX_MESSAGE_BYTES, MAX_MESSAGE_BYTES));

test('limits the number of waiting requests', (context) => assertRoomFor(context, MAX_WAITING, 16));
