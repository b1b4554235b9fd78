/** Gives signatures to the user of `sign` and `requests --wait`: on the terminal, as JSON, or in files. */
import { joined } from '../approvals/wording.js';
import type { OperationResult } from '../service/schemas.js';
import { checkNewFile, PUBLIC, writeNewFile } from '../storage/files/files.js';
import type { Format, Output, Writer } from './signing.js';
import { tellResult } from './ui.js';

export interface OutputOptions {
  readonly format?: Format | undefined;
  readonly out?: string;
  readonly json?: boolean;
}

/** Whether standard output holds only the signed messages, so that the next tool can read them. */
const isPiped = ({ format, out, json }: OutputOptions): boolean =>
  format === 'signed' && out === undefined && !json;

/** The stream for text about the progress. `undefined`: the usual one. */
export const talkOf = (options: OutputOptions): NodeJS.WriteStream | undefined =>
  isPiped(options) ? process.stderr : undefined;

/** Throws `FILE` unless the files for `count` outputs can be made. */
export function checkOutputFiles(out: string | undefined, count: number): void {
  if (out !== undefined) for (let at = 0; at < count; at += 1) checkNewFile(fileOf(out, at, count));
}

/** Prints the result, and writes its files. Throws `FILE` afterwards if a file could not be written. */
export async function tellSignatures(
  { signatures, ...result }: OperationResult<'sign'>,
  signers: readonly string[],
  write: Writer,
  options: OutputOptions,
): Promise<void> {
  const { format, out } = options;
  const tell = (fields: object, lines: readonly string[]): void => {
    if (isPiped(options)) process.stderr.write(lines.map((line) => `[${result.party}] ${line}\n`).join(''));
    else tellResult({ ...result, ...fields }, lines, options);
  };
  if (signatures === undefined)
    return tell({}, result.receivers ? [`✓ Signature created for ${result.receivers.join(' and ')}`] : []);
  const outputs = await write(signatures);
  const lines = [signers.length > 0 ? `✓ Signed by ${joined(signers)}` : '✓ Signed'];
  /** Why a file could not be written. The signatures are printed all the same. */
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
  tell({ ...(made.length === 1 ? made[0] : undefined), signatures: made }, lines);
  if (isPiped(options)) printData(outputs);
  if (failure !== undefined) throw failure;
}

/** Prints to standard error what standard output does not take: a signature must not get lost. */
function printData(outputs: readonly Output[]): void {
  const text = outputs.map((each) => `${each.text.trimEnd()}\n`).join('');
  const isBinary = !process.stdout.isTTY && outputs.some((each) => each.isBinary);
  process.stdout.write(isBinary ? Buffer.concat(outputs.map(({ bytes }) => bytes)) : text, (error) => {
    if (error) process.stderr.write(text);
  });
}

/** The file of output `at` of `count`. */
const fileOf = (out: string, at: number, count: number): string => (count === 1 ? out : `${out}-${at + 1}`);
