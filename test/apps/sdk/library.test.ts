// Tests the SDK, its adapters for other libraries, and the examples. Their output is verified with an
// independent implementation.
import '../../support/shortcuts.js';
import 'reflect-metadata';
import assert from 'node:assert/strict';
import { createPublicKey, randomBytes, verify, X509Certificate } from 'node:crypto';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import * as x509 from '@peculiar/x509';
import { HDKey } from '@scure/bip32';
import { networks, Psbt, payments, Transaction } from 'bitcoinjs-lib';
import { importSPKI, jwtVerify } from 'jose';
import { signPsbt } from '#src/apps/sdk/bitcoinjs.js';
import { connect, type Key, type Service } from '#src/apps/sdk/connect.js';
import { certificateKeysOf } from '#src/apps/sdk/x509.js';
import { Secret, toHex } from '#src/core/bytes.js';
import type { ParamsOf } from '#src/signer/party/operations/table.js';
import { freePort } from '../../signer/network/node.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { LAUNCHER, start } from '../../support/processes/command.js';
import { REPOSITORY } from '../../support/repository.js';

const PARTIES = ['alice', 'bob'];
const KEYS: readonly (ParamsOf<'keygen'> & { readonly name: string })[] = [
  { name: 'coins', curve: 'secp256k1', kinds: ['bitcoin'] },
  { name: 'authority', kinds: ['certificate', 'certificate-request'] },
  { name: 'service' },
  { name: 'tokens', kinds: ['jwt', 'text'] },
];

const network = networks.regtest;
const PAYEE = payments.p2wpkh({ hash: randomBytes(20), network }).address!;
/**
 * The two cosigners' keys. The cluster imports `ours` instead of generating a key, so that the wallet can be
 * listed in cluster.json beforehand.
 */
const [ours, theirs] = [1, 2].map((seed) =>
  HDKey.fromMasterSeed(new Uint8Array(32).fill(seed), network.bip32),
) as [HDKey, HDKey];

const fingerprintOf = ({ identifier }: HDKey): Uint8Array => identifier!.subarray(0, 4);
const expressionOf = (root: HDKey): string => `[${toHex(fingerprintOf(root))}]${root.publicExtendedKey}`;
const named = (root: HDKey, path: string) => ({
  masterFingerprint: fingerprintOf(root),
  path,
  pubkey: root.derive(path).publicKey!,
});

const makeFolder = clusterFolders();
let daemons: DaemonProcesses;
/** Two connections to alice: one over the control socket, and one as a client over HTTPS. */
let services: readonly [Service, Service];
let socket: string;
/** The environment variables with which the examples run. */
let environment: Readonly<Record<string, string>>;

before(async () => {
  const cosigners = [ours, theirs].map((root) => `${expressionOf(root)}/<0;1>/*`);
  const wallets = [{ name: 'Vault', descriptor: `wsh(sortedmulti(2,${cosigners.join(',')}))` }];
  const { cwd } = await makeFolder('library', PARTIES, { multiplication: 'ot', wallets });
  const port = await freePort();
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({
    presignatures: 0,
    approval: 'auto',
    approveAlso: ['import', 'other-scripts'],
  }));
  daemons.configure('alice', { presignatures: 0, api: { address: `127.0.0.1:${port}` } });
  await daemons.startAll();
  for (const params of KEYS) await daemons.request('alice', 'keygen', params);
  using privateKey = Secret.own(Uint8Array.from(ours.privateKey!));
  const chainCode = toHex(ours.chainCode!);
  await daemons.request('alice', 'import', {
    name: 'regtest',
    privateKey,
    chainCode,
    curve: 'secp256k1',
    kinds: ['bitcoin'],
    network: 'regtest',
  });
  const addClient = (name: string, keys: string[]) =>
    daemons.call('alice', 'add-client', { name, keys, may: ['sign'] });
  const app = await addClient(
    'app',
    KEYS.map(({ name }) => name),
  );
  socket = join(daemons.stateOf('alice'), 'control.sock');
  environment = {
    ECDSA_MPC_URL: `https://localhost:${port}`,
    ECDSA_MPC_SECRET: `${app.accessKeyId}.${app.secretAccessKey}`,
    NODE_EXTRA_CA_CERTS: join(cwd, 'certs', 'rootCA.pem'),
  };
  const ca = readFileSync(join(cwd, 'certs', 'rootCA.pem'), 'utf8');
  services = [await connect({ socket }), await connect({ url: `https://localhost:${port}`, ca, ...app })];
});

const keyNamed = async (name: string): Promise<Key> => await services[1].key(name);

test('signs with the same key over both endpoints', async () => {
  for (const service of services) {
    const key = await service.key('service');
    const { der, compact } = await key.sign({ message: 'hello' });
    const spki = createPublicKey(key.publicKey);
    assert.ok(verify('sha256', Buffer.from('hello'), spki, der));
    assert.equal(compact.length, 64);
  }
  await assert.rejects(services[0].key('nobody'), { code: 'USAGE' });
  await assert.rejects(services[1].key(), { code: 'USAGE' });
});

test('an invalid call throws an MpcError over both endpoints', async () => {
  for (const service of services) {
    const key = await service.key('service');
    const calls: readonly (readonly [() => Promise<unknown>, RegExp])[] = [
      [() => key.sign({ kind: 5n as never, message: 'hello' }), /kind is not a string/],
      [() => key.sign('hello' as never), /neither a text nor bytes/],
      [() => key.sign(undefined as never), /neither a text nor bytes/],
      [() => key.sign({ message: { text: 'hello' } as never }), /neither a text nor bytes/],
      [() => key.sign({ message: 'hello', path: '0/5' } as never), /cannot name a path/],
      [() => key.sign({ message: 'hello' }, { signal: new AbortController() as never }), /AbortSignal/],
      [() => key.signAll({ message: 'hello' } as never), /not a list/],
      [() => key.signAll([]), /items/],
      [() => key.signAll(Array(65).fill({ message: 'hello' })), /items/],
      [() => key.derive(undefined as never), /path is not a string/],
      [() => key.derive("0'/5"), /path|hardened/],
      [() => service.key(5n as never), /not a string/],
    ];
    for (const [call, message] of calls)
      await assert.rejects(call, { name: 'MpcError', code: 'USAGE', message }, String(call));
  }
  const mistyped = async (service: Service) =>
    await (await service.key('service')).sign({ kind: 'etherium', message: 'hello' });
  await assert.rejects(mistyped(services[0]), { name: 'MpcError', code: 'USAGE', hint: /ethereum,/ });
  await assert.rejects(mistyped(services[1]), { name: 'MpcError', code: 'FORBIDDEN', message: /etherium/ });
});

test("a derived key's signature verifies against its own public key", async () => {
  const key = await (await keyNamed('service')).derive('0/5');
  const { der } = await key.sign({ message: 'hello' });
  assert.ok(verify('sha256', Buffer.from('hello'), createPublicKey(key.publicKey), der));
});

/** An input that spends 50,000 satoshi from `script`. */
function coinAt(script: Uint8Array) {
  const previous = new Transaction();
  previous.addInput(randomBytes(32), 0);
  previous.addOutput(script, 50_000n);
  return { hash: previous.getId(), index: 0, nonWitnessUtxo: previous.toBuffer() };
}

function assertSpends(psbt: Psbt): void {
  const isValid = (point: Uint8Array, hash: Uint8Array, signature: Uint8Array) =>
    secp256k1.verify(signature, hash, point, { prehash: false });
  assert.ok(psbt.validateSignaturesOfAllInputs(isValid));
  assert.equal(psbt.finalizeAllInputs().extractTransaction().ins.length, psbt.inputCount);
}

test('bitcoinjs-lib signs P2PKH inputs of the key and a derived key, and a P2SH-SegWit input without its redeem script', async () => {
  const key = await services[0].key('regtest');
  const [first, second] = [named(ours, 'm/0/1'), named(ours, 'm/0/2')];
  const psbt = new Psbt({ network })
    .addInput(coinAt(payments.p2pkh({ pubkey: ours.publicKey! }).output!))
    .addInput({ ...coinAt(payments.p2pkh({ pubkey: first.pubkey }).output!), bip32Derivation: [first] })
    .addInput({
      ...coinAt(payments.p2sh({ redeem: payments.p2wpkh({ pubkey: second.pubkey }) }).output!),
      bip32Derivation: [second],
    })
    .addOutput({ address: PAYEE, value: 149_000n });
  await signPsbt(psbt, key);
  assertSpends(psbt);
});

test("bitcoinjs-lib signs an input at the key's address that has only a witnessUtxo", async () => {
  const key = await services[0].key('regtest');
  const script = payments.p2wpkh({ address: key.bitcoinAddress!, network }).output!;
  const psbt = new Psbt({ network })
    .addInput({ hash: randomBytes(32), index: 0, witnessUtxo: { script, value: 50_000n } })
    .addOutput({ address: PAYEE, value: 49_000n });
  await signPsbt(psbt, key);
  assertSpends(psbt);
});

test('bitcoinjs-lib signs a multisig input before or after the other cosigner', async () => {
  const key = await services[0].key('regtest');
  assert.equal(key.keyExpression, expressionOf(ours));
  const bip32Derivation = [named(ours, 'm/0/4'), named(theirs, 'm/0/4')];
  const pubkeys = bip32Derivation.map(({ pubkey }) => pubkey).toSorted(Buffer.compare);
  const redeem = payments.p2ms({ m: 2, pubkeys });
  const cosigner = theirs.derive('m/0/4');
  const byThem = (psbt: Psbt) =>
    psbt.signAllInputs({ publicKey: cosigner.publicKey!, sign: (hash) => cosigner.sign(hash) });
  const byUs = (psbt: Psbt) => signPsbt(psbt, key);
  for (const signers of [
    [byThem, byUs],
    [byUs, byThem],
  ]) {
    const psbt = new Psbt({ network })
      .addInput({
        ...coinAt(payments.p2wsh({ redeem }).output!),
        witnessScript: redeem.output!,
        bip32Derivation,
      })
      .addOutput({ address: PAYEE, value: 49_000n });
    for (const sign of signers) await sign(psbt);
    assertSpends(psbt);
  }
});

test('bitcoinjs-lib gets each signature under the right public key, even if the PSBT is signed twice', async () => {
  const key = await keyNamed('coins');
  const compressed = ({ point }: Key) => secp256k1.Point.fromBytes(point).toBytes(true);
  const derived = async (path: string) => ({
    masterFingerprint: new Uint8Array(4),
    path: `m/${path}`,
    pubkey: compressed(await key.derive(path)),
  });
  const [first, second] = [await derived('0/1'), await derived('0/2')];
  const redeem = payments.p2wpkh({ pubkey: second.pubkey });
  const previous = new Transaction();
  previous.addInput(randomBytes(32), 0);
  for (const { output } of [
    payments.p2wpkh({ pubkey: compressed(key) }),
    payments.p2wpkh({ pubkey: first.pubkey }),
    payments.p2sh({ redeem }),
  ])
    previous.addOutput(output!, 50_000n);
  const coin = { hash: previous.getId(), nonWitnessUtxo: previous.toBuffer() };
  const psbt = new Psbt()
    .addInput({ ...coin, index: 0, bip32Derivation: [first] })
    .addInput({ ...coin, index: 1, bip32Derivation: [second, first] })
    .addInput({ ...coin, index: 2, bip32Derivation: [first, second], redeemScript: redeem.output! })
    .addOutput({ address: 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4', value: 149_000n });
  await signPsbt(psbt, key);
  await signPsbt(psbt, key);
  assertSpends(psbt);
});

test('@peculiar/x509 gets an error for an unsupported hash, message type or curve', async () => {
  const { keys, crypto } = await certificateKeysOf(await keyNamed('authority'));
  const name = 'CN=www.example';
  await assert.rejects(
    x509.Pkcs10CertificateRequestGenerator.create(
      { name, keys, signingAlgorithm: { name: 'ECDSA', hash: 'SHA-384' } },
      crypto,
    ),
    { code: 'CONTENT', message: /not with SHA-384/ },
  );
  const signingAlgorithm = { name: 'ECDSA', hash: 'SHA-256' };
  await assert.rejects(
    x509.X509CrlGenerator.create({ issuer: name, signingKey: keys.privateKey, signingAlgorithm }, crypto),
    { message: /crl/ },
  );
  await assert.rejects(crypto.subtle.sign(signingAlgorithm, keys.privateKey, Buffer.from('hello')), {
    code: 'CONTENT',
    message: /is not a certificate/,
  });
  await assert.rejects(certificateKeysOf(await keyNamed('coins')), { code: 'USAGE' });
});

test('@peculiar/x509 creates a certificate with its defaults, using the Web Crypto provider of any key', async () => {
  const { crypto } = await certificateKeysOf(await keyNamed('service'));
  const { keys } = await certificateKeysOf(await (await keyNamed('authority')).derive('7'));
  const made = await x509.X509CertificateGenerator.createSelfSigned({ name: 'CN=Our root', keys }, crypto);
  const certificate = new X509Certificate(made.toString('pem'));
  assert.ok(certificate.verify(certificate.publicKey));
});

test('@peculiar/x509 creates a CA certificate and a CSR', async () => {
  const { keys, crypto } = await certificateKeysOf(await keyNamed('authority'));
  const signingAlgorithm = { name: 'ECDSA', hash: 'SHA-256' };
  const root = await x509.X509CertificateGenerator.createSelfSigned(
    {
      serialNumber: '01',
      name: 'CN=Our root',
      notBefore: new Date('2026-01-01'),
      notAfter: new Date('2027-01-01'),
      signingAlgorithm,
      keys,
      extensions: [new x509.BasicConstraintsExtension(true, undefined, true)],
    },
    crypto,
  );
  assert.ok(await root.verify({ date: new Date('2026-06-01') }));
  const request = await x509.Pkcs10CertificateRequestGenerator.create(
    { name: 'CN=www.example', keys, signingAlgorithm },
    crypto,
  );
  assert.ok(await request.verify());
});

/** Runs an example, and returns its output. */
async function example(name: string, ...args: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await start(
    process.execPath,
    [join(REPOSITORY, 'examples', name), ...args],
    { env: { ...process.env, ...environment } },
  ).ended;
  assert.equal(status, 0, stderr);
  return stdout.trim();
}

test('example: sign a text', async () => {
  const { publicKey } = await keyNamed('tokens');
  const der = Buffer.from(await example('sign.mjs', 'tokens', 'hello'), 'hex');
  assert.ok(verify('sha256', Buffer.from('hello'), createPublicKey(publicKey), der));
});

test('example: be a certificate authority', async () => {
  const pem = await example('authority.mjs', 'authority', 'www.example');
  const [authority, certificate] = pem
    .split(/(?<=-----END CERTIFICATE-----)/)
    .map((text) => new X509Certificate(text));
  assert.ok(certificate!.verify(authority!.publicKey));
  assert.equal(certificate!.checkHost('www.example'), 'www.example');
});

test('example: issue JWTs', async () => {
  const port = await freePort();
  const args = [join(REPOSITORY, 'examples', 'token-service.mjs'), String(port), 'tokens'];
  const running = start(process.execPath, args, { env: { ...process.env, ...environment } });
  try {
    await running.prints(/ready/);
    const token = await (await fetch(`http://localhost:${port}/?user=bob`)).text();
    const key = await importSPKI((await services[0].key('tokens')).publicKey, 'ES256');
    const { payload } = await jwtVerify(token.trim(), key);
    assert.equal(payload.sub, 'bob');
  } finally {
    running.child.kill();
  }
});

test('example: sign a release', async () => {
  const { cwd } = daemons;
  const bin = join(cwd, 'bin');
  mkdirSync(bin);
  symlinkSync(LAUNCHER, join(bin, 'ecdsa-mpc'));
  writeFileSync(join(cwd, 'release.tar'), 'version 1');
  const env = { ...process.env, PATH: `${bin}:${process.env.PATH}` };
  const script = join(REPOSITORY, 'examples', 'release.sh');
  const { stdout, stderr } = await start(script, ['alice', 'service', 'release.tar'], { cwd, env }).ended;
  assert.match(stdout, /Verified OK/, stderr);
});
