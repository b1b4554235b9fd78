/** Reads the messages for `sign` from an argument, from files, or from standard input. */

import { fstatSync } from 'node:fs';
import { addAbortSignal } from 'node:stream';
import { MpcError } from '../../core/errors.js';
import { savedHex } from '../../core/saved-text.js';
import { TOO_LARGE_HINT, tooLargeForDaemon } from '../../policy/content/large-files.js';
import { sizeOf } from '../../signer/storage/files/blocks.js';
import { fileError, MAX_MESSAGE_BYTES, readMessage } from '../../signer/storage/files/files.js';

export interface MessageOptions {
  readonly kind?: string;
  readonly message?: string;
  readonly messageFile?: readonly string[];
  readonly digest?: string;
}

/**
 * The maximum total size of the input files when a daemon signs. A daemon signs at most 1 MiB. This limit is
 * higher because a file can be larger than the message in it, for example if it holds space-separated hex in
 * UTF-16.
 */
const MAX_DAEMON_INPUT_BYTES = 8 * 2 ** 20;

const tooLarge = (): Error => Object.assign(new Error('too large'), { code: 'EFBIG' });

/**
 * Whether `file` means standard input. /dev/stdin is treated like `-` and is never opened as a file. Opening
 * it fails if standard input is a socket, as it is when Node.js has started this process.
 */
const isStandardInput = (file: string): boolean => file === '-' || file === '/dev/stdin';

/** Returns the messages as the user gave them, without decoding them. Throws `USAGE` or `FILE`. */
export async function messagesOf(
  { message, messageFile = [], digest, kind }: MessageOptions,
  signal: AbortSignal,
  isForDaemon: () => Promise<boolean>,
): Promise<Uint8Array[]> {
  const given = [message, digest, messageFile[0]].filter((each) => each !== undefined);
  if (given.length !== 1)
    throw new MpcError('USAGE', 'sign needs exactly one of --message, --message-file and --digest', {
      hint: 'say for example --message "first of March", or --message-file - for standard input',
    });
  if (message !== undefined) return [new TextEncoder().encode(message)];
  if (digest !== undefined) {
    const bytes = savedHex(digest);
    if (bytes?.length === 32 && (kind === undefined || kind === 'digest')) return [bytes];
    throw new MpcError('USAGE', '--digest takes 64 hex digits, and works only with --kind digest', {
      hint: 'if you have the message, sign it with --message-file: the signers can then read the message',
    });
  }
  if (messageFile.filter(isStandardInput).length > 1)
    throw new MpcError('USAGE', 'standard input is named twice, and holds one message', {
      hint: 'put the other messages into files',
    });
  const messages: Uint8Array[] = [];
  let remainingBytes = (await isForDaemon()) ? MAX_DAEMON_INPUT_BYTES : Infinity;
  for (const file of messageFile) {
    const maxBytes = Math.min(remainingBytes, MAX_MESSAGE_BYTES);
    try {
      messages.push(
        isStandardInput(file) ? await standardInput(signal, maxBytes) : readMessage(file, maxBytes),
      );
    } catch (error) {
      const { code } = Object((error as Error).cause) as NodeJS.ErrnoException;
      // `EFBIG` means that the input is too large. `tooLargeForDaemon` suggests signing without a daemon.
      // That would not help if the file also exceeds `MAX_MESSAGE_BYTES`, so such a file keeps the original
      // error.
      const fitsWithoutDaemon = (): boolean => isStandardInput(file) || sizeOf(file) <= MAX_MESSAGE_BYTES;
      throw code === 'EFBIG' && maxBytes === remainingBytes && fitsWithoutDaemon()
        ? tooLargeForDaemon()
        : error;
    }
    remainingBytes -= messages.at(-1)!.length;
  }
  return messages;
}

async function standardInput(signal: AbortSignal, maxBytes: number): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let length = 0;
  try {
    if (fstatSync(0).size > maxBytes) throw tooLarge();
    for await (const part of addAbortSignal(signal, process.stdin) as AsyncIterable<Buffer>) {
      length += part.length;
      if (length > maxBytes) throw tooLarge();
      parts.push(part);
    }
  } catch (error) {
    signal.throwIfAborted();
    throw fileError('standard input', error, 'FILE', `a message has at most 256 MiB: ${TOO_LARGE_HINT}`);
  }
  return new Uint8Array(Buffer.concat(parts));
}
