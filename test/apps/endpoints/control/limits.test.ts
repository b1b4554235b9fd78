/** Tests how the control socket treats misbehaving clients, and that they cannot harm the daemon. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import {
  type ControlConnection,
  type ControlHandler,
  type ControlLimits,
  ControlServer,
  type MayWaitPredicate,
} from '#src/apps/endpoints/control/server.js';
import { until } from '../../../support/until.js';
import { RawClient } from './raw-client.js';

const folder = mkdtempSync(join(tmpdir(), 'mpc-limits-'));
after(() => rmSync(folder, { recursive: true }));
let sockets = 0;

interface Open extends AsyncDisposable {
  readonly path: string;
  readonly server: ControlServer;
  readonly notices: string[];
}

/** Starts a server with the given limits. */
async function listening(
  handle: ControlHandler,
  limits: Partial<ControlLimits> = {},
  mayWait?: MayWaitPredicate,
): Promise<Open> {
  const path = join(folder, `${++sockets}.sock`);
  const notices: string[] = [];
  const notice = (what: string) => void notices.push(what);
  const server = await ControlServer.listen({ path, party: 'alice', handle, mayWait, notice, limits });
  return { path, server, notices, [Symbol.asyncDispose]: () => server.close() };
}

/** A handler that holds each request until the barrier is opened or the client disconnects. */
class Barrier {
  readonly waiting: ControlConnection[] = [];
  #open = () => {};
  readonly #opened = new Promise<void>((resolve) => {
    this.#open = resolve;
  });

  readonly handle: ControlHandler = async (_request, connection) => {
    this.waiting.push(connection);
    await Promise.race([this.#opened, aborted(connection)]);
    return DONE;
  };

  async arrivals(count: number): Promise<void> {
    await until(() => this.waiting.length >= count, `${count} requests have come`);
  }

  open(): void {
    this.#open();
  }
}

const aborted = ({ signal }: { signal: AbortSignal }): Promise<void> =>
  new Promise((resolve) =>
    signal.aborted ? resolve() : signal.addEventListener('abort', () => resolve(), { once: true }),
  );

const DONE = { event: 'done' };
const END = { event: 'end' };
const refusal = (code: string, message: RegExp) => (line: Record<string, unknown> | undefined) => {
  assert.equal(line?.event, 'error');
  assert.equal(line?.code, code);
  assert.match(String(line?.message), message);
};

test('rejects a request that is not JSON, not UTF-8 or too long', async () => {
  let handled = 0;
  const handle: ControlHandler = async () => {
    handled += 1;
    return DONE;
  };
  await using open = await listening(handle, { requestBytes: 100 });
  const cases: readonly (readonly [text: string | Uint8Array, message: RegExp])[] = [
    ['{"do":\n', /^the request is not JSON$/],
    ['\n', /^the request is not JSON$/],
    ['{"do":"keys","do":"sign"}\n', /^the request: the field do appears twice$/],
    [Uint8Array.of(0x22, 0xff, 0x22, 0x0a), /^the request is not UTF-8$/],
    [`"${'a'.repeat(99)}"\n`, /^the request has more than 100 bytes$/],
    ['a'.repeat(4_000_000), /^the request has more than 100 bytes$/],
  ];
  for (const [text, message] of cases) {
    using client = await RawClient.sending(open.path, text);
    const lines = await client.answer();
    assert.equal(lines.length, 1);
    refusal('USAGE', message)(lines[0]);
  }
  assert.equal(handled, 0);
  using client = await RawClient.sending(open.path, `"${'a'.repeat(98)}"\nand more\n`);
  assert.deepEqual(await client.answer(), [DONE, END]);
  assert.equal(handled, 1);
});

test('a request may arrive in pieces, but must be complete in time', async () => {
  const values: unknown[] = [];
  const handle: ControlHandler = async (request) => {
    values.push(request);
    return DONE;
  };
  await using patient = await listening(handle);
  using slow = await RawClient.sending(patient.path, '');
  for (const byte of Buffer.from('{"do":"ü"}\n')) {
    slow.socket.write(Uint8Array.of(byte));
    await new Promise((resolve) => setImmediate(resolve));
  }
  assert.deepEqual(await slow.answer(), [DONE, END]);
  assert.deepEqual(values, [{ do: 'ü' }]);

  await using open = await listening(handle, { requestMillis: 20 });
  for (const text of ['', '{"do":']) {
    using client = await RawClient.sending(open.path, text);
    const [line] = await client.answer();
    refusal('USAGE', /did not come in time/)(line);
  }
  assert.equal(values.length, 1);
});

test('rejects a request without a final newline, and lets a client disconnect without a request', async () => {
  await using open = await listening(async () => assert.fail('handled'));
  using cut = await RawClient.sending(open.path, '{"do":"status"}');
  cut.socket.end();
  refusal('USAGE', /has no end/)((await cut.answer())[0]);
  using silent = await RawClient.sending(open.path, '');
  silent.socket.end();
  assert.deepEqual(await silent.answer(), [END]);
  assert.deepEqual(open.notices, []);
});

test('a client that has half-closed the connection still gets its response', async () => {
  const barrier = new Barrier();
  await using open = await listening(barrier.handle, { probeMillis: 1 });
  using client = await RawClient.sending(open.path, '{}\n');
  client.socket.end();
  // Wait until the server has probed the client several times with empty lines.
  await client.until((text) => text.length >= 3);
  assert.match(client.text, /^\n{3}/);
  assert.equal(barrier.waiting[0]?.signal.aborted, false);
  barrier.open();
  assert.deepEqual(await client.answer(), [DONE, END]);
});

test('the handler learns that its client has disconnected, whether or not the client half-closed first', async () => {
  for (const endsFirst of [false, true]) {
    const barrier = new Barrier();
    await using open = await listening(barrier.handle, { probeMillis: 1 });
    using client = await RawClient.sending(open.path, '{}\n');
    if (endsFirst) {
      client.socket.end();
      await client.until((text) => text.length >= 1);
    }
    await barrier.arrivals(1);
    client.socket.destroy();
    await aborted(barrier.waiting[0]!);
    assert.match(String(barrier.waiting[0]!.signal.reason), /the client has gone/);
  }
});

test('a client that disconnects after its response does not abort its request', async () => {
  let signal: AbortSignal | undefined;
  const open = await listening(async (_request, connection) => {
    signal = connection.signal;
    return DONE;
  });
  using client = await RawClient.sending(open.path, '{}\n');
  assert.deepEqual(await client.answer(), [DONE, END]);
  client.socket.destroy();
  await open.server.close();
  assert.equal(signal?.aborted, false);
});

test('a client that does not read is dropped before its events fill the memory', async () => {
  let sent = 0;
  const gone = new AbortController();
  const text = 'x'.repeat(50_000);
  const handle: ControlHandler = async (_request, connection) => {
    // The byte limit only ends the loop if the test fails. Normally the client is dropped first.
    while (!connection.signal.aborted && sent < 100_000_000) {
      connection.emit({ event: 'progress', text });
      sent += text.length;
      await new Promise((resolve) => setImmediate(resolve));
    }
    gone.abort();
    return DONE;
  };
  await using open = await listening(handle, { unreadBytes: 200_000 });
  using client = await RawClient.open(open.path);
  client.socket.write('{}\n');
  await aborted(gone);
  // The bound is well above `unreadBytes`, because the kernel also buffers data at both ends.
  assert.ok(sent < 10_000_000, `${sent} bytes`);
  assert.deepEqual(open.notices, ['dropped a client that does not read']);
});

/** Retries until the server has capacity for one more client and responds to it. */
async function untilLetIn({ path }: Open): Promise<void> {
  await until(async () => {
    using client = await RawClient.sending(path, '{}\n');
    return (await client.answer()).at(-1)?.event === 'end';
  }, 'there is room for one more client');
}

test('a client that never reads the end of its response is dropped after a while', async () => {
  const text = 'x'.repeat(5_000_000);
  const handle: ControlHandler = async (request) => (request === 'large' ? { event: 'large', text } : DONE);
  await using patient = await listening(handle);
  using reader = await RawClient.sending(patient.path, '"large"\n');
  assert.deepEqual(await reader.answer(), [{ event: 'large', text }, END]);
  reader.socket.destroy();

  await using open = await listening(handle, { connections: 1, lingerMillis: 20 });
  using client = await RawClient.open(open.path);
  client.socket.write('"large"\n');
  await untilLetIn(open);
  client.read();
  await client.until(() => false);
  assert.ok(client.text.length < text.length);
});

test('the server serves a limited number of clients, refuses as many more with an error, and drops the rest', async () => {
  const barrier = new Barrier();
  await using open = await listening(barrier.handle, { connections: 2, waiting: 0 });
  using first = await RawClient.sending(open.path, '{}\n');
  using second = await RawClient.sending(open.path, '{}\n');
  await barrier.arrivals(2);
  using third = await RawClient.sending(open.path, '{}\n');
  using fourth = await RawClient.sending(open.path, '{}\n');
  for (const client of [third, fourth]) {
    const lines = await client.answer();
    assert.equal(lines.length, 1);
    refusal('UNREACHABLE', /too many clients/)(lines[0]);
  }
  using fifth = await RawClient.sending(open.path, '{}\n');
  assert.deepEqual(await fifth.answer(), []);
  barrier.open();
  for (const client of [first, second]) {
    assert.deepEqual(await client.answer(), [DONE, END]);
    client.socket.end();
  }
  assert.equal(barrier.waiting.length, 2);
});

test('requests that wait for approval do not count against the limit of other clients', async () => {
  const barrier = new Barrier();
  const handle: ControlHandler = (request, connection) =>
    request === 'wait' ? barrier.handle(request, connection) : Promise.resolve(DONE);
  const mayWait = (request: unknown) => request === 'wait';
  await using open = await listening(handle, { connections: 2, waiting: 5 }, mayWait);
  const waiting: RawClient[] = [];
  for (let count = 1; count <= 5; count++) {
    waiting.push(await RawClient.sending(open.path, '"wait"\n'));
    await barrier.arrivals(count);
  }
  for (let count = 0; count < 3; count++) await untilLetIn(open);
  using sixth = await RawClient.sending(open.path, '"wait"\n');
  refusal('UNREACHABLE', /too many clients/)((await sixth.answer())[0]);
  barrier.open();
  for (const client of waiting) {
    assert.deepEqual(await client.answer(), [DONE, END]);
    client.socket.end();
  }
});

test('a client that disconnects frees its slot for another client', async () => {
  await using open = await listening(async () => DONE, { connections: 1 });
  for (let count = 0; count < 5; count++) await untilLetIn(open);
});

test('when the daemon stops, requests are aborted and their clients get an error', async () => {
  const barrier = new Barrier();
  const open = await listening(async (request, connection) => {
    await barrier.handle(request, connection);
    throw connection.signal.reason;
  });
  using waiting = await RawClient.sending(open.path, '{}\n');
  using unsent = await RawClient.sending(open.path, '{');
  await barrier.arrivals(1);
  const closed = open.server.close();
  refusal('UNREACHABLE', /the daemon is stopping/)((await waiting.answer())[0]);
  refusal('UNREACHABLE', /the daemon is stopping/)((await unsent.answer())[0]);
  waiting.socket.end();
  unsent.socket.end();
  await closed;
});

test('the daemon stops even if a request never finishes', async () => {
  const barrier = new Barrier();
  const open = await listening(
    async (request, connection) => {
      await barrier.handle(request, connection);
      return await new Promise(() => {});
    },
    { lingerMillis: 20 },
  );
  using client = await RawClient.sending(open.path, '{}\n');
  await barrier.arrivals(1);
  await open.server.close();
  assert.deepEqual(await client.answer(), []);
});

test('limits the total size of waiting requests, without blocking other requests', async () => {
  const barrier = new Barrier();
  await using open = await listening(barrier.handle, { waitingBytes: 100 }, Array.isArray);
  // The limit counts bytes, and each of these characters has three.
  const large = `["${'€'.repeat(20)}"]\n`;
  using first = await RawClient.sending(open.path, large);
  await barrier.arrivals(1);
  using second = await RawClient.sending(open.path, large);
  refusal('UNREACHABLE', /too many/)((await second.answer())[0]);
  using other = await RawClient.sending(open.path, `"${'a'.repeat(60)}"\n`);
  await barrier.arrivals(2);
  barrier.open();
  for (const client of [first, other]) assert.deepEqual(await client.answer(), [DONE, END]);
});
