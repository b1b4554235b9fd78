// pkcs11-tool, OpenSSL, Java, GnuTLS and libp11 use the cluster's keys through the PKCS#11 endpoint, as
// docs/integrations/pkcs11.md describes.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { promisify } from 'node:util';
import type { MessageTypeName } from '#src/policy/content/content.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { lacks } from '../support/input/content.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { blocksOf } from '../support/programs/guide.js';
import { MODULE, missing, NO_PROVIDER, PROVIDER } from '../support/programs/pkcs11.js';
import { commandsIn } from '../support/programs/recipe.js';
import { until } from '../support/until.js';

const needs = (...programs: readonly string[]) => ({
  skip: missing(MODULE) || (programs.map(lacks).find(Boolean) ?? false),
});
const withProvider = { skip: NO_PROVIDER };

const PARTIES = ['alice', 'bob'];
const AUTHORITY: MessageTypeName[] = ['certificate', 'certificate-request'];
const KEYS: Record<string, MessageTypeName[]> = {
  root: AUTHORITY,
  issuing: AUTHORITY,
  shop: AUTHORITY,
  notes: ['text'],
  jars: ['bytes'],
  blind: ['digest'],
};
const makeFolder = clusterFolders();
const ids = new Map<string, string>();
let daemons: DaemonProcesses;

const write = (name: string, text: string): void => writeFileSync(join(daemons.cwd, name), text);

/** Starts a command. It is split at spaces, so its arguments must not contain any. */
function start(command: string, more: NodeJS.ProcessEnv = {}) {
  const [program, ...args] = command.split(' ');
  const env = {
    ...process.env,
    P11_KIT_SERVER_ADDRESS: `unix:path=${daemons.stateOf('alice')}/pkcs11.sock`,
    ...more,
  };
  return promisify(execFile)(program!, args, { cwd: daemons.cwd, env, timeout: 120_000 });
}

async function run(command: string, more?: NodeJS.ProcessEnv): Promise<string> {
  const { stdout, stderr } = await start(command, more);
  return stdout + stderr;
}

const TOOL = `pkcs11-tool --module ${MODULE}`;
const signNote = (file: string): string =>
  `${TOOL} --sign -m ECDSA-SHA256 --id ${ids.get('notes')} -f openssl -i ${file} -o note.sig`;
const openssl = (command: string): Promise<string> =>
  run(`openssl ${command}`, { OPENSSL_CONF: 'pkcs11.cnf' });
const STORE = '-keystore NONE -storetype PKCS11 -storepass none -addprovider SunPKCS11 -providerArg mpc.cfg';
const keytool = (command: string): Promise<string> => run(`keytool ${STORE} ${command}`);

const settingsOf = (self: string): object => ({
  presignatures: 0,
  approval: { command: ['/bin/sh', '-c', 'cat >> asked; echo >> asked'], input: 'messages' },
  approveAlso: ['digests'],
  pkcs11: self === 'alice' ? { socket: 'pkcs11.sock', certificates: '../../issued' } : undefined,
});

before(async () => {
  if (missing(MODULE)) return;
  const { cwd } = await makeFolder('pkcs11', PARTIES, { multiplication: 'ot' });
  mkdirSync(join(cwd, 'issued'));
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, settingsOf);
  await daemons.startAll();
  for (const [name, kinds] of Object.entries(KEYS))
    ids.set(name, (await daemons.request('alice', 'keygen', { name, kinds })).keyId!);
  await daemons.request('alice', 'keygen', { name: 'wallet', kinds: ['ethereum'], curve: 'secp256k1' });
  await daemons.request('alice', 'keygen', { name: 'edwards', kinds: ['text'], curve: 'Ed25519' });
  write('note', 'Pay the rent.\n');
  write('mpc.cfg', `name = mpc\nlibrary = ${MODULE}\n`);
  write(
    'pkcs11.cnf',
    `openssl_conf = init
[init]
providers = providers
[providers]
default = built_in
pkcs11 = pkcs11
[built_in]
activate = 1
[pkcs11]
module = ${PROVIDER}
pkcs11-module-path = ${MODULE}
activate = 1
[req]
distinguished_name = empty
[empty]
[authority]
basicConstraints = critical,CA:true
keyUsage = critical,keyCertSign,cRLSign,digitalSignature
[server]
subjectAltName = DNS:www.example.com
extendedKeyUsage = serverAuth
[ca]
default_ca = issuing
[issuing]
private_key = pkcs11:object=issuing
certificate = issued/issuing.pem
database = index.txt
new_certs_dir = .
rand_serial = yes
default_md = sha256
default_days = 30
default_crl_days = 7
policy = names
[names]
commonName = supplied
`,
  );
  read();
});

/** Returns the type and summary of each message that bob's approval hook has received since the last call. */
function read(): string[] {
  const path = join(daemons.stateOf('bob'), 'asked');
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').filter(Boolean) : [];
  rmSync(path, { force: true });
  return lines
    .flatMap((line) => JSON.parse(line).messages ?? [])
    .map(({ kind, summary }: { kind: string; summary: string }) => `${kind}: ${summary}`);
}

const assertRead = (expected: RegExp): void => assert.match(read().join('\n'), expected);

const logged = (pattern: RegExp): Promise<unknown> =>
  until(
    () => pattern.test(daemons.at('alice').stdout() + daemons.at('alice').stderr()),
    `the log has ${pattern}`,
  );

test(
  'pkcs11-tool lists keys, reads a public key, and signs short and long texts',
  needs('pkcs11-tool', 'openssl'),
  async () => {
    const listed = await run(`${TOOL} --list-objects`);
    assert.match(listed, new RegExp(`Private Key Object; EC\\s+label: +notes\\s+ID: +${ids.get('notes')}`));
    // The Ethereum key and the Ed25519 key are not listed, because neither signs SHA-256 hashes.
    assert.doesNotMatch(listed, /warning|wallet|edwards/);
    await run(`${TOOL} --read-object --type pubkey --label notes -o notes.der`);
    write('long', 'Pay the rent.\n'.repeat(1000));
    for (const file of ['note', 'long']) {
      await run(signNote(file));
      const verify = `${TOOL} --verify -m ECDSA-SHA256 --id ${ids.get('notes')} -f openssl --signature-file note.sig`;
      assert.match(await run(`${verify} -i ${file}`), /Signature is valid/);
      assert.match(await run(`${verify} -i notes.der`), /Invalid signature/);
      await run(`openssl dgst -sha256 -verify notes.der -keyform der -signature note.sig ${file}`);
      assertRead(/^text: the text "Pay the rent.*$/);
    }
    await assert.rejects(
      run(`${TOOL} --delete-object --type privkey --label notes`),
      /CKR_TOKEN_WRITE_PROTECTED/,
    );
  },
);

test(
  'OpenSSL runs a root CA and an issuing CA, and bob sees every message decoded',
  withProvider,
  async () => {
    await openssl(
      'req -new -x509 -key pkcs11:object=root -subj /CN=Root -days 3650 -extensions authority -out issued/root.pem',
    );
    assertRead(/^certificate: .*Root.*$/);
    await openssl('req -new -key pkcs11:object=issuing -subj /CN=Issuing -out issuing.csr');
    assertRead(/^certificate-request: .*Issuing.*$/);
    await openssl(
      'x509 -req -in issuing.csr -CA issued/root.pem -CAkey pkcs11:object=root -extfile pkcs11.cnf -extensions authority -out issued/issuing.pem',
    );
    assertRead(/^certificate: .*Issuing.*$/);
    await run(
      'openssl req -new -newkey rsa:2048 -noenc -keyout www.key -subj /CN=www.example.com -out www.csr',
    );
    write('index.txt', '');
    await openssl('ca -batch -notext -in www.csr -extensions server -out www.pem');
    assertRead(/^certificate: .*www\.example\.com.*$/);
    await run('openssl verify -CAfile issued/root.pem -untrusted issued/issuing.pem www.pem');
  },
);

test('OpenSSL signs a file with SHA-256, and cannot use another hash', withProvider, async () => {
  await openssl('pkey -in pkcs11:object=notes -pubout -out notes.pem');
  await openssl('dgst -sha256 -sign pkcs11:object=notes -out note.sig note');
  await run('openssl dgst -sha256 -verify notes.pem -signature note.sig note');
  assertRead(/^text: the text "Pay the rent.*$/);
  await assert.rejects(openssl('dgst -sha384 -sign pkcs11:object=notes -out note.sig note'), /mechanism/i);
  assertRead(/^$/);
});

test(
  'keytool creates a CSR and issues certificates, with the placeholder certificate and with a real one',
  needs('keytool', 'openssl'),
  async () => {
    assert.match(await keytool('-list'), /^shop, PrivateKeyEntry/m);
    const sign = '-alias shop -sigalg SHA256withECDSA';
    const { blocks } = await blocksOf('integrations/pkcs11.md');
    const recipe = blocks.find((block) => block.includes('-gencert'))!;
    write('root.sh', commandsIn(recipe).replace(/\broot\b/g, 'shop'));
    await run('bash -e -o pipefail root.sh');
    assertRead(/^certificate-request: .*shop.*\ncertificate: .*shop.*$/);
    // Vault refuses a CA's file that also has the placeholder.
    const root = readFileSync(join(daemons.cwd, 'shop.pem'), 'utf8');
    assert.equal(root.match(/BEGIN CERTIFICATE/g)?.length, 1);
    write('issued/shop.pem', root);
    assert.match(await keytool('-list -v -alias shop'), /^Owner: CN=shop\nIssuer: CN=shop$/m);
    await assert.rejects(keytool('-certreq -alias notes -sigalg SHA256withECDSA'), {
      stdout: /CKR_DATA_INVALID/,
    });
    await run(
      'openssl req -new -newkey rsa:2048 -noenc -keyout till.key -subj /CN=till.example -out till.csr',
    );
    await keytool(`-gencert ${sign} -infile till.csr -ext san=dns:till.example -rfc -outfile till.pem`);
    assertRead(/^certificate: .*till\.example.*$/);
    await run('openssl verify -check_ss_sig -CAfile issued/shop.pem till.pem');
  },
);

test('jarsigner signs with a key for the message type bytes', needs('jarsigner', 'jar'), async () => {
  await run('jar cf note.jar note');
  await run(`jarsigner ${STORE} -sigalg SHA256withECDSA note.jar jars`);
  assertRead(/^bytes: .*$/);
  assert.match(await run('jarsigner -verify note.jar'), /^jar verified/m);
});

test('certtool sends only a digest, and the log says so', needs('certtool', 'openssl'), async () => {
  write('template', 'cn = example\n');
  const request = (key: string): Promise<string> =>
    run(
      `certtool --provider ${MODULE} --generate-request --load-privkey pkcs11:token=mpc;object=${key} --template template --outfile gnutls.csr`,
    );
  await assert.rejects(request('root'));
  await logged(
    /pkcs11: an application offers only a digest .* the key root does not sign the message type digest/,
  );
  await request('blind');
  assertRead(/^digest: .*$/);
  assert.match(await run('openssl req -in gnutls.csr -verify -noout'), /verify OK/);
});

test(
  'pkcs11-tool waits for an approver, creates only one request, and withdraws it on exit',
  needs('pkcs11-tool'),
  async () => {
    await daemons.stop('bob');
    daemons.configure('bob', { presignatures: 0, approval: 'manual' });
    await daemons.startAll();
    await Promise.all([run(signNote('note')), daemons.approve(['bob'])]);
    await daemons.atRest();

    // After a failure, pkcs11-tool sends its message again. If that created a second request, the tool would
    // keep waiting instead of failing.
    const rejected = assert.rejects(run(signNote('note')), /C_SignFinal failed: .*0x200/);
    await daemons.call('bob', 'reject', { id: (await daemons.waiting('bob')).id, reason: 'not today' });
    await rejected;
    await logged(/pkcs11: no signature with the key notes: .*not today/);
    await daemons.atRest();

    const killed = start(signNote('note'));
    await daemons.waiting('bob');
    killed.child.kill('SIGKILL');
    await assert.rejects(killed);
    await daemons.atRest();
  },
);
