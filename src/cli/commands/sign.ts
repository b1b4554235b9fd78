/** Flags and help of `ecdsa-mpc sign`. */

import { Command, Option } from 'commander';
import { KIND_NAMES } from '../../content/kind-names.js';
import { withAskingOptions } from '../asking.js';
import { addExamples } from '../help.js';
import { type CommandContext, keyOption, quorumOption, receiverOption } from '../options.js';
import type { Format } from '../signing.js';

const FORMATS = Object.keys({ der: true, compact: true, ethereum: true, signed: true } satisfies Record<
  Format,
  true
>);

export const formatOption = (): Option =>
  new Option(
    '--format <format>',
    'DER; r and s, 64 bytes; r, s and v, 65 bytes, for Ethereum; or the signed transaction, PSBT, token or ' +
      'certificate. A Schnorr signature has no DER, and is compact by default',
  ).choices(FORMATS);

export const outOption = (): Option =>
  new Option(
    '--out <file>',
    'new file for the bytes of the signature or for the signed message, on receivers; with several ' +
      'messages, the file names end in -1, -2, …',
  );

const EXAMPLES = `  $ ecdsa-mpc sign --self alice --message "first of March" --quorum alice,bob --out sig.der
  …
  [alice] ✓ Signature created (I am the receiver) and verified
  [alice]   Signature: 3045…
  [alice]   Written to sig.der
  $ ecdsa-mpc sign --self bob --message "first of March" --quorum alice,bob      at the same time, on bob's machine
  $ ecdsa-mpc sign --self bob --key 1f6c --message-file release.tar.gz --receiver all --json
  $ ecdsa-mpc sign --self alice --key treasury --kind ethereum --derive 0/5 --message-file payment.hex --format signed
  $ ecdsa-mpc sign --self alice --key treasury --kind bitcoin --message-file - --format signed --out signed.psbt < payment.psbt
  $ ID=$(ecdsa-mpc sign --self alice --message-file payment.hex --note "rent for March" --idempotency-key invoice-17 --detach)
  $ ecdsa-mpc requests $ID --wait --format signed --self alice`;

export function signCommand(context: CommandContext): Command {
  const command = new Command('sign')
    .summary('sign messages with a stored key')
    .description(
      'Sign with a stored key. Without daemons, the parties of the quorum run this command with the same ' +
        'key, messages, quorum and receiver. The kind says how a message is read and hashed; docs/reference/message-types.md ' +
        'lists all kinds.',
    )
    .addOption(keyOption())
    .addOption(
      new Option(
        '--kind <kind>',
        'the kind of the messages (default: the one kind that the key signs, or bytes)',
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
    .addOption(formatOption().default('der'))
    .addOption(outOption())
    .action(async (_options, self: Command) => {
      // The default is the usual form of the key's scheme.
      const format = self.getOptionValueSource('format') === 'default' ? undefined : self.opts().format;
      await (await import('../actions/sign.js')).sign({ ...self.optsWithGlobals(), format }, context);
    });
  return addExamples(withAskingOptions(command), EXAMPLES);
}
