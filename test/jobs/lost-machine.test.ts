/**
 * Runs the commands of "Replace a lost machine" in docs/operate/recovery.md, with a folder for each machine.
 * The lost machine was also the CA's, and had issued a suspension and a freeze, and made a payment.
 */
import '../support/shortcuts.js';
import '../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { runCommand } from '#src/apps/endpoints/control/client.js';
import type { CommandName, CommandParams } from '#src/signer/api/schemas.js';
import { CONTROL_SOCKET } from '#src/signer/config/settings.js';
import { freePort, HOST } from '../signer/network/node.js';
import { PAYEE, PEOPLE, policyFile } from '../support/approvals/approvals.js';
import { signedFreeze } from '../support/approvals/freezes.js';
import { WEB_DOMAIN, writeWebCertificate } from '../support/network/web-certificate.js';
import { command, type Running, startCommand, unfolded } from '../support/processes/command.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { startAnvil } from '../support/programs/anvil.js';
import { assertShows } from '../support/programs/guide.js';
import { REPOSITORY } from '../support/repository.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';
import { until } from '../support/until.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
const { folder: root, remove } = temporaryFolder();
const daemons = new Map<string, Running>();
after(async () => {
  for (const party of daemons.keys()) await kill(party);
  remove();
});

const addresses: string[] = [];
const consoles: Record<string, string> = {};
for (const party of PARTIES) {
  addresses.push(`${party}=${HOST}:${await freePort()}`);
  consoles[party] = `https://${party}.${WEB_DOMAIN}:${await freePort()}`;
}

const ETHER = { chain: 1, asset: 'ETH' };
const POLICY = JSON.stringify({
  ...policyFile(),
  tokens: [],
  rpId: WEB_DOMAIN,
  consoles,
  rules: [
    { name: 'small', operation: 'sign', ...ETHER, to: '@payees', perDay: '1', fee: '0.01', approvals: 0 },
    { name: 'texts', operation: 'sign', kind: 'text', approvals: 0 },
    { name: 'keys', operation: 'keygen', approvals: 0 },
    ...['reshare', 'approvals'].map((operation) => ({ name: operation, operation, approvals: 2 })),
  ],
  budgets: [{ name: 'ether', assets: [ETHER], perDay: '0.5' }],
});

const at = (path: string): string => join(root, path);
const copy = (from: string, to: string): void => cpSync(at(from), at(to), { recursive: true });
const call = <N extends CommandName>(party: string, name: N, params: CommandParams<N>) =>
  runCommand({ socket: at(`${party}/state/${party}/${CONTROL_SOCKET}`) }, name, params);

/** Runs a command, answers its question with yes, and returns all that it prints. */
async function type(machine: string, line: string, status = 0): Promise<string> {
  const args = line.replace(/^ecdsa-mpc /, '').split(' ');
  const ended = await command(args, { cwd: at(machine), input: 'yes\n' });
  const text = ended.stdout + unfolded(ended);
  assert.equal(ended.status, status, `${line}\n${text}`);
  return text;
}

async function serve(party: string): Promise<void> {
  const args = ['serve', '--passphrase-file', 'passphrase'];
  daemons.set(party, startCommand(args, { cwd: at(party), storedPrimes: true }));
  await daemons.get(party)!.prints(/Serving/);
}

async function kill(party: string): Promise<void> {
  daemons.get(party)!.child.kill('SIGKILL');
  await daemons.get(party)!.ended;
}

async function linked(): Promise<void> {
  for (const party of PARTIES)
    await until(
      async () => (await call(party, 'status', {})).links.every(({ up }) => up),
      `${party}'s peers`,
    );
}

/** Prepares an empty machine, and runs the page's `init` there. */
function init(party: string, line: string): Promise<string> {
  copy(`safe/${party}.pub.pem`, `${party}/recovery-${party}.pub.pem`);
  writeWebCertificate(at(party), `${party}.${WEB_DOMAIN}`);
  const own = line.replace(/alice(?!=)/g, party).replace(/https:\S+/, consoles[party]!);
  return type(party, `${own} --console-listen ${HOST}:${new URL(consoles[party]!).port}`);
}

/** Has ann and bea approve the next request, at the consoles of bob and charlie. */
async function approve(): Promise<void> {
  const { id } = await until(async () => (await call('bob', 'requests', {})).requests[0], 'the request');
  for (const [party, person] of [
    ['bob', 'ann'],
    ['charlie', 'bea'],
  ] as const) {
    await until(() => call(party, 'explain', { id }).catch(() => undefined), `the request at ${party}`);
    const { hash } = await call(party, 'approval-policy', {});
    const decided = { person, decision: 'approved', until: Date.now() + 3_600_000, policy: hash! } as const;
    const approval = PEOPLE[person].approve(id, decided, { origin: consoles[party]!, rpId: WEB_DOMAIN });
    await call(party, 'give-approval', { id, approval });
  }
}

test('a new machine gets shares, rules, prohibitions, totals and payment ids without a backup', async (context) => {
  const page = readFileSync(join(REPOSITORY, 'docs/operate/recovery.md'), 'utf8').split('\n## ')[1]!;
  const commands = /```sh\n(.*?)\n```/s
    .exec(page)![1]!
    .replace(/\\\n +| +#.*/g, '')
    .split('\n');
  assert.equal(commands.length, 8);
  const [initLine = '', sign = '', atBob = '', atCharlie = '', atAlice = '', ...rest] = commands;
  const [setup = '', nodes = '', reshare = ''] = rest;
  const anvil = await startAnvil(1);
  context.after(anvil.stop);
  const addNode = nodes.replace('https://node.example.com', anvil.url);
  const pay = (amount: string, id: string): string =>
    `pay ${amount} ETH --to ${PAYEE} --id ${id} --timeout 2m`;

  mkdirSync(at('safe'));
  for (const party of PARTIES) {
    await type('safe', `backup keygen --type p256 --out ${party}`);
    rmSync(at(`safe/${party}.key.pem`));
  }
  for (const party of PARTIES) await init(party, `${initLine} --parties ${addresses}`);
  for (const party of PARTIES.slice(1)) copy(`${party}/certs/${party}.csr`, `alice/certs/${party}.csr`);
  await type('alice', 'certs ca');
  await type('alice', `certs sign ${PARTIES.map((party) => `certs/${party}.csr`).join(' ')}`);
  copy('alice/certs/rootCA-key.pem', 'safe/rootCA-key.pem');
  for (const party of PARTIES) {
    if (party !== 'alice') copy(`alice/${party}.bundle`, `${party}/${party}.bundle`);
    await type(party, `certs install ${party}.bundle`);
    writeFileSync(at(`${party}/state/${party}/approvals.json`), POLICY, { mode: 0o600 });
    await type(party, addNode);
  }
  await Promise.all(PARTIES.map(serve));
  await linked();
  await type('alice', 'keygen --name treasury --curve secp256k1 --kinds text,ethereum');
  await type('alice', 'keygen --name reserve --curve Ed25519 --kinds text');
  await anvil.fund(/0x\w{40}/.exec(await type('alice', 'balances'))![0]);
  await type('alice', pay('0.3', 'invoice-1'));
  await type('alice', 'approvals suspend cleo');
  const { keyId: key } = JSON.parse((await type('alice', 'keys freeze reserve --json')).split('\n')[0]!);
  const { hash: policy = '' } = await call('bob', 'approval-policy', {});
  const freeze = signedFreeze('bea', { key, policy }, consoles.bob!, WEB_DOMAIN);
  await call('bob', 'give-freeze', { freeze });
  await kill('alice');
  renameSync(at('alice'), at('lost'));

  copy('bob/cluster.json', 'alice/cluster.json');
  const steps = await init('alice', initLine);
  assert.match(steps, /reshare --all --lost alice +at another party/);
  assert.doesNotMatch(steps, /certs ca/);
  copy('safe/rootCA-key.pem', 'alice/certs/rootCA-key.pem');
  copy('bob/certs/rootCA.pem', 'alice/certs/rootCA.pem');
  const hash = /Cluster: +SHA-256 (\w{64})/.exec(await type('alice', sign))![1]!;
  for (const [party, line] of Object.entries({ bob: atBob, charlie: atCharlie, alice: atAlice })) {
    if (party !== 'alice') copy(`alice/${party}.bundle`, `${party}/${party}.bundle`);
    await type(party, line.replace('HASH', hash));
  }
  await serve('alice');
  await linked();
  await until(async () => (await call('alice', 'status', {})).staleShares?.length === 2, 'the epochs');
  assertShows(
    await type('alice', 'status'),
    `Approval: policy
    Policy: no approval policy; … \`ecdsa-mpc approvals setup
    No share: alice has no share of 2 keys (reserve, treasury): run \`ecdsa-mpc reshare --all --lost alice\` at another holder`,
  );
  assert.match(await type('alice', 'keygen --name early', 4), /alice has no approval policy/);

  assert.match(await type('alice', setup), new RegExp(policy));
  await type('alice', addNode);
  const [reshared] = await Promise.all([type('bob', reshare), approve()]);
  assertShows(reshared, '1/2 ✓ …\n2/2 ✓ …\n[bob] ✓ 2 keys reshared');

  for (const party of PARTIES)
    await until(async () => {
      const { staleShares, recovery, limitProblems, paymentIdProblems } = await call(party, 'status', {});
      return !(staleShares ?? recovery ?? limitProblems ?? paymentIdProblems);
    }, `a status without problems at ${party}`);
  assertShows(
    await type('alice', 'approvals show'),
    `hash ${policy}
    suspended: cleo
    limit "small", 1 ETH per day: 0.3 ETH used
    budget "ether", 0.5 ETH per day: 0.3 ETH used`,
  );
  const { frozen } = (await call('alice', 'keys', {})).keys.find(({ name }) => name === 'reserve')!;
  assert.deepEqual([frozen?.operators, frozen?.people.map(({ person }) => person)], [['alice'], ['bea']]);
  assert.match(await type('alice', pay('0.3', 'invoice-1')), /it is not paid twice/);
  assert.match(await type('alice', pay('0.3', 'invoice-2'), 4), /budget "ether"/);
  await type('alice', pay('0.2', 'invoice-3'));
  assert.equal(BigInt(await anvil.call<string>('eth_getBalance', PAYEE, 'latest')), 5n * 10n ** 17n);

  // Even with the new machine's TLS key, the old shares sign with nobody.
  await kill('alice');
  rmSync(at('alice/state'), { recursive: true });
  renameSync(at('lost/state'), at('alice/state'));
  copy('lost/passphrase', 'alice/passphrase');
  await serve('alice');
  await linked();
  const signing = 'sign --key treasury --kind text --message hello --quorum alice,bob';
  assert.match(await type('bob', signing, 4), /no sharing is held by every party/);
});
