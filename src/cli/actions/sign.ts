/** `ecdsa-mpc sign`: signatures by a quorum with a stored key. */

import { SignatureTeller } from '../../party/one-message.js';
import type { OrderOf } from '../../party/operations/table.js';
import type { OperationResult } from '../../service/schemas.js';
import { checkNewFile, PUBLIC, writeNewFile } from '../../storage/files/files.js';
import { type OperationOptions, runOperation } from '../daemon-or-store.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { Signing, type SigningOptions } from '../signing.js';
import { type OutputSink, tellResult } from '../ui.js';

interface SignCommandOptions extends SharedOptions, SigningOptions {
  readonly out?: string;
}

export async function sign(options: SignCommandOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const { out, format, json } = options;
  /** Standard output holds only the signed messages, so that the next tool can read them. */
  const isPiped = format === 'signed' && out === undefined && !json;
  const body = async (emit: OutputSink): Promise<void> => {
    const signing = await Signing.of(options, context.signal);
    const { order, complete } = signing;
    if (out !== undefined)
      for (const at of order.items.keys()) checkNewFile(fileOf(out, at, order.items.length));
    const { signatures, ...result } = await runSigning(order, { self, options, context, emit, complete });
    const tell = (fields: object, lines: readonly string[]): void => {
      if (isPiped) process.stderr.write(lines.map((line) => `[${self}] ${line}\n`).join(''));
      else tellResult({ ...result, ...fields }, lines, options);
    };
    if (signatures === undefined)
      return tell({}, result.receivers ? [`✓ Signature created for ${result.receivers.join(' and ')}`] : []);
    const outputs = await signing.outputsOf(signatures);
    const lines = ['✓ Signature created (I am the receiver) and verified'];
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
    if (isPiped) printData(outputs.map(({ text }) => `${text.trimEnd()}\n`).join(''));
    if (failure !== undefined) throw failure;
  };
  await asParty(self, options, body, isPiped ? process.stderr : process.stdout);
}

/** Prints to standard error what standard output does not take: a signature must not get lost. */
function printData(text: string): void {
  process.stdout.write(text, (error) => {
    if (error) process.stderr.write(text);
  });
}

/** Has the order signed. With --json, the event `signature` comes before the result of one message. */
async function runSigning(
  order: OrderOf<'sign'>,
  how: OperationOptions<OrderOf<'sign'>>,
): Promise<OperationResult<'sign'>> {
  const teller = new SignatureTeller();
  const result = await runOperation('sign', order, { ...how, emit: teller.before(how.emit) });
  const event = teller.eventOf(result);
  if (how.options.json && order.items.length === 1 && event !== undefined) how.emit(event);
  return result;
}

/** The file of output `at` of `count`. */
const fileOf = (out: string, at: number, count: number): string => (count === 1 ? out : `${out}-${at + 1}`);
