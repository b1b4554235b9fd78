/** `ecdsa-mpc import`: a private key from elsewhere becomes a key of all parties. */
import { Command, Option } from 'commander';
import type { KindName } from '../../content/content.js';
import { MpcError } from '../../core/errors.js';
import type { CurveName } from '../../crypto/curve/curve.js';
import { requireDaemon, runOperation } from '../daemon.js';
import { addExamples } from '../help.js';
import { type CommandContext, kindsOption, parseJson, type SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { tellResult } from '../ui.js';
import { inFile } from './backup-files.js';

interface ImportOptions extends SharedOptions {
  readonly name?: string;
  readonly curve?: CurveName;
  readonly policy?: string;
  readonly kinds?: readonly KindName[];
}

const EXAMPLES = `  $ ecdsa-mpc import UTC--2019-03-04.json --self alice --name treasury --kinds ethereum
  passphrase of the Ethereum keystore:
  …
  [alice] ✓ Imported. Back up all shares; then destroy UTC--2019-03-04.json and every other copy`;

export function importCommand(context: CommandContext): Command {
  const command = new Command('import')
    .summary('make a private key from elsewhere a key of all parties')
    .description(
      'Share a private key among the parties of a policy. The file is a private key of OpenSSL (PKCS #8 or SEC 1, PEM or ' +
        'DER) or of OpenSSH, 64 hex digits, an Ethereum keystore of version 3, a WIF key, or an extended private key (xprv). ' +
        'A passphrase is asked for. The daemons of all parties must run, and each approves the request. The file is not ' +
        'deleted: whoever has a copy of it signs alone, whatever the policy says.',
    )
    .argument('<file>', 'the private key')
    .option('--name <name>', 'a name for the key, to be used wherever a key id is')
    .addOption(
      new Option('--curve <curve>', 'curve of the key, where the file does not say it').choices([
        'P-256',
        'secp256k1',
      ]),
    )
    .option('--policy <json>', 'who can sign, as in the cluster file (default: the policy there)')
    .addOption(kindsOption('bytes'))
    .action((file: string, _options, self: Command) =>
      importKey(file, self.optsWithGlobals<ImportOptions>(), context),
    );
  return addExamples(command, EXAMPLES);
}

async function importKey(file: string, options: ImportOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const { name, policy, kinds } = options;
  await asParty(self, options, async (emit) => {
    // Before the user is asked for a passphrase.
    await requireDaemon(options, self);
    const [{ readPrivateKey }, { terminalPrompt }] = await Promise.all([
      import('../private-key-file.js'),
      import('../prompt.js'),
    ]);
    using read = await inFile(file, () => readPrivateKey(file, terminalPrompt(context.signal)));
    const { privateKey, chainCode, warning } = read;
    if (warning !== undefined) process.stderr.write(`warning: ${warning}\n`);
    const order = {
      ...{ privateKey, chainCode, name },
      curve: curveOf(file, read.curve, options.curve),
      policy: policy && parseJson(policy),
      kinds: kinds && [...kinds],
    };
    const result = await runOperation('import', order, { self, options, context, emit });
    tellResult(
      result,
      [`✓ Imported. Back up all shares; then destroy ${file} and every other copy`],
      options,
    );
  });
}

/** The curve that the file or the user names. */
function curveOf(file: string, read: CurveName | undefined, named: CurveName | undefined): CurveName {
  if (read !== undefined && named !== undefined && read !== named)
    throw new MpcError('USAGE', `${file} has a key on ${read}, not on ${named}`, {
      hint: 'leave out --curve',
    });
  const curve = read ?? named;
  if (curve !== undefined) return curve;
  throw new MpcError('USAGE', `${file} does not say on which curve its key is`, {
    hint: 'add --curve secp256k1 for Ethereum and Bitcoin, or --curve P-256',
  });
}
