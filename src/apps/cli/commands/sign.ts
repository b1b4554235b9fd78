/** Flags and help of `ecdsa-mpc sign`. */

import { Command, Option } from 'commander';
import { withMessageOptions } from '../message-options.js';
import { type CommandContext, quorumOption, receiverOption } from '../options.js';
import type { SignatureFormat } from '../signing.js';
import { withSubmitFlags } from '../submit-flags.js';

const FORMATS = Object.keys({ der: true, compact: true, ethereum: true, signed: true } satisfies Record<
  SignatureFormat,
  true
>);

export const formatOption = (): Option =>
  new Option(
    '--format <format>',
    'compact is r and s (64 bytes), and the default for Schnorr signatures; ethereum adds v; signed ' +
      'is the whole transaction, PSBT, JWT or certificate',
  ).choices(FORMATS);

export const outOption = (): Option =>
  new Option(
    '--out <file>',
    'write the signature or signed message to this new file (receivers only); with several messages, the ' +
      'file names end in -1, -2, …',
  );

export function signCommand(context: CommandContext): Command {
  const command = new Command('sign')
    .summary('sign messages with a stored key')
    .description(
      'Sign a message with a stored key. The message type (--kind) determines how it is decoded and ' +
        'hashed; see docs/reference/message-types.md.\n\n' +
        'A running daemon asks the other parties. Without daemons, each party of the quorum runs this ' +
        'command with the same key, messages, quorum and receiver.',
    );
  withMessageOptions(command)
    .addOption(quorumOption())
    .addOption(receiverOption())
    .addOption(formatOption().default('der'))
    .addOption(outOption())
    .option(
      '--dry-run',
      'only show the rule, approvers and budgets that would apply, and exit with status 4 for a ' +
        'denial; needs a daemon',
    )
    .action(async (_options, self: Command) => {
      // If the user gave no --format, pass undefined instead of the flag's default, `der`. The format then
      // depends on the key's signature scheme: Schnorr signatures have no DER form.
      const format = self.getOptionValueSource('format') === 'default' ? undefined : self.opts().format;
      await (await import('../actions/sign.js')).sign({ ...self.optsWithGlobals(), format }, context);
    });
  return withSubmitFlags(command);
}
