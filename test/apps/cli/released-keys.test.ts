// Tests that a key created by version 0.1.0 can sign and be refreshed, and has derived keys after the
// refresh.
import assert from 'node:assert/strict';
import { chmodSync, cpSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { declineBackups } from '../../support/backups/settings.js';
import { errorIn, resultIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders, eventsIn, type PrintedResult } from '../../support/processes/cluster-folder.js';
import { command, type Ended } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { isSigned } from '../../support/protocol/signatures.js';
import '../../support/shortcuts.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
/** The path is relative to the compiled test, which is the file that `import.meta.url` names. */
const FIXTURE = fileURLToPath(new URL('../../../../test/fixtures/cluster-1', import.meta.url));
const makeFolder = clusterFolders();

test('a key of version 0.1.0 signs, is refreshed, and derives keys after that', async () => {
  const fields = { multiplication: 'ot', policy: { threshold: 2, of: PARTIES } };
  const { cwd } = await makeFolder('released', PARTIES, fields);
  writeFileSync(join(cwd, 'passphrase'), 'a passphrase of tests\n', { mode: 0o600 });
  cpSync(FIXTURE, join(cwd, 'state'), { recursive: true });
  for (const party of PARTIES) {
    const state = join(cwd, 'state', party);
    chmodSync(state, 0o700);
    for (const file of readdirSync(state)) chmodSync(join(state, file), 0o600);
  }
  const env = { ...process.env, ECDSA_MPC_PASSPHRASE_FILE: join(cwd, 'passphrase') };
  const run = (self: string, args: readonly string[]): Promise<Ended> =>
    command([`--self=${self}`, '--connect-timeout=1m', '--json', ...args], { cwd, env });
  const together = async (parties: readonly string[], ...args: string[]): Promise<PrintedResult> =>
    resultIn((await Promise.all(parties.map((self) => run(self, args))))[0]!);
  const sign = async (...args: string[]): Promise<PrintedResult> =>
    together(['alice', 'bob'], 'sign', '--message=hello', ...args);

  const first = await sign();
  assert.ok(isSigned(first, 'hello', first.signatures![0]!.signature));
  const derive = ['keys', '--derive=0/1'];
  const early = await run('alice', derive);
  assert.match(early.stderr, /no keys can be derived .*\nhint: refresh the key first/);

  assert.equal(errorIn(await run('alice', ['refresh'])).code, 'CONFIG');
  for (const party of PARTIES) declineBackups(join(cwd, 'state', party, 'settings.json'));
  const { epoch, publicKey } = await together(PARTIES, 'refresh');
  assert.deepEqual([epoch, publicKey], [1, first.publicKey]);
  const [derived] = eventsIn((await run('bob', derive)).stdout) as unknown as [PrintedResult];
  const later = await sign('--derive=0/1');
  assert.ok(isSigned({ ...later, publicKey: derived.publicKey }, 'hello', later.signatures![0]!.signature));
});
