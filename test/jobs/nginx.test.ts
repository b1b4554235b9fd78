// Puts nginx before the REST API, with the configuration of docs/develop/rest-api.md, and before the console.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { writeWebCertificate } from '../support/network/web-certificate.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { testOnCopy } from '../support/programs/machine.js';
import { REPOSITORY } from '../support/repository.js';

const HOST = 'sign.example.com';
const CONSOLE_PORT = 9443;
const CONSOLE = `server {
  listen 127.0.0.1:${CONSOLE_PORT} ssl;
  ssl_certificate /etc/nginx/${HOST}.pem;
  ssl_certificate_key /etc/nginx/${HOST}.key;
  location / { proxy_pass http://127.0.0.1:9001; proxy_set_header Host $http_host; }
}`;
const makeFolder = clusterFolders();

function startNginx(cwd: string): void {
  const page = readFileSync(join(REPOSITORY, 'docs/develop/rest-api.md'), 'utf8');
  const api = /```nginx\n(.*?)```/s.exec(page)![1]!.replace('listen 443', 'listen 127.0.0.1:443');
  for (const folder of ['/etc/nginx', '/var/lib/nginx', '/var/log/nginx'])
    mkdirSync(folder, { recursive: true });
  writeWebCertificate(cwd, HOST);
  copyFileSync(join(cwd, 'web.pem'), `/etc/nginx/${HOST}.pem`);
  copyFileSync(join(cwd, 'web.key'), `/etc/nginx/${HOST}.key`);
  copyFileSync(join(cwd, 'certs/rootCA.pem'), '/etc/nginx/rootCA.pem');
  writeFileSync('/etc/nginx/nginx.conf', `user root; events {} http { ${api} ${CONSOLE} }`);
  // Its processes end with the copy of the machine.
  execFileSync('nginx', { stdio: ['ignore', 'ignore', 'inherit'] });
}

function call(port: number, path: string, secret = '', body?: object): Promise<[number, string]> {
  const headers = { host: `${HOST}:${port}`, authorization: `Bearer ${secret}` };
  const tls = { servername: HOST, ca: readFileSync(`/etc/nginx/${HOST}.pem`), agent: false };
  return new Promise((resolve, reject) => {
    request(
      { ...tls, host: '127.0.0.1', port, path, headers, method: body ? 'POST' : 'GET' },
      async (response) => resolve([response.statusCode!, (await response.toArray()).join('')]),
    )
      .on('error', reject)
      .end(body && JSON.stringify(body));
  });
}

async function callThroughNginx(): Promise<void> {
  const { cwd } = await makeFolder('nginx', ['alice', 'bob'], { multiplication: 'ot' });
  const daemons = await DaemonProcesses.prepare(cwd, ['alice', 'bob'], (self) => ({
    approval: 'auto',
    presignatures: 0,
    ...(self === 'alice' && {
      api: { address: '127.0.0.1:8443' },
      console: { address: '127.0.0.1:9001', origin: `https://${HOST}:${CONSOLE_PORT}` },
    }),
  }));
  await daemons.startAll();
  await daemons.request('alice', 'keygen', { name: 'files', curve: 'P-256', kinds: ['bytes'] });
  const client = await daemons.call('alice', 'add-client', { name: 'shop', keys: ['files'], may: ['sign'] });
  const secret = `${client.accessKeyId}.${client.secretAccessKey}`;
  startNginx(cwd);

  assert.equal((await call(443, '/v1/keys/files'))[0], 401);
  const message = Buffer.alloc(2 ** 20, 7).toString('base64');
  const body = { key: 'files', items: [{ kind: 'bytes', message }], detach: true };
  const { request: id } = JSON.parse((await call(443, '/v1/sign', secret, body))[1]);
  const [status, signed] = await call(443, `/v1/requests/${id}?wait=60s`, secret);
  assert.equal(status, 200, signed);
  assert.equal(JSON.parse(signed).signatures.length, 1);

  const described = execFileSync('curl', [
    ...['--silent', '--noproxy', '*', '--resolve', `${HOST}:443:127.0.0.1`, '--cacert', join(cwd, 'web.pem')],
    ...['--aws-sigv4', 'aws:amz:us-east-1:kms', '--user', `${client.accessKeyId}:${client.secretAccessKey}`],
    ...['-H', 'x-amz-target: TrentService.DescribeKey', '-H', 'content-type: application/x-amz-json-1.1'],
    ...['--data', '{"KeyId":"alias/files"}', `https://${HOST}/`],
  ]);
  assert.match(String(described), /KeyMetadata/, 'an AWS signature survives the proxy');

  const { link } = await daemons.call('alice', 'console', {});
  assert.match((await call(CONSOLE_PORT, '/'))[1], /<html/i);
  const { session } = JSON.parse((await call(CONSOLE_PORT, '/session', '', { link: link.split('#')[1] }))[1]);
  assert.equal((await call(CONSOLE_PORT, '/state', session))[0], 200);
}

test(
  'the API and the console work behind nginx',
  ...testOnCopy(fileURLToPath(import.meta.url), 'nginx', callThroughNginx),
);
