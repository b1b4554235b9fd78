// Tests the order and the rate in which a daemon decodes the requests of a peer.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { MpcError } from '#src/core/errors.js';
import {
  ALLOWANCE,
  FORGIVE_MILLIS,
  type PacedRequest,
  PeerPacing,
} from '#src/signer/daemon/requests/peer-pacing.js';
import { TestClock } from '../../../support/daemons/clock.js';

const GONE = new MpcError('INTERRUPTED', 'the request is over');

/** A fake party that decodes each request as soon as the pacing allows it. */
class PacedParty {
  readonly clock = new TestClock();
  readonly pacing = new PeerPacing(this.clock);
  readonly read: PacedRequest[] = [];
  /** How long it takes to decode one request. */
  millis = 0;
  #made = 0;

  /** Submits `count` requests from alice. `clientOf` returns the client of each. */
  ask(count: number, clientOf: (i: number) => string | undefined): PacedRequest[] {
    return Array.from({ length: count }, (_, i) => {
      const request = { from: 'alice', made: ++this.#made, facts: { client: clientOf(i) } };
      void this.take(request, new AbortController().signal);
      return request;
    });
  }

  async take(request: PacedRequest, signal: AbortSignal): Promise<void> {
    using _turn = await this.pacing.turnOf(request, signal);
    this.read.push(request);
    if (this.millis > 0) this.clock.pass(this.millis);
  }

  /** Whether a new request from `client` is decoded without any delay. */
  async serves(client?: string): Promise<boolean> {
    const [request] = this.ask(1, () => client);
    await turn();
    return this.read.includes(request!);
  }

  async pass(millis: number): Promise<void> {
    this.clock.pass(millis);
    await turn();
  }
}

test('10,000 waiting requests that fail at once block no client', async () => {
  const reader = new PacedParty();
  const waiting = reader.ask(10_000, () => undefined);
  await turn();
  assert.equal(reader.read.length, 10_000);
  for (const request of waiting) reader.pacing.failed(request);
  assert.ok(await reader.serves('shop'));
  await reader.pass(100);
  assert.ok(await reader.serves());
});

test('a client that keeps failing delays only itself, until one of its requests succeeds', async () => {
  const reader = new PacedParty();
  for (let i = 1; i <= 600; i += 1) {
    const [request] = reader.ask(1, () => 'broken');
    await reader.pass(10_000);
    reader.pacing.failed(request!);
  }
  await reader.pass(10_000);
  assert.ok(await reader.serves('broken'));
  reader.pacing.failed(reader.read.at(-1)!);
  assert.deepEqual(
    [await reader.serves('broken'), await reader.serves('shop'), await reader.serves()],
    [false, true, true],
  );
  reader.pacing.succeeded(reader.read[0]!);
  assert.ok(await reader.serves('broken'));
});

test('a new request does not wait behind a backlog, not even that of its own client', async () => {
  const reader = new PacedParty();
  const backlog = reader.ask(1000, () => 'shop');
  const [own, other] = reader.ask(2, (i) => ['shop', 'bank'][i]);
  await turn();
  assert.ok(reader.read.indexOf(own!) < 4 && reader.read.indexOf(other!) < 4);
  // The oldest requests are not starved, and a short queue keeps its order.
  assert.ok(reader.read.indexOf(backlog[10]!) < 25);
  const few = reader.ask(100, () => 'shop');
  await turn();
  assert.deepEqual(reader.read.slice(-100), few);
});

test('the daemon yields to other work while it decodes a backlog', async () => {
  const reader = new PacedParty();
  reader.millis = 1;
  reader.ask(20, () => 'shop');
  await turn();
  assert.equal(reader.read.length, 5);
  await reader.pass(0);
  assert.equal(reader.read.length, 10);
});

test('a request that ends before its turn is not decoded', async () => {
  const reader = new PacedParty();
  const over = new AbortController();
  const first = reader.ask(2, () => 'shop');
  const taken = reader.take({ ...first[1]! }, over.signal);
  const last = reader.ask(1, () => 'shop');
  over.abort(GONE);
  await assert.rejects(taken, GONE);
  await turn();
  assert.deepEqual(reader.read, [...first, ...last]);
});

test('one client gets half of the allowance, and a successful request earns it more', async () => {
  const reader = new PacedParty();
  reader.ask(ALLOWANCE / 2 + 10, () => 'broken');
  await turn();
  assert.equal(reader.read.length, ALLOWANCE / 2);
  reader.pacing.succeeded(reader.read[0]!);
  await turn();
  assert.equal(reader.read.length, ALLOWANCE / 2 + 2);
  assert.ok(await reader.serves('shop'));
});

test('a peer cannot exceed its allowance by inventing clients', async () => {
  const reader = new PacedParty();
  reader.ask(ALLOWANCE + 100, (i) => `client${i}`);
  await turn();
  assert.equal(reader.read.length, ALLOWANCE);
  await reader.pass(10 * FORGIVE_MILLIS);
  assert.equal(reader.read.length, ALLOWANCE + 10);
  await reader.take({ from: 'charlie', made: 0, facts: {} }, new AbortController().signal);
});
