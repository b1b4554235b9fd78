import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PERMISSIONS } from '#src/signer/api/client-schemas.js';
import { command } from '../../support/processes/command.js';
import { REPOSITORY } from '../../support/repository.js';

test('clients add rejects an unknown permission and lists the valid ones, before it looks for a daemon', async () => {
  const args = ['clients', 'add', 'shop', '--keys=treasury', '--may=sign,delete'];
  const { status, stderr } = await command(args, { cwd: REPOSITORY });
  assert.equal(status, 2);
  assert.match(stderr, /'sign,delete' is invalid/);
  assert.ok(
    stderr.includes(
      `hint: choose from ${PERMISSIONS.join(', ')}; all other commands are reserved for the operator`,
    ),
    stderr,
  );
});
