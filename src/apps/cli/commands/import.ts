/** Flags and help of `ecdsa-mpc import`. */

import { Command, Option } from 'commander';
import { CURVE_NAMES } from '../../../mpc/crypto/curve/names.js';
import { type CommandContext, kindsOption, networkOption } from '../options.js';
import { noteOption } from '../submit-flags.js';

export function importCommand(context: CommandContext): Command {
  return new Command('import')
    .summary('split an existing private key into shares')
    .description(
      'Split an existing private key into shares. All daemons must be running, and each party ' +
        'approves the request. The file is not deleted, and anyone with a copy can sign alone, ' +
        'regardless of any policy.\n\n' +
        'Accepted formats are OpenSSL (PKCS #8 or SEC 1, PEM or DER), OpenSSH, 64 hex digits, an ' +
        'Ethereum keystore (version 3), a Solana key pair, WIF, and extended private keys (xprv, zprv, ' +
        'tprv, vprv). The command asks for the passphrase of an encrypted file.\n\n' +
        'It also asks before it imports a key whose coins the parties may be unable to spend, such as the ' +
        'master key of a wallet.',
    )
    .argument('<file>', 'the private key')
    .option('--name <name>', 'a name for the key, accepted wherever a key id is')
    .addOption(
      new Option(
        '--curve <curve>',
        'curve of the key, if the file does not specify one; BIP-340 imports a secp256k1 key for Taproot',
      ).choices(CURVE_NAMES),
    )
    .addOption(
      new Option(
        '--seed',
        'for Ed25519: the 64 hex digits are a seed (RFC 8032), as most tools store it',
      ).conflicts('scalar'),
    )
    .option(
      '--scalar',
      'for Ed25519: the 64 hex digits are a little-endian scalar, as `backup export` writes it',
    )
    .option(
      '--policy <json>',
      'signing policy, in the format of the cluster file (default: the policy in that file)',
    )
    .addOption(kindsOption('bytes; bitcoin on BIP-340; solana for a Solana key pair'))
    .addOption(networkOption('testnet for a test network key, otherwise mainnet'))
    .option('--yes', 'import a master key, or another key that may strand coins, without asking')
    .addOption(noteOption())
    .action(async (file: string, _options, self: Command) =>
      (await import('../actions/import.js')).importKey(file, self.optsWithGlobals(), context),
    );
}
