// Tests that a bundle gives a party everything that it needs to run, and that a tampered bundle is refused.
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { loadIdentity } from '#src/certificates/identity.js';
import { loadCluster } from '#src/config/cluster.js';
import { command, type Ended } from '../support/processes/command.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { PASSPHRASE, temporaryFolder } from '../support/storage/stored-keys.js';
import '../support/shortcuts.js';

reuseProcesses();

const { folder: root, remove } = temporaryFolder();
after(remove);

const PARTIES = ['alice', 'bob'] as const;
const at = (party: string, ...path: string[]): string => join(root, party, ...path);
const run = (party: string, ...args: string[]): Promise<Ended> => command(args, { cwd: at(party) });

async function says(party: string, ...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await run(party, ...args);
  assert.equal(status, 0, `${args.join(' ')}: ${stderr}`);
  // Remove the copies of replaced files. Their names contain the time in seconds, so the next command may
  // need the same name.
  for (const name of readdirSync(at(party), { recursive: true, encoding: 'utf8' }))
    if (name.includes('-until-')) rmSync(at(party, name));
  return stdout;
}

async function refuses(party: string, args: readonly string[], message: RegExp): Promise<void> {
  const before = readdirSync(at(party), { recursive: true });
  const { status, stderr } = await run(party, ...args);
  assert.equal(status, 2);
  assert.match(stderr, message);
  assert.deepEqual(readdirSync(at(party), { recursive: true }), before);
}

const clusterLine = (text: string): string => /Cluster: +SHA-256 ([0-9a-f]{64}), /.exec(text)![1]!;

test('signs several CSRs together, and each party installs its bundle', async () => {
  for (const party of PARTIES) {
    mkdirSync(at(party));
    writeFileSync(at(party, 'passphrase'), PASSPHRASE, { mode: 0o600 });
    const parties = '--parties=alice=127.0.0.1:8001,bob=127.0.0.1:8002';
    await says(party, 'init', '--self', party, parties, '--passphrase-file=passphrase');
  }
  await says('alice', 'certs', 'ca');
  assert.match(
    await says('alice', 'certs', 'sign', 'certs/alice.csr'),
    /\nno bundles yet, since bob has no certificate here\n$/,
  );
  cpSync(at('bob', 'certs', 'bob.csr'), at('alice', 'bob.csr'));
  const signed = await says('alice', 'certs', 'sign', 'certs/alice.csr', 'bob.csr');
  assert.match(signed, /\nmade alice\.bundle\nmade bob\.bundle\n/);
  cpSync(at('alice', 'bob.bundle'), at('bob', 'bob.bundle'));

  const hashes = await Promise.all(
    PARTIES.map(async (party) => clusterLine(await says(party, 'certs', 'install', `${party}.bundle`))),
  );
  assert.deepEqual(new Set([...hashes, clusterLine(signed)]).size, 1);
  const files = PARTIES.map((party) => readFileSync(at(party, 'cluster.json'), 'utf8'));
  assert.equal(files[0], files[1]);
  for (const party of PARTIES) {
    const cluster = loadCluster(at(party, 'cluster.json'));
    assert.ok(cluster.parties.every(({ fingerprint }) => fingerprint !== undefined));
    loadIdentity(cluster, party);
  }
  // Repeating the installation, as after an interruption, replaces nothing.
  const again = ['certs', 'install', 'bob.bundle', '--self', 'bob'];
  assert.match(await says('bob', ...again), /^installed /);
  // If a user has edited the cluster file, the edited file is kept under another name.
  writeFileSync(at('bob', 'cluster.json'), files[1]!.replace('127.0.0.1:8002', '127.0.0.1:8003'));
  assert.match(await says('bob', ...again), /^earlier file kept as cluster-until-\d{8}T\d{6}Z\.json: /);
});

test('delivers a renewed certificate in a bundle, and updates the other parties through their bundles', async () => {
  await says('bob', 'certs', 'request', '--self', 'bob', '--new-key');
  cpSync(at('bob', 'certs', 'bob.csr'), at('alice', 'bob.csr'));
  const signed = clusterLine(await says('alice', 'certs', 'sign', 'bob.csr', '--days', '30'));
  cpSync(at('alice', 'bob.bundle'), at('bob', 'bob.bundle'));
  for (const party of PARTIES) {
    assert.equal(clusterLine(await says(party, 'certs', 'install', `${party}.bundle`)), signed);
    loadIdentity(loadCluster(at(party, 'cluster.json')), party);
  }
});

test('issues a new certificate for a changed host, and creates no bundle with --out', async () => {
  const made = /^made certs\/bob-cert\.pem/m;
  await says('alice', 'certs', 'sign', 'bob.csr', '--days', '100');
  assert.match(await says('alice', 'certs', 'sign', 'bob.csr'), /^kept certs\/bob-cert\.pem/);
  assert.doesNotMatch(await says('alice', 'certs', 'sign', 'bob.csr', '--out', 'bob.pem'), /bundle/);
  const file = at('alice', 'cluster.json');
  const text = readFileSync(file, 'utf8');
  writeFileSync(
    file,
    text.replace('127.0.0.1:8002', 'bob.example.org:8002').replaceAll(/,\s*"fingerprint": "\w+"/g, ''),
  );
  assert.match(await says('alice', 'certs', 'sign', 'bob.csr'), made);
  writeFileSync(file, text);
});

test('rebuilds a lost CA machine from the CA key and the files of another party', async () => {
  mkdirSync(at('new', 'certs'), { recursive: true });
  cpSync(at('bob', 'cluster.json'), at('new', 'cluster.json'));
  cpSync(at('bob', 'certs', 'rootCA.pem'), at('new', 'certs', 'rootCA.pem'));
  cpSync(at('alice', 'certs', 'rootCA-key.pem'), at('new', 'certs', 'rootCA-key.pem'));
  await says('new', 'init', '--self', 'alice', '--passphrase-file=passphrase');
  const signed = clusterLine(await says('new', 'certs', 'sign', 'certs/alice.csr'));
  cpSync(at('new', 'bob.bundle'), at('bob', 'new.bundle'));
  assert.equal(clusterLine(await says('new', 'certs', 'install', 'alice.bundle')), signed);
  assert.equal(clusterLine(await says('bob', 'certs', 'install', 'new.bundle')), signed);
  loadIdentity(loadCluster(at('new', 'cluster.json')), 'alice');
  loadIdentity(loadCluster(at('bob', 'cluster.json')), 'bob');
});

test('refuses a bundle with which the party could not run, and changes nothing', async () => {
  const bundle = JSON.parse(readFileSync(at('bob', 'bob.bundle'), 'utf8'));
  const install = async (fields: object, message: RegExp) => {
    writeFileSync(at('bob', 'other.bundle'), JSON.stringify({ ...bundle, ...fields }));
    await refuses('bob', ['certs', 'install', 'other.bundle'], message);
    rmSync(at('bob', 'other.bundle'));
  };
  await refuses('bob', ['certs', 'install', 'bob.bundle', '--self', 'alice'], /bob\.bundle is not for alice/);
  await install({ version: 2 }, /other\.bundle: version is 2/);
  await install({ party: 'alice' }, /is bob's, not alice's/);
  await install({ party: 'carol' }, /"carol" is not a party of/);
  await install({ cluster: '{}' }, /ca_cert is missing/);
  await install({ ca: bundle.certificate }, /is from a different CA/);
  await install({ certificate: '' }, /holds 0 certificates/);
  const unpinned = JSON.parse(bundle.cluster);
  unpinned.parties[1].fingerprint = '0'.repeat(64);
  await install({ cluster: JSON.stringify(unpinned) }, /does not have the fingerprint/);
  delete unpinned.parties[0].fingerprint;
  await install({ cluster: JSON.stringify(unpinned) }, /has no fingerprint of alice/);

  mkdirSync(at('other'));
  cpSync(at('alice', 'cluster.json'), at('other', 'cluster.json'));
  await says('other', 'certs', 'ca');
  const ca = readFileSync(at('other', 'certs', 'rootCA.pem'), 'utf8');
  await install({ ca }, /rootCA\.pem is from a different CA than other\.bundle/);
  // Also refuse another CA if the bundle names a path where no CA certificate exists yet.
  const elsewhere = bundle.cluster.replace('certs/rootCA.pem', 'certs/other.pem');
  await install(
    { ca, cluster: elsewhere },
    /other\.bundle has other paths of certificates than cluster\.json/,
  );
  await refuses('alice', ['certs', 'sign', 'bob.csr', 'bob.csr'], /is a second CSR of bob/);
  await refuses('alice', ['certs', 'sign', 'bob.csr', 'certs/alice.csr', '--out=x'], /--out is for a single/);
});

test('leaves a certificate from another CA out of the bundle', async () => {
  await says('other', 'certs');
  cpSync(at('other', 'certs', 'bob-cert.pem'), at('alice', 'certs', 'bob-cert.pem'));
  await says('alice', 'certs', 'sign', 'certs/alice.csr');
  const { certificate } = JSON.parse(readFileSync(at('alice', 'bob.bundle'), 'utf8'));
  assert.equal(certificate, null);
});
