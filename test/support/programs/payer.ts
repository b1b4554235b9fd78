/**
 * An application that pays with ethers, viem or cast through a daemon's JSON-RPC endpoint, and retries each
 * payment until it has the transaction hash. Its argument is a JSON list with one list of jobs for each
 * account. It prints one line of JSON for each attempt.
 */
import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { FetchRequest, JsonRpcProvider, JsonRpcSigner } from 'ethers';
import { type Address, createPublicClient, createWalletClient, http } from 'viem';
import { foundry } from 'viem/chains';

export interface Job {
  readonly tool: 'ethers' | 'viem' | 'cast';
  readonly url: string;
  readonly from: Address;
  /** Each recipient gets 1 wei. ethers sends several payments as one JSON-RPC batch. */
  readonly payees: readonly Address[];
  /** The tool's timeout, and the pause before a retry. */
  readonly timeoutMillis: number;
  readonly pauseMillis: number;
  /** Whether the application chooses the nonce itself, before its first attempt. */
  readonly setsNonce: boolean;
}

export interface Attempt {
  readonly tool: Job['tool'];
  readonly to: Address;
  /** Every outcome except `retry` is final. `result` and `undecided` come with a transaction hash. */
  readonly outcome: 'result' | 'undecided' | 'used nonce' | 'retry';
  readonly hash?: string | undefined;
  readonly error?: string | undefined;
}

type Pay = (to: Address, nonce: number | undefined) => Promise<string>;

const TOOLS: Readonly<Record<Job['tool'], (job: Job) => Pay>> = {
  ethers: ({ url, from, timeoutMillis: timeout }) => {
    const request = Object.assign(new FetchRequest(url), { timeout });
    const signer = new JsonRpcSigner(new JsonRpcProvider(request, foundry.id, { staticNetwork: true }), from);
    return async (to, nonce) => (await signer.sendTransaction({ to, value: 1, nonce: nonce ?? null })).hash;
  },
  viem: ({ url, from: account, timeoutMillis: timeout }) => {
    const wallet = createWalletClient({ chain: foundry, transport: http(url, { timeout }) });
    return (to, nonce) => wallet.sendTransaction({ account, to, value: 1n, nonce });
  },
  cast:
    ({ url, from, timeoutMillis }) =>
    async (to, nonce) => {
      const words = ['send', '--unlocked', '--async', '--from', from, to, '--value=1', `--nonce=${nonce}`];
      const timeout = `--rpc-timeout=${Math.ceil(timeoutMillis / 1000)}`;
      const env = { ...process.env, ETH_RPC_URL: url };
      return (await promisify(execFile)(process.env.CAST!, [...words, timeout], { env })).stdout.trim();
    },
};

function outcomeOf({ message }: Error): Pick<Attempt, 'outcome' | 'hash' | 'error'> {
  const hash = /an equal call has made the transaction (0x\w{64})/.exec(message)?.[1];
  if (hash !== undefined) return { outcome: 'undecided', hash };
  return { outcome: /nonce too low/.test(message) ? 'used nonce' : 'retry', error: message.slice(0, 300) };
}

async function nextNonce({ url, from: address }: Job): Promise<number> {
  const client = createPublicClient({ transport: http(url, { retryCount: 99, retryDelay: 20 }) });
  return await client.getTransactionCount({ address, blockTag: 'pending' });
}

async function carryOut(job: Job): Promise<void> {
  const pay = TOOLS[job.tool](job);
  const nonce = job.setsNonce ? await nextNonce(job) : undefined;
  const payOnce = async (to: Address): Promise<void> => {
    for (;;) {
      const ended = await pay(to, nonce).then((hash) => ({ outcome: 'result', hash }) as const, outcomeOf);
      process.stdout.write(`${JSON.stringify({ tool: job.tool, to, ...ended } satisfies Attempt)}\n`);
      if (ended.outcome !== 'retry') return;
      await sleep(job.pauseMillis);
    }
  };
  await Promise.all(job.payees.map(payOnce));
}

const accounts: readonly (readonly Job[])[] = JSON.parse(process.argv[2]!);
await Promise.all(
  accounts.map(async (jobs) => {
    for (const job of jobs) await carryOut(job);
  }),
);
// Exit explicitly, because ethers keeps the connections of its timed-out calls open.
process.stdout.write('', () => process.exit(0));
