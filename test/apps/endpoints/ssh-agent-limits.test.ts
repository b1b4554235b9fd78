// Tests the ssh-agent's limits on memory and connections, and its handling of messages that OpenSSH's own
// tools never send.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { createHash, generateKeyPairSync, randomBytes, sign } from 'node:crypto';
import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { SocketConnections } from '#src/apps/endpoints/ssh/connections.js';
import { SshAgent } from '#src/apps/endpoints/ssh-agent.js';
import { assembleService } from '#src/apps/serve/assemble-service.js';
import { fromHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { keyBlob, string } from '#src/policy/content/ssh.js';
import type { OperationResult, Status } from '#src/signer/api/schemas.js';
import type { SignRequest } from '#src/signer/party/operations/sign.js';
import { inForce } from '#src/signer/party/sharings.js';
import type { ServiceParts } from '#src/signer/service/parts.js';
import { TestClock } from '../../support/daemons/clock.js';
import { DaemonsWithKey, nobody } from '../../support/daemons/daemons.js';
import { handleLine } from '../../support/daemons/params.js';
import { loginContent, toBeSigned } from '../../support/programs/ssh.js';
import { until } from '../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
const notices: string[] = [];
let commands: ServiceParts;
let agent: SshAgent;
let path: string;
let blob: Uint8Array;

before(async () => {
  const { daemons } = await shared.make();
  await daemons.start('bob');
  const alice = await daemons.start('alice');
  commands = { ...alice, approvals: alice.waiting, status: async () => ({}) as Status };
  const { keyId } = (await handleLine(
    commands,
    { do: 'keygen', kinds: ['ssh'] },
    nobody(),
  )) as OperationResult;
  blob = keyBlob(inForce(alice.keystore.key(fromHex(keyId!)!)!).sharing.publicKey.toBytes());
  path = join(daemons.homes.folderOf('alice'), 'agent.sock');
  agent = await SshAgent.listen({ socket: path }, assembleService(commands).service, (what) =>
    notices.push(what),
  );
});
after(async () => {
  await agent.close();
  shared[Symbol.dispose]();
});

/** Requests a signature over 255 KiB of data. */
function askLarge(): Socket {
  const socket = connect({ path }).on('error', () => {});
  socket.write(string(Buffer.concat([Buffer.of(13), string(blob), string(new Uint8Array(255 * 1024))])));
  return socket;
}

test('limits the total size of the data that waits to be signed', async (context) => {
  let end = (): void => {};
  const ended = new Promise<never>((_resolve, reject) => {
    end = () => reject(new MpcError('REJECTED', 'no'));
  });
  const { mock } = context.mock.method(commands.daemon, 'validate', () => ended);
  const sockets = [];
  for (let count = 1; count <= 64; count += 1) {
    sockets.push(askLarge());
    await until(() => mock.callCount() === count, 'the request');
  }
  await once(askLarge(), 'data');
  assert.deepEqual([mock.callCount(), notices], [64, ['ssh-agent: too many requests wait to be signed']]);
  end();
  await Promise.all(sockets.map((socket) => once(socket, 'data')));
  await once(askLarge(), 'data');
  assert.equal(mock.callCount(), 65);
});

const [FAILURE, SUCCESS, IDENTITIES, SIGNED] = [5, 6, 12, 14];

/** Opens a connection, and returns a function that sends a message on it and returns the response. */
function client(): (message: Uint8Array) => Promise<Buffer> {
  const socket = connect({ path });
  const answers = socket[Symbol.asyncIterator]();
  return async (message) => {
    socket.write(string(message));
    const { value } = await answers.next();
    assert.ok(value, 'the agent has hung up');
    return value.subarray(4);
  };
}

/** Sends the messages on one new connection, and returns the type of each response. */
async function answersTo(...messages: readonly Uint8Array[]): Promise<number[]> {
  const ask = client();
  const types = [];
  for (const message of messages) types.push((await ask(message))[0]!);
  return types;
}

const strings = (...values: readonly (string | Uint8Array)[]): Buffer => Buffer.concat(values.map(string));
const extension = (name: string, ...fields: readonly Uint8Array[]): Buffer =>
  Buffer.concat([Buffer.of(27), string(name), ...fields]);
const toSign = (data: Uint8Array, flags = '00000000'): Buffer =>
  Buffer.concat([Buffer.of(13), strings(blob, data), Buffer.from(flags, 'hex')]);
const file = toBeSigned('file', 'sha256', randomBytes(32));

/**
 * Simulates an SSH session with a new server, and returns builders for the messages that `ssh` would send to
 * the agent.
 */
function session(id: Uint8Array = randomBytes(32)) {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const point = publicKey.export({ type: 'spki', format: 'der' }).subarray(-32);
  const hostKey = strings('ssh-ed25519', point);
  const signed = (data: Uint8Array) => sign(null, data, privateKey);
  const bind = ({ key = hostKey, signature = strings('ssh-ed25519', signed(id)), forwards = 0 } = {}) =>
    extension('session-bind@openssh.com', strings(key, id, signature), Buffer.of(forwards));
  const login = (loginId = id) =>
    toSign(
      Buffer.concat([
        string(loginId),
        Buffer.of(50),
        strings('deploy', 'ssh-connection', 'publickey-hostbound-v00@openssh.com'),
        Buffer.of(1),
        strings('ecdsa-sha2-nistp256', blob, hostKey),
      ]),
    );
  return { id, point, signed, bind, login };
}

test('100 clients log in at once, and none is dropped', async () => {
  const logins = Array.from({ length: 100 }, () => ({ ask: client(), ...session() }));
  for (const { ask, bind } of logins) {
    assert.equal((await ask(bind()))[0], SUCCESS);
    assert.equal((await ask(Buffer.of(11)))[0], IDENTITIES);
  }
  const answers = await Promise.all(logins.map(({ ask, login }) => ask(login())));
  assert.deepEqual(new Set(answers.map(([type]) => type)), new Set([SIGNED]), notices.join('; '));
});

test('at the connection limit, the agent closes idle connections, then silent ones, and never an active one', () => {
  const clock = new TestClock();
  const connections = new SocketConnections(clock);
  const sockets = Array.from({ length: 1024 }, () => new Socket());
  for (const socket of sockets) connections.admit(socket);
  for (const [index, socket] of sockets.entries()) connections.note(socket, index === 0);
  const closed = () => sockets.flatMap(({ destroyed }, index) => (destroyed ? [index] : []));
  const admit = () => connections.admit(sockets[sockets.push(new Socket()) - 1]!);
  assert.deepEqual([admit(), closed()], [false, [1024]]);
  clock.pass(120_001);
  for (const socket of sockets.slice(3)) connections.note(socket);
  assert.deepEqual([admit(), admit(), closed()], [true, true, [1, 2, 1024]]);
  assert.deepEqual([admit(), closed()], [true, [1, 2, 1024, 1025]]);
});

test('limits the total size of unfinished messages, without disconnecting a login', async () => {
  const ask = client();
  await ask(Buffer.of(11));
  const unfinished = string(new Uint8Array(256 * 1024)).subarray(0, -1);
  const sockets = Array.from({ length: 70 }, () => connect({ path }).on('error', () => {}));
  for (const socket of sockets) socket.resume().write(unfinished);
  await until(() => sockets.filter(({ destroyed }) => destroyed).length >= 6, 'the end of six connections');
  assert.equal((await ask(toSign(file)))[0], SIGNED);
  for (const socket of sockets) socket.destroy();
});

test('a session-bind is accepted only with a valid signature of its server', async () => {
  const { id, bind, login, signed } = session();
  const faulty = [
    bind({ signature: strings('ssh-ed25519', session().signed(id)) }),
    bind({ signature: strings('ssh-ed25519', signed(randomBytes(32))) }),
    bind({ signature: strings('rsa-sha2-256', signed(id)) }),
    bind({ signature: strings('ssh-ed25519', signed(id), '') }),
    bind({ key: strings('ssh-dss', 'p', 'q', 'g', 'y'), signature: strings('ssh-dss', signed(id)) }),
    bind().subarray(0, -1),
    session(randomBytes(129)).bind(),
  ];
  for (const message of faulty)
    assert.deepEqual(await answersTo(message, login(), toSign(file)), [FAILURE, FAILURE, FAILURE]);
  assert.deepEqual(await answersTo(faulty[0]!, bind(), login()), [FAILURE, SUCCESS, SIGNED]);
});

test('accepts a session-bind whose host key is in a FIDO security key', async () => {
  const { id, point, bind, signed } = session();
  const [type, state] = ['sk-ssh-ed25519@openssh.com', Buffer.of(1, 0, 0, 0, 9)];
  const hash = (data: string | Uint8Array) => createHash('sha256').update(data).digest();
  const signature = Buffer.concat([
    strings(type, signed(Buffer.concat([hash('ssh:'), state, hash(id)]))),
    state,
  ]);
  const binds = ['other:', 'ssh:'].map((application) =>
    bind({ key: strings(type, point, application), signature }),
  );
  assert.deepEqual(await answersTo(...binds), [FAILURE, SUCCESS]);
});

test('a bound connection can log in only to its own session, and cannot be bound again', async () => {
  const own = session();
  const other = session(own.id);
  assert.deepEqual(
    await answersTo(own.bind(), own.login(randomBytes(32)), other.bind(), other.login(), own.login()),
    [SUCCESS, FAILURE, FAILURE, FAILURE, SIGNED],
  );
});

test('a login that names no server must be for the bound session, and only the agent may add the server claim', async (context) => {
  const { id, point, bind, signed } = session();
  const plain = (session: Uint8Array) => loginContent(blob, undefined, { session: string(session) });
  const proof = [strings('ssh-ed25519', point), strings('ssh-ed25519', signed(id))];
  const claimed = strings('session-bind@openssh.com', ...proof, plain(id));
  const asked = context.mock.method(commands.daemon, 'validate', () =>
    Promise.reject(new MpcError('REJECTED', 'no')),
  );
  await answersTo(toSign(claimed), bind(), toSign(plain(randomBytes(32))), toSign(plain(id)));
  const messages = asked.mock.calls.map((call) => (call.arguments[0] as SignRequest).items[0]!.message);
  assert.deepEqual(
    messages.map((message) => Buffer.from(message)),
    [claimed],
  );
});

test('a forwarded connection signs nothing, even if its session-bind was refused', async () => {
  const [hop, { bind, login }] = [session(), session()];
  const forwarded = hop.bind({ forwards: 1 });
  assert.deepEqual(await answersTo(forwarded, bind(), login()), [SUCCESS, SUCCESS, FAILURE]);
  const forged = hop.bind({ forwards: 1, signature: strings('') });
  assert.deepEqual(await answersTo(forged, bind(), login()), [FAILURE, SUCCESS, FAILURE]);
  assert.deepEqual((await answersTo(...Array(17).fill(forwarded))).slice(-2), [SUCCESS, FAILURE]);
});

test('a request with unknown flags is refused', async () => {
  const unknown = ['00000001', '00000008', '80000002', '0000', '0000000000'];
  const known = ['00000000', '00000002', '00000004'];
  assert.deepEqual(await answersTo(...[...unknown, ...known].map((flags) => toSign(file, flags))), [
    ...unknown.map(() => FAILURE),
    ...known.map(() => SIGNED),
  ]);
});

test('query lists the extensions, and an unknown one gets a failure', async () => {
  const ask = client();
  assert.deepEqual(
    await ask(extension('query')),
    Buffer.concat([Buffer.of(29), strings('query', 'session-bind@openssh.com')]),
  );
  for (const name of ['other@example.com', '\n'])
    assert.deepEqual(await ask(extension(name)), Buffer.of(FAILURE));
});
