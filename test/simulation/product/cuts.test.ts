// Cuts key generation, import, refresh and resharing at every message and every write (G2). No sharing is
// confirmed without its backups, a retry and the drill succeed, and the keys survive the loss of a machine
// together with its backup folder. The short form takes a sample; `CUT_STRIDE=1` takes all cuts.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { either, TORTURE } from '../../support/torture.js';
import { CUT_KINDS, runTrial, type Trial } from './cuts.js';
import { PARTIES, type Plan } from './plan.js';

const STRIDE = Number(process.env.CUT_STRIDE ?? either(13, 1));

const planOf = (shape: Plan['shape'], parties: number): Plan => ({
  ...{ seed: 1, shape, parties: PARTIES.slice(0, parties), dishonest: [], approval: 'auto', steps: [] },
  ...{
    hasLargePayments: false,
    refreshesAllKeys: true,
    presignatures: 0,
    hasRealSessions: false,
    latency: 5,
  },
});

const NEW_KEY = { curve: 'secp256k1', kinds: ['text'] };
const CALLS: readonly Trial['call'][] = [
  { operation: 'keygen', fields: NEW_KEY },
  { operation: 'import', fields: { ...NEW_KEY, privateKey: '17'.repeat(32) } },
  { operation: 'refresh', key: 'treasury' },
  { operation: 'reshare', key: 'treasury' },
];

/** `cut` lists the parties with different roles, and `victims` those that the others cannot do without. */
const CASES = [
  ...CALLS.map((call) => ({
    plan: planOf('2 of 2', 2),
    call,
    cut: ['alice', 'bob'],
    victims: ['alice', 'bob'],
  })),
  ...CALLS.map((call) => ({ plan: planOf('nested', 4), call, cut: ['alice', 'bob'], victims: ['alice'] })),
  {
    plan: planOf('2 of 2', 3),
    call: { operation: 'reshare', key: 'treasury', fields: { add: ['carol'] } } as const,
    cut: ['carol'],
    victims: ['alice'],
  },
];

for (const [index, { plan, call, cut, victims }] of CASES.entries())
  test(`${call.operation} with ${plan.shape}, cut at ${cut.join(' and ')}`, async (t) => {
    const failures: string[] = [];
    let count = 0;
    // Each loop goes on where the one before has stopped, so that a sample has early and late cuts.
    let after = index % STRIDE;
    for (const party of cut)
      for (const kind of CUT_KINDS)
        for (after = (after + 5) % STRIDE; ; after += STRIDE) {
          const endings = [
            { victim: victims[after % victims.length]!, retries: true },
            ...victims.map((victim) => ({ victim, retries: false })),
          ];
          let hasStruck = true;
          for (const ending of TORTURE ? endings : [endings[count % endings.length]!]) {
            const trial = { plan, call, cut: { party, kind, after }, ...ending };
            hasStruck &&= await runTrial(trial).catch((error: Error) => {
              failures.push(`${party}, ${kind} ${after}, ${JSON.stringify(ending)}: ${error.message}`);
              return failures.length < 50;
            });
          }
          if (!hasStruck) break;
          count += 1;
        }
    t.diagnostic(`${count} cuts`);
    assert.deepEqual(failures, []);
    assert.ok(count > 0);
  });

test('a refresh whose backup has reached the peer is not reported as failed, since a recovery completes it', async () => {
  const cut = { party: 'alice', kind: 'failing backup', after: 2 } as const;
  assert.ok(
    await runTrial({ plan: planOf('2 of 2', 2), call: CALLS[2]!, cut, victim: 'alice', retries: false }),
  );
});
