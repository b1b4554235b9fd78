/** Asks for a passphrase on the terminal, without showing it. */
import { Secret } from '../core/bytes.js';
import { MpcError } from '../core/errors.js';

export type Prompt = (question: string) => Promise<Secret>;

/**
 * Returns a prompt that asks on standard error and reads the answer from standard input. Returns undefined
 * unless both streams are terminals. The prompt rejects with `INTERRUPTED` on Ctrl-C and Ctrl-D. If `signal`
 * aborts, the prompt rejects with the signal's reason.
 */
export function terminalPrompt(signal: AbortSignal): Prompt | undefined {
  const { stdin, stderr } = process;
  if (!stdin.isTTY || !stderr.isTTY) return undefined;
  return async (question) => {
    const { read } = await import('read');
    const reading = read({ prompt: `${question}:`, silent: true, input: stdin, output: stderr });
    const answered = reading.catch(() => {
      throw interrupted();
    });
    try {
      return Secret.own(new TextEncoder().encode(await Promise.race([answered, unanswered(signal)])));
    } finally {
      stderr.write('\n');
    }
  };
}

const interrupted = (): MpcError => new MpcError('INTERRUPTED', 'interrupted');

/**
 * Rejects when the input ends or `signal` aborts. The npm package `read` notices neither, and would wait
 * forever.
 */
function unanswered(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason), { once: true });
    // Standard input is paused when the input ends, but also after a normal answer. So delay the rejection:
    // if there is an answer, it then wins the `Promise.race` above.
    process.stdin.once('pause', () => setImmediate(() => reject(interrupted())));
  });
}
