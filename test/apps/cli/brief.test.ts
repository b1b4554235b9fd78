/** Tests the wording of the default, short output. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { briefSummary } from '#src/apps/cli/brief.js';
import { waitingLines } from '#src/apps/cli/waiting.js';
import { similarNames } from '#src/core/similar.js';
import { printable } from '#src/core/untrusted.js';
import { formatPolicy, parseTrusteePolicy } from '#src/mpc/crypto/access/policy.js';
import { policyWords } from '#src/mpc/crypto/access/policy-words.js';

test('describes a signing policy in words, with nested groups in brackets', () => {
  for (const [policy, words] of [
    [{ threshold: 3, of: ['alice', 'bob', 'charlie', 'dave'] }, '3 of 4 (alice, bob, charlie, dave)'],
    [{ and: ['a', 'b'] }, '2 of 2 (a, b)'],
    [
      { or: [{ and: ['a', 'b'] }, { threshold: 2, of: ['c', 'd', 'e'] }] },
      '1 of 2 (2 of 2 (a, b), 2 of 3 (c, d, e))',
    ],
  ] as const) {
    const formula = formatPolicy(parseTrusteePolicy(policy));
    assert.equal(policyWords(formula), words);
    assert.equal(
      policyWords(`a key (new), policy ${formula}, (which) signs`),
      `a key (new), policy ${words}, (which) signs`,
    );
  }
  assert.equal(policyWords('cut And(Leaf(a), Le...'), 'cut And(a, Le...');
});

test('names the attributes of a key as the manual does', () => {
  assert.equal(
    briefSummary('change the terms of the key ab: x', 'ab', 'k'),
    'change the attributes of the key k: x',
  );
});

test('shows the full id of a key that has no name', () => {
  const id = 'ab'.repeat(16);
  assert.equal(briefSummary(`refresh the key ${id}`, id, 'treasury'), 'refresh the key treasury');
  assert.equal(briefSummary(`refresh the key ${id}`, id, undefined), `refresh the key ${id}`);
});

test('says whether a request waits for approvers, operators, peer connections or the key', () => {
  const party = (name: string, up = true, hasPolicy = false) => ({ name, up, hasPolicy });
  const parties = [party('bob'), party('charlie', true, true), party('dave', false)];
  assert.deepEqual(waitingLines({ rules: [], parties }), [
    'Waiting for the operator of bob to approve',
    'Waiting for approval at charlie',
    'Waiting for dave to connect',
  ]);
  assert.deepEqual(waitingLines({ rules: [], parties: [] }), []);
  assert.match(
    waitingLines({ rules: [], parties: [], keyTakenBy: 'a'.repeat(64) })[0]!,
    /request a{16} is done/,
  );
});

test('suggests the nearest names for a typo, and none for an unrelated word', () => {
  const names = ['sign', 'serve', 'treasury', 'key-1', 'key-2'];
  assert.deepEqual(similarNames('sgin', names), ['sign']);
  assert.deepEqual(similarNames('Tresaury', names), ['treasury']);
  assert.deepEqual(similarNames('tre', names), ['treasury']);
  assert.deepEqual(similarNames('key-3', names), ['key-1', 'key-2']);
  for (const word of ['foo', 'sign', '', 's'.repeat(10_000)]) assert.deepEqual(similarNames(word, names), []);
});

test('truncates a long reason between words, and does not change it when truncating again', () => {
  for (let shift = 0; shift < 12; shift++) {
    const cut = printable(`${'x'.repeat(shift + 1)}${' the amount 1000000'.repeat(30)}`, 300);
    assert.match(cut, / (the|amount|1000000)\.\.\.$/);
    assert.ok(cut.length <= 300 && printable(cut, 300) === cut);
  }
});
