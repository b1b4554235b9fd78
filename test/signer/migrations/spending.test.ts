// Tests the conversion of spending.json.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readSpendingFile, SPENDING_FILE } from '#src/signer/approvals/spending/spending-file.js';
import { convertSpending } from '#src/signer/migrations/files/spending.js';
import { folderInMemory } from '#src/signer/storage/files/folder.js';
import { OwnTotals } from '../../support/approvals/spending.js';
import { ETH, NOW, payment, policy, policyOf, sums } from '../../support/approvals/spending-rules.js';

test('converts a file of version 1, whose amounts count for every rule if their own rule is gone', () => {
  const folder = folderInMemory();
  const entries = [{ rule: 'payments', until: NOW.getTime(), amount: '7' }];
  folder.replace(SPENDING_FILE, new TextEncoder().encode(JSON.stringify({ version: 1, entries })));
  convertSpending(folder);
  new OwnTotals(folder).count(policy, [payment('1', 'base')], NOW);
  const spending = new OwnTotals(folder);
  assert.deepEqual(sums(spending, policy), ['payments 7', 'base 1']);
  for (const payments of [undefined, { ...ETH, perDay: undefined }])
    assert.deepEqual(sums(spending, policyOf({ payments })), [
      'others 7',
      'base 8',
      'dollars 7',
      'bitcoin 7',
    ]);
});

test('converts a file of version 2', () => {
  const folder = folderInMemory();
  const entries = [{ rule: 'payments', asset: '1 ETH', conditions: '', until: NOW.getTime(), amount: '7' }];
  folder.replace(SPENDING_FILE, new TextEncoder().encode(JSON.stringify({ version: 2, entries })));
  convertSpending(folder);
  new OwnTotals(folder, () => true).count(policy, [payment('1')], NOW);
  assert.deepEqual(sums(new OwnTotals(folder), policy), ['payments 8']);
});

test('converts a file of version 3, including its unrecorded amounts', () => {
  const folder = folderInMemory();
  const entry = { rule: 'payments', asset: '1 ETH', conditions: '00', until: NOW.getTime() };
  const file = {
    version: 3,
    entries: [{ ...entry, amount: '5' }],
    unrecorded: [{ ...entry, amount: '2', id: 'one' }],
  };
  folder.replace(SPENDING_FILE, Buffer.from(JSON.stringify(file)));
  convertSpending(folder);
  assert.deepEqual(sums(new OwnTotals(folder), policy), ['payments 5']);
  assert.deepEqual(sums(new OwnTotals(folder, () => true), policy), ['payments 3']);
});

test('converts a file of version 4 with its groups, and gives each folder an id of its own', () => {
  const groups = [{ key: 'nonce', common: ['nonce'], members: [] }];
  const [one, other] = [folderInMemory(), folderInMemory()].map((folder) => {
    folder.replace(
      SPENDING_FILE,
      Buffer.from(JSON.stringify({ version: 4, entries: [], unrecorded: [], groups })),
    );
    convertSpending(folder);
    return readSpendingFile(folder, { id: '', since: 0 });
  });
  assert.deepEqual([one!.groups, one!.number], [groups, 0]);
  assert.notEqual(one!.identity.id, other!.identity.id);
});

test('converts a file of version 5, and keeps all its fields', () => {
  const folder = folderInMemory();
  new OwnTotals(folder).count(policy, [{ ...payment('7'), message: 0, consumes: ['nonce'] }], NOW);
  const file = readSpendingFile(folder, { id: '', since: 0 });
  folder.replace(SPENDING_FILE, Buffer.from(JSON.stringify({ version: 5, ...file })));
  convertSpending(folder);
  assert.deepEqual(readSpendingFile(folder, { id: '', since: 0 }), file);
});
