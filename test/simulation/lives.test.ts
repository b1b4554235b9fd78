// Tests resharing while machines crash, fail permanently, or are restored from old disk images. The key must
// never be lost, and exactly one sharing must remain. A "life" is one random sequence of such events for one
// key.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allOf, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { either } from '../support/torture.js';
import { Life, type Plan, type Rule } from './lives.js';
import { Dice } from './world.js';

/** `LIVES=300000 node scripts/test.js simulation/lives` tries more. */
const LIVES = Number(process.env.LIVES ?? either(20, 100));

/**
 * Runs one life. Returns the problem together with the history of events, or undefined if there was no
 * problem.
 */
function faultOf(seed: number, without?: Rule, plan?: Plan): string | undefined {
  const life = new Life(new Dice(seed), without);
  const fault = life.live(plan);
  life.dispose();
  return fault && [`life ${seed}: ${fault}`, ...life.history].join('\n');
}

test(`${LIVES} random lives keep the key and leave one sharing`, () => {
  for (let seed = 1; seed <= LIVES; seed += 1) assert.equal(faultOf(seed), undefined);
});

test('a removed party that returns reports the sharing that replaced its own', () => {
  assert.equal(faultOf(335_999), undefined);
});

// Each of these seeds fails when the named rule is disabled, which shows why the rule is needed.
for (const [rule, seed] of [
  ['noted first', 247],
  ['confirmation first', 2],
  ['leavers keep the confirmation', 200_567],
] as const)
  test(`a life fails only when this rule is disabled: ${rule}`, () => {
    assert.equal(faultOf(seed), undefined);
    assert.notEqual(faultOf(seed, rule), undefined);
  });

test('two halves of the parties cannot both reshare the key to themselves', () => {
  const parties = ['alice', 'bob', 'charlie', 'dave'];
  const halves = [parties.slice(0, 2), parties.slice(2)];
  const plan: Plan = {
    policy: parsePolicy({ threshold: 2, of: parties }, parties),
    changes: halves.map((half) => [half[0]!, { policy: allOf(half), reached: half }]),
  };
  assert.equal(faultOf(1, undefined, plan), undefined);
  assert.match(faultOf(1, 'the absent do not suffice', plan) ?? '', /2 sharings are in force/);
});
