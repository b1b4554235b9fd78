/** Runs Foundry's anvil for `dev --people`, as a child of the supervisor. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { MpcError } from '../../core/errors.js';

const START_MILLIS = 30_000;

/** With epochs of no length each block is final at once. Otherwise that would take 64 more transactions. */
const OPTIONS = ['--host=127.0.0.1', '--port=0', '--accounts=1', '--slots-in-an-epoch=0'];

/**
 * Starts the anvil on the path, which ends with this process. Resolves to its URL, or to undefined if there
 * is no anvil that works. If it exits later, calls `onExit`.
 */
export function startAnvil(onExit: (error: MpcError) => void): Promise<string | undefined> {
  const child = spawn('anvil', OPTIONS, { stdio: ['ignore', 'pipe', 'ignore'] });
  // The command may be a wrapper that has a child of its own, so the signal goes to the supervisor's group.
  process.once('exit', () => process.kill(-process.pid, 'SIGTERM'));
  return new Promise((resolve) => {
    for (const event of ['error', 'exit']) child.on(event, () => resolve(undefined));
    setTimeout(resolve, START_MILLIS, undefined).unref();
    createInterface(child.stdout).on('line', (line) => {
      const address = /^Listening on (127\.0\.0\.1:\d+)/.exec(line)?.[1];
      if (address === undefined) return;
      child.once('exit', () => onExit(new MpcError('UNREACHABLE', 'anvil has exited')));
      resolve(`http://${address}`);
    });
  });
}
