// The parties of a key change while machines end, die or are set back: nobody loses the key, and one sharing
// of it is left.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allOf, parsePolicy } from '#src/crypto/access/policy.js';
import { either } from '../support/torture.js';
import { Life, type Plan, type Rule } from './lives.js';
import { Dice } from './world.js';

/** `LIVES=300000 node scripts/test.js simulation/lives` tries more. */
const LIVES = Number(process.env.LIVES ?? either(20, 100));

/** What has gone wrong in a life, told in words. */
function faultOf(seed: number, without?: Rule, plan?: Plan): string | undefined {
  const life = new Life(new Dice(seed), without);
  const fault = life.live(plan);
  life.dispose();
  return fault && [`life ${seed}: ${fault}`, ...life.history].join('\n');
}

test(`${LIVES} lives of a key end well`, () => {
  for (let seed = 1; seed <= LIVES; seed += 1) assert.equal(faultOf(seed), undefined);
});

test('a party that has left, and comes back, tells of the sharing that has replaced its own', () => {
  assert.equal(faultOf(335_999), undefined);
});

// Lives in which it shows what a rule is for.
for (const [rule, seed] of [
  ['noted first', 247],
  ['confirmation first', 2],
  ['leavers keep the confirmation', 200_567],
] as const)
  test(`a life that ends badly only without the rule: ${rule}`, () => {
    assert.equal(faultOf(seed), undefined);
    assert.notEqual(faultOf(seed, rule), undefined);
  });

test('two halves of the parties cannot each give the key to themselves: the absent do not suffice', () => {
  const parties = ['alice', 'bob', 'charlie', 'dave'];
  const halves = [parties.slice(0, 2), parties.slice(2)];
  const plan: Plan = {
    policy: parsePolicy({ threshold: 2, of: parties }, parties),
    changes: halves.map((half) => [half[0]!, { policy: allOf(half), reached: half }]),
  };
  assert.equal(faultOf(1, undefined, plan), undefined);
  assert.match(faultOf(1, 'the absent do not suffice', plan) ?? '', /2 sharings are in force/);
});
