// Tests the path from the repository to a working command, with the real git and npm: npx in a clone, and
// installs from a git URL. The test creates a new repository from the files of this working tree.
// package.test.ts covers the release tarball.
//
// Only a torture run really installs packages and compiles. Otherwise the clone reuses the packages and the
// build of this checkout, and build.test.ts checks when a clone gets built.
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { after, before, test } from 'node:test';
import { freePort } from '../signer/network/node.js';
import { clusterJson, eventsIn } from '../support/processes/cluster-folder.js';
import { type Ended, start } from '../support/processes/command.js';
import { NPM_ENVIRONMENT } from '../support/programs/npm.js';
import { REPOSITORY } from '../support/repository.js';
import { either, TORTURE } from '../support/torture.js';
import { takeFirstSteps } from './first-steps.js';

const folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'ecdsa-mpc-install-')));
after(() => fs.rmSync(folder, { recursive: true }));
const origin = join(folder, 'origin');
const { version } = JSON.parse(fs.readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));

/**
 * Environment variables that an outer make, npm or git has set, and that must not affect this test. npm's
 * registry and cache settings are kept.
 */
const OUTER = /^(MAKE|MFLAGS|MESSAGE$|CONFIG$|GIT_|npm_(?!config_)|npm_config_(local_prefix|loglevel)$)/;
const env = {
  ...Object.fromEntries(Object.entries(NPM_ENVIRONMENT).filter(([name]) => !OUTER.test(name))),
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
  npm_config_update_notifier: 'false',
};

/** Runs a shell command, and asserts that it succeeds. */
async function shell(line: string, cwd: string): Promise<Ended> {
  const ended = await start('sh', ['-c', line], { cwd, env }).ended;
  assert.equal(ended.status, 0, `${line}\n${ended.stdout}${ended.stderr}`);
  return ended;
}

before(async () => {
  const files = [
    'package.json',
    'package-lock.json',
    'tsconfig.json',
    'cluster.json',
    'Makefile',
    '.gitignore',
  ];
  for (const name of [...files, 'src', 'scripts'])
    fs.cpSync(join(REPOSITORY, name), join(origin, name), {
      recursive: true,
      filter: (path) => basename(path) !== 'bench',
    });
  const settings = '-c user.name=test -c user.email=test@example.org -c commit.gpgsign=false';
  await shell(`git init -q && git add -A && git ${settings} commit -q --no-verify -m sources`, origin);
});

/**
 * Gives a clone the packages and the build of this checkout. Each package gets its own symbolic link, so that
 * npm in the clone cannot delete this checkout's packages.
 */
function lendBuild(clone: string): void {
  fs.mkdirSync(join(clone, 'node_modules'));
  for (const name of fs.readdirSync(join(REPOSITORY, 'node_modules')))
    fs.symlinkSync(join(REPOSITORY, 'node_modules', name), join(clone, 'node_modules', name));
  fs.cpSync(join(REPOSITORY, 'dist'), join(clone, 'dist'), {
    recursive: true,
    filter: (path) => !/\/dist\/(test|bench)$|\.(map|d\.ts)$/.test(path),
  });
}

test('npx and make sign right after `git clone`, and only the example cluster gets certificates automatically', async () => {
  await shell('git clone -q origin clone', folder);
  const clone = join(folder, 'clone');
  if (!TORTURE) lendBuild(clone);
  const example = join(clone, 'cluster.json');
  // Use free ports, because other tests use the default ones.
  const ports = await Promise.all([1, 2, 3, 4].map(freePort));
  const text = fs.readFileSync(example, 'utf8').replace(/:800(\d)/g, (_port, at) => `:${ports[at - 1]}`);
  const others = either([], ['charlie', 'dave']);
  fs.writeFileSync(example, either(clusterJson(['alice', 'bob'], ports), text));

  const quick = '--multiplication=ot --timeout=10m --threads=1 --json';
  const terminals = await Promise.all([
    shell(`make run-alice MESSAGE='Sign this' ARGS='${quick}'`, clone),
    shell(`SAVE_BACKUP=1 npx ecdsa-mpc --self=bob --message='Sign this' ${quick}`, clone),
    ...others.map((self) => shell(`npx ecdsa-mpc --self=${self} --message='Sign this' ${quick}`, clone)),
  ]);
  for (const { stdout } of terminals) assert.equal(eventsIn(stdout).at(-1)!.event, 'done');
  assert.match(terminals[0].stdout, /"der":"30[0-9a-f]{100,}"/);
  assert.ok(fs.existsSync(join(clone, 'backup-bob.hex')));
  const talk = terminals.map(({ stderr }) => stderr).join('');
  for (const step of [/installing the packages/g, /compiling the sources/g])
    assert.equal(talk.match(step)?.length ?? 0, either(0, 1), talk);
  assert.equal(talk.match(/made certs\/rootCA\.pem/g)?.length, 1, talk);
  assert.equal((await shell('git status --short', clone)).stdout, ' M cluster.json\n');

  /** Runs bob alone, without certificates. Returns whether the command has created certificates. */
  const certifies = async (name: string, cluster: string): Promise<boolean> => {
    fs.rmSync(join(clone, 'certs'), { recursive: true, force: true });
    fs.writeFileSync(join(clone, name), cluster);
    const args = ['--self=bob', `--config=${name}`, '--connect-timeout=1ms', '--multiplication=ot'];
    const { stderr } = await start(join(clone, 'scripts', 'ecdsa-mpc.js'), args, { cwd: clone, env }).ended;
    const made = fs.existsSync(join(clone, 'certs'));
    assert.match(stderr, made ? /^made certs\/rootCA\.pem/ : /rootCA\.pem does not exist/);
    return made;
  };
  assert.equal(await certifies('cluster.json', text), true);
  assert.equal(await certifies('other.json', text), false);
  assert.equal(await certifies('cluster.json', text.replace('127.0.0.1', '127.0.0.2')), false);
  assert.equal(await certifies('cluster.json', clusterJson(['bob', 'treasurer'], ports)), false);
  const pinned = text.replace('"name"', `"fingerprint": "${'ab'.repeat(32)}", "name"`);
  assert.equal(await certifies('cluster.json', pinned), false);
});

if (TORTURE)
  test('a local install from a git URL provides the command, the SDK and the library', async () => {
    const project = join(folder, 'project');
    fs.mkdirSync(project);
    fs.writeFileSync(join(project, 'package.json'), '{"private":true}');
    await shell(`npm install --omit=dev git+file://${origin}`, project);
    assert.equal((await shell('node_modules/.bin/ecdsa-mpc --version', project)).stdout, `${version}\n`);
    const program = "import { connect } from 'ecdsa-mpc'; console.log(typeof connect)";
    assert.equal((await shell(`node --input-type=module --eval "${program}"`, project)).stdout, 'function\n');
    await takeFirstSteps(project);
  });

if (TORTURE)
  test('a global install from a git URL provides the command, with only the runtime dependencies', async () => {
    const prefix = join(folder, 'prefix');
    await shell(`npm install --global --prefix ${prefix} git+file://${origin}`, folder);
    const { stdout } = await shell(`${prefix}/bin/ecdsa-mpc certs`, origin);
    assert.match(stdout, /^made certs\/rootCA\.pem/);
    assert.ok(!fs.existsSync(join(prefix, 'lib/node_modules/ecdsa-mpc/node_modules/typescript')));
  });
