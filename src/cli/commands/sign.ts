/** `ecdsa-mpc sign`: signatures by a quorum with a stored key. */
import { Command, Option } from 'commander';
import type { OrderOf } from '../../party/operations/table.js';
import type { OperationResult } from '../../service/schemas.js';
import { type OperationOptions, runOperation } from '../daemon.js';
import { addExamples } from '../help.js';
import {
  type CommandContext,
  KIND_NAMES,
  keyOption,
  quorumOption,
  receiverOption,
  type SharedOptions,
} from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import type { Format, SigningOptions } from '../signing.js';
import { type OutputSink, tellResult } from '../ui.js';

interface SignCommandOptions extends SharedOptions, SigningOptions {
  readonly out?: string;
}

const FORMATS = Object.keys({ der: true, compact: true, ethereum: true, signed: true } satisfies Record<
  Format,
  true
>);

const EXAMPLES = `  $ ecdsa-mpc sign --self alice --message "first of March" --quorum alice,bob --out sig.der
  …
  [alice] ✓ Signature created (I am the receiver) and verified
  [alice]   Signature: 3045…
  [alice]   Written to sig.der
  $ ecdsa-mpc sign --self bob --message "first of March" --quorum alice,bob      at the same time, on bob's machine
  $ ecdsa-mpc sign --self bob --key 1f6c --message-file release.tar.gz --receiver all --json
  $ ecdsa-mpc sign --self alice --key treasury --kind ethereum --derive 0/5 --message-file payment.hex --format signed
  $ ecdsa-mpc sign --self alice --key treasury --kind bitcoin --message-file - --format signed --out signed.psbt < payment.psbt`;

export function signCommand(context: CommandContext): Command {
  const command = new Command('sign')
    .summary('sign messages with a stored key')
    .description(
      'Sign with a stored key. Without daemons, the parties of the quorum run this command with the same key, messages, ' +
        'quorum and receiver. The kind of a message says how it is read and hashed; docs/content.md lists all kinds.',
    )
    .addOption(keyOption())
    .addOption(
      new Option(
        '--kind <kind>',
        'what the messages are (default: the one kind that the key signs, or bytes)',
      ).choices(KIND_NAMES),
    )
    .option('--message <text>', 'the text to sign, as UTF-8; or a transaction in hex, a PSBT in base64')
    .option(
      '--message-file <file>',
      'the file with the message, or - for standard input; may be repeated',
      (file: string, files: readonly string[] = []) => [...files, file],
    )
    .option('--digest <hex>', 'sign these 32 bytes as they are: kind digest')
    .option('--derive <path>', 'sign with a derived key, such as 0/5')
    .addOption(quorumOption())
    .addOption(receiverOption())
    .addOption(
      new Option(
        '--format <format>',
        'DER; r and s, 64 bytes; r, s and v, 65 bytes, as Ethereum has it; or the signed transaction, PSBT, token or certificate',
      )
        .choices(FORMATS)
        .default('der'),
    )
    .option(
      '--out <file>',
      'new file for the bytes of the signature or for the signed message, on receivers; several get -1, -2, … after its name',
    )
    .action((_options, self: Command) => sign(self.optsWithGlobals<SignCommandOptions>(), context));
  return addExamples(command, EXAMPLES);
}

async function sign(options: SignCommandOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const { out, format, json } = options;
  /** Standard output has the finished things alone, so that the next tool can take them. */
  const isPiped = format === 'signed' && out === undefined && !json;
  const body = async (emit: OutputSink): Promise<void> => {
    const [{ checkNewFile, PUBLIC, writeNewFile }, { Signing }] = await Promise.all([
      import('../../storage/files/files.js'),
      import('../signing.js'),
    ]);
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
    /** Why a file could not be written. The signatures are told all the same. */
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
): Promise<OperationResult> {
  const { SignatureTeller } = await import('../../party/one-message.js');
  const teller = new SignatureTeller();
  const result = await runOperation('sign', order, { ...how, emit: teller.before(how.emit) });
  const event = teller.eventOf(result);
  if (how.options.json && order.items.length === 1 && event !== undefined) how.emit(event);
  return result;
}

/** The file of output `at` of `count`. */
const fileOf = (out: string, at: number, count: number): string => (count === 1 ? out : `${out}-${at + 1}`);
