// Tests network paths between parties that are cut, stalled or slow, or that deliver corrupted bytes. The TLS
// connection must end, a new connection must take over, and every message must arrive exactly once and in
// order.
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { STEPS } from '#src/signer/party/events.js';
import { closeAll, TestCluster, TestNode, texts } from '../signer/network/node.js';
import { type Spoiling, TcpProxy } from '../support/network/proxy.js';
import {
  assertSigned,
  doneOf,
  eitherMultiplication,
  logged,
  proxyLines,
  startParty,
} from '../support/processes/ceremonies.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { Chance, count, either, TORTURE } from '../support/torture.js';
import { until } from '../support/until.js';

const makeFolder = clusterFolders();

/** The network failures that a proxy can inject, by name. Each failure is temporary. */
const FAULTS: Readonly<Record<string, (proxy: TcpProxy, chance: Chance) => Promise<void> | void>> = {
  'cut at both ends': (proxy) => proxy.cut(),
  'cut at one end': (proxy) => proxy.cutNear(),
  'cut in the middle of a record': (proxy, chance) => {
    proxy.cutAfter = chance.between(0, 20_000);
  },
  'cut, and nobody answers for a while': async (proxy, chance) => {
    proxy.refusing = true;
    proxy.cut();
    await sleep(chance.between(100, 1_500));
    proxy.refusing = false;
  },
  'stalled for a while': async (proxy, chance) => {
    proxy.stall();
    await sleep(chance.between(100, 1_500));
    proxy.unstall();
  },
  ...Object.fromEntries(
    (['repeat', 'drop', 'shorten', 'flip'] satisfies Spoiling[]).map((spoiling) => [
      `bytes: ${spoiling}`,
      (proxy: TcpProxy) => {
        proxy.spoiling = spoiling;
      },
    ]),
  ),
};

/** The conditions that apply to a network path for a whole ceremony, by name. */
const LINES: Readonly<Record<string, (proxy: TcpProxy, chance: Chance) => void>> = {
  fast: () => {},
  'far away': (proxy, chance) => {
    proxy.delayMillis = chance.between(20, 201);
  },
  narrow: (proxy) => {
    proxy.bytesPerSecond = 200_000;
    proxy.pieceBytes = 1_000;
  },
  'played twice': (proxy) => {
    proxy.duplicating = true;
  },
};

test('two parties complete a ceremony although their connection fails in every step', {
  skip: !TORTURE && 'only in the long form',
}, async (t) => {
  const chance = new Chance(t);
  const parties = ['alice', 'bob'];
  const kinds = Object.keys(LINES);
  for (const [round, kind] of kinds.entries()) {
    const folder = await makeFolder(`line-${round}`, parties);
    const lines = await proxyLines(folder, parties);
    const [proxy] = lines.proxies as [TcpProxy];
    LINES[kind]!(proxy, chance);
    const multiplication = eitherMultiplication(chance);
    const running = parties.map((party) =>
      startParty(folder.cwd, party, [lines.config(party), multiplication]),
    );
    const faults = running.flatMap((party) =>
      STEPS.map(async (step) => {
        const fault = chance.pick(Object.keys(FAULTS));
        const after = chance.between(0, 400);
        await party.begins(step);
        await sleep(after);
        await FAULTS[fault]!(proxy, chance);
      }),
    );
    const ended = await Promise.all(running.map((party) => party.ended));
    await Promise.all(faults);
    await lines.close();
    assertSigned(ended.map(doneOf));
    const cuts = logged(ended[1]!, 'link down').length;
    assert.ok(cuts >= 3, `only ${cuts} connections were cut`);
    count(t, 'connections cut', cuts);
    count(t, 'ceremonies ended well', 1);
  }
});

// If a message is lost, the test waits for it until this timeout.
const TIMEOUT = { timeout: either(2, 20) * 60_000 };

test('a repeatedly failing connection does not lose, repeat or alter any message', TIMEOUT, async (t) => {
  const chance = new Chance(t);
  const cluster = await TestCluster.create(['alice', 'bob']);
  const proxy = await TcpProxy.start(cluster.port('alice'));
  const alice = await TestNode.start(cluster, 'alice');
  const bob = await TestNode.start(cluster, 'bob', { via: { alice: proxy.port } });
  await Promise.all([alice.ready(), bob.ready()]);
  let over = false;
  const sent = new Map<TestNode, number>();
  const talk = async (node: TestNode, peer: string) => {
    let number = 0;
    for (; !over; number += 1) {
      await node.send(peer, `message ${number} ${'.'.repeat(randomInt(20) === 0 ? randomInt(100_000) : 0)}`);
      await sleep(randomInt(3));
    }
    await node.send(peer, 'end');
    sent.set(node, number);
  };
  const spoil = async () => {
    const faults = Object.keys(FAULTS);
    for (let number = 0; number < either(30, 400); number += 1) {
      await sleep(chance.between(0, 60));
      // Inject each failure twice, and then choose randomly. Skip the slow failures among the random choices.
      const fault = number < 2 * faults.length ? faults[number % faults.length]! : chance.pick(faults);
      if (/while/.test(fault) && number >= 2 * faults.length) continue;
      const { accepted, spoilt } = proxy;
      await FAULTS[fault]!(proxy, chance);
      if (!fault.startsWith('bytes')) continue;
      await until(() => proxy.spoilt > spoilt, 'bytes are spoilt');
      // No message can pass after corrupted bytes, so the connection must end and a new one must be opened.
      await until(() => proxy.accepted > accepted, 'there is another connection');
    }
    proxy.cutAfter = Number.POSITIVE_INFINITY;
    over = true;
  };
  await Promise.all([talk(alice, 'bob'), talk(bob, 'alice'), spoil()]);
  for (const [from, to, name] of [
    [alice, bob, 'alice'],
    [bob, alice, 'bob'],
  ] as const) {
    await to.until(() => to.texts(name).at(-1) === 'end');
    const wanted = texts(sent.get(from)!);
    assert.deepEqual(
      to.texts(name).map((text) => text.replace(/ \.*$/, '')),
      [...wanted, 'end'],
    );
    assert.deepEqual(to.lost, []);
    count(t, 'messages sent over spoilt lines', wanted.length);
    count(t, 'messages lost, repeated or altered', 0);
  }
  count(t, 'connections cut', bob.links.filter(({ up }) => !up).length);
  await closeAll(alice, bob);
  await proxy.close();
});
