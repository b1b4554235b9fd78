// Tests that a daemon frees everything that belongs to an ended request, whatever its peers and clients have
// done in the meantime.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { RequestQueue } from '#src/signer/daemon/requests/request-queue.js';
import { TestClock } from '../../support/daemons/clock.js';
import { DaemonsWithKey, failure, nobody, signContent } from '../../support/daemons/daemons.js';
import { countHeld } from '../../support/secrets/collected.js';
import { itemOf } from '../../support/storage/stores.js';
import { until } from '../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

test("a peer that is lost repeatedly causes only one timer, and a request's timers end with the request", async () => {
  const { daemons, sharing } = await shared.make();
  const timers = new Set<object>();
  const clock = new (class extends TestClock {
    override after(millis: number): Disposable {
      const timer = { [Symbol.dispose]: () => void timers.delete(timer) };
      // Background work, such as that on backups, yields for a millisecond at moments of its own.
      if (millis > 1) timers.add(timer);
      return timer;
    }
  })();
  const { daemon, context } = await daemons.start('alice', { clock });
  // Wait for the sync before counting, because a running sync has its own timer.
  const count = (): Promise<number> => context.synced().then(() => timers.size);
  const idle = await count();
  const end = new AbortController();
  const asked = failure(daemon.ask(signContent(sharing), nobody(end.signal)));
  await until(() => daemon.initiator.list().length === 1, 'the request');
  const open = await count();
  for (let i = 0; i < 10; i += 1) daemon.lost('bob', new MpcError('PEER_LEFT', 'bob has left'));
  assert.equal(await count(), open + 1);
  end.abort(new MpcError('INTERRUPTED', 'given up'));
  await asked;
  assert.equal(await count(), idle + 1);
});

test('the messages and queues of finished signing requests can be garbage-collected', async (context) => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll();
  const queues: WeakRef<object>[] = [];
  const { wait } = RequestQueue.prototype;
  context.after(() => Object.assign(RequestQueue.prototype, { wait }));
  // Patch the method by hand, because a mock would keep references to the queues.
  RequestQueue.prototype.wait = function (item) {
    queues.push(new WeakRef(this));
    return wait.call(this, item);
  };
  const sign = async (receivers: string[]): Promise<WeakRef<object>> => {
    const item = itemOf(randomBytes(20));
    await daemons.at('alice').daemon.ask(signContent(sharing, { receivers, items: [item] }), nobody());
    return new WeakRef(item.message);
  };
  const messages = [await sign(['alice']), await sign(['alice', 'bob'])];
  await until(async () => (await countHeld([...messages, queues[0]!])) === 0, 'the end of both requests', 10);
});
