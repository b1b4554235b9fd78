// Tests whose claims a holder must copy before it votes, after a loss and after a resharing.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Standing } from '#src/daemon/claims/claim-messages.js';
import { awaitedParties } from '#src/daemon/claims/standing.js';

const OLD = ['alice', 'bob', 'charlie'];
const NEW = ['alice', 'bob', 'dave'];

const awaited = (self: string, own: Standing, copied: Record<string, Standing>, givenUp = ''): string[] =>
  awaitedParties({
    self,
    own,
    copied: new Map(Object.entries(copied)),
    connected: [],
    isGivenUp: (party) => party === givenUp,
  });

test('a recovered holder of three needs both peers, unless the operator gives one up', () => {
  const lost = { holders: OLD, basis: [], hasGaps: true };
  const whole = { holders: OLD, basis: OLD, hasGaps: false };
  assert.deepEqual(awaited('alice', lost, {}), ['bob', 'charlie']);
  assert.deepEqual(awaited('alice', lost, { bob: whole }), ['charlie']);
  assert.deepEqual(awaited('alice', lost, { bob: whole, charlie: whole }), []);
  assert.deepEqual(awaited('alice', lost, { bob: whole }, 'charlie'), []);
});

test('a peer that has gaps itself does not stand in for another', () => {
  const holders = [...OLD, 'dave', 'erin'];
  const lost = { holders, basis: [], hasGaps: true };
  const whole = { holders, basis: holders, hasGaps: false };
  assert.deepEqual(awaited('alice', lost, { bob: whole, charlie: whole, dave: whole }), []);
  assert.deepEqual(awaited('alice', lost, { bob: lost, charlie: whole, dave: whole }), ['erin']);
});

test('after a resharing, a holder needs a majority of the earlier holders, and they must know of it', () => {
  const moved = { holders: NEW, basis: OLD, hasGaps: false };
  const unaware = { holders: OLD, basis: OLD, hasGaps: false };
  assert.deepEqual(awaited('alice', moved, {}), ['bob', 'charlie']);
  assert.deepEqual(awaited('alice', moved, { charlie: unaware }), ['bob', 'charlie']);
  assert.deepEqual(awaited('alice', moved, { bob: moved }), []);
});
