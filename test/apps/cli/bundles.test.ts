// Tests that a bundle gives a party everything that it needs to run, and that a tampered bundle is refused.
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { installBundle } from '#src/signer/certificates/bundle.js';
import { signCsrs } from '#src/signer/certificates/csr.js';
import { loadIdentity } from '#src/signer/certificates/identity.js';
import { loadCluster } from '#src/signer/config/cluster.js';
import { keyFingerprint } from '#src/signer/network/certificate.js';
import { command, type Ended } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { onFaultyDisk } from '../../support/storage/faulty-disk.js';
import { PASSPHRASE, temporaryFolder } from '../../support/storage/stored-keys.js';
import '../../support/shortcuts.js';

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
    assert.ok(cluster.parties.every(({ fingerprint, publicKey }) => publicKey && !fingerprint));
    loadIdentity(cluster, party);
  }
  // Repeating the installation, as after an interruption, replaces nothing.
  const again = ['certs', 'install', 'bob.bundle', '--self', 'bob'];
  assert.match(await says('bob', ...again), /^installed /);
  // A restart with the same command undoes no later change. Without a passphrase, the daemon does not start.
  const restore = edit('bob', 'cluster.json', (text) => text.replace(':8001', ':9001'));
  const { stdout } = await run('bob', 'serve', '--self=bob', '--bundle=bob.bundle', '--passphrase-file=none');
  assert.match(stdout, /^bob\.bundle was installed before, and is skipped\n/);
  assert.match(readFileSync(at('bob', 'cluster.json'), 'utf8'), /:9001/);
  restore();
});

/** Edits a file of a party, and returns a function that restores it. */
function edit(party: string, file: string, change: (text: string) => string): () => void {
  const text = readFileSync(at(party, file), 'utf8');
  writeFileSync(at(party, file), change(text));
  return () => writeFileSync(at(party, file), text);
}

const clusterOf = (party: string) => loadCluster(at(party, 'cluster.json'));

/** Installs the bundle that alice's machine has made for `party`. */
const installAt = (party: string): Promise<string> =>
  says(party, 'certs', 'install', at('alice', `${party}.bundle`));

test('a bundle moves a party, but keeps an own address that was edited on its machine', async () => {
  const move = async (port: number): Promise<string> => {
    const restore = edit('alice', 'cluster.json', (text) => text.replace(':8002', `:${port}`));
    await says('alice', 'certs', 'sign', 'bob.csr');
    restore();
    return await installAt('bob');
  };
  assert.match(await move(8004), /\nchanged the address of bob, from "127.0.0.1:8002" to "127.0.0.1:8004"\n/);
  await move(8002);
  const restore = edit('bob', 'cluster.json', (text) => text.replace(':8002', ':8003'));
  for (const port of [8004, 8002]) {
    const kept = `^kept this party's own address 127.0.0.1:8003 for listening; its peers dial 127.0.0.1:${port}\n`;
    assert.match(await move(port), new RegExp(kept));
    assert.equal(clusterOf('bob').parties[1]!.port, 8003);
  }
  restore();
});

test('names every setting that a bundle changes, and warns of another threshold', async () => {
  edit('bob', 'cluster.json', (text) => {
    const { parties, ...file } = JSON.parse(text);
    const carol = { name: 'carol', address: '127.0.0.1:8005', cert: 'carol.pem', key: 'carol.key' };
    const policy = { threshold: 3, of: ['alice', 'bob', 'carol'] };
    const tokens = [{ chain: 1, address: `0x${'ab'.repeat(20)}`, symbol: 'ABC', decimals: 6 }];
    const alice = { ...parties[0], address: '127.0.0.1:9001' };
    return JSON.stringify({
      ...file,
      parties: [alice, parties[1], carol],
      policy,
      curve: 'secp256k1',
      tokens,
    });
  });
  const { stdout, stderr } = await run('bob', 'certs', 'install', at('alice', 'bob.bundle'));
  assert.match(stdout, /^earlier file kept as cluster-until-\d{8}T\d{6}Z\.json: /);
  assert.deepEqual(stdout.match(/(?<=^changed ).*/gm), [
    'the signing policy (threshold) of new keys, from "3 of 3 (alice, bob, carol)" to "2 of 2 (alice, bob)"',
    'the address of alice, from "127.0.0.1:9001" to "127.0.0.1:8001"',
    'the parties, by removing carol',
    'curve, from "secp256k1" to "P-256"',
    'tokens, which is removed',
  ]);
  assert.match(stderr, /^warning: the bundle has changed the signing policy/);
});

test('a renewal changes no cluster file', async () => {
  const before = readFileSync(at('bob', 'cluster.json'), 'utf8');
  const signed = await says('alice', 'certs', 'sign', 'bob.csr', '--days', '900');
  assert.match(signed, /\nbob keeps its key: install certs\/bob-cert\.pem at bob\n/);
  assert.equal(JSON.parse(readFileSync(at('alice', 'alice.bundle'), 'utf8')).cluster, before);
  await says('bob', 'certs', 'install', at('alice', 'certs', 'bob-cert.pem'));
  assert.ok(loadIdentity(clusterOf('bob'), 'bob').expires.getTime() > Date.now() + 899 * 86_400_000);
});

test('a bundle that has waited does not undo a renewal', async () => {
  const [renewed] = await signCsrs(
    clusterOf('alice'),
    [at('alice', 'bob.csr')],
    { out: at('bob', 'renewed.pem') },
    new Date(Date.now() + 60_000),
  );
  const restore = edit('bob', 'certs/bob-cert.pem', () => readFileSync(renewed!.certificate, 'utf8'));
  const { stderr } = await run('bob', 'certs', 'install', at('alice', 'bob.bundle'));
  assert.match(stderr, /^warning: the bundle is older than the certificate of bob, which stays/);
  assert.equal(loadIdentity(clusterOf('bob'), 'bob').fingerprint, renewed!.fingerprint);
  await refuses('bob', ['certs', 'install', 'renewed.pem', `--cluster=${'0'.repeat(64)}`], /is not a bundle/);
  restore();
});

test("a waiting new key does not hold up a bundle, which may lock out a peer's stolen key", async () => {
  await says('bob', 'certs', 'request', '--new-key');
  const { status, stderr } = await run('bob', 'certs', 'install', at('alice', 'bob.bundle'));
  assert.equal(status, 0, stderr);
  assert.match(stderr, /^warning: bob still uses its old key/);
  rmSync(at('bob', 'certs', 'bob-key.pem.new'));
});

test('a cluster file may pin certificates, and one round of bundles pins the keys instead', async () => {
  const file = JSON.parse(readFileSync(at('alice', 'cluster.json'), 'utf8'));
  const parties = PARTIES.map((party, index) => ({
    ...file.parties[index],
    public_key: undefined,
    fingerprint: loadIdentity(clusterOf(party), party).fingerprint,
  }));
  for (const party of PARTIES)
    writeFileSync(at(party, 'cluster.json'), JSON.stringify({ ...file, parties, ca_fingerprint: undefined }));
  assert.match(
    await says('alice', 'certs', 'sign', 'bob.csr', '--days', '800'),
    /\nbob has a new certificate: install the bundles/,
  );
  // The peers would refuse the renewed certificate, so it is not installed by itself.
  await refuses('bob', ['certs', 'install', at('alice', 'certs', 'bob-cert.pem')], /install the bundles/);
  assert.match(
    await installAt('alice'),
    /^changed the pin of alice, from the certificate .* to the public key /,
  );
  const { stderr } = await run('bob', 'certs', 'install', at('alice', 'bob.bundle'));
  assert.match(stderr, /^warning: a peer that pins the previous certificate refuses bob until/);
  assert.equal(
    clusterOf('alice').parties[1]!.publicKey,
    keyFingerprint(new X509Certificate(loadIdentity(clusterOf('bob'), 'bob').cert).publicKey),
  );
});

test("the party on the CA's machine keeps its identity until it installs its new key", async () => {
  const inUse = (): string => loadIdentity(clusterOf('alice'), 'alice').fingerprint;
  const before = inUse();
  await says('alice', 'certs', 'request', '--new-key');
  const { stdout } = await run('alice', 'certs', 'sign', 'certs/alice.csr');
  assert.match(
    stdout,
    /\nalice has a new key: install the bundles at one peer, then at alice, then at the rest\n/,
  );
  assert.equal(inUse(), before);
  await refuses(
    'alice',
    ['certs', 'install', 'certs/alice-cert.pem'],
    /is not for the public key that cluster\.json/,
  );
  for (const party of ['bob', 'alice']) await installAt(party);
  assert.notEqual(inUse(), before);
});

test('a disk that fails at any step leaves all files as they were, or installs the whole bundle', async () => {
  await says('bob', 'certs', 'request', '--new-key');
  cpSync(at('bob', 'certs', 'bob.csr'), at('alice', 'bob.csr'));
  await says('alice', 'certs', 'sign', 'bob.csr');
  const filesIn = (folder: string): string[] =>
    readdirSync(at(folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => statSync(at(folder, name)).isFile())
      .map((name) => `${name} ${readFileSync(at(folder, name), 'utf8')}`)
      .toSorted();
  const now = new Date();
  const installOnCopy = (failingCall: number) => {
    rmSync(at('copy'), { recursive: true, force: true });
    cpSync(at('bob'), at('copy'), { recursive: true });
    const { calls, error } = onFaultyDisk(
      () => installBundle(at('copy', 'cluster.json'), at('alice', 'bob.bundle'), { self: 'bob' }, now),
      { at: failingCall, kind: 'fails' },
    );
    return { calls, error, files: filesIn('copy') };
  };
  const [before, whole] = [filesIn('bob'), installOnCopy(Infinity)];
  assert.equal(whole.error, undefined);
  for (const [call, { name, path }] of whole.calls.entries()) {
    const { error, files } = installOnCopy(call);
    if (error !== undefined) assert.deepEqual(files, before, `${name} ${path}`);
    else
      assert.deepEqual(
        files.filter((file) => !/^\S+\.tmp /.test(file)),
        whole.files,
      );
  }
  for (const party of PARTIES) await installAt(party);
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
    text.replace('127.0.0.1:8002', 'bob.example.org:8002').replaceAll(/,\s*"public_key": "\w+"/g, ''),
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
  const certificate = readFileSync(at('bob', 'certs', 'bob-cert.pem'), 'utf8');
  const bundle = { ...JSON.parse(readFileSync(at('bob', 'new.bundle'), 'utf8')), certificate };
  const install = async (fields: object, message: RegExp) => {
    writeFileSync(at('bob', 'other.bundle'), JSON.stringify({ ...bundle, ...fields }));
    await refuses('bob', ['certs', 'install', 'other.bundle'], message);
    rmSync(at('bob', 'other.bundle'));
  };
  await refuses('bob', ['certs', 'install', 'bob.bundle', '--self', 'alice'], /bob\.bundle is not for alice/);
  await install({ version: 3 }, /other\.bundle: version is 3/);
  await install({ party: 'alice' }, /is bob's, not alice's/);
  await install({ party: 'carol' }, /"carol" is not a party of/);
  await install({ cluster: '{}' }, /ca_cert is missing/);
  await install({ certificate: '' }, /holds 0 certificates/);
  const unpinned = JSON.parse(bundle.cluster);
  unpinned.parties[1].public_key = '0'.repeat(64);
  await install({ cluster: JSON.stringify(unpinned) }, /is not for the public key/);
  delete unpinned.parties[0].public_key;
  await install({ cluster: JSON.stringify(unpinned) }, /has no fingerprint of alice/);

  mkdirSync(at('other'));
  cpSync(at('alice', 'cluster.json'), at('other', 'cluster.json'));
  await says('other', 'certs', 'ca');
  const ca = readFileSync(at('other', 'certs', 'rootCA.pem'), 'utf8');
  await install({ ca }, /other\.bundle has another CA than its cluster file names/);
  const cluster = JSON.stringify({ ...JSON.parse(bundle.cluster), ca_fingerprint: undefined });
  await install({ ca, cluster }, /rootCA\.pem is from a different CA than other\.bundle/);
  // Also refuse another CA if the bundle names a path where no CA certificate exists yet.
  const elsewhere = bundle.cluster.replace('certs/rootCA.pem', 'certs/other.pem');
  await install(
    { ca, cluster: elsewhere },
    /other\.bundle has other paths of certificates than cluster\.json/,
  );
  await refuses('alice', ['certs', 'sign', 'bob.csr', 'bob.csr'], /is a second CSR of bob/);
  await refuses('alice', ['certs', 'sign', 'bob.csr', 'certs/alice.csr', '--out=x'], /--out is for a single/);
});

test('after a new CA, the new hash admits neither an old bundle nor the old CA', async () => {
  const home = 'next';
  mkdirSync(at(home));
  writeFileSync(at(home, 'passphrase'), PASSPHRASE, { mode: 0o600 });
  const parties = '--parties=alice=127.0.0.1:8001,bob=127.0.0.1:8002';
  await says(home, 'init', '--self=bob', parties, '--passphrase-file=passphrase');
  await says(home, 'certs', 'request', '--self=alice');
  const newCa = async (): Promise<string> => {
    await says(home, 'certs', 'ca');
    const hash = clusterLine(await says(home, 'certs', 'sign', 'certs/alice.csr', 'certs/bob.csr'));
    for (const name of ['rootCA', 'rootCA-key', 'alice-cert', 'bob-cert'])
      rmSync(at(home, 'certs', `${name}.pem`));
    return hash;
  };
  const bundle = () => JSON.parse(readFileSync(at(home, 'bob.bundle'), 'utf8'));
  await newCa();
  const old = bundle();
  writeFileSync(at(home, 'cluster.json'), old.cluster);
  const hash = await newCa();
  for (const [cluster, message] of [
    [old.cluster, /not the one given/],
    [bundle().cluster, /has another CA than its cluster file names/],
  ]) {
    writeFileSync(at(home, 'old.bundle'), JSON.stringify({ ...old, cluster }));
    await refuses(home, ['certs', 'install', 'old.bundle', '--cluster', hash], message);
  }
  assert.match(
    await says(home, 'certs', 'install', 'bob.bundle', '--cluster', hash),
    /^changed ca_fingerprint, from /,
  );
});

test('leaves a certificate from another CA out of the bundle', async () => {
  await says('other', 'certs');
  cpSync(at('other', 'certs', 'bob-cert.pem'), at('alice', 'certs', 'bob-cert.pem'));
  await says('alice', 'certs', 'sign', 'certs/alice.csr');
  const { certificate } = JSON.parse(readFileSync(at('alice', 'bob.bundle'), 'utf8'));
  assert.equal(certificate, null);
});
