// Runs a week of a treasury's jobs on an Ethereum node with real contracts. Each job must have its effect on
// the chain, and the approver at the other party must see the recipient, amount and function. The rules must
// refuse a request that differs only slightly. test/README.md lists the jobs. SHOW_TEXTS=1 prints the texts
// that approvers see.
import '../support/shortcuts.js';
import './payments.js';
import './trading.js';
import './holdings.js';
import './safe.js';
import './signatures.js';
import './accounts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { daemons, key, refused } from './week.js';

test('the key signs no raw digest, and the audit logs of the week verify', async () => {
  await refused(() => key.sign({ kind: 'digest', message: new Uint8Array(32).fill(1) }), /digest/);
  for (const self of daemons.parties) {
    const { status, stdout } = await daemons.run(self, 'audit', 'verify');
    assert.equal(status, 0, stdout);
  }
});
