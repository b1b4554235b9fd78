// Tests which packages are loaded into the process that holds the key shares, and that a daemon loads the
// optional packages it needs in advance.
import assert from 'node:assert/strict';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { psbt } from '../../support/corpus/bitcoin.js';
import { PAYEE, safeTx, transaction } from '../../support/corpus/ethereum.js';
import { OTHERS } from '../../support/corpus/others.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { packagesIn } from '../../support/processes/loaded-packages.js';
import { REPOSITORY } from '../../support/repository.js';
import { until } from '../../support/until.js';
import { freePort, HOST } from '../network/node.js';

const words = (text: string): string[] => text.split(/\s+/);
const ALWAYS = words(`@noble/curves @noble/hashes @scure/base bigint-crypto-utils cborg commander piscina zod
  pino pino-std-serializers @pinojs/redact atomic-sleep on-exit-leak-free quick-format-unescaped safe-stable-stringify sonic-boom thread-stream`);
const CHAINS = words('@scure/bip32 @scure/btc-signer micro-eth-signer micro-packed');
const X509 = words('@peculiar/asn1-csr @peculiar/asn1-schema @peculiar/asn1-x509 @peculiar/utils asn1js');
const HTTP = words('hono @hono/node-server jose');
const METRICS = words('prom-client @opentelemetry/api bintrees tdigest');

const SETTINGS = { approval: 'auto', approveAlso: ['unlisted-accounts'], presignatures: 0 };
const makeFolder = clusterFolders();
let daemons: DaemonProcesses;
let installed: string;

/** Gives alice a separate installation, whose launcher prints the modules that are loaded. */
before(async () => {
  const { cwd } = await makeFolder('loading', ['alice', 'bob'], { multiplication: 'ot' });
  daemons = await DaemonProcesses.prepare(cwd, ['alice', 'bob'], () => SETTINGS);
  installed = join(cwd, 'installed');
  const { packages } = JSON.parse(readFileSync(join(REPOSITORY, 'package-lock.json'), 'utf8'));
  const bundled = Object.keys(packages).filter(
    (path) => path && !packages[path].dev && !packages[path].optional,
  );
  const filter = (path: string): boolean => !/\.(map|[cm]?ts|md)$|\/dist\/test$/.test(path);
  for (const path of ['package.json', 'dist', ...bundled])
    cpSync(join(REPOSITORY, path), join(installed, path), { recursive: true, filter });
  const hooks = import.meta.resolve('../../support/processes/loaded-modules.js');
  writeFileSync(
    join(installed, 'launcher.js'),
    `import '${hooks}'; await import('./dist/apps/cli/main.js');`,
  );
  daemons.install('alice', join(installed, 'launcher.js'));
  await daemons.startAll();
});

const loaded = (): string[] => packagesIn(daemons.at('alice').stdout());

test('a daemon without keys and optional endpoints loads only these packages', () => {
  assert.deepEqual(loaded(), ALWAYS.toSorted());
});

test('the packages for a new key are loaded before its first message', async () => {
  const kinds = ['ethereum', 'ethereum-typed-data', 'bitcoin', 'certificate'] as const;
  await daemons.request('bob', 'keygen', { name: 'wallet', curve: 'secp256k1', kinds: [...kinds] });
  await until(() => loaded().includes('@peculiar/asn1-csr'), 'the decoders are loaded');
  assert.deepEqual(loaded(), [...ALWAYS, ...CHAINS, ...X509].sort());
});

test('a daemon loads all it needs at startup, and keeps working if its optional packages are then deleted', async () => {
  const [monitor, api, console] = [await freePort(), await freePort(), await freePort()].map(
    (port) => `${HOST}:${port}`,
  );
  await daemons.stop('alice');
  daemons.configure('alice', { ...SETTINGS, monitor, api: { address: api }, console: { address: console } });
  await daemons.startAll();
  assert.deepEqual(loaded(), [...ALWAYS, ...CHAINS, ...X509, ...HTTP, ...METRICS].sort());
  for (const name of [...CHAINS, ...X509, ...HTTP, ...METRICS])
    rmSync(join(installed, 'node_modules', name), { recursive: true });

  const sign = (key: string, { kind, message }: { kind: string; message: Uint8Array }) =>
    daemons.request('alice', 'sign', { key, items: [{ kind: kind as 'bytes', message }] });
  await daemons.request('alice', 'refresh', { key: 'wallet' });
  await daemons.call('alice', 'public-key', { key: 'wallet' });
  for (const message of [transaction({ to: PAYEE, value: 1n }), safeTx({}), OTHERS['a certificate']!])
    await sign('wallet', message);
  await assert.rejects(sign('wallet', psbt()), { code: 'CONTENT' });
  await daemons.request('alice', 'keygen', { name: 'sol', curve: 'Ed25519', kinds: ['solana'] });
  await assert.rejects(sign('sol', { kind: 'solana', message: new Uint8Array(9) }), { code: 'CONTENT' });
  await daemons.call('alice', 'reload', {});
  assert.equal((await fetch(`http://${monitor}/metrics`)).status, 200);
  const { status, stdout } = await daemons.stop('alice');
  assert.equal(status, 0);
  assert.doesNotMatch(stdout.slice(stdout.indexOf('"event":"serving"')), /^loads file:/m);
});
