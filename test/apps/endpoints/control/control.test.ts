/**
 * Tests the control socket through its own client: who can access it, where it may be located, and how errors
 * are passed on.
 */
import assert from 'node:assert/strict';
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import {
  type ControlClientOptions,
  isDaemonRunning,
  runCommand,
} from '#src/apps/endpoints/control/client.js';
import {
  type ControlConnection,
  type ControlHandler,
  type ControlOptions,
  ControlServer,
} from '#src/apps/endpoints/control/server.js';
import {
  checkSocketPath,
  classifyConnectError,
  listenExclusively,
  MAX_PATH_BYTES,
  MAX_REQUEST_BYTES,
} from '#src/apps/endpoints/control/socket.js';
import { ERROR_CODES, type ErrorCode, MpcError } from '#src/core/errors.js';
import { start } from '../../../support/processes/command.js';
import { RawClient } from './raw-client.js';

const folder = mkdtempSync(join(tmpdir(), 'mpc-control-'));
after(() => rmSync(folder, { recursive: true }));
let sockets = 0;
const freshPath = (): string => join(folder, `${++sockets}.sock`);

const LISTENING_PROCESS = fileURLToPath(new URL('./listening-process.js', import.meta.url));

/** Starts a control server in another process, and waits until it is listening. */
async function listeningProcess(path: string) {
  const running = start(process.execPath, [LISTENING_PROCESS, path]);
  await running.prints(/listening/);
  return running;
}

/** Runs `body` with a server at a fresh path. */
async function withServer(
  handle: ControlHandler,
  body: (path: string, server: ControlServer) => Promise<void>,
  options: Partial<ControlOptions> = {},
): Promise<void> {
  const path = freshPath();
  const server = await ControlServer.listen({ path, party: 'alice', handle, ...options });
  try {
    await body(path, server);
  } finally {
    await server.close();
  }
}

const resultOf = (keyId: string) => ({
  event: 'public-key',
  party: 'alice',
  keyId,
  curve: 'P-256',
  publicKey: '04',
  pem: '',
});

const answered: ControlHandler = async () => resultOf('x');

/** Sends an arbitrary command to the server. Each test's handler decides what the response is. */
const askFor = (socket: string, key = 'x', options: Omit<ControlClientOptions, 'socket'> = {}) =>
  runCommand({ socket, ...options }, 'public-key', { key });

test('responds to a request with its events and its result', () =>
  withServer(
    async (request, { emit }) => {
      emit({ event: 'first', request });
      await new Promise((resolve) => setImmediate(resolve));
      emit({ event: 'second', text: 'ü\n'.repeat(100_000) });
      return resultOf('done');
    },
    async (path) => {
      const key = 'A'.repeat(MAX_REQUEST_BYTES - 100);
      const events: object[] = [];
      const result = await askFor(path, key, { emit: (event) => events.push(event) });
      assert.deepEqual(result, resultOf('done'));
      assert.deepEqual(events, [
        { event: 'first', request: { do: 'public-key', key } },
        { event: 'second', text: 'ü\n'.repeat(100_000) },
      ]);
    },
  ));

test('concurrent requests each get their own response', () =>
  withServer(
    async (request, { emit }) => {
      const { key } = request as { key: string };
      for (let count = 0; count < 5; count++) {
        emit({ event: 'mine', key });
        await new Promise((resolve) => setImmediate(resolve));
      }
      return resultOf(key);
    },
    async (path) => {
      const keys = Array.from({ length: 40 }, (_, number) => String(number));
      await Promise.all(
        keys.map(async (key) => {
          const events: object[] = [];
          assert.deepEqual(await askFor(path, key, { emit: (event) => events.push(event) }), resultOf(key));
          assert.deepEqual(events, Array(5).fill({ event: 'mine', key }));
        }),
      );
    },
  ));

test('passes on an error with its code, hint and culprits, after the earlier events', () =>
  withServer(
    async (request, { emit }) => {
      emit({ event: 'before' });
      const { key: code } = request as { key: ErrorCode };
      throw new MpcError(code, 'it failed', { hint: 'do so', culprits: ['bob'] });
    },
    async (path) => {
      for (const code of Object.keys(ERROR_CODES) as ErrorCode[]) {
        const events: object[] = [];
        await assert.rejects(askFor(path, code, { emit: (event) => events.push(event) }), {
          name: 'MpcError',
          code,
          message: 'it failed',
          hint: 'do so',
          culprits: ['bob'],
        });
        assert.deepEqual(events, [{ event: 'before' }]);
      }
      using client = await RawClient.sending(path, '{"key":"TIMEOUT"}\n');
      assert.deepEqual((await client.answer())[1], {
        event: 'error',
        party: 'alice',
        code: 'TIMEOUT',
        message: 'it failed',
        hint: 'do so',
        culprits: ['bob'],
        exit: 3,
      });
    },
  ));

test('responses are printable ASCII, because users also read them in terminals', () =>
  withServer(
    async (_request, { emit }) => {
      emit({ event: 'first', text: '\u009b2J\u0441' });
      throw new MpcError('USAGE', '\u202e');
    },
    async (path) => {
      using client = await RawClient.sending(path, '{}\n');
      const [event, error] = await client.answer();
      assert.deepEqual([event?.text, error?.message], ['\u009b2J\u0441', '\u202e']);
      assert.match(client.text, /^[ -~\n]*$/);
    },
  ));

test('the details of an internal error go to the log and not to the client', async () => {
  const notices: unknown[] = [];
  const fault = new TypeError('x is not a function');
  await withServer(
    async () => {
      throw fault;
    },
    async (path) => {
      using client = await RawClient.sending(path, '{}\n');
      await client.answer();
      assert.doesNotMatch(client.text, /not a function|control\.test/);
      await assert.rejects(askFor(path), {
        code: 'BUG',
        message: 'the daemon has failed at this request',
      });
    },
    { notice: (what, error) => notices.push(what, error) },
  );
  assert.deepEqual(notices.slice(0, 2), ['a request has failed', fault]);
});

test('a handler cannot send the `end` and `error` events itself', async () => {
  for (const event of ['end', 'error'])
    for (const handle of [
      async () => ({ event }),
      async (_request: unknown, { emit }: ControlConnection) => {
        emit({ event });
        return resultOf('x');
      },
    ])
      await withServer(handle, (path) =>
        assert.rejects(askFor(path), { code: 'BUG', message: /by the end of its handler/ }),
      );
});

test('only the owner can use the socket whatever the umask is, and the umask stays unchanged', async () => {
  const mask = process.umask(0);
  try {
    await withServer(answered, async (path) => {
      assert.equal(lstatSync(path).mode & 0o777, 0o600);
      assert.equal(process.umask(), 0);
    });
  } finally {
    process.umask(mask);
  }
});

test('refuses a control socket in a folder that other users can enter', async () => {
  const open = join(folder, 'open');
  mkdirSync(open);
  chmodSync(open, 0o711);
  const path = join(open, 'control.sock');
  await assert.rejects(ControlServer.listen({ path, party: 'alice', handle: answered }), {
    code: 'FILE',
    message: `${open} is open to other users`,
  });
  assert.equal(existsSync(path), false);
  chmodSync(open, 0o700);
  const server = await ControlServer.listen({ path, party: 'alice', handle: answered });
  chmodSync(open, 0o777);
  // The client also distrusts a socket that other users could have created.
  await assert.rejects(askFor(path), { code: 'FILE', message: `${open} is open to other users` });
  await assert.rejects(isDaemonRunning(path), { code: 'FILE' });
  await server.close();
});

test("a socket can be shared with a group if the group's members can enter its folder", async () => {
  const shared = join(folder, 'shared');
  mkdirSync(shared, { mode: 0o700 });
  const path = join(shared, 'agent.sock');
  // Root can use any group. Other users can only use a group that they belong to.
  const group = process.getuid?.() === 0 ? 1 : process.getgroups!().at(-1)!;
  const server = createServer();
  await assert.rejects(listenExclusively(server, path, String(group)), {
    code: 'FILE',
    message: `no other user can enter ${shared}`,
  });
  chmodSync(shared, 0o755);
  await assert.rejects(listenExclusively(server, path, 'no-such-group'), {
    code: 'FILE',
    message: 'there is no group no-such-group',
  });
  assert.equal(existsSync(path), false);
  await listenExclusively(server, path, String(group));
  const { mode, gid } = lstatSync(path);
  assert.deepEqual([mode & 0o777, gid], [0o660, group]);
  server.close();
});

test('a path that is too long for a socket is refused', async () => {
  const longest = join(folder, 'n'.repeat(MAX_PATH_BYTES - folder.length - 1));
  const server = await ControlServer.listen({ path: longest, party: 'alice', handle: answered });
  assert.deepEqual(await askFor(longest), resultOf('x'));
  assert.ok(existsSync(longest));
  await server.close();
  for (const path of [`${longest}n`, `${longest.slice(0, -1)}ü`]) {
    await assert.rejects(ControlServer.listen({ path, party: 'alice', handle: answered }), {
      code: 'FILE',
      message: `the name of the socket, ${path}, has more than ${MAX_PATH_BYTES} bytes`,
      hint: /in the settings/,
    });
    assert.equal(await isDaemonRunning(path), false);
  }
});

test('the socket is removed when its server closes', async () => {
  let place = '';
  await withServer(answered, async (path, server) => {
    place = path;
    assert.equal(await isDaemonRunning(path), true);
    await Promise.all([server.close(), server.close()]);
    assert.equal(existsSync(path), false);
    assert.equal(await isDaemonRunning(path), false);
  });
  await assert.rejects(askFor(place), {
    code: 'UNREACHABLE',
    message: `no daemon of this party answers at ${place}`,
    hint: /serve/,
  });
  assert.equal(await isDaemonRunning(join(folder, 'nowhere', 'control.sock')), false);
});

test('a second daemon does not start, and does not disturb the first', async () => {
  const path = freshPath();
  const other = await listeningProcess(path);
  const listen = () => ControlServer.listen({ path, party: 'alice', handle: answered });
  const refusal = { code: 'FILE', message: /^a daemon of this party is running already: it answers at / };
  await assert.rejects(listen(), refusal);
  // A suspended process does not respond, but it may resume, so it still counts as running.
  other.child.kill('SIGSTOP');
  await assert.rejects(listen(), refusal);
  other.child.kill('SIGCONT');
  assert.equal(await isDaemonRunning(path), true);

  other.child.kill('SIGKILL');
  await other.ended;
  assert.equal(existsSync(path), true);
  assert.equal(await isDaemonRunning(path), false);
  await assert.rejects(askFor(path), { code: 'UNREACHABLE', message: /^no daemon/ });
  const server = await listen();
  assert.deepEqual(await askFor(path), resultOf('x'));
  await server.close();
});

test('a daemon with a full connection backlog counts as busy, not dead', {
  skip: process.platform !== 'linux',
}, async () => {
  const path = freshPath();
  const program = `require('net').createServer().listen({ path: ${JSON.stringify(path)}, backlog: 1 }, () => {
    process.stdout.write('listening');
    process.kill(process.pid, 'SIGSTOP');
  })`;
  const other = start(process.execPath, ['-e', program]);
  await other.prints(/listening/);
  const waiting: RawClient[] = [];
  try {
    for (;;) waiting.push(await RawClient.open(path));
  } catch (error) {
    assert.equal((error as NodeJS.ErrnoException).code, 'EAGAIN');
  }
  assert.equal(await isDaemonRunning(path), true);
  await assert.rejects(askFor(path), { code: 'UNREACHABLE', message: /too many clients/ });
  await assert.rejects(ControlServer.listen({ path, party: 'alice', handle: answered }), {
    message: /is running already/,
  });
  for (const client of waiting) client.socket.destroy();
  other.child.kill('SIGKILL');
  await other.ended;
});

test('a file that is not a socket is neither removed nor connected to', async () => {
  const path = freshPath();
  const target = freshPath();
  const listen = () => ControlServer.listen({ path, party: 'alice', handle: answered });
  const refusal = { code: 'FILE', message: `${path} is not a socket`, hint: /in the settings/ };
  const kinds: readonly (() => void)[] = [
    () => writeFileSync(path, 'precious'),
    () => mkdirSync(path),
    () => symlinkSync(target, path),
  ];
  await withServer(answered, async (live) => {
    for (const make of [...kinds, () => symlinkSync(live, path)]) {
      make();
      await assert.rejects(listen(), refusal);
      await assert.rejects(isDaemonRunning(path), refusal);
      await assert.rejects(askFor(path), refusal);
      if (lstatSync(path).isFile()) assert.equal(readFileSync(path, 'utf8'), 'precious');
      rmSync(path, { recursive: true });
    }
  });
});

test('a connection error distinguishes a dead daemon from an unusable socket', () => {
  const judge = (code: string) =>
    classifyConnectError('/x/control.sock', Object.assign(new Error(), { code }));
  assert.equal(judge('ENOENT'), 'left behind');
  assert.throws(() => judge('EACCES'), { code: 'FILE', message: /may not be accessed by this user/ });
  assert.throws(() => judge('EPROTOTYPE'), {
    code: 'FILE',
    message: /a socket of another type \(EPROTOTYPE\)/,
  });
  assert.throws(() => checkSocketPath('/x\0y'), { code: 'FILE' });
});

test('fails if the daemon dies before its response is complete', async () => {
  const path = freshPath();
  const other = await listeningProcess(path);
  const events: object[] = [];
  await assert.rejects(askFor(path, 'die', { emit: (event) => events.push(event) }), {
    code: 'UNREACHABLE',
    message: /disconnected before its response was complete/,
    hint: /log.*audit show/,
  });
  await other.ended;
  assert.deepEqual(events, [{ event: 'begun' }]);
});

test('rejects a response that is malformed or comes from another version', async () => {
  let text = '';
  const sockets = new Set<Socket>();
  const path = freshPath();
  const server = createServer((socket) => {
    sockets.add(socket.on('error', () => {}));
    socket.once('data', () => socket.end(text));
  });
  await new Promise<void>((resolve) => server.listen({ path }, resolve));
  const answer = (given: string) => {
    text = given;
    return askFor(path);
  };
  const strange = { code: 'BUG', message: /this version does not understand/, hint: /restart the daemon/ };
  await assert.rejects(answer('hello\n'), strange);
  await assert.rejects(answer('null\n'), strange);
  await assert.rejects(answer('7\n'), strange);
  await assert.rejects(answer('{"event":"error"}\n'), strange);
  await assert.rejects(answer('{"event":"end"}\n'), strange);
  await assert.rejects(answer('{"event":"public-key","party":"alice"}\n{"event":"end"}\n'), strange);
  await assert.rejects(
    answer('{"event":"error","party":"a","code":"TOMORROW","message":"m","culprits":[],"exit":9}\n'),
    { code: 'BUG', message: 'm' },
  );
  await assert.rejects(
    answer('{"event":"error","party":"a","code":"USAGE","message":"m","culprits":[],"exit":2,"later":1}\n'),
    { code: 'USAGE', message: 'm' },
  );
  const later = JSON.stringify({ ...resultOf('x'), later: 1 });
  assert.deepEqual(await answer(`${later}\n{"event":"end"}\n`), resultOf('x'));
  await assert.rejects(answer(''), { code: 'UNREACHABLE' });
  await assert.rejects(answer('{"event":"end"}'), { code: 'UNREACHABLE' });
  // Lines after the `end` event are ignored.
  const result = JSON.stringify(resultOf('x'));
  assert.deepEqual(await answer(`${result}\n\n{"event":"end"}\n{"event":"error"}\nx\n`), resultOf('x'));
  server.close();
  for (const socket of sockets) socket.destroy();
});

test('a request that is too long is not sent', async () => {
  await assert.rejects(askFor(freshPath(), 'A'.repeat(MAX_REQUEST_BYTES)), {
    code: 'USAGE',
    message: /has more than/,
  });
});

test("a client can stop waiting, which aborts the handler's signal", async () => {
  let gone: Promise<unknown> | undefined;
  await withServer(
    async (_request, { emit, signal }) => {
      gone = new Promise((resolve) => signal.addEventListener('abort', () => resolve(signal.reason)));
      emit({ event: 'begun' });
      await gone;
      return resultOf('x');
    },
    async (path) => {
      const controller = new AbortController();
      const reason = new MpcError('INTERRUPTED', 'interrupted');
      const { signal } = controller;
      await assert.rejects(askFor(path, 'x', { emit: () => controller.abort(reason), signal }), reason);
      assert.match(String(await gone), /the client has gone/);
      await assert.rejects(askFor(path, 'x', { emit: () => assert.fail('it was asked'), signal }), reason);
    },
  );
});

test('an error thrown by the event listener fails the command', () =>
  withServer(
    async (_request, { emit }) => {
      emit({ event: 'a' });
      return resultOf('x');
    },
    (path) => {
      const emit = () => {
        throw new MpcError('FILE', 'no room');
      };
      return assert.rejects(askFor(path, 'x', { emit }), { code: 'FILE', message: 'no room' });
    },
  ));

test('a burst of requests starts a few at a time, and all get a response', async () => {
  let inThisTurn = 0;
  const handle: ControlHandler = async () => {
    if (inThisTurn === 0)
      setImmediate(() => {
        inThisTurn = 0;
      });
    inThisTurn += 1;
    return { event: 'result', inThisTurn };
  };
  await withServer(handle, async (path) => {
    const sockets = Array.from({ length: 60 }, () => connect({ path }));
    // Once this extra connection gets its response, the server has accepted all the earlier connections.
    await text(connect({ path }).end('{}\n'));
    const answers = await Promise.all(sockets.map((socket) => text(socket.end('{}\n'))));
    for (const answer of answers) assert.ok(Number(/"inThisTurn":(\d+)/.exec(answer)?.[1]) <= 16, answer);
  });
});
