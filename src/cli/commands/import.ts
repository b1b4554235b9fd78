/** Flags and help of `ecdsa-mpc import`. */

import { Command, Option } from 'commander';
import { CURVE_NAMES } from '../../crypto/curve/names.js';
import { noteOption } from '../asking.js';
import { addExamples } from '../help.js';
import { type CommandContext, kindsOption, networkOption } from '../options.js';

const EXAMPLES = `  $ ecdsa-mpc import UTC--2019-03-04.json --self alice --name treasury --kinds ethereum
  passphrase of the Ethereum keystore:
  …
  [alice] ✓ Imported. Once all shares have backups off their machines, destroy UTC--2019-03-04.json and every other copy`;

export function importCommand(context: CommandContext): Command {
  const command = new Command('import')
    .summary('share an existing private key among the parties')
    .description(
      'Share a private key among the parties of a policy. The file is a private key of OpenSSL (PKCS #8 or ' +
        'SEC 1, PEM or DER) or of OpenSSH, 64 hex digits, an Ethereum keystore of version 3, a key pair of Solana, a WIF key, or an ' +
        'extended private key (xprv, zprv, tprv, vprv). The command asks for the passphrase of an encrypted file. The daemons of ' +
        'all parties must run, and each approves the request. The file is not deleted: whoever has a copy can ' +
        'sign alone, whatever the policy says.',
    )
    .argument('<file>', 'the private key')
    .option('--name <name>', 'a name for the key, accepted wherever a key id is')
    .addOption(
      new Option(
        '--curve <curve>',
        'curve of the key, if the file names none; BIP-340 takes a key of secp256k1 for Taproot',
      ).choices(CURVE_NAMES),
    )
    .addOption(
      new Option(
        '--seed',
        'on Ed25519: the 64 hex digits are a seed (RFC 8032), as other programs keep it',
      ).conflicts('scalar'),
    )
    .option(
      '--scalar',
      'on Ed25519: the 64 hex digits are the scalar, little-endian, as `backup export` writes it',
    )
    .option(
      '--policy <json>',
      'who can sign, written as in the cluster file (default: the policy of that file)',
    )
    .addOption(kindsOption('bytes; bitcoin on BIP-340; solana for a key pair of Solana'))
    .addOption(networkOption('testnet if the file has a key of a test network, else mainnet'))
    .addOption(noteOption())
    .action(async (file: string, _options, self: Command) =>
      (await import('../actions/import.js')).importKey(file, self.optsWithGlobals(), context),
    );
  return addExamples(command, EXAMPLES);
}
