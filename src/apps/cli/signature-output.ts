/** Outputs the signatures of `sign` and `requests --wait`: on the terminal, as JSON, or in files. */

import { joined } from '../../policy/wording.js';
import type { OperationResult } from '../../signer/api/schemas.js';
import { checkNewFile, PUBLIC, writeNewFile } from '../../signer/storage/files/files.js';
import type { SignatureFormat, SignatureOutput, SignatureWriter } from './signing.js';
import { printResult } from './ui.js';

export interface SignatureOutputOptions {
  readonly format?: SignatureFormat | undefined;
  readonly out?: string;
  readonly json?: boolean;
}

/**
 * Whether standard output is reserved for signed messages, so that another tool can read them from a pipe. A
 * signed message (`--format signed`) is a message combined with its signature, such as a transaction that is
 * ready to send.
 */
const isPiped = ({ format, out, json }: SignatureOutputOptions): boolean =>
  format === 'signed' && out === undefined && !json;

/**
 * Returns the stream for progress messages: standard error if {@link isPiped}, and otherwise undefined, which
 * selects the caller's default.
 */
export const progressStreamOf = (options: SignatureOutputOptions): NodeJS.WriteStream | undefined =>
  isPiped(options) ? process.stderr : undefined;

/** Throws `FILE` unless the files for `count` outputs can be created. */
export function checkOutputFiles(out: string | undefined, count: number): void {
  if (out !== undefined) for (let at = 0; at < count; at += 1) checkNewFile(fileOf(out, at, count));
}

/**
 * Prints the result. With `--out`, also writes each signature to a file. If a file cannot be written, throws
 * `FILE`, but only after the signatures have been printed.
 */
export async function outputSignatures(
  { signatures, ...result }: OperationResult<'sign'>,
  signers: readonly string[],
  write: SignatureWriter,
  options: SignatureOutputOptions,
): Promise<void> {
  const { format, out } = options;
  const print = (fields: object, lines: readonly string[]): void => {
    if (isPiped(options)) process.stderr.write(lines.map((line) => `[${result.party}] ${line}\n`).join(''));
    else printResult({ ...result, ...fields }, lines, options);
  };
  if (signatures === undefined)
    return print({}, result.receivers ? [`✓ Signature created for ${result.receivers.join(' and ')}`] : []);
  const outputs = await write(signatures);
  const lines = [signers.length > 0 ? `✓ Signed by ${joined(signers)}` : '✓ Signed'];
  /**
   * The first error that occurs while the files are written. It is thrown only after the signatures have been
   * printed.
   */
  let failure: unknown;
  const made = outputs.map(({ text, bytes, recovery }, at) => {
    const file = out === undefined ? undefined : fileOf(out, at, outputs.length);
    if (format !== 'signed') lines.push(`  Signature: ${text}`);
    if (file !== undefined) {
      try {
        writeNewFile(file, bytes, PUBLIC);
        lines.push(`  Written to ${file}`);
      } catch (error) {
        failure ??= error;
        if (format === 'signed') lines.push(...text.trimEnd().split('\n'));
      }
    }
    return { signature: text, recovery, out: file };
  });
  print({ ...(made.length === 1 ? made[0] : undefined), signatures: made }, lines);
  if (isPiped(options)) printData(outputs);
  if (failure !== undefined) throw failure;
}

/**
 * Writes the signed messages to standard output. If that fails, prints them on standard error, so that no
 * signature is lost.
 */
function printData(outputs: readonly SignatureOutput[]): void {
  const text = outputs.map((each) => `${each.text.trimEnd()}\n`).join('');
  const isBinary = !process.stdout.isTTY && outputs.some((each) => each.isBinary);
  process.stdout.write(isBinary ? Buffer.concat(outputs.map(({ bytes }) => bytes)) : text, (error) => {
    if (error) process.stderr.write(text);
  });
}

/** Returns the file name for the output with index `at`, out of `count` outputs. */
const fileOf = (out: string, at: number, count: number): string => (count === 1 ? out : `${out}-${at + 1}`);
