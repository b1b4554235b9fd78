/** Asks for a passphrase on the terminal, without showing it. */
import { Secret } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';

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
 * Rejects when standard input ends or `signal` aborts. The npm package `read` notices neither event, so
 * without this function the prompt would wait forever.
 */
function unanswered(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason), { once: true });
    // The `pause` event fires when the input ends, but also after a normal answer. So delay the rejection. A
    // normal answer then arrives first, and wins the `Promise.race` in `terminalPrompt`.
    process.stdin.once('pause', () => setImmediate(() => reject(interrupted())));
  });
}
