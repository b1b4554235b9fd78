// Daemons sign certificate revocation lists (CRLs) and OCSP responses for the command line, the KMS endpoint
// and the SDK. OpenSSL must accept the results.
import '../support/shortcuts.js';
import 'reflect-metadata';
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { verify } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { KMSClient, SignCommand } from '@aws-sdk/client-kms';
import * as x509 from '@peculiar/x509';
import { connect, type Key } from '#src/apps/sdk/connect.js';
import { certificateKeysOf } from '#src/apps/sdk/x509.js';
import { sequenceOf } from '#src/core/der.js';
import { freePort } from '../signer/network/node.js';
import { DaemonProcesses, errorIn, resultIn } from '../support/daemons/daemon-processes.js';
import { lacks } from '../support/input/content.js';
import { because, crlOf, entry, ocspOf, opensslAuthority, opensslIn } from '../support/input/revocation.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { LAUNCHER } from '../support/processes/command.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const makeFolder = clusterFolders();

describe('a CA whose key the parties hold', { skip: lacks('openssl') }, () => {
  let daemons: DaemonProcesses;
  let key: Key;
  let port: number;
  const path = (name: string): string => join(daemons.cwd, name);
  const openssl = (command: string): string => opensslIn(daemons.cwd)(command);

  /** Returns the messages that bob's approval hook has received since the last call. */
  function asked(): { kind: string; summary: string; facts: Record<string, unknown> }[] {
    const file = join(daemons.stateOf('bob'), 'asked');
    const lines = readFileSync(file, 'utf8').split('\n').filter(Boolean);
    rmSync(file);
    return lines.flatMap((line) => JSON.parse(line).messages ?? []);
  }

  before(async () => {
    const { cwd } = await makeFolder('revocation', PARTIES, { multiplication: 'ot' });
    port = await freePort();
    const approval = { command: ['/bin/sh', '-c', 'cat >> asked; echo >> asked'], input: 'messages' };
    daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({ presignatures: 0, approval }));
    daemons.configure('alice', {
      presignatures: 0,
      audit: { facts: true },
      api: { address: `127.0.0.1:${port}` },
    });
    await daemons.startAll();
    const kinds = ['text', 'jwt', 'certificate', 'certificate-request', 'crl', 'ocsp'] as const;
    await daemons.request('alice', 'keygen', { name: 'issuing', kinds: [...kinds] });
    key = await (await connect({ socket: join(daemons.stateOf('alice'), 'control.sock') })).key('issuing');
    const { keys, crypto } = await certificateKeysOf(key);
    const extensions = [new x509.BasicConstraintsExtension(true, undefined, true)];
    const root = await x509.X509CertificateGenerator.createSelfSigned(
      { name: 'CN=Issuing', keys, extensions },
      crypto,
    );
    writeFileSync(path('real.pem'), root.toString('pem'));
    // Create a second CA with the same name, whose key nobody trusts. It signs the drafts.
    opensslAuthority(cwd);
    asked();
  });

  const flags = (kind: string, file: string) => [
    `--kind=${kind}`,
    `--message-file=${file}`,
    '--format=signed',
  ];

  /**
   * Submits a draft, which is refused, and extracts `content.der` from it with the command in the error's
   * hint.
   */
  async function extract(kind: string, draft: string): Promise<void> {
    const { hint = '' } = errorIn(await daemons.run('alice', 'sign', '--json', ...flags(kind, draft)));
    openssl(hint.replace(/.*: openssl /, '').replace(/FILE\.\w+/, draft));
  }

  test('sign accepts the content of a draft CRL', async () => {
    openssl('ca -config ca.cnf -gencrl -out draft.pem');
    await extract('crl', 'draft.pem');
    resultIn(await daemons.run('alice', 'sign', '--json', ...flags('crl', 'content.der'), '--out=list.pem'));
    assert.match(
      openssl('crl -in list.pem -CAfile real.pem -text -noout'),
      /verify OK.*Serial Number: 1002/s,
    );
    assert.match(asked()[0]!.summary, /^a CRL that revokes 1002, until/);
    const { stdout } = await daemons.run('alice', 'history', '--json');
    assert.match(stdout, /"statuses":\["good","revoked"\]/);
  });

  test('sign writes an OCSP response as DER to a file and to a pipe, and as base64 in JSON', async () => {
    const about = '-issuer real.pem -serial 0x1001 -no_nonce';
    openssl(
      `ocsp -index index.txt -CA real.pem -rsigner ca.pem -rkey ca.key -ndays 1 ${about} -noverify -respout draft.der`,
    );
    await extract('ocsp', 'draft.der');
    const ran = await daemons.run(
      'alice',
      'sign',
      '--json',
      ...flags('ocsp', 'content.der'),
      '--out=answer.der',
    );
    assert.ok(ran.stdout.includes(`"signature":"${readFileSync(path('answer.der'), 'base64')}"`));
    const command = [LAUNCHER, 'sign', '--self=alice', ...flags('ocsp', 'content.der')];
    writeFileSync(
      path('piped.der'),
      execFileSync(process.execPath, command, { cwd: daemons.cwd, stdio: 'pipe' }),
    );
    for (const file of ['answer.der', 'piped.der']) {
      assert.ok(sequenceOf(readFileSync(path(file))));
      assert.match(
        openssl(`ocsp -respin ${file} -CAfile real.pem ${about}`),
        /Response verify OK\n0x1001: good/,
      );
    }
    assert.match(asked()[0]!.summary, /^an OCSP answer that calls 1001 good, until/);
  });

  test('signs a CRL close to the size limit of a request, and refuses a longer one', async () => {
    const list = (length: number) =>
      crlOf({
        entries: Array.from({ length }, (_, at) =>
          entry(`7f${at.toString(16).padStart(30, '0')}`, [because(1)]),
        ),
      });
    const message = list(21_000);
    assert.ok(verify('sha256', message, key.publicKey, (await key.sign({ kind: 'crl', message })).der));
    assert.match(asked()[0]!.summary, / and 20999 more, until/);
    await assert.rejects(key.sign({ kind: 'crl', message: list(22_000) }), { message: /1 MiB|bytes/ });
  });

  test('the KMS endpoint detects the message type of a RAW message', async () => {
    const credentials = await daemons.call('alice', 'add-client', {
      name: 'app',
      keys: ['issuing'],
      may: ['sign'],
    });
    const kms = new KMSClient({
      endpoint: `https://localhost:${port}`,
      region: 'us-east-1',
      credentials,
      requestHandler: { httpsAgent: new Agent({ ca: readFileSync(path('certs/rootCA.pem')) }) },
    });
    const sign = (Message: Uint8Array) =>
      kms.send(
        new SignCommand({
          KeyId: 'alias/issuing',
          Message,
          MessageType: 'RAW',
          SigningAlgorithm: 'ECDSA_SHA_256',
        }),
      );
    for (const message of [crlOf(), ocspOf()])
      assert.ok(verify('sha256', message, key.publicKey, (await sign(message)).Signature!));
    assert.deepEqual(
      asked().map(({ kind }) => kind),
      ['crl', 'ocsp'],
    );
    await assert.rejects(
      sign(crlOf({ entries: [entry('01', [because(7)])] })),
      /^(?!.*as text).*reason of a revocation/,
    );
    kms.destroy();
  });

  test('X509CrlGenerator creates CRLs with keys from the SDK', async () => {
    const { keys, crypto } = await certificateKeysOf(key);
    const signingAlgorithm = { name: 'ECDSA', hash: 'SHA-256' };
    const usual = { issuer: 'CN=Issuing', signingKey: keys.privateKey, signingAlgorithm };
    const entries = [
      { serialNumber: '1002', reason: x509.X509CrlReason.superseded, invalidity: new Date() },
      { serialNumber: 'ff' },
    ];
    const extensions = [await x509.AuthorityKeyIdentifierExtension.create(keys.publicKey, false, crypto)];
    for (const more of [{}, { entries, extensions, nextUpdate: new Date(Date.now() + 3_600_000) }]) {
      const list = await x509.X509CrlGenerator.create({ ...usual, ...more }, crypto);
      writeFileSync(path('list.der'), Buffer.from(list.rawData));
      assert.match(openssl('crl -inform DER -in list.der -CAfile real.pem -noout'), /verify OK/);
    }
    const [empty, full] = asked();
    assert.equal(empty!.summary, 'a CRL with no next update that revokes nothing; all certificates are good');
    assert.match(full!.summary, /^a CRL that revokes .*1002/);
  });
});
