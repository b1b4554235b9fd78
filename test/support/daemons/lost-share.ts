/** A party loses the files of one key, and recovers its share. */
import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../until.js';
import { type DaemonProcesses, resultIn } from './daemon-processes.js';

/**
 * Backs up a key at `self`, deletes the key's files, and recovers the share. The recovery key must come from
 * `writeRecoveryKey`. Returns when the restarted daemon knows the key's name again.
 */
export async function loseAndRecover(daemons: DaemonProcesses, self: string, keyId: string): Promise<void> {
  const file = `lost-${keyId}.backup`;
  resultIn(
    await daemons.run(
      self,
      'backup',
      'create',
      `--key=${keyId}`,
      `--to=${self}.pub.pem`,
      `--out=${file}`,
      '--json',
    ),
  );
  await daemons.stop(self);
  const state = daemons.stateOf(self);
  const lost = readdirSync(state).filter((name) => name.startsWith(keyId));
  assert.notDeepEqual(lost, []);
  for (const name of lost) rmSync(join(state, name));
  const { status, stderr } = await daemons.run(
    self,
    'backup',
    'recover',
    file,
    `--recovery-key=${self}.key.pem`,
  );
  assert.equal(status, 0, stderr);
  await daemons.startAll();
  await until(
    async () =>
      (await daemons.status(self)).keys.some((key) => key.keyId === keyId && key.name !== undefined),
    `${self} has the terms of the key`,
  );
}
