// A treasury's week on a chain node with real contracts. Each job has its effect on the chain, the other
// party's text has payee, amount and function, and the rules refuse a near miss. test/README.md lists the
// jobs. SHOW_TEXTS=1 prints what approvers read.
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

test('the key signs no bare digest, and the audit logs of the week verify', async () => {
  await refused(() => key.sign({ kind: 'digest', message: new Uint8Array(32).fill(1) }), /digest/);
  for (const self of daemons.parties) {
    const { status, stdout } = await daemons.run(self, 'audit', 'verify');
    assert.equal(status, 0, stdout);
  }
});
