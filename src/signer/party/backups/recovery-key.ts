/**
 * Generates a recovery key in a child process. OpenSSL sometimes needs seconds for an RSA key, and cannot be
 * interrupted. If that work ran on a thread, this process could not exit until the work was done. A child
 * process can simply be killed.
 */
import { fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { Secret } from '../../../core/bytes.js';
import { asMpcError, MpcError, throwIfAborted } from '../../../core/errors.js';
import type { RecipientKeyPair, RecipientKeyType } from '../../../mpc/backup/recipient.js';

/** The single message that the child process sends. */
export interface GeneratedKeyMessage {
  readonly publicPem: string;
  /** The bytes of the private key's file. */
  readonly privatePem: Uint8Array;
}

const CHILD_SCRIPT = fileURLToPath(new URL('./recovery-key-process.js', import.meta.url));

/**
 * Generates a key pair. If `signal` is aborted, kills the child process and rejects at once with the signal's
 * reason.
 */
export async function makeKeyPair(type: RecipientKeyType, signal: AbortSignal): Promise<RecipientKeyPair> {
  throwIfAborted(signal);
  const child = fork(CHILD_SCRIPT, [type], {
    execArgv: [],
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    serialization: 'advanced',
    signal,
    killSignal: 'SIGKILL',
  });
  try {
    return await new Promise((resolve, reject) => {
      child.once('message', (made: GeneratedKeyMessage) => resolve(received(made)));
      child.on('error', (cause) =>
        reject(signal.aborted ? asMpcError(signal.reason) : generationFailedError(cause)),
      );
      child.once('exit', (status, killed) =>
        reject(generationFailedError(`the process ended with ${killed ?? `status ${status}`}`)),
      );
    });
  } finally {
    child.kill('SIGKILL');
  }
}

function received({ publicPem, privatePem }: GeneratedKeyMessage): RecipientKeyPair {
  // Copy the bytes, because the received array may be part of a buffer that Node.js also uses for other data.
  const copy = Uint8Array.from(privatePem);
  privatePem.fill(0);
  return { publicPem, privatePem: Secret.own(copy) };
}

const generationFailedError = (cause: unknown): MpcError =>
  new MpcError('BUG', 'the process that generates the recovery key has exited without a key', { cause });
