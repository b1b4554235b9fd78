// The ceremony with all its defaults: four processes over TLS, Paillier keys from new primes, and
// SAVE_BACKUP. OpenSSL's arithmetic throws in all of their threads.
import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { STEPS } from '#src/signer/party/events.js';
import { assertSigned, doneOf, startParty } from '../../support/processes/ceremonies.js';
import { clusterFolders, eventsIn } from '../../support/processes/cluster-folder.js';
import { command, start } from '../../support/processes/command.js';
import { withoutOpenSsl } from '../../support/processes/no-openssl.js';
import { REPOSITORY } from '../../support/repository.js';

const PARTIES = ['alice', 'bob', 'charlie', 'dave'];
const makeFolder = clusterFolders();

test('four parties create a key, sign, refresh, sign again, and save backups that open', async (context) => {
  const { cwd } = await makeFolder('ceremony', PARTIES);
  const { env, report } = withoutOpenSsl(cwd);
  const options = { env: { ...process.env, ...env, SAVE_BACKUP: '1' }, storedPrimes: false };
  const parties = PARTIES.map((self) => startParty(cwd, self, [], options));
  context.after(() => {
    for (const { child } of parties) child.kill('SIGKILL');
  });
  const results = await Promise.all(parties.map(async ({ ended }) => doneOf(await ended)));
  assertSigned(results);
  const { processes, workers, refused } = report();
  assert.deepEqual([processes, workers >= 4, refused], [4, true, []]);
  for (const { stdout } of parties) {
    const steps = eventsIn(stdout()).flatMap((event) => (event.event === 'step-done' ? event.step : []));
    assert.deepEqual(steps, [...STEPS]);
    assert.match(stdout(), /paillier/i);
  }
  for (const { party, epoch, backup } of results) {
    assert.deepEqual([epoch, backup.verified, backup.recovered], [1, true, true]);
    assert.ok(statSync(join(cwd, `backup-${party}.hex`)).size > 0);
    assert.equal(statSync(join(cwd, `backup-${party}.key.pem`)).mode & 0o777, 0o600);
  }
  const recover = ['backup', 'recover', 'backup-dave.hex', '--recovery-key=backup-dave.key.pem', '--check'];
  const { status, stdout, stderr } = await command(recover, { cwd });
  assert.equal(status, 0, stderr);
  assert.match(stdout, /dave's share of the key .* \(epoch 1\)\n/);

  const example = join(REPOSITORY, 'examples', 'verify-backup.mjs');
  const expected = [results[0]!.publicKey, 'dave', 'backup-dave.key.pem'];
  const verified = await start(process.execPath, [example, 'backup-dave.hex', ...expected], { cwd }).ended;
  assert.equal(verified.status, 0, verified.stderr);
});
