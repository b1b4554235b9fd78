// Plays a month's payroll with real daemons, commands and consoles on anvil, under the manual's rules and one
// automatic rule. Whatever goes wrong, one rejection and three approvals must be enough, and each salary must
// be paid once. SHOW_TEXTS=1 prints the commands' output.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { type Address, erc20Abi, parseGwei, parseUnits, toHex } from 'viem';
import type { ConsoleState, ShownRequest } from '#src/apps/endpoints/console/state.js';
import type { Payment } from '#src/signer/public-types/payment.js';
import type { Challenge } from '#src/signer/service/approvers/challenge.js';
import { AUDIT_FILE } from '#src/signer/storage/audit/log.js';
import { freePort, HOST } from '../signer/network/node.js';
import { Authenticator, PEOPLE } from '../support/approvals/approvals.js';
import { callConsole, signIn } from '../support/approvals/console-calls.js';
import { applySection, DEFAULTS, type Draft, RULES, STEPS } from '../support/approvals/manual-rules.js';
import { standIn } from '../support/chain/artifacts.js';
import { Chain, call, newAddress } from '../support/chain/chain.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { shiftDate } from '../support/released/then.js';
import { until } from '../support/until.js';

reuseProcesses();
// A reused process follows a later shift of the date only if it has started with one.
shiftDate(0);

const DAY_SECONDS = 86_400;
const USDC = '0xA0b86991c6218b36c1d19D4a2e9Eb0cE3606eB48';
const PARTIES = ['alice', 'bob', 'charlie'];
const APPROVERS = { ...PEOPLE, dora: new Authenticator() };
type Person = keyof typeof APPROVERS;

const AUTOMATIC = {
  name: 'expenses',
  operation: 'sign',
  key: 'treasury',
  to: '@staff',
  kind: 'ethereum',
  chain: 1,
  asset: 'USDC',
  function: 'transfer',
  amount: '500',
  perDay: '5000',
  fee: '0.01',
  feesPerDay: '0.1',
  approvals: 0,
};

/** The automatic rule would allow every sixth salary alone. Their sum needs the rule `large invoices`. */
const SALARIES = Array.from({ length: 30 }, (_, at) => ({
  id: `salary-${at + 1}`,
  name: `Employee ${at + 1}`,
  address: newAddress(),
  amount: at % 6 === 0 ? `${400 + at}.5` : `${2500 + 10 * at}`,
}));
const WITH_TYPO = SALARIES.with(7, { ...SALARIES[7]!, amount: `${SALARIES[7]!.amount}0` });
const PAY_FILE = ['pay', '--file', 'payroll.csv'];

const chain = await Chain.start(1);
after(() => chain.node.stop());
const usdc = await chain.place(standIn('Usdc'), USDC);
const { cwd } = await clusterFolders()('month', PARTIES, {
  multiplication: 'ot',
  policy: { threshold: 2, of: PARTIES },
});
const origins: Record<string, string> = {};
for (const party of PARTIES) origins[party] = `http://localhost:${await freePort()}`;
// These are the settings that `init`, `approvals setup` and `nodes add` write.
const daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
  approval: 'policy',
  console: { address: `${HOST}:${new URL(origins[self]!).port}`, signIn: true },
  audit: { facts: true },
  nodes: [{ chain: 1, url: chain.node.url }],
}));
let treasury: Address;

function policyText(): string {
  const people = Object.entries(APPROVERS).map(([name, { passkey }]) => [name, { passkeys: [passkey] }]);
  const draft: Draft = {
    version: 1,
    previous: null,
    rpId: 'localhost',
    consoles: origins,
    people: Object.fromEntries(people),
    lists: {},
    rules: [],
  };
  const tightening = STEPS.slice(0, STEPS.indexOf(`${RULES}: Tests`) + 1);
  for (const section of [DEFAULTS, ...tightening]) applySection(draft, section);
  draft.lists.staff = SALARIES.map(({ name, address }) => ({ name, address }));
  draft.lists.payees!.push(...draft.lists.staff);
  draft.rules.push(AUTOMATIC);
  return JSON.stringify(draft);
}

function savePayroll(salaries: typeof SALARIES): void {
  const rows = salaries.map(({ id, name, amount }) => `${id},${name},${amount},USDC\n`);
  writeFileSync(join(cwd, 'payroll.csv'), `id,to,amount,asset\n${rows.join('')}`);
}

/** Runs a command, checks its exit status, and returns all that it has printed. */
async function run(party: string, args: readonly string[], expected = 0): Promise<string> {
  const { status, stdout, stderr } = await daemons.run(party, ...args);
  if (process.env.SHOW_TEXTS) console.log(`${party}$ ecdsa-mpc ${args.join(' ')}\n${stdout}${stderr}`);
  assert.equal(status, expected, stdout + stderr);
  return stdout + stderr;
}

const sessions = new Map<string, string>();

async function ask<Answer>(person: Person, party: string, path: string, params?: object): Promise<Answer> {
  // A session ends with its daemon's process.
  const key = `${person} ${daemons.at(party).child.pid}`;
  if (!sessions.has(key)) sessions.set(key, await signIn(origins[party]!, person, APPROVERS[person]));
  const response = await callConsole(origins[party]!, path, sessions.get(key), params);
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text);
}

const stateAt = async (person: Person, party: string): Promise<ConsoleState> =>
  (await ask<{ state: ConsoleState }>(person, party, '/state')).state;

async function waitingFor(person: Person, party: string, operation = 'sign'): Promise<ShownRequest[]> {
  const { requests, forMe } = await stateAt(person, party);
  return requests.filter((request) => request.operation === operation && forMe.includes(request.id));
}

/** The passkey touches for decisions on payments. Signing in does not count. */
const touches: string[] = [];

/** Decides on every request for `operation` that the console puts before `person`, once there is one. */
async function decide(
  person: Person,
  party: string,
  operation: string,
  verdict: Pick<Challenge, 'decision' | 'reason'> = { decision: 'approved' },
): Promise<void> {
  const waiting = () => waitingFor(person, party, operation);
  await until(async () => (await waiting()).length > 0, `${party} asks ${person} about "${operation}"`);
  for (const { id, payments } of await waiting()) {
    const { challenge, rpId, ...decided } = await ask<Challenge>(person, party, '/challenge', {
      id,
      ...verdict,
    });
    const proof = APPROVERS[person].sign(challenge, { origin: origins[party]!, rpId });
    await ask(person, party, '/give-approval', { id, approval: { person, ...decided, ...proof } });
    if (operation === 'sign') touches.push(`${person} ${verdict.decision} ${payments?.count} payments`);
  }
}

async function approveByThree(operation: string): Promise<void> {
  await decide('ann', 'alice', operation);
  await decide('bea', 'bob', operation);
  await decide('cleo', 'charlie', operation);
}

async function assertNobodyIsAsked(parties = PARTIES): Promise<void> {
  for (const party of parties)
    for (const person of Object.keys(APPROVERS) as Person[])
      await until(
        async () => (await waitingFor(person, party)).length === 0,
        `${party} asks ${person} nothing`,
      );
}

async function untilAllSalaries(what: string, holds: (payment: Payment) => boolean): Promise<void> {
  await until(
    async () =>
      (await daemons.call('alice', 'payments', {})).payments.filter(holds).length === SALARIES.length,
    `all salaries ${what}`,
  );
}

/** Sets the base fee of the block after the mined one too, because anvil lowers it after an empty block. */
async function mineAt(gwei: string): Promise<void> {
  const setBaseFee = () => chain.node.call('anvil_setNextBlockBaseFeePerGas', toHex(parseGwei(gwei)));
  await setBaseFee();
  await chain.node.call('evm_mine');
  await setBaseFee();
}

const sentCount = (): Promise<number> =>
  chain.client.getTransactionCount({ address: treasury, blockTag: 'pending' });

let isOnCourse = true;

/** A test that continues the one before it. After a failure it is skipped, since it would only time out. */
function step(title: string, play: () => Promise<void>): void {
  test(title, async (context) => {
    if (!isOnCourse) return context.skip('an earlier step has failed');
    isOnCourse = false;
    await play();
    isOnCourse = true;
  });
}

before(async () => {
  await daemons.startAll();
  for (const party of PARTIES) await daemons.call(party, 'install-approvals', { text: policyText() });
  await Promise.all([
    run('alice', ['keygen', '--name', 'treasury', '--curve', 'secp256k1', '--kinds', 'text,ethereum']),
    approveByThree('keygen'),
  ]);
  treasury = (await daemons.call('alice', 'public-key', { key: 'treasury' })).ethereum as Address;
  // The funds cover several payrolls, so that a lack of them cannot hide a second payment.
  await chain.send(call(usdc, 'mint', [treasury, parseUnits('500000', 6)]));
  await chain.node.fund(treasury);
  await chain.node.call('evm_setAutomine', false);
  await mineAt('1');
});

step('one rejection fails the whole payroll, with the salaries that would need nobody alone', async () => {
  const { id, name, amount } = SALARIES[0]!;
  assert.match(
    await run('alice', ['pay', amount, 'USDC', '--to', name, '--id', id, '--dry-run']),
    /allowed without approvers/,
  );
  savePayroll(WITH_TYPO);
  const [printed] = await Promise.all([
    run('alice', PAY_FILE, 4),
    decide('cleo', 'charlie', 'sign', { decision: 'rejected', reason: 'salary-8 has a zero too many' }),
  ]);
  assert.match(printed, /30 payments, for which approvers get 1 request/);
  assert.match(printed, /30 payments: 30 failed/);
});

step('the rejected file pays nothing and asks nobody when it is run again, at any party', async () => {
  for (const party of PARTIES) assert.match(await run(party, PAY_FILE, 4), /30 payments: 30 failed/);
  await assertNobodyIsAsked();
  assert.equal(await sentCount(), 0);
});

step('the corrected file is one request, which shows the earlier rejection', async () => {
  savePayroll(SALARIES);
  assert.match(
    await run('alice', [...PAY_FILE, '--retry', '--detach']),
    /30 payments, for which approvers get 1 request/,
  );
  const request = await until(async () => (await waitingFor('ann', 'alice'))[0], 'ann is asked');
  await decide('ann', 'alice', 'sign');
  assert.deepEqual(
    request.earlierRejections?.map(({ reason }) => reason),
    ['salary-8 has a zero too many'],
  );
});

step('an approval outlasts a new supplier, and a rise of the base fee from 1 to 8 gwei', async () => {
  await Promise.all([
    run('alice', ['approvals', 'add-payee', newAddress(), 'Example Hosting', '--list', 'payees']),
    approveByThree('approvals'),
  ]);
  for (const party of PARTIES)
    await until(
      async () => (await daemons.call(party, 'approval-policy', {})).text?.includes('Example Hosting'),
      `${party} lists the supplier`,
    );
  await mineAt('8');
  await decide('bea', 'bob', 'sign');
  assert.deepEqual(await waitingFor('ann', 'alice'), []);
  assert.equal(await sentCount(), 0);
});

step('the approved payroll waits a day for its signer, and is paid when that returns', async () => {
  const [request] = await waitingFor('cleo', 'alice');
  const signer = request!.quorum!.find((party) => party !== 'alice')!;
  const others = PARTIES.filter((party) => party !== signer);
  const assertWaitsForSigner = async (): Promise<void> => {
    await untilAllSalaries(`wait for ${signer}`, ({ cause }) => cause === 'signer');
    assert.match(await run('alice', ['payments', 'salary-1']), new RegExp(`waits for ${signer}`));
    for (const party of others)
      await until(
        async () =>
          (await stateAt('cleo', party)).requests.some(
            ({ id, awaySigners }) => id === request!.id && awaySigners.includes(signer),
          ),
        `the console of ${party} names ${signer}`,
      );
    await assertNobodyIsAsked(others);
    assert.equal(await sentCount(), 0);
  };
  for (const party of others)
    await until(
      () =>
        daemons
          .records(party)
          .some(
            (record) => record.event === 'approval' && record.id === request!.id && record.person === 'bea',
          ),
      `the approval of bea reaches ${party}`,
    );
  await daemons.kill(signer);
  await decide('cleo', others.at(-1)!, 'sign');
  await assertWaitsForSigner();

  // A shift of the date reaches neither a running process nor its timers, so the others restart overnight.
  await daemons.stopAll();
  shiftDate(1000 * DAY_SECONDS);
  await chain.node.call('evm_increaseTime', DAY_SECONDS);
  await mineAt('8');
  await Promise.all(others.map((party) => daemons.start(party)));
  await daemons.linked();
  await assertWaitsForSigner();

  await daemons.startAll();
  await until(async () => (await sentCount()) >= SALARIES.length, 'all salaries are sent', 120);
  await mineAt('8');
  await untilAllSalaries('are paid', ({ state }) => state === 'paid');
});

step('the paid file can be run again, at any party', async () => {
  for (const party of PARTIES)
    assert.match(await run(party, [...PAY_FILE, '--retry']), /30 payments: 30 paid/);
  assert.match(await run('alice', PAY_FILE), /30 payments: 30 paid/);
});

step('the payroll has taken four passkey touches, and the chain shows each salary once', async () => {
  await daemons.atRest();
  await assertNobodyIsAsked();
  assert.deepEqual(touches, [
    'cleo rejected 30 payments',
    'ann approved 30 payments',
    'bea approved 30 payments',
    'cleo approved 30 payments',
  ]);
  await mineAt('8');
  const transfers = await chain.client.getContractEvents({
    address: usdc.address,
    abi: erc20Abi,
    eventName: 'Transfer',
    args: { from: treasury },
    fromBlock: 0n,
  });
  assert.deepEqual(
    transfers.map(({ args }) => `${args.to} ${args.value}`).sort(),
    SALARIES.map(({ address, amount }) => `${address} ${parseUnits(amount, 6)}`).sort(),
  );
  assert.equal(await sentCount(), SALARIES.length);
  const { baseFeePerGas } = await chain.client.getBlock({ blockHash: transfers[0]!.blockHash });
  assert.equal(baseFeePerGas, parseGwei('8'));
});

step('the audit logs of the month verify', async () => {
  await daemons.stopAll();
  const logs = PARTIES.map((party) => join(daemons.stateOf(party), AUDIT_FILE));
  assert.match(await run('alice', ['audit', 'verify', ...logs]), /The logs are valid and consistent/);
});
