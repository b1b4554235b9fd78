// Several callers submit requests concurrently, while daemons are killed, restarted and disconnected at
// random. Each request must end exactly once, with a signature or an error, and the audit logs must agree.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import type { MpcError, PartyName } from '#src/core/errors.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import type { OperationRequest } from '#src/signer/party/operations/table.js';
import {
  assertAgreement,
  assertSigned,
  type Daemons,
  DaemonsWithKey,
  nobody,
  recordsOf,
  refreshContent,
  signContent,
  type TestDaemon,
} from '../../support/daemons/daemons.js';
import { Chance, count, either } from '../../support/torture.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2);
after(() => shared[Symbol.dispose]());

const SETTINGS = { presignatures: 2, requestTimeoutMillis: 30_000 };
/** The ways in which a request may fail in this test. */
const ENDS = ['killed', 'PEER_LEFT', 'PEER_ABORTED', 'TIMEOUT', 'INTERRUPTED', 'DISAGREEMENT', 'NOT_ALONE'];

const pause = (millis: number) => new Promise((resolve) => setTimeout(resolve, millis));

/**
 * Causes a random disruption: either disconnects two daemons, or kills and restarts one. Returns which it
 * was.
 */
async function strike(daemons: Daemons, chance: Chance): Promise<string> {
  const [one, other] = chance.shuffle(PARTIES) as [PartyName, PartyName];
  if (chance.between(0, 2) === 0) {
    await daemons.separate(one, other);
    return 'separations';
  }
  daemons.kill(one);
  await pause(chance.between(0, 50));
  await daemons.start(one, SETTINGS);
  return 'kills';
}

function contentFor(initiator: PartyName, sharing: Sharing, chance: Chance): OperationRequest {
  if (chance.between(0, 25) === 0) return refreshContent(sharing);
  const peer = chance.pick(PARTIES.filter((name) => name !== initiator));
  const quorum = PARTIES.filter((name) => name === initiator || name === peer);
  return signContent(sharing, { quorum, receivers: [initiator] });
}

/** Submits `content`. Returns `done`, `killed` if the daemon was killed, or the code of the error. */
async function outcomeAt(
  { daemon, end }: TestDaemon,
  content: OperationRequest,
  sharing: Sharing,
): Promise<string> {
  try {
    const { signatures } = await daemon.ask(content, nobody());
    if (content.operation === 'sign')
      assertSigned(sharing, { message: content.items[0]!.message, signatures });
    return 'done';
  } catch (error) {
    return end.signal.aborted ? 'killed' : (error as MpcError).code;
  }
}

async function storm(context: TestContext, requests: number): Promise<void> {
  const chance = new Chance(context);
  const { daemons, sharing } = await shared.make();
  await daemons.startAll(SETTINGS);
  const asked: Promise<string>[] = [];
  const struck: Record<string, number> = { kills: 0, separations: 0 };
  while (asked.length < requests) {
    const initiator = chance.pick(PARTIES);
    asked.push(outcomeAt(daemons.at(initiator), contentFor(initiator, sharing, chance), sharing));
    await pause(chance.between(0, 120));
    if (chance.between(0, 4) === 0) struck[await strike(daemons, chance)]! += 1;
  }
  const ends = await Promise.all(asked);
  const done = ends.filter((end) => end === 'done').length;
  assert.deepEqual(
    ends.filter((end) => end !== 'done' && !ENDS.includes(end)),
    [],
  );
  const all = PARTIES.map((self) => daemons.at(self));
  for (const { self, daemon, audit, context, faults } of all) {
    const isAtRest = () =>
      daemon.initiator.list().length + daemon.participant.list().length + context.running.list().length === 0;
    await until(isAtRest, `the end of all requests at ${self}`);
    assert.deepEqual([self, audit.unfinished().size, faults], [self, 0, []]);
  }
  // Each request is in the log of its initiator, unless a kill came before the record was on the disk.
  const own = PARTIES.flatMap((self) =>
    recordsOf(daemons, self, 'requested').filter((line) => line.includes(`"from":"${self}"`)),
  );
  const killed = ends.filter((end) => end === 'killed').length;
  assert.ok(own.length >= requests - killed && own.length <= requests, `${own.length} of ${requests}`);
  await assertAgreement(daemons);
  const last = signContent(sharing);
  assert.equal(await outcomeAt(daemons.at('alice'), last, sharing), 'done');
  count(context, 'requests among daemons', requests);
  count(context, 'of them done', done);
  for (const [what, times] of Object.entries(struck)) count(context, what, times);
}

test('every request ends despite random kills and disconnections', (context) =>
  storm(context, either(25, 1500)));
