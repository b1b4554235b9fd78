import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type NodeFacts, nodeProblem } from '#src/apps/cli/setup/nodes.js';

type Rules = NodeFacts['rules'];

const paying = (...chains: number[]): Rules =>
  chains.map((chain) => ({ operation: 'sign', kind: ['ethereum'], asset: 'ETH', chain }));

/** A negative chain stands for a node that does not answer. */
const problemOf = (own: number[], ofPeers: number[][], rules: Rules = []): string | undefined =>
  nodeProblem({
    nodes: own.map((chain, at) => ({
      number: at + 1,
      chain: Math.abs(chain),
      problem: chain < 0 ? 'is down' : undefined,
    })),
    peers: ofPeers.map((chains, at) => ({ peer: ['bob', 'charlie'][at]!, chains })),
    rules,
    nameOf: String,
  });

test('each chain needs a node that works', () => {
  assert.equal(problemOf([1, -5], []), 'node 2 is down');
  assert.equal(problemOf([-1, 1], []), undefined);
});

test('a node must be on a chain on which the rules pay', () => {
  const others: Rules = [
    { operation: 'sign', kind: ['text'] },
    { operation: 'sign', asset: 'BTC' },
    { operation: 'keygen' },
  ];
  assert.match(problemOf([5], [[5]], [...others, ...paying(1)])!, /the rules pay only on 1$/);
  assert.equal(problemOf([5], [[5]], paying(1, 5)), undefined);
  assert.equal(problemOf([5], [[5]], others), undefined);
  assert.equal(problemOf([5], [[5]], [...paying(1), { operation: 'sign' }]), undefined);
});

test('a chain of a peer is needed if the rules pay there, or if no chain is shared', () => {
  assert.match(problemOf([1], [[1, 10]], paying(1, 10))!, /bob has one on 10$/);
  assert.equal(problemOf([1], [[5]], paying(1)), undefined);
  assert.match(problemOf([5], [[], [1]])!, /charlie has one on 1$/);
  assert.equal(problemOf([1], [[5], [1]]), undefined);
  assert.equal(problemOf([1], [[], []]), undefined);
});
