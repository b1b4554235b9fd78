/** Tests that the metrics of a real daemon show resource usage and certificate expiry. */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer, get, request } from 'node:https';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { consoleCertificateProblems, ServerCertificates } from '#src/apps/endpoints/expiries.js';
import { freePort, HOST } from '../../signer/network/node.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { LAUNCHER } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { REPOSITORY } from '../../support/repository.js';
import { until } from '../../support/until.js';

reuseProcesses();
const PARTIES = ['alice', 'bob'];
const { cwd } = await clusterFolders()('capacity', PARTIES, { multiplication: 'ot' });
const [monitor, api, page, hook] = await Promise.all([freePort(), freePort(), freePort(), freePort()]);
const at = (name: string): string => join(cwd, name);
const read = (name: string): string => readFileSync(at(name), 'utf8');
const endOf = (name: string): number => Date.parse(new X509Certificate(read(name)).validTo) / 1000;
const shell = (line: string) => execFileSync('sh', ['-c', line], { cwd, stdio: 'pipe' });
const issue = (name: string, days: number, more = '') =>
  shell(
    `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -days ${days} -keyout ${name}.key -out ${name}.pem -addext subjectAltName=IP:${HOST} ${more}`,
  );

// The issuer expires before the certificate of the server.
issue('issuer', 5);
issue('server', 9, '-CA issuer.pem -CAkey issuer.key');
shell(
  'cat server.pem issuer.pem >chain.pem; ssh-keygen -t ed25519 -N "" -f id; TZ=UTC ssh-keygen -s id -I ann -V 20200101:20400101 id.pub',
);
let hookStatus = 500;
const receiver = createServer({ cert: read('server.pem'), key: read('server.key') }, (_request, response) =>
  response.writeHead(hookStatus).end(),
).listen(hook, HOST);

writeFileSync(at('chat.url'), `https://${HOST}:${hook}/secret`, { mode: 0o600 });

const SETTINGS = {
  notifications: { urlFile: at('chat.url'), ca: at('issuer.pem') },
  monitor: `${HOST}:${monitor}`,
  api: { address: `${HOST}:${api}` },
  console: { address: `${HOST}:${page}`, cert: at('chain.pem'), key: at('server.key') },
  sshAgent: { socket: 'agent', certificates: at('id-cert.pub') },
  pkcs11: { socket: 'token', certificates: at('server.pem') },
};
const daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) =>
  self === 'alice' ? SETTINGS : { approval: 'auto' },
);
let authorization: string;

const scrape = async (): Promise<string> => await (await fetch(`http://${HOST}:${monitor}/metrics`)).text();
const metric = async (series: string): Promise<number> =>
  Number((await scrape()).split(`\necdsa_mpc_${series} `)[1]?.split('\n')[0]);
const expiry = (name: string) => metric(`certificate_expiry_timestamp_seconds{name="${name}"}`);
const usage = (resource: string) =>
  Promise.all(['used', 'limit'].map((name) => metric(`capacity_${name}{resource="${resource}"}`)));
async function post(path: string, body: object, statuses: readonly number[]): Promise<void> {
  const options = {
    method: 'POST',
    headers: { authorization },
    ca: read('certs/rootCA.pem'),
    servername: 'alice',
    agent: false,
  };
  const [response] = await once(
    request(`https://${HOST}:${api}/v1/${path}`, options).end(JSON.stringify(body)),
    'response',
  );
  assert.ok(statuses.includes(response.statusCode), `${response.statusCode} ${await response.toArray()}`);
}

async function run(line: string) {
  const { status, stdout, stderr } = await daemons.run('alice', '--json', ...line.split(' '));
  assert.equal(status, 0, stderr);
  return JSON.parse(stdout.trim().split('\n').at(-1)!);
}

before(async () => {
  await daemons.startAll();
  await run('keygen --name k --curve Ed25519 --kinds text');
  const client = await run(
    `clients add shop --keys k --kinds text --webhook https://${HOST}:${hook}/ --webhook-ca issuer.pem`,
  );
  authorization = `Bearer ${client.accessKeyId}.${client.secretAccessKey}`;
});
after(() => receiver.close());

test('reports stored results and pending webhooks, and frees results after a reload with a shorter keepResults', async () => {
  await post('sign', { key: 'k', items: [{ message: btoa('pay') }], idempotencyKey: 'first' }, [200, 202]);
  assert.deepEqual(await usage('results'), [1, 250_000]);
  await until(async () => (await metric('webhooks_pending')) === 1, 'a pending webhook');
  await until(async () => (await daemons.call('alice', 'status', {})).webhookProblems, 'a failure');
  assert.match(
    (await daemons.run('alice', 'status')).stdout,
    /Webhook: +1 result is not delivered to the client shop/,
  );
  hookStatus = 204;
  await until(async () => (await metric('webhooks_pending')) === 0, 'the delivery');
  daemons.configure('alice', { ...SETTINGS, keepResults: '1ms' });
  await run('reload');
  assert.deepEqual(await usage('results'), [0, 250_000]);
});

test('reports the expiry of every certificate, and the earliest expiry for a chain', async () => {
  assert.equal(await expiry('cluster:ca'), endOf('certs/rootCA.pem'));
  for (const name of [
    'console:alice',
    'webhook:shop',
    'webhook-ca:shop',
    'notifications:server',
    'notifications:ca',
  ])
    assert.equal(await expiry(name), endOf('issuer.pem'), name);
  assert.equal(await expiry('pkcs11:CN=server'), endOf('server.pem'));
  assert.equal(
    await metric(`ssh_certificate_expiry_timestamp_seconds{name="ssh:${at('id-cert.pub')}"}`),
    Date.UTC(2040, 0) / 1000,
  );
  writeFileSync(at('chain.pem'), read('server.pem'));
  assert.equal(await expiry('console:alice'), endOf('issuer.pem'), 'the certificate in use counts');
  await run('reload');
  assert.equal(await expiry('console:alice'), endOf('server.pem'));
});

test("status and reload warn of the console's web certificate", async () => {
  const end = 1000 * endOf('server.pem');
  const date = new Date(end).toISOString().slice(0, 10);
  const warning = new RegExp(`the console's web certificate expires on ${date}: renew`);
  assert.match((await run('reload')).warnings[0], warning);
  assert.match((await daemons.run('alice', 'status')).stdout, warning);
  const problemsAt = (now: number) =>
    consoleCertificateProblems({ 'console:alice': end, 'node:1': end }, now);
  assert.deepEqual(problemsAt(end - 15 * 86_400_000), []);
  assert.match(problemsAt(end).join('\n'), /^.* expired on .*, so nobody can approve or freeze there: .*$/);
});

test("reports a node's certificate expiry under its chain id, also after a second call", async () => {
  using servers = new ServerCertificates();
  const url = `https://${HOST}:${hook}/secret`;
  for (const _ of [1, 2]) await (await once(get(url, { ca: read('issuer.pem') }), 'response'))[0].toArray();
  const settings = { nodes: [{ chain: 1, url }] };
  assert.deepEqual(servers.expiries(settings, []), { 'node:1': 1000 * endOf('issuer.pem') });
});

test('counts decoder refusals and API response statuses', async () => {
  await post('sign', { key: 'k', items: [{ message: '/w==' }] }, [400]);
  assert.equal(await metric('decoder_refusals_total{kind="text"}'), 1);
  assert.equal(await metric('api_responses_total{status="400"}'), 1);
  await post('messages', { key: 'k', message: '/w==' }, [400]);
  assert.equal(await metric('decoder_refusals_total{kind="unknown"}'), 1);
});

test('measures open requests, clients, daily limits and system resources, and the manual documents each one', async () => {
  daemons.configure('bob', { approval: 'manual' });
  await daemons.call('bob', 'reload', {});
  await run('sign --message wait --detach');
  await daemons.waiting('bob');
  assert.deepEqual(await usage('durable_requests'), [1, 20_000]);
  assert.deepEqual(await usage('requests_at:bob'), [1, 11_500]);
  assert.deepEqual(await usage('clients'), [1, 1_000]);
  const rules = [
    {
      name: 'ether',
      operation: 'sign',
      kind: 'ethereum',
      chain: 1,
      asset: 'ETH',
      perDay: '2.5',
      perMonth: '30',
      approvals: 0,
    },
  ];
  const budgets = [{ name: 'ether', assets: [{ chain: 1, asset: 'ETH' }], perDay: '1.5', perMonth: '20' }];
  const consoles = { alice: `https://localhost:${page}`, bob: 'https://localhost:1' };
  await daemons.call('alice', 'install-approvals', {
    text: JSON.stringify({
      version: 1,
      previous: null,
      rpId: 'localhost',
      consoles,
      people: {},
      rules,
      budgets,
    }),
  });
  assert.deepEqual(await usage('daily_amount:ether'), [0, 2.5]);
  assert.deepEqual(await usage('monthly_amount:ether'), [0, 30]);
  assert.deepEqual(await usage('daily_budget:ether'), [0, 1.5]);
  assert.deepEqual(await usage('monthly_budget:ether'), [0, 20]);
  assert.deepEqual(await usage('budgets'), [1, 100]);
  for (const resource of [
    'state:disk',
    'state:clients',
    'state:approvals.json',
    'rules',
    'memory',
    'descriptors',
  ]) {
    const [used = 0, limit = 0] = await usage(resource);
    assert.ok(used > 0 && used < limit, resource);
  }
  const manual = readFileSync(join(REPOSITORY, 'docs/operate/monitoring.md'), 'utf8');
  for (const [, resource] of (await scrape()).matchAll(/resource="(.*?)(bob|ether)?"/g))
    assert.ok(manual.includes(`\`${resource}`), resource);
});

test('reports a peer whose clock is ahead in the metrics and in status', async () => {
  assert.doesNotMatch((await daemons.run('alice', 'status')).stdout, /Clock/);
  await daemons.stop('bob');
  writeFileSync(
    at('ahead.mjs'),
    `const { systemClock } = await import('${import.meta.resolve('#src/core/clock.js')}');
    systemClock.now = () => new Date(Date.now() + 3_650_000);
    await import(${JSON.stringify(LAUNCHER)});`,
  );
  daemons.install('bob', at('ahead.mjs'));
  await daemons.start('bob');
  await until(async () => (await metric('clock_difference_seconds{peer="bob"}')) > 3_000, 'the difference');
  assert.match(
    (await daemons.run('alice', 'status')).stdout,
    /Clock: +bob is 3\d{3} s ahead of this machine/,
  );
  await daemons.stopAll();
});
