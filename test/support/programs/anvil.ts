/** A local Ethereum node, Foundry's anvil. It mines a block for each transaction. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { foundryProgram } from './installed.js';

export interface Anvil {
  /** The node's URL, such as `http://127.0.0.1:40123`. */
  readonly url: string;
  readonly chainId: number;
  /** Makes a JSON-RPC call, and returns its result. Throws if the node answers with an error. */
  call<Result = unknown>(method: string, ...params: unknown[]): Promise<Result>;
  /** Sets the balance of an account, by default to 100 ether. */
  fund(address: string, wei?: bigint): Promise<void>;
  /** Kills the node, and waits until its process has exited. */
  stop(): Promise<void>;
}

/** Starts a node on a free port of the loopback interface. */
export async function startAnvil(chainId = 31337): Promise<Anvil> {
  const options = ['--host=127.0.0.1', '--port=0', `--chain-id=${chainId}`, '--accounts=1'];
  const child = spawn(foundryProgram('anvil'), options, { stdio: ['ignore', 'pipe', 'inherit'] });
  const kill = (): boolean => child.kill('SIGKILL');
  process.once('exit', kill);
  const ended = once(child, 'close').finally(() => process.off('exit', kill));
  const url = await new Promise<string>((resolve, reject) => {
    createInterface(child.stdout).on('line', (line) => {
      const address = /^Listening on (127\.0\.0\.1:\d+)/.exec(line)?.[1];
      if (address !== undefined) resolve(`http://${address}`);
    });
    ended.then(() => reject(new Error('anvil ended before it listened')), reject);
  });

  async function call<Result>(method: string, ...params: unknown[]): Promise<Result> {
    const response = await fetch(url, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }),
    });
    const { result, error } = (await response.json()) as { result: Result; error?: { message: string } };
    if (error !== undefined) throw new Error(`${method}: ${error.message}`);
    return result;
  }

  return {
    url,
    chainId,
    call,
    fund: (address, wei = 10n ** 20n) => call('anvil_setBalance', address, `0x${wei.toString(16)}`),
    async stop() {
      kill();
      await ended;
    },
  };
}
