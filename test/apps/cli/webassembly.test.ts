// Processes with and without WebAssembly: the library goes on by itself, and a party only if it is told to.
import assert from 'node:assert/strict';
import { verify } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { DaemonProcesses, resultIn } from '../../support/daemons/daemon-processes.js';
import { assertReport, programWith, type Report } from '../../support/kernel/library-program.js';
import { TestNode } from '../../support/network/chain-node.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { type Ended, LAUNCHER, start, unfolded, withoutMachineCas } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { REPOSITORY } from '../../support/repository.js';
import { either } from '../../support/torture.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const makeFolder = clusterFolders();

async function reportWith(flags: readonly string[]): Promise<Report> {
  const input = `console.log(JSON.stringify(await ${programWith("await import('ecdsa-mpc/protocol')")}))`;
  const options = { input, cwd: REPOSITORY, env: withoutMachineCas() };
  const { status, stdout, stderr } = await start(process.execPath, [...flags, '--input-type=module'], options)
    .ended;
  assert.equal(status, 0, stderr);
  return JSON.parse(stdout);
}

/** The processes that `begin` starts at once have no WebAssembly. */
function jitless<T>(begin: () => T): T {
  const before = process.env;
  process.env = { ...before, NODE_OPTIONS: `${before.NODE_OPTIONS ?? ''} --jitless` };
  try {
    return begin();
  } finally {
    process.env = before;
  }
}

async function prepareDaemons(name: string): Promise<DaemonProcesses> {
  const { cwd } = await makeFolder(name, PARTIES, { multiplication: 'ot' });
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({ approval: 'auto', presignatures: 0 }));
  // The launcher of the tests loads the HTTP server, for which Node.js itself may need WebAssembly.
  daemons.install('alice', LAUNCHER);
  return daemons;
}

test('without WebAssembly the library signs, and says that it uses TypeScript', async () => {
  assertReport(await reportWith(['--jitless']), 'typescript');
});

test('without WebAssembly a thread that has chosen openssl reads points, but multiplies by no secret', async () => {
  const input = `const { chooseArithmetic } = await import('#src/core/arithmetic-choice.js');
    const curve = (await import('#src/mpc/crypto/curve/curve.js')).curveByName('Ed25519');
    chooseArithmetic('openssl');
    console.log(curve.point(curve.publicSum({ ofBase: 1n }).toBytes()).equals(curve.G));
    curve.multiplyBase(2n);`;
  const options = { input, cwd: REPOSITORY, env: withoutMachineCas() };
  const { stdout, stderr } = await start(process.execPath, ['--jitless', '--input-type=module'], options)
    .ended;
  assert.equal(stdout, 'true\n', stderr);
  assert.match(stderr, /needs WebAssembly/);
});

test('without WebAssembly a node can be called', async (t) => {
  const node = await TestNode.start(5);
  t.after(() => node.stop());
  const input = `const { HttpNode } = await import('#src/treasury/nodes/node.js');
    const { systemClock: clock } = await import('#src/core/clock.js');
    const { signal } = new AbortController();
    console.log(await new HttpNode({ chain: 5, url: '${node.url}' }, { clock, signal }).askChain());`;
  const options = { input, cwd: REPOSITORY, env: withoutMachineCas() };
  const { stdout, stderr } = await start(process.execPath, ['--jitless', '--input-type=module'], options)
    .ended;
  assert.equal(stdout, '5\n', stderr);
});

test('without WebAssembly a good backup can be read, and does not count as damaged', async () => {
  const release = join(REPOSITORY, 'test/fixtures/release-0.7.0');
  const run = (...args: string[]): Promise<Ended> =>
    start(process.execPath, ['--jitless', LAUNCHER, 'backup', ...args], { env: withoutMachineCas() }).ended;
  assert.equal((await run('inspect', join(release, 'alice.backup'))).status, 0);
  const { status, stdout, stderr } = await run(
    'verify',
    ...PARTIES.map((self) => join(release, 'backups', self)),
  );
  assert.equal(status, 2, stdout + stderr);
  assert.match(unfolded({ stderr }), /needs WebAssembly/);
});

test('the systemd unit allows the kernel', async () => {
  const unit = readFileSync(join(REPOSITORY, 'scripts/ecdsa-mpc@.service'), 'utf8');
  // The first forbids compiled code, and the second leaves no room for the guard pages of a memory.
  assert.doesNotMatch(unit, /^(MemoryDenyWriteExecute|LimitAS)=/m);
  const flags = /^ExecStart=.*exec node (--.*) "/m.exec(unit)![1]!;
  assertReport(await reportWith(flags.split(' ')), 'webassembly');
});

test('without WebAssembly a daemon refuses to start, and names the other arithmetic', async () => {
  const daemons = await prepareDaemons('refusal');
  const daemon = jitless(() => daemons.command('alice', 'serve', '--json'));
  await assert.rejects(daemon.prints(/"event":"serving"/), /ended without printing/);
  const ended = await daemon.ended;
  assert.equal(ended.status, 2, ended.stderr);
  assert.match(ended.stdout + unfolded(ended), /needs WebAssembly.*--arithmetic typescript/s);
});

test('without WebAssembly a daemon with that arithmetic signs, beside one that has the kernel', async () => {
  const daemons = await prepareDaemons('typescript');
  await jitless(() => daemons.start('alice', '--arithmetic', 'typescript'));
  await daemons.startAll();
  for (const curve of either(['Ed25519'], ['Ed25519', 'secp256k1', 'P-256'])) {
    const key = `key-${curve.toLowerCase()}`;
    resultIn(
      await daemons.run('bob', 'keygen', `--curve=${curve}`, `--name=${key}`, '--kinds=text', '--json'),
    );
    const { pem } = await daemons.call('alice', 'public-key', { key });
    const args = ['sign', `--key=${key}`, '--kind=text', '--message=hello', '--json'];
    const { signature = '' } = resultIn(await daemons.run('alice', ...args));
    const hash = curve === 'Ed25519' ? null : 'sha256';
    assert.ok(verify(hash, Buffer.from('hello'), pem, Buffer.from(signature, 'hex')), curve);
  }
  await daemons.stopAll();
});
