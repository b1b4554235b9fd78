/** Tests how a command without `--self` determines its party. */
import assert from 'node:assert/strict';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { command, type Ended } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { openKeystore } from '../../support/storage/stored-keys.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
const clusterFolder = clusterFolders();

type Run = (line: string, named?: string) => Promise<Ended>;

/**
 * Creates a cluster folder that has private TLS keys for the parties `keys`, and state folders for the
 * parties `states`.
 */
async function folder(
  name: string,
  keys: readonly string[],
  states: readonly string[],
): Promise<Run & { cwd: string }> {
  const { cwd } = await clusterFolder(name, PARTIES);
  for (const party of PARTIES) if (!keys.includes(party)) rmSync(join(cwd, 'certs', `${party}-key.pem`));
  for (const party of states) (await openKeystore(join(cwd, 'state', party), { party }))[Symbol.dispose]();
  const run: Run = (line, named = '') =>
    command(line.split(' '), { cwd, env: { ...process.env, ECDSA_MPC_SELF: named } });
  return Object.assign(run, { cwd });
}

/** Asserts that the command acted as `party`. No daemon is running, so its error names that party. */
const actsAs = ({ stderr }: Ended, party: string): void =>
  assert.match(stderr, new RegExp(`no daemon of ${party} is running`));

function isRefused({ status, stderr }: Ended, words: RegExp): void {
  assert.match(stderr, words);
  assert.equal(status, 2);
}

test("a single private TLS key identifies the party, unless the command line names another party's folder", async () => {
  const run = await folder('key', ['bob'], []);
  actsAs(await run('status'), 'bob');
  actsAs(await run('requests --state waiting'), 'bob');
  assert.match((await run('certs check')).stdout, /bob-cert\.pem is valid/);
  isRefused(await run('keygen --state state/alice'), /several parties: alice, bob\n/);
  isRefused(await command([], { cwd: run.cwd }), /--self is missing\nhint: see the commands/);
  assert.ok(!existsSync(join(run.cwd, 'state')));
});

test('a single state folder identifies the party, except for commands that could set up another party', async () => {
  const run = await folder('state', PARTIES, ['charlie']);
  actsAs(await run('status'), 'charlie');
  for (const line of ['init', 'run', 'keygen --state other'])
    isRefused(await run(line), /several parties: alice, bob, charlie\n/);
});

test("one party's TLS key next to another party's state folder identifies no party", async () => {
  isRefused(await (await folder('mixed', ['bob'], ['alice']))('status'), /several parties: alice, bob\n/);
});

test('with several parties, --self decides, and otherwise the environment or --state, which must agree', async () => {
  const run = await folder('several', PARTIES, ['alice', 'bob']);
  isRefused(await run('status'), /--self is missing.*: alice, bob, charlie\nhint: .*ECDSA_MPC_SELF/);
  actsAs(await run('status', 'bob'), 'bob');
  actsAs(await run('status --self alice', 'bob'), 'alice');
  actsAs(await run('status --state state/bob'), 'bob');
  isRefused(
    await run('status --state state/bob', 'alice'),
    /names "alice", but .* is the state folder of bob/,
  );
  isRefused(await run('status', 'alcie'), /ECDSA_MPC_SELF names "alcie".*\nhint: did you mean alice\?/);
  isRefused(await run('status --self bbo'), /hint: did you mean bob\?/);
  // `demo` would refuse --self before it reads the cluster file, so this error shows that no party was
  // implied.
  isRefused(await run('demo --config none.json', 'bob'), /none\.json does not exist/);
});

test('warns about a starter draft if the party in this folder already has an approval policy', async () => {
  const run = await folder('draft', ['bob'], ['bob']);
  assert.equal((await run('approvals init one.json')).stderr, '');
  writeFileSync(join(run.cwd, 'state/bob/approvals.json'), '{}');
  assert.match((await run('approvals init two.json')).stderr, /starter draft.*--self bob/);
});
