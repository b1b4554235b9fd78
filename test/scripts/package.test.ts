// Tests `make package`, and the steps in docs/deploy/production.md that turn the release tarball into a
// service. The short form builds and installs it once, and runs its demo.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { after, before, test } from 'node:test';
import { type Ended, start } from '../support/processes/command.js';
import { NO_BROWSER } from '../support/programs/browser.js';
import { NO_COPY, onCopy } from '../support/programs/machine.js';
import { NPM_ENVIRONMENT } from '../support/programs/npm.js';
import { Transcript } from '../support/programs/transcript.js';
import { assertCompiles } from '../support/programs/typescript.js';
import { REPOSITORY } from '../support/repository.js';
import { TORTURE } from '../support/torture.js';
import { assertAsInManual } from './demo-in-manual.js';
import { takeFirstSteps } from './first-steps.js';
import { tryWallet } from './wallet-example.js';

const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-package-test-'));
after(() => rmSync(folder, { recursive: true }));
const read = (path: string): string => readFileSync(join(REPOSITORY, path), 'utf8');

const { name, version } = JSON.parse(read('package.json'));
const file = `${name}-${version}.tgz`;
const pack = (target: string): Promise<Ended> =>
  start(process.execPath, [join(REPOSITORY, 'scripts', 'package.js'), target], { env: NPM_ENVIRONMENT })
    .ended;
let packed: Ended;
before(async () => {
  packed = await pack(folder);
  assert.equal(packed.status, 0, packed.stderr);
});

test('the release tarball contains the runtime files, but no native code and none of our tests or source maps', async () => {
  const hash = createHash('sha256')
    .update(readFileSync(join(folder, file)))
    .digest('hex');
  assert.equal(packed.stdout, `${hash}  ${file}\n`);

  const { stdout } = await start('tar', ['-tzf', join(folder, file)]).ended;
  const paths = stdout.trim().split('\n');
  const { packages } = JSON.parse(read('package-lock.json')) as {
    packages: Record<string, { readonly dev?: boolean; readonly optional?: boolean }>;
  };
  const needed = Object.keys(packages).filter((path) => !packages[path]!.dev && !packages[path]!.optional);
  const found = paths.flatMap(
    (path) => /^package\/((?:.+\/)?node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(path)?.[1] ?? [],
  );
  assert.deepEqual([...new Set(found)].sort(), needed.filter((path) => path !== '').sort());
  const entries: string[] = JSON.stringify(JSON.parse(read('package.json')).exports).match(
    /(?<=:"\.\/)[^"]+/g,
  )!;
  const examples = [
    'sign.mjs',
    'release.sh',
    'docker/Dockerfile',
    'verify-backup.mjs',
    'backup-vectors.json',
  ];
  for (const path of [...entries, ...examples.map((name) => `examples/${name}`)])
    assert.ok(paths.includes(`package/${path}`), path);
  // Each bundled package keeps its licence, and every file that Node.js or a compiler could load.
  const isLoadable = (path: string): boolean =>
    /licen[cs]e[^/]*$|\.([cm]?js|json|d\.[cm]?ts)$/i.test(path) &&
    !/^(tests?|benchmarks?|examples|docs|node_modules)\/|(^|\/)(\.|package-lock)/.test(path);
  const all = new Set(paths);
  const lost = needed
    .filter((each) => each !== '')
    .flatMap((each) =>
      readdirSync(join(REPOSITORY, each), { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map((entry) => relative(join(REPOSITORY, each), join(entry.parentPath, entry.name)))
        .filter(isLoadable)
        .map((path) => `package/${each}/${path}`),
    )
    .filter((path) => !all.has(path));
  assert.deepEqual(lost, []);
  const unwanted = /\.(?:node|so|dylib|dll|wasm|exe)$|^package\/dist\/(?:test\/|bench\/|.*\.map$)/;
  assert.deepEqual(
    paths.filter((path) => unwanted.test(path)),
    [],
  );
});

test('the release tarball has at most 8 MB', (context) => {
  const { size } = statSync(join(folder, file));
  context.diagnostic(`count: bytes of the release tarball ${size}`);
  assert.ok(size <= 8_000_000, `${size} bytes`);
});

if (TORTURE)
  test('a second build of the release tarball gives the same file', async () => {
    const again = mkdtempSync(join(folder, 'again-'));
    assert.equal((await pack(again)).stdout, packed.stdout);
  });

/** Signs at a local cluster through the SDK, and loads the page of its console and the library. */
const APPLICATION = `
  import { connect } from 'ecdsa-mpc';
  import { createParty } from 'ecdsa-mpc/protocol';
  import { startCluster } from 'ecdsa-mpc/testing';
  import { readFileSync } from 'node:fs';
  const rules = [{ name: 'texts', operation: 'sign', kind: 'text', approvals: 0 }];
  const cluster = await startCluster({ keys: ['p256'], rules });
  try {
    const key = await (await connect({ url: cluster.url, secret: cluster.secret })).key('p256');
    await key.sign({ kind: 'text', message: new TextEncoder().encode('hello') });
    const settings = JSON.parse(readFileSync(cluster.folder + '/state/alice/settings.json', 'utf8'));
    const origin = 'http://' + settings.console.address.replace('127.0.0.1', 'localhost');
    const [, script] = /<script[^>]* src="([^"]+)"/.exec(await (await fetch(origin)).text());
    console.log(typeof createParty, (await fetch(new URL(script, origin))).status);
  } finally {
    await cluster.stop();
  }`;

/** Installs the tarball in a new project, and returns its folder. */
async function newProject(): Promise<string> {
  const cwd = mkdtempSync(join(folder, 'application-'));
  const alone = ['--ignore-scripts', '--offline', `--cache=${join(cwd, 'cache')}`];
  const installed = await start('npm', ['install', `--prefix=${cwd}`, ...alone, join(folder, file)]).ended;
  assert.equal(installed.status, 0, installed.stderr);
  return cwd;
}

if (TORTURE)
  test('the release tarball runs the demo, pays through `dev`, and signs with the library', async () =>
    takeFirstSteps(await newProject()));

if (TORTURE)
  test('an application with the release tarball compiles, and runs daemons with a console', async () => {
    const cwd = await newProject();
    const ran = await start(process.execPath, ['--input-type=module', '--eval', APPLICATION], { cwd }).ended;
    assert.equal(ran.stdout, 'function 200\n', ran.stderr);

    symlinkSync(join(REPOSITORY, 'node_modules/@types'), join(cwd, 'node_modules/@types'));
    copyFileSync(join(REPOSITORY, 'test/fixtures/consumer.mts.txt'), join(cwd, 'consumer.mts'));
    await assertCompiles(cwd, 'current', '--noEmit --module nodenext consumer.mts');
  });

test('the release tarball installs offline without scripts, and its demo leaves no files behind', async () => {
  const [prefix = '', cwd = '', TMPDIR = ''] = ['prefix', 'empty', 'tmp'].map((part) => join(folder, part));
  for (const path of [cwd, TMPDIR]) mkdirSync(path);
  const alone = ['--ignore-scripts', '--offline', `--cache=${join(folder, 'cache')}`];
  const installed = await start('npm', [
    'install',
    '--global',
    `--prefix=${prefix}`,
    ...alone,
    join(folder, file),
  ]).ended;
  assert.equal(installed.status, 0, installed.stderr);
  const demo = (...args: string[]) =>
    start(join(prefix, 'bin', 'ecdsa-mpc'), ['demo', ...args], { cwd, env: { ...process.env, TMPDIR } })
      .ended;

  const { status, stdout, stderr } = await demo('--multiplication=ot', '--timeout=10m');
  assert.equal(status, 0, stderr);
  assert.match(stdout, /^All 4 parties have finished$.*Signature: +30/ms);
  assertAsInManual(stdout);
  assert.match(stderr, /^ecdsa-mpc: this folder has no cluster\.json: four example parties run/);
  assert.deepEqual([readdirSync(cwd), readdirSync(TMPDIR)], [[], []]);

  // The plug-in for cosign is installed beside the command.
  const call = JSON.stringify({ initOptions: { keyResourceID: 'release' }, methodName: 'defaultAlgorithm' });
  assert.match(
    (await start(join(prefix, 'bin', 'sigstore-kms-mpc'), ['v1', call]).ended).stdout,
    /ecdsa-p256/,
  );

  // If the user names a cluster file that does not exist, the demo must not fall back to the example cluster.
  const named = await demo('--config=cluster.json');
  assert.deepEqual([named.status, named.stdout], [2, '']);
  assert.match(named.stderr, /^ecdsa-mpc: cluster\.json does not exist/);
});

if (TORTURE)
  test(
    'the wallet example in the release tarball creates a key, backs it up, and pays',
    { skip: NO_BROWSER },
    (t) => tryWallet(t, join(folder, file)),
  );

/**
 * Returns the command in production.md that contains `words`. It inserts the current
 * version, and removes `sudo`, because the test runs as root.
 */
function documented(words: string): string {
  const { command } = new Transcript('docs/deploy/production.md').find(words);
  return command.replaceAll(/ecdsa-mpc-[\d.]+\.tgz/g, file).replaceAll(/^sudo /gm, '');
}

if (TORTURE)
  test('the commands in docs/deploy/production.md install the tarball as a service, without a network', {
    skip: NO_COPY || (!existsSync('/usr/bin/systemd-creds') && 'systemd is not installed'),
  }, async () => {
    const asUser = (commands: string) => `su - ecdsa-mpc <<'END'\nset -eu\n${commands}\nEND\n`;
    const [, started = ''] = /^ExecStart=(.+)$/m.exec(read('scripts/ecdsa-mpc@.service'))!;
    const installed = '/usr/local/lib/node_modules/ecdsa-mpc';
    const script = `
    cd ${folder}
    echo 127.0.0.1 alice.mpc.example.org >>/etc/hosts
    ${documented('sudo npm')}
    ${documented('sudo useradd')}
    ${asUser('openssl req -x509 -newkey rsa:2048 -nodes -keyout web.key -out web.pem -subj /CN=alice -addext subjectAltName=DNS:alice.mpc.example.org')}
    ${asUser(documented('ecdsa-mpc backup keygen'))}
    ${asUser('rm recovery-alice.key.pem')}
    ${asUser(`${documented('ecdsa-mpc init')} --console-listen 127.0.0.1:9443`)}
    ${asUser('ecdsa-mpc certs')}
    export SYSTEMD_OFFLINE=1
    cp /var/lib/ecdsa-mpc/passphrase /root/copy
    ${documented('sudo bash')} --copy /root/copy
    [ ! -e /var/lib/ecdsa-mpc/passphrase ]
    systemd-analyze verify /etc/systemd/system/multi-user.target.wants/ecdsa-mpc@alice.service

    # A program of another folder uses the library.
    mkdir -p ${folder}/consumer/node_modules
    ln -s ${installed} ${folder}/consumer/node_modules/
    cd ${folder}/consumer
    node --input-type=module --eval "
      import { connect } from 'ecdsa-mpc';
      const service = await connect({ socket: 'nowhere' });
      await service.key().catch(({ code }) => console.log('library:', code));"

    # systemd does not run here: this is what it does by the unit.
    mkdir -m 711 /run/credentials
    systemd-creds decrypt --name=ecdsa-mpc-passphrase /etc/credstore.encrypted/ecdsa-mpc-alice /run/credentials/ecdsa-mpc-passphrase
    chown ecdsa-mpc /run/credentials/ecdsa-mpc-passphrase
    ${asUser(`export CREDENTIALS_DIRECTORY=/run/credentials; exec ${started.replace('%i', 'alice').replaceAll('$$', '$')}`)}`;
    const machine = onCopy(script, folder);
    try {
      await machine.prints(/Serving \(version/);
      const output = machine.stdout();
      assert.match(output, /^library: UNREACHABLE$/m);
      assert.ok(output.includes(`Serving (version ${version})`));
    } finally {
      machine.child.kill('SIGKILL');
    }
  });

if (TORTURE)
  test('the commands in docs/deploy/services.md let four parties sign in containers', {
    skip: NO_COPY,
  }, async () => {
    const [, section = ''] = /^## Containers\n(.*)/ms.exec(read('docs/deploy/services.md'))!;
    const [setUp = '', keygen = '', approve = '', sign = ''] = [
      ...section.matchAll(/^```\n(.*?)^```/gms),
    ].map(([, commands = '']) => commands.trimEnd());
    // Retry the approval command until there is a request, and answer its prompt with yes.
    const approved = (parties: string) =>
      approve
        .replace('bob charlie dave', parties)
        .replace(/(docker .+?);/, `until echo yes | $1 | grep '^approved'; do sleep 1; done;`);
    const script = `
    printf '#!/bin/sh\\nexec node ${REPOSITORY}/dist/test/support/programs/docker.js "$@"' >/usr/local/bin/docker
    chmod 755 /usr/local/bin/docker
    cp -R ${REPOSITORY}/examples ${folder}
    cd ${folder}
    ${setUp.replace('make package\n', '').replace('init ', 'init --multiplication ot ')}
    ${keygen} &
    ${approved('bob charlie dave')}
    wait $!
    ${sign} &
    ${approved('bob charlie')}
    wait $!`;
    const { status, stdout, stderr } = await onCopy(script, folder).ended;
    assert.equal(status, 0, stdout + stderr);
    assert.match(stdout, /✓ Signed by /);
  });
