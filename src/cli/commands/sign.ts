/** Flags and help of `ecdsa-mpc sign`. */

import { Command, Option } from 'commander';
import { addExamples } from '../help.js';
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
    'output format: DER; r and s (64 bytes); r, s and v (65 bytes, for Ethereum); or the signed transaction, ' +
      'PSBT, JWT or certificate. Schnorr signatures have no DER form, and default to compact',
  ).choices(FORMATS);

export const outOption = (): Option =>
  new Option(
    '--out <file>',
    'write the signature or signed message to this new file (receivers only); with several messages, the ' +
      'file names end in -1, -2, …',
  );

const EXAMPLES = `  $ ecdsa-mpc sign --self alice --message "first of March" --quorum alice,bob --out sig.der
  …
  [alice] ✓ Signed by alice and bob
  [alice]   Signature: 3045…
  [alice]   Written to sig.der
  $ ecdsa-mpc sign --self bob --message "first of March" --quorum alice,bob      at the same time, on bob's machine
  $ ecdsa-mpc sign --self bob --key 1f6c --message-file release.tar.gz --receiver all --json
  $ ecdsa-mpc sign --self alice --key treasury --kind ethereum --derive 0/5 --message-file payment.hex --format signed
  $ ecdsa-mpc sign --self alice --key treasury --kind bitcoin --message-file - --format signed --out signed.psbt < payment.psbt
  $ ecdsa-mpc sign --self alice --key treasury --kind ethereum --message-file payment.hex --dry-run
  $ ID=$(ecdsa-mpc sign --self alice --message-file payment.hex --note "rent for March" --idempotency-key invoice-17 --detach)
  $ ecdsa-mpc requests $ID --wait --format signed --self alice`;

export function signCommand(context: CommandContext): Command {
  const command = new Command('sign')
    .summary('sign messages with a stored key')
    .description(
      'Sign with a stored key. Without daemons, the parties of the quorum run this command with the same key, ' +
        'messages, quorum and receiver. The message type (--kind) determines how a message is decoded and ' +
        'hashed; see docs/reference/message-types.md.',
    );
  withMessageOptions(command)
    .addOption(quorumOption())
    .addOption(receiverOption())
    .addOption(formatOption().default('der'))
    .addOption(outOption())
    .option(
      '--dry-run',
      'sign nothing and create no request: say which rule would apply, who must approve and which budgets it ' +
        'would use; exits with status 4 if the request would be denied; needs a daemon',
    )
    .action(async (_options, self: Command) => {
      // If the user gave no --format, pass undefined instead of the flag's default, `der`. The format then
      // depends on the key's signature scheme: Schnorr signatures have no DER form.
      const format = self.getOptionValueSource('format') === 'default' ? undefined : self.opts().format;
      await (await import('../actions/sign.js')).sign({ ...self.optsWithGlobals(), format }, context);
    });
  return addExamples(withSubmitFlags(command), EXAMPLES);
}
