// Tests the nginx configuration from `docs/develop/rest-api.md` with a real nginx in front of a daemon.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { KMSClient, ListKeysCommand, SignCommand } from '@aws-sdk/client-kms';
import { systemClock } from '#src/core/clock.js';
import { serveApplications } from '#src/endpoints/http/server.js';
import { connect } from '#src/library/connect.js';
import { printId } from '#src/protocol/key-share.js';
import { secretText } from '#src/service/clients/clients.js';
import { Announcements, ClientRequests } from '#src/service/clients/requests.js';
import type { ServiceParts } from '#src/service/parts.js';
import { Service } from '#src/service/service.js';
import { freePort, HOST } from '../network/node.js';
import { DaemonsWithKey } from '../support/daemons/daemons.js';
import { TestAuthority } from '../support/network/certs.js';
import { REPOSITORY } from '../support/processes/command.js';
import { until } from '../support/until.js';

const skip = spawnSync('nginx', ['-v']).error !== undefined && 'nginx is not on PATH';

/** Returns the manual's nginx configuration, adapted to these ports and to keep all its files in `folder`. */
function configuration(folder: string, port: number, daemonPort: number): string {
  const [, block = ''] =
    /```nginx\n(.*?)```/s.exec(readFileSync(join(REPOSITORY, 'docs/develop/rest-api.md'), 'utf8')) ?? [];
  const fitted = block
    .replace('127.0.0.1:8443', `${HOST}:${daemonPort}`)
    .replace('listen 443', `listen ${HOST}:${port}`)
    .replaceAll('/etc/nginx', folder);
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  );
  const alone = 'daemon off; master_process off; pid nginx.pid; error_log stderr; events {}';
  return `${alone} http { access_log off; ${paths.join(' ')}\n${fitted}}`;
}

test('curl, the SDK and an AWS client can sign through nginx', { skip, timeout: 120_000 }, async (t) => {
  using shared = new DaemonsWithKey(['alice', 'bob'], 2);
  const { daemons, sharing } = await shared.make();
  await daemons.startAll();
  const alice = daemons.at('alice');
  const keyId = printId(sharing.keyId);
  const client = alice.clients.add({ name: 'shop', keys: [keyId], may: ['sign'] });
  const credentials = { accessKeyId: client.accessKeyId, secretAccessKey: secretText(client) };

  const [cluster, web] = [await TestAuthority.create(), await TestAuthority.create()];
  const daemon = await serveApplications({
    address: { host: HOST, port: 0, address: HOST, tls: true },
    identity: await cluster.issue(['localhost']),
    context: {
      service: new Service(alice as unknown as ServiceParts),
      requests: new ClientRequests(systemClock),
      announcements: new Announcements(systemClock),
    },
    version: '0.0.0',
    log: () => {},
    failed: (error) => assert.fail(error),
  });
  t.after(() => daemon.close());

  const folder = daemons.homes.folderOf('alice');
  const port = await freePort();
  const { cert, key } = await web.issue(['localhost']);
  for (const [name, content] of Object.entries({
    'nginx.conf': configuration(folder, port, daemon.port),
    'rootCA.pem': cluster.cert,
    'sign.example.com.pem': cert,
    'sign.example.com.key': key,
    'web.pem': web.cert,
  }))
    writeFileSync(join(folder, name), content);
  const nginx = spawn('nginx', ['-p', folder, '-c', 'nginx.conf'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const ended = once(nginx, 'exit');
  t.after(async () => {
    nginx.kill('SIGKILL');
    await ended;
  });

  const url = `https://localhost:${port}`;
  const curl = async (path: string, ...args: string[]): Promise<string> =>
    (
      await promisify(execFile)(
        'curl',
        ['-sf', '--noproxy', '*', '--cacert', 'web.pem', url + path, ...args],
        { cwd: folder },
      )
    ).stdout;
  await until(() => {
    assert.equal(nginx.exitCode, null, 'nginx has ended');
    return curl('/v1/openapi.json').catch(() => undefined);
  }, 'nginx answers');

  const authorization = `Authorization: Bearer ${credentials.accessKeyId}.${credentials.secretAccessKey}`;
  const signed = await curl('/v1/sign', '-H', authorization, '-d', '{"items":[{"message":"aGk="}]}');
  assert.equal(JSON.parse(signed).signatures.length, 1);

  const remote = await (await connect({ url, ...credentials, ca: web.cert })).key(keyId);
  // In base64 this message is longer than nginx allows by default.
  assert.ok(await remote.sign({ message: new Uint8Array(900_000) }));

  const requestHandler = { httpsAgent: new Agent({ ca: web.cert }) };
  const kms = new KMSClient({
    region: 'eu-central-1',
    endpoint: url,
    credentials,
    maxAttempts: 1,
    requestHandler,
  });
  const { Keys } = await kms.send(new ListKeysCommand());
  const params = {
    KeyId: Keys?.[0]?.KeyId,
    Message: Buffer.from('kms'),
    SigningAlgorithm: 'ECDSA_SHA_256',
  } as const;
  assert.ok((await kms.send(new SignCommand(params))).Signature?.length);
});
