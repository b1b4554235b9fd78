// ethers, viem and cast pay on anvil with random timeouts and retries, while the approver is slow and the
// daemon is killed.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { toBeHex } from 'ethers';
import type { Address } from 'viem';
import { freePort } from '../../signer/network/node.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { type Anvil, startAnvil } from '../../support/programs/anvil.js';
import { foundryProgram } from '../../support/programs/installed.js';
import type { Attempt, Job } from '../../support/programs/payer.js';
import { TORTURE } from '../../support/torture.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob'];
const PAYMENTS = Number(process.env.PAYMENTS ?? 200);
const skip = !TORTURE && !process.env.PAYMENTS && 'only in the long form, or with PAYMENTS=9';
const SEED = process.env.SEED ?? '1';
const ACCOUNTS = Math.min(PAYMENTS, 20);
/** Alice is killed once in every this many approvals. */
const KILL_EVERY = 60;

/**
 * Returns a pseudo-random number from `least` up to but excluding `most`, determined by the seed and `name`.
 */
const draw = (name: string, least: number, most: number): number =>
  least + (createHash('sha256').update(`${SEED} ${name}`).digest().readUInt32BE() % (most - least));

const makeFolder = clusterFolders();
let anvil: Anvil;
let port: number;
let daemons: DaemonProcesses;
let client: { readonly secretAccessKey: string };

before(async () => {
  if (skip) return;
  [anvil, port] = await Promise.all([startAnvil(), freePort()]);
  const { cwd } = await makeFolder('timeouts', PARTIES, { multiplication: 'ot' });
  const atAlice = {
    api: { address: `127.0.0.1:${port}` },
    nodes: [{ chain: anvil.chainId, url: anvil.url }],
  };
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    ...(self === 'alice' && atAlice),
  }));
  await daemons.startAll();
  await Promise.all([
    daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] }),
    daemons.approve(['bob']),
  ]);
  await daemons.atRest();
  client = await daemons.call('alice', 'add-client', {
    name: 'tools',
    keys: ['treasury'],
    may: ['sign'],
  });
});
after(() => anvil?.stop());

const payeeOf = (n: number) => toBeHex(0x10000 + n, 20) as Address;

/** Funds the accounts, and returns the payment jobs of each account. */
async function plan(): Promise<Job[][]> {
  const accounts: Job[][] = [];
  for (let [n, paid] = [0, 0]; paid < PAYMENTS; n += 1) {
    const path = `0/${n % ACCOUNTS}`;
    const from = (await daemons.call('alice', 'public-key', { key: 'treasury', path })).ethereum as Address;
    await anvil.fund(from);
    const tool = (['ethers', 'viem', 'cast'] as const)[n % 3]!;
    // As the manual says, a rerun of cast must pass its nonce, and so must an application that times out
    // within seconds.
    const setsNonce = tool === 'cast' || n % 4 === 3;
    const count = Math.min(tool === 'ethers' && !setsNonce ? draw(`batch ${n}`, 1, 3) : 1, PAYMENTS - paid);
    const job: Job = {
      tool,
      url: `https://tools:${client.secretAccessKey}@localhost:${port}/v1/ethereum/${anvil.chainId}?path=${path}`,
      from,
      payees: Array.from({ length: count }, () => payeeOf(paid++)),
      timeoutMillis: draw(`timeout ${n}`, setsNonce ? 2_000 : 10_000, 12_000),
      pauseMillis: draw(`pause ${n}`, 200, 10_000),
      setsNonce,
    };
    accounts[n % ACCOUNTS] = [...(accounts[n % ACCOUNTS] ?? []), job];
  }
  return accounts;
}

/**
 * Bob approves each request after a random time, until `signal` is aborted. Returns how often alice was
 * killed.
 */
async function approveSlowly(signal: AbortSignal): Promise<number> {
  const due = new Map<string, number>();
  let [approved, kills] = [0, 0];
  for (; !signal.aborted; await sleep(250))
    for (const { id, waitingFor } of await daemons.requests('bob')) {
      if (!due.has(id)) due.set(id, Date.now() + draw(`approval ${due.size}`, 0, 20_000));
      if (due.get(id)! > Date.now() || !waitingFor.includes('bob')) continue;
      // The request may have ended meanwhile.
      if ((await daemons.call('bob', 'approve', { id }).catch(() => undefined)) === undefined) continue;
      if (++approved % KILL_EVERY !== 5) continue;
      await daemons.kill('alice');
      await daemons.start('alice');
      kills += 1;
    }
  return kills;
}

test(`${PAYMENTS} payments with random timeouts and retries are each made once`, { skip }, async (t) => {
  const { cwd } = daemons;
  const accounts = await plan();
  const ca = join(cwd, 'certs/rootCA.pem');
  const env = { HOME: cwd, SSL_CERT_FILE: ca, NODE_EXTRA_CA_CERTS: ca, CAST: foundryProgram('cast') };
  const payer = fileURLToPath(new URL('../../support/programs/payer.js', import.meta.url));
  const ending = new AbortController();
  const paying = promisify(execFile)(process.execPath, [payer, JSON.stringify(accounts)], {
    env,
    timeout: 300_000 + 5_000 * PAYMENTS,
    maxBuffer: 2 ** 26,
  }).finally(() => ending.abort());
  const [{ stdout }, kills] = await Promise.all([paying, approveSlowly(ending.signal)]);
  // Extra requests that reruns have created must end on their own, without an approval.
  await until(async () => (await daemons.requests('bob')).length === 0, 'no request waits');

  const attempts: Attempt[] = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const numberOf = async (method: string, address: string) =>
    Number(await anvil.call(method, address, 'latest'));
  for (let n = 0; n < PAYMENTS; n += 1) {
    const to = payeeOf(n);
    const own = attempts.filter((each) => each.to === to);
    assert.equal(await numberOf('eth_getBalance', to), 1, JSON.stringify(own, null, 1));
    const { hash } = own.at(-1)!;
    if (hash !== undefined)
      assert.equal((await anvil.call<{ to: string }>('eth_getTransactionReceipt', hash)).to, to);
  }
  for (const jobs of accounts)
    assert.equal(
      await numberOf('eth_getTransactionCount', jobs[0]!.from),
      jobs.flatMap(({ payees }) => payees).length,
    );
  const counts = new Map<string, number>();
  for (const { tool, outcome } of attempts)
    counts.set(`${tool} ${outcome}`, (counts.get(`${tool} ${outcome}`) ?? 0) + 1);
  assert.ok(kills > 0 && attempts.length > PAYMENTS);
  t.diagnostic(
    `${kills} kills; attempts: ${[...counts]
      .sort()
      .map((each) => each.join(' '))
      .join(', ')}`,
  );
});
