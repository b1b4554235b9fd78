/**
 * The treasury that all Ethereum jobs share: two daemons, one key that signs no raw digests, a chain, and an
 * approval policy. Each job adds its contracts and rules to that policy. Requests start at alice, and the
 * approver bea reads and approves them at bob's console.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import * as ethers from 'ethers';
import * as viem from 'viem';
import { connect, type Key } from '#src/apps/sdk/connect.js';
import { KeySigner } from '#src/apps/sdk/ethers.js';
import { accountOf } from '#src/apps/sdk/viem.js';
import type { MessageTypeName } from '#src/policy/content/content.js';
import { freePort, HOST } from '../signer/network/node.js';
import { policyFile } from '../support/approvals/approvals.js';
import { decideAtProcess } from '../support/approvals/people.js';
import { artifactFile, type PublishedName, published, standIn } from '../support/chain/artifacts.js';
import { Chain, type Contract, call, newAddress, type Transaction } from '../support/chain/chain.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';

reuseProcesses();

export const CHAIN = 31337;
const PARTIES = ['alice', 'bob'];
const KINDS = [
  'ethereum',
  'ethereum-message',
  'ethereum-typed-data',
  'ethereum-authorization',
] as MessageTypeName[];

/**
 * Three recipients that are named in the approval policy's allowlists, and one (`THIEF`) that is in none of
 * them.
 */
export const [ACME, DORA, EMIL, THIEF] = [newAddress(), newAddress(), newAddress(), newAddress()];
export const FAR_AHEAD = 4_102_444_800n;
export const ether = viem.parseEther;
export const dollars = (amount: string): bigint => viem.parseUnits(amount, 6);

export let chain: Chain;
export let daemons: DaemonProcesses;
export let key: Key;
/** The key as a viem account and as an ethers signer, and the key's address. */
export let account: viem.LocalAccount;
export let signer: KeySigner;
export let own: viem.Address;
export let usdc: Contract;
export let weth: Contract;
/**
 * The URL of the JSON-RPC endpoint, including a client's secret, and the CA file that its clients must trust.
 */
export let endpoint: { readonly url: string; readonly ca: string };

interface Additions {
  readonly rules?: readonly object[];
  readonly tokens?: readonly object[];
  readonly chains?: readonly object[];
  readonly contracts?: readonly object[];
}

let policy = {
  ...policyFile(),
  lists: {
    suppliers: [{ address: ACME, name: 'Acme Ltd' }],
    staff: [
      { address: DORA, name: 'Dora' },
      { address: EMIL, name: 'Emil' },
    ],
  },
  tokens: [] as object[],
  chains: [] as object[],
  contracts: [] as object[],
  rules: [{ name: 'keys', operation: 'keygen', approvals: 0 }] as object[],
};

/**
 * Adds rules, tokens, chains and contracts to the approval policy of both parties. By default, each rule
 * applies to the treasury's key and chain, and needs one approval.
 */
export async function permit({ rules = [], ...catalog }: Additions): Promise<void> {
  const next = structuredClone(policy);
  for (const list of ['tokens', 'chains', 'contracts'] as const)
    next[list].push(...(catalog[list] ?? []).map((entry) => ({ chain: CHAIN, ...entry })));
  const usual = { operation: 'sign', key: 'treasury', chain: CHAIN, approvals: 1, of: '@treasury' };
  for (const rule of rules) next.rules.push({ name: `rule ${next.rules.length}`, ...usual, ...rule });
  for (const self of PARTIES) await daemons.call(self, 'install-approvals', { text: JSON.stringify(next) });
  policy = next;
}

/**
 * Runs `ecdsa-mpc contracts entry` on the published artifact file of a contract, and returns the entry that
 * it prints.
 */
export async function entryOf(file: PublishedName, { address }: Contract, name: string): Promise<object> {
  const options = [`--chain=${CHAIN}`, `--address=${address}`, `--name=${name}`];
  const { status, stdout, stderr } = await daemons.run(
    'alice',
    'contracts',
    'entry',
    artifactFile(file),
    ...options,
  );
  assert.equal(status, 0, stderr);
  return JSON.parse(stdout);
}

/** Sends a transaction from the treasury with viem. */
export const send = (transaction: Transaction): Promise<viem.TransactionReceipt> =>
  chain.send(transaction, account);

/**
 * Runs `action` while bea approves every request that waits at bob. Returns the action's result, and the
 * texts that bea was shown.
 */
async function attend<Result>(
  action: () => Promise<Result>,
): Promise<[PromiseSettledResult<Result>, string[]]> {
  let end: PromiseSettledResult<Result> | undefined;
  void Promise.allSettled([action()]).then(([settled]) => {
    end = settled;
  });
  const texts = new Map<string, string>();
  while (end === undefined) {
    const waiting = (await daemons.requests('bob')).find(
      ({ id, state }) => state === 'waiting' && !texts.has(id),
    );
    // Try again later if there are no messages yet. A request is listed a moment before its party has decoded
    // them.
    const messages = waiting ? (await daemons.call('bob', 'request', { id: waiting.id })).messages : [];
    if (waiting === undefined || messages.length === 0) await sleep(20);
    else {
      const lines = messages.flatMap(({ summary, fields }) => [
        summary,
        ...fields.map(({ name, value }) => `  ${name}: ${value.replaceAll('\n', '\n    ')}`),
      ]);
      texts.set(waiting.id, lines.join('\n'));
      await decideAtProcess(daemons, 'bob', 'bea');
    }
  }
  if (process.env.SHOW_TEXTS) console.log([...texts.values()].join('\n'));
  return [end, [...texts.values()]];
}

/** Runs `action`, and checks that the text that bea approved at bob contains all of `words`. */
export async function approved<Result>(
  action: () => Promise<Result>,
  ...words: (string | RegExp)[]
): Promise<Result> {
  const [end, texts] = await attend(action);
  if (end.status === 'rejected') throw end.reason;
  assert.notDeepEqual(texts, [], 'nobody was asked');
  const text = texts.join('\n');
  const lacking = words.filter((word) =>
    typeof word === 'string' ? !text.includes(word) : !word.test(text),
  );
  assert.ok(lacking.length === 0, `the text lacks ${lacking.join(', ')}:\n${text}`);
  return end.value;
}

/**
 * Runs `action`, and checks that it is refused before any approver is asked. The default `reason` is that no
 * rule allows it.
 */
export async function refused(
  action: () => Promise<unknown>,
  reason = /denied by the approval policy|refused the request/,
): Promise<void> {
  const [end, texts] = await attend(action);
  assert.deepEqual(texts, []);
  assert.ok(end.status === 'rejected');
  if (process.env.SHOW_TEXTS) console.log(`refused: ${end.reason.details ?? end.reason.message}`);
  assert.match(end.reason.message, reason);
}

/** Grants `spender` an allowance in USDC. Most jobs with contracts begin with this. */
export async function allowDollars(spender: viem.Address, amount: string): Promise<void> {
  await permit({ rules: [{ asset: 'USDC', function: 'approve', to: spender, amount }] });
  await approved(() => send(call(usdc, 'approve', [spender, dollars(amount)])), spender, `${amount} USDC`);
}

/**
 * Wraps a setup step that several jobs share. The first job that needs it runs it, so each job also works on
 * its own.
 */
export function shared<Result>(prepare: () => Promise<Result>): () => Promise<Result> {
  let made: Promise<Result> | undefined;
  return () => {
    made ??= prepare();
    return made;
  };
}

const makeFolder = clusterFolders();
before(async () => {
  chain = await Chain.start(CHAIN);
  usdc = await chain.deploy(standIn('Usdc'));
  weth = await chain.deploy(published('WETH9'));

  const { cwd } = await makeFolder('week', PARTIES, { multiplication: 'ot' });
  const atAlice = {
    api: { address: `${HOST}:${await freePort()}` },
    nodes: [{ chain: CHAIN, url: chain.node.url }],
  };
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    approval: 'policy',
    presignatures: 0,
    ...(self === 'alice' && atAlice),
  }));
  await daemons.startAll();
  await permit({
    chains: [{ name: 'Anvil', coin: 'ETH' }],
    tokens: [
      { address: usdc.address, symbol: 'USDC', decimals: 6 },
      { address: weth.address, symbol: 'WETH', decimals: 18 },
    ],
  });
  await daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: KINDS });
  key = await (await connect({ socket: daemons.socketOf('alice') })).key('treasury');
  account = accountOf(key);
  own = account.address;
  const provider = new ethers.JsonRpcProvider(chain.node.url, CHAIN, {
    cacheTimeout: -1,
    pollingInterval: 20,
  });
  signer = new KeySigner(key, provider);
  const client = await daemons.call('alice', 'add-client', {
    name: 'tools',
    keys: ['treasury'],
    may: ['sign'],
  });
  const url = `https://tools:${client.secretAccessKey}@${atAlice.api.address}/v1/ethereum/${CHAIN}`;
  endpoint = { url, ca: join(cwd, 'certs/rootCA.pem') };

  await chain.node.fund(own, ether('1000'));
  await chain.send(call(usdc, 'mint', [own, dollars('1000000')]));
});
after(async () => {
  signer?.provider?.destroy();
  await chain?.node.stop();
});
