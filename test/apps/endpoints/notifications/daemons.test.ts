// Tests notifications with two daemons that post to a local webhook.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import type { Notification } from '#src/apps/endpoints/notifications/message.js';
import { Team } from '../../../support/approvals/team.js';
import { PAYEE } from '../../../support/corpus/ethereum.js';
import { reuseProcesses } from '../../../support/processes/reused-processes.js';
import { until } from '../../../support/until.js';

reuseProcesses();

type Post = Notification & { readonly text: string };
const TOKEN = 'Xq7zTOKENzq9';
const posts: Post[] = [];
let answer: number | 'never' = 200;
let hanging = 0;
let answerBody: string | undefined;
const server = createServer(async (request, response) => {
  const post = (await json(request)) as Post;
  assert.equal(request.url, `/hooks/${TOKEN}`);
  if (answer === 200) posts.push(post);
  if (answer === 'never') hanging += 1;
  else response.writeHead(answer).end(answerBody ?? request.url);
});
let team: Team;
let url: string;

const at = (file: string): string => join(team.daemons.cwd, file);
const settingsOf = (self: string): object =>
  JSON.parse(readFileSync(at(`state/${self}/settings.json`), 'utf8'));
const all = (party: string, event: string): Post[] =>
  posts.filter((post) => post.party === party && post.event === event);
const posted = (party: string, event: string, index = 0): Promise<Post> =>
  until(() => all(party, event)[index], `${party} posts ${event}`);

async function run(self: string, status: number, ...args: string[]): Promise<string> {
  const ended = await team.daemons.run(self, ...args);
  const output = ended.stdout + ended.stderr;
  assert.equal(ended.status, status, output);
  assert.doesNotMatch(output, /Xq7z|zq9/);
  return output;
}

async function configure(self: string, fields: object): Promise<void> {
  team.daemons.configure(self, { ...settingsOf(self), ...fields });
  await run(self, 0, 'reload');
}

async function decide(id: string, person: string, reason?: string): Promise<void> {
  const { hash } = await team.daemons.call('alice', 'approval-policy', {});
  const decision = reason ? 'rejected' : 'approved';
  const decided = {
    person,
    decision,
    until: Date.now() + 3_600_000,
    policy: hash!,
    ...(reason && { reason }),
  } as const;
  const approval = team.people.get(person)!.approve(id, decided, { origin: team.origins.alice });
  await team.daemons.call('alice', 'give-approval', { id, approval });
}

before(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/hooks/${TOKEN}`;
  team = await Team.start();
  writeFileSync(at('url'), `${url}\r\n`);
  writeFileSync(at('script'), '#!/bin/sh\ncat >> told\n', { mode: 0o700 });
  await configure('alice', { notify: [at('script')] });
  await configure('bob', { notify: [at('script')], notifyEvents: ['frozen'] });
});
after(async () => {
  server.closeAllConnections();
  server.close();
  await team.daemons.stopAll();
});

test('setup takes the URL from a file, and stores it only if the webhook works', async () => {
  assert.match(await run('alice', 2, 'notifications', 'setup', url), /is a secret/);
  for (const text of [`${url}\n${url}`, url.replace('http', 'ftp'), url.replace('//', '//ann:pw@'), '']) {
    writeFileSync(at('bad'), text);
    assert.match(await run('alice', 2, 'notifications', 'setup', 'bad'), /bad: the webhook/);
  }
  answer = 404;
  assert.match(await run('alice', 2, 'notifications', 'setup', 'url'), /status 404/);
  assert.match(await run('alice', 2, 'notifications', 'test'), /has no webhook/);
  answer = 200;
  for (const self of ['alice', 'bob']) await run(self, 0, 'notifications', 'setup', 'url');
  await run('alice', 0, 'notifications', 'test');
  assert.equal(all('alice', 'test').length, 2);
});

test('a test message counts as delivered only if the service confirms it', async () => {
  const settings = settingsOf('alice');
  [answer, answerBody] = [202, ''];
  const output = await run('alice', 0, 'notifications', 'setup', 'url', '--format=teams');
  assert.match(output, /Test message accepted/);
  assert.doesNotMatch(output, /delivered/);
  answer = 200;
  assert.equal(JSON.parse(await run('alice', 0, 'notifications', 'test', '--json')).outcome, 'accepted');
  assert.deepEqual(Object.keys(posts.at(-1)!), ['type', 'attachments']);
  await configure('alice', settings);
  answerBody = 'ok';
  assert.match(await run('alice', 0, 'notifications', 'test'), /Test message delivered/);
  answerBody = undefined;
});

test('init configures the webhook of a new party', async () => {
  mkdirSync(at('new'), { mode: 0o700 });
  await run('dave', 0, 'init', '--config=new/cluster.json', '--webhook-file=url');
  await run('dave', 0, 'notifications', 'test', '--config=new/cluster.json');
  assert.equal(all('dave', 'test').length, 1);
});

test('errors about the settings never contain the URL, and the URL file must be private', async () => {
  const settings = settingsOf('alice');
  for (const text of [
    ...[url, [url], { url }, { urlFile: url }].map((notifications) => JSON.stringify({ notifications })),
    ...[url, [url], { url }].map((notify) => JSON.stringify({ notify })),
    `{"notify": ["${url}", x]}`,
  ]) {
    writeFileSync(at('state/alice/settings.json'), text);
    assert.match(await run('alice', 2, 'reload'), /contains a URL|not valid JSON/);
  }
  team.daemons.configure('alice', settings);
  chmodSync(at('state/alice/webhook-alice.url'), 0o644);
  assert.match(await run('alice', 2, 'reload'), /webhook-alice.url/);
  chmodSync(at('state/alice/webhook-alice.url'), 0o600);
});

test('a waiting payment is posted with its key, approvers and link, and its rejection is posted once', async () => {
  const paid = team.pay(1_500_000n, PAYEE, '<!channel> see example.com');
  const { id = '' } = await posted('alice', 'waiting');
  for (const party of ['alice', 'bob'] as const) {
    const { keyName, approvers, link, text } = await posted(party, 'waiting');
    assert.deepEqual(
      [keyName, approvers, link],
      ['treasury', ['ann', 'ben'], `${team.origins[party]}/#/requests/${id}`],
    );
    assert.match(text, /1\.5 USDC.*treasury.*＜!channel＞ see example\[\.\]com.*ann, ben/s);
  }
  await decide(id, 'ann', 'wrong amount');
  assert.equal(await paid, 'REJECTED');
  for (const party of ['alice', 'bob'])
    assert.match(
      (await posted(party, 'rejected')).text,
      /USDC.*treasury.*By: `ann`\nReason: `wrong amount`/s,
    );
  await run('alice', 4, 'keys', 'delete', 'treasury');
  assert.equal((await posted('alice', 'denied')).operation, 'delete');
});

test('a restart repeats no notification, and a request that waits again after a suspension is posted again', async () => {
  const output = await run('alice', 0, 'sign', '--kind=text', '--message=hello', '--detach');
  const [id] = /[0-9a-f]{64}/.exec(output)!;
  await Promise.all(['alice', 'bob'].map((party) => posted(party, 'waiting', 1)));
  await team.daemons.status('bob');
  await team.daemons.stop('bob');
  await decide(id, 'ann');
  await run('alice', 0, 'approvals', 'suspend', 'ann');
  const again = await posted('alice', 'waiting', 2);
  assert.deepEqual([again.id, again.approvers?.[0]], [id, 'ben']);
  await team.daemons.startAll();
  for (const party of ['alice', 'bob'])
    assert.match((await posted(party, 'suspended')).text, /Approver: `ann`\nBy: `the operator of alice`/);
  await team.daemons.waiting('bob');
  await run('alice', 0, 'sign', '--kind=text', '--message=later', '--detach');
  assert.notEqual((await posted('bob', 'waiting', 2)).id, id);
  await posted('alice', 'waiting', 3);
});

test('a hanging or failing webhook delays neither a freeze nor a shutdown, is reported, and gets the message later', async () => {
  answer = 'never';
  await run('alice', 0, 'keys', 'freeze', 'treasury');
  await until(() => hanging === 2, 'both parties post the freeze');
  const { status, stdout, stderr } = await team.daemons.stop('alice');
  assert.equal(status, 0);
  assert.doesNotMatch(stdout + stderr, /Xq7z|zq9|no answer in time/);
  answer = 500;
  server.closeAllConnections();
  await team.daemons.startAll();
  await until(
    async () => (await team.daemons.status('alice')).notifications?.problem?.includes('500'),
    'the post has failed',
  );
  assert.match(await run('alice', 0, 'status'), /Webhook: .*status 500/);
  answer = 200;
  for (const party of ['alice', 'bob']) {
    await run(party, 0, 'reload');
    assert.match((await posted(party, 'frozen')).text, /treasury.*the operator of alice/s);
  }
});

test("every party posts an operator's unfreeze, and a policy file that was replaced while no daemon ran", async () => {
  await run('alice', 0, 'keys', 'unfreeze', 'treasury');
  for (const party of ['alice', 'bob'])
    assert.match((await posted(party, 'unfrozen')).text, /treasury`\nBy: `the operator of alice`\nhttp/);
  await team.daemons.stop('bob');
  const file = at('state/bob/approvals.json');
  writeFileSync(file, JSON.stringify(JSON.parse(readFileSync(file, 'utf8')), undefined, 3));
  await team.daemons.startAll();
  const { hash } = await team.daemons.call('bob', 'approval-policy', {});
  assert.equal((await posted('bob', 'policy-installed')).policy, hash);
});

test('a failed backup is posted', async () => {
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(at('safe.pem'), publicKey.export({ type: 'spki', format: 'pem' }));
  await configure('bob', { backup: { to: at('safe.pem'), folder: at('gone') } });
  assert.match((await posted('bob', 'backup-failed')).reason!, /gone/);
});

test('the script gets the notification fields, and only the events that are configured for it', () => {
  const told = (self: string) =>
    readFileSync(at(`state/${self}/told`), 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
  assert.deepEqual(new Set(told('alice').map(({ event }) => event)), new Set(['waiting']));
  const post = all('alice', 'waiting')[1]!;
  const input = told('alice').find(({ id }) => id === post.id);
  assert.deepEqual([input.text, input.keyName, input.link], [post.text, 'treasury', post.link]);
  assert.deepEqual([input.messages[0].message, input.chatText], [btoa('hello'), undefined]);
  assert.deepEqual(
    told('bob').map(({ event }) => event),
    ['frozen'],
  );
});

test('nothing was posted twice, and the URL appears only in its own file', async () => {
  for (const { stdout, stderr } of await team.daemons.stopAll())
    assert.ok(!(stdout + stderr).includes(TOKEN));
  for (const party of ['alice', 'bob'])
    for (const event of ['rejected', 'suspended', 'frozen']) assert.equal(all(party, event).length, 1, event);
  assert.equal(all('alice', 'denied').length, 1);
  const files = readdirSync(at('state/alice'), { recursive: true }).map((name) => at(`state/alice/${name}`));
  assert.deepEqual(
    files.filter((file) => statSync(file).isFile() && readFileSync(file).includes(TOKEN)),
    [at('state/alice/webhook-alice.url')],
  );
});
