/** `ecdsa-mpc import`: a private key from elsewhere becomes a key of all parties. */

import type { KindName } from '../../content/content.js';
import { MAIN_NETWORK, type NetworkName } from '../../core/bitcoin-networks.js';
import { MpcError } from '../../core/errors.js';
import type { CurveName } from '../../crypto/curve/curve.js';
import { orderedNetwork } from '../../party/operations/fields.js';
import { requireDaemon } from '../daemon.js';
import { runOperation } from '../daemon-or-store.js';
import { type CommandContext, parseJson, type SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { readPrivateKey } from '../private-key-file.js';
import { terminalPrompt } from '../prompt.js';
import { tellResult } from '../ui.js';
import { inFile } from './backup-files.js';

interface ImportOptions extends SharedOptions {
  readonly name?: string;
  readonly curve?: CurveName;
  readonly policy?: string;
  readonly kinds?: readonly KindName[];
  readonly network?: string;
}

export async function importKey(
  file: string,
  options: ImportOptions,
  context: CommandContext,
): Promise<void> {
  const self = requireSelf(options);
  const { name, policy, kinds } = options;
  const named =
    options.network === undefined ? undefined : (orderedNetwork(options.network).network ?? MAIN_NETWORK);
  await asParty(self, options, async (emit) => {
    // The daemon is looked for before the user is asked for a passphrase.
    await requireDaemon(options, self);
    using read = await inFile(file, () => readPrivateKey(file, terminalPrompt(context.signal)));
    const { privateKey, chainCode, warning } = read;
    if (warning !== undefined) process.stderr.write(`warning: ${warning}\n`);
    const order = {
      ...{ privateKey, chainCode, name },
      curve: curveOf(file, read.curve, options.curve),
      policy: policy && parseJson(policy),
      kinds: kinds && [...kinds],
      network: networkOf(file, read.network, named),
    };
    const result = await runOperation('import', order, { self, options, context, emit });
    if (result !== undefined)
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

/** The network that the file or the user names. Keys of all test networks are written alike, so the user may name any of them. */
function networkOf(
  file: string,
  read: NetworkName | undefined,
  named: NetworkName | undefined,
): NetworkName | undefined {
  if (read === undefined || named === undefined || (read === MAIN_NETWORK) === (named === MAIN_NETWORK))
    return named ?? read;
  const [of, risk] =
    read === MAIN_NETWORK
      ? ['the main network', 'approvers would take its real coins for test coins']
      : ['a test network', 'a key from tests is seldom kept secret enough for real coins'];
  throw new MpcError('USAGE', `${file} has a key of ${of}, not of ${named}`, {
    hint: `leave out --network, or make a new key: ${risk}`,
  });
}
