// Tests that commands in hints name the party, so that users can paste them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withSelf } from '#src/apps/cli/with-self.js';

test('adds --self to each command that acts as one party', () => {
  for (const [hint, shown] of [
    ['see why: ecdsa-mpc status; or wait', 'see why: ecdsa-mpc status --self bob; or wait'],
    ['see why (ecdsa-mpc status)', 'see why (ecdsa-mpc status --self bob)'],
    ['list them: ecdsa-mpc requests', 'list them: ecdsa-mpc requests --self bob'],
    [
      'run `ecdsa-mpc keys erase old`, or `ecdsa-mpc audit show`',
      'run `ecdsa-mpc keys erase old --self bob`, or `ecdsa-mpc audit show --self bob`',
    ],
  ])
    assert.equal(withSelf(hint!, 'bob'), shown);
});

test('leaves other commands unchanged', () => {
  for (const hint of [
    'start the daemon: ecdsa-mpc serve --self alice',
    'see `ecdsa-mpc keys --help`',
    'run `ecdsa-mpc refresh` at all parties',
    'at alice, by an approver: see `ecdsa-mpc keys` there',
    'recover the newest backups at charlie with `ecdsa-mpc backup recover FOLDER`',
    'see all errors with `ecdsa-mpc audit verify audit.log`',
  ])
    assert.equal(withSelf(hint, 'bob'), hint);
  assert.equal(withSelf('see `ecdsa-mpc keys`', undefined), 'see `ecdsa-mpc keys`');
});
