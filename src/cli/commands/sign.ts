/** `ecdsa-mpc sign`: signatures by a quorum with a stored key. */
import { Command, Option } from 'commander';
import type { DescribedSignature, OperationResult } from '../../api/schemas.js';
import type { KindName } from '../../content/content.js';
import { MpcError } from '../../core/errors.js';
import type { OrderOf } from '../../party/operations/table.js';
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
import { tellResult } from '../ui.js';

interface SignCommandOptions extends SharedOptions {
  readonly key?: string;
  readonly kind?: KindName;
  readonly message?: string;
  readonly messageFile?: readonly string[];
  readonly digest?: string;
  readonly derive?: string;
  readonly quorum?: readonly string[];
  readonly receiver?: string;
  readonly out?: string;
  readonly format: keyof typeof FORMATS;
}

const EXAMPLES = `  $ ecdsa-mpc sign --self alice --message "first of March" --quorum alice,bob --out sig.der
  …
  [alice] ✓ Signature created (I am the receiver) and verified
  [alice]   Signature: 3045…
  [alice]   Written to sig.der
  $ ecdsa-mpc sign --self bob --message "first of March" --quorum alice,bob      at the same time, on bob's machine
  $ ecdsa-mpc sign --self bob --key 1f6c --message-file release.tar.gz --receiver all --json
  $ ecdsa-mpc sign --self alice --key treasury --kind ethereum --derive 0/5 --message-file payment.rlp --format ethereum`;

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
    .option('--message <text>', 'the text to sign, as UTF-8')
    .option(
      '--message-file <file>',
      'the file whose bytes to sign; may be repeated',
      (file: string, files: readonly string[] = []) => [...files, file],
    )
    .option('--digest <hex>', 'sign these 32 bytes as they are: kind digest')
    .option('--derive <path>', 'sign with a derived key, such as 0/5')
    .addOption(quorumOption())
    .addOption(receiverOption())
    .addOption(
      new Option('--format <format>', 'DER; r and s, 64 bytes; or r, s and v, 65 bytes, as Ethereum has it')
        .choices(Object.keys(FORMATS))
        .default('der'),
    )
    .option(
      '--out <file>',
      'new file for the bytes of the signature, on receivers; several signatures get -1, -2, … after its name',
    )
    .action((_options, self: Command) => sign(self.optsWithGlobals<SignCommandOptions>(), context));
  return addExamples(command, EXAMPLES);
}

async function sign(options: SignCommandOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const { key, kind, derive: path, quorum, receiver, out, format } = options;
  await asParty(self, options, async (emit) => {
    const { checkNewFile, PUBLIC, writeNewFile } = await import('../../storage/files/files.js');
    const messages = await messagesOf(options);
    if (out !== undefined)
      for (const file of messages.length === 1 ? [out] : messages.map((_, at) => numbered(out, at)))
        checkNewFile(file);
    const items = messages.map((message) => ({
      kind: options.digest === undefined ? kind : 'digest',
      message,
      path,
    }));
    const order = { key, items, quorum: quorum && [...quorum], receiver };
    const { signatures, ...result } = await runSigning(order, { self, options, context, emit });
    if (signatures === undefined) {
      const { receivers } = result;
      return tellResult(
        result,
        receivers ? [`✓ Signature created for ${receivers.join(' and ')}`] : [],
        options,
      );
    }
    const lines = ['✓ Signature created (I am the receiver) and verified'];
    /** Why a file could not be written. The signatures are told all the same. */
    let failure: unknown;
    const made = signatures.map((each, at) => {
      const signature = FORMATS[format](each);
      const file = out === undefined || signatures.length === 1 ? out : numbered(out, at);
      lines.push(`  Signature: ${signature}`);
      if (file !== undefined) {
        try {
          writeNewFile(file, Buffer.from(signature, 'hex'), PUBLIC);
          lines.push(`  Written to ${file}`);
        } catch (error) {
          failure ??= error;
        }
      }
      return { signature, recovery: each.recovery, out: file };
    });
    const only = made.length === 1 ? made[0] : undefined;
    tellResult({ ...result, ...only, signatures: made }, lines, options);
    if (failure !== undefined) throw failure;
  });
}

/** Has the order signed. With --json, the event `signature` comes before the result of one message. */
async function runSigning(order: OrderOf<'sign'>, how: OperationOptions): Promise<OperationResult> {
  const { SignatureTeller } = await import('../../party/one-message.js');
  const teller = new SignatureTeller();
  const result = await runOperation('sign', order, { ...how, emit: teller.before(how.emit) });
  const event = teller.eventOf(result);
  if (how.options.json && order.items.length === 1 && event !== undefined) how.emit(event);
  return result;
}

/** The file of the signature `at`, where there are several. */
const numbered = (out: string, at: number): string => `${out}-${at + 1}`;

/** Signatures in hex. */
const FORMATS = {
  der: ({ der }: DescribedSignature) => der,
  compact: ({ r, s }: DescribedSignature) => r + s,
  ethereum: ({ r, s, recovery }: DescribedSignature) => r + s + (27 + recovery).toString(16),
} as const;

/** The bytes to sign. */
async function messagesOf({
  message,
  messageFile = [],
  digest,
  kind,
}: SignCommandOptions): Promise<Uint8Array[]> {
  const given = [message, digest, messageFile[0]].filter((each) => each !== undefined);
  if (given.length !== 1)
    throw new MpcError('USAGE', 'what is to be signed? give one of --message, --message-file and --digest', {
      hint: 'say for example --message "first of March"',
    });
  if (message !== undefined) return [new TextEncoder().encode(message)];
  if (digest !== undefined) {
    if (/^[0-9a-f]{64}$/i.test(digest) && (kind === undefined || kind === 'digest'))
      return [new Uint8Array(Buffer.from(digest, 'hex'))];
    throw new MpcError('USAGE', '--digest takes 64 hex digits, and no other --kind than digest', {
      hint: 'sign the message itself with --message-file, if you have it: its signers can read it then',
    });
  }
  const { readMessage } = await import('../../storage/files/files.js');
  return messageFile.map(readMessage);
}
