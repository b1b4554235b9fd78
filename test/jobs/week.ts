/**
 * The treasury of all jobs: two daemons, one key that signs no bare digests, a chain, and an approval policy.
 * Each job adds its contracts and rules to that policy. alice asks, and bea reads and approves at the console
 * of bob.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import * as ethers from 'ethers';
import * as viem from 'viem';
import type { MessageTypeName } from '#src/content/content.js';
import { connect, type Key } from '#src/library/connect.js';
import { KeySigner } from '#src/library/ethers.js';
import { accountOf } from '#src/library/viem.js';
import { freePort, HOST } from '../network/node.js';
import { policyFile } from '../support/approvals/approvals.js';
import { decideAtProcess } from '../support/approvals/people.js';
import { artifactFile, type PublishedName, published, standIn } from '../support/chain/artifacts.js';
import { Chain, type Contract, call, newAddress, type Transaction } from '../support/chain/chain.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';

export const CHAIN = 31337;
const PARTIES = ['alice', 'bob'];
const KINDS = [
  'ethereum',
  'ethereum-message',
  'ethereum-typed-data',
  'ethereum-authorization',
] as MessageTypeName[];

/** Payees with names in the policy's lists, and somebody who is in no list. */
export const [ACME, DORA, EMIL, THIEF] = [newAddress(), newAddress(), newAddress(), newAddress()];
export const FAR_AHEAD = 4_102_444_800n;
export const ether = viem.parseEther;
export const dollars = (amount: string): bigint => viem.parseUnits(amount, 6);

export let chain: Chain;
export let daemons: DaemonProcesses;
export let key: Key;
/** The key as viem and ethers use it, and its address. */
export let account: viem.LocalAccount;
export let signer: KeySigner;
export let own: viem.Address;
export let usdc: Contract;
export let weth: Contract;
/**
 * The URL of the JSON-RPC endpoint with the secret of a client, and the file of the authority that its
 * clients must trust.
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
 * Adds to the approval policy of both parties. Each rule is for the treasury's key and chain, and needs one
 * person.
 */
export async function permit({ rules = [], ...catalog }: Additions): Promise<void> {
  const next = structuredClone(policy);
  for (const list of ['tokens', 'chains', 'contracts'] as const)
    next[list].push(...(catalog[list] ?? []).map((entry) => ({ chain: CHAIN, ...entry })));
  const usual = { operation: 'sign', key: 'treasury', chain: CHAIN, approvals: 1, of: '@treasury' };
  for (const rule of rules) next.rules.push({ name: `rule ${next.rules.length}`, ...usual, ...rule });
  for (const self of PARTIES) await daemons.order(self, 'install-approvals', { text: JSON.stringify(next) });
  policy = next;
}

/** What `ecdsa-mpc contracts entry` makes of the file that the maker of a contract publishes. */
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

/** The treasury sends a transaction with viem. */
export const send = (transaction: Transaction): Promise<viem.TransactionReceipt> =>
  chain.send(transaction, account);

/** Runs `action` while bea approves all that waits at bob. Returns the texts that she has read. */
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
    // A request is listed a moment before its party has read the messages.
    const messages = waiting ? (await daemons.order('bob', 'request', { id: waiting.id })).messages : [];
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

/** Runs `action`, for which bea must have read all of `words` at bob. */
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

/** Runs `action`, which must be refused before any person is asked: by default, because no rule allows it. */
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

/** Lets `spender` take USDC, as most jobs with contracts begin. */
export async function allowDollars(spender: viem.Address, amount: string): Promise<void> {
  await permit({ rules: [{ asset: 'USDC', function: 'approve', to: spender, amount }] });
  await approved(() => send(call(usdc, 'approve', [spender, dollars(amount)])), spender, `${amount} USDC`);
}

/** A preparation that several jobs share. The first of them makes it, so each job can run alone. */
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
  const api = { address: `${HOST}:${await freePort()}`, nodes: [{ chain: CHAIN, url: chain.node.url }] };
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    approval: 'policy',
    presignatures: 0,
    api: self === 'alice' ? api : undefined,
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
  const client = await daemons.order('alice', 'add-client', {
    name: 'tools',
    keys: ['treasury'],
    may: ['sign'],
  });
  const url = `https://tools:${client.secretAccessKey}@${api.address}/v1/ethereum/${CHAIN}`;
  endpoint = { url, ca: join(cwd, 'certs/rootCA.pem') };

  await chain.node.fund(own, ether('1000'));
  await chain.send(call(usdc, 'mint', [own, dollars('1000000')]));
});
after(async () => {
  signer?.provider?.destroy();
  await chain?.node.stop();
});
