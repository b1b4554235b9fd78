/** `ecdsa-mpc import`: splits an existing private key into shares for the parties. */

import type { Secret } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { MAIN_NETWORK, type NetworkName } from '../../../mpc/crypto/curve/bitcoin-networks.js';
import type { CurveName } from '../../../mpc/crypto/curve/curve.js';
import { groupNameOf } from '../../../mpc/crypto/curve/pem.js';
import { reducedScalar, scalarOfSeed } from '../../../mpc/crypto/schnorr/seed.js';
import type { MessageTypeName } from '../../../policy/content/content.js';
import { inFile } from '../../../signer/party/recovery/files.js';
import { parseNetwork } from '../../../signer/party/request-fields.js';
import { requireDaemon } from '../daemon.js';
import { runOperation } from '../daemon-or-store.js';
import { confirmImport, importedLine, risksOf } from '../import-risks.js';
import { type CommandContext, parseJson, type SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { type PrivateKeyFile, readPrivateKey } from '../private-key-file.js';
import { terminalPrompt } from '../prompt.js';
import { printResult } from '../ui.js';

interface ImportOptions extends SharedOptions {
  readonly name?: string;
  readonly curve?: CurveName;
  readonly seed?: boolean;
  readonly scalar?: boolean;
  readonly policy?: string;
  readonly kinds?: readonly MessageTypeName[];
  readonly network?: string;
  readonly yes?: boolean;
}

export async function importKey(
  file: string,
  options: ImportOptions,
  context: CommandContext,
): Promise<void> {
  const self = requireSelf(options);
  const { name, policy } = options;
  const named =
    options.network === undefined ? undefined : (parseNetwork(options.network).network ?? MAIN_NETWORK);
  await asParty(self, options, async (emit) => {
    // Check for the daemon first, so that the user does not type a passphrase in vain.
    await requireDaemon(options, self);
    using read = await inFile(file, () => readPrivateKey(file, terminalPrompt(context.signal)));
    const { chainCode } = read;
    const kinds = options.kinds ?? read.kinds;
    const curve = curveOf(file, read.curve, options.curve);
    using privateKey = scalarOf(file, read, curve, options);
    const params = {
      ...{ privateKey, chainCode, name, curve },
      isScalar: curve === 'Ed25519' || undefined,
      policy: policy && parseJson(policy),
      kinds: kinds && [...kinds],
      network: networkOf(file, read.network, named),
    };
    const risks = risksOf(read, curve, options.seed === true);
    await confirmImport(risks, options.yes === true, context.signal);
    const result = await runOperation('import', params, { self, options, context, emit });
    if (result !== undefined) printResult(result, [importedLine(file, risks)], options);
  });
}

/**
 * Returns the private key as a scalar. The caller must dispose the result.
 *
 * An Ed25519 key in plain hex can be either the scalar itself, or a seed from which the scalar is derived.
 * The two readings give different keys, so the user must choose with --seed or --scalar.
 */
function scalarOf(
  file: string,
  read: PrivateKeyFile,
  curve: CurveName,
  { seed, scalar }: ImportOptions,
): Secret {
  const { privateKey } = read;
  if (curve !== 'Ed25519' || read.curve !== undefined) {
    if (!seed && !scalar) return privateKey.clone();
    throw new MpcError('USAGE', '--seed and --scalar are for 64 hex digits of a key on Ed25519', {
      hint: 'leave the option out',
    });
  }
  if (seed) return scalarOfSeed(privateKey.bytes);
  if (scalar) return reducedScalar(privateKey.bytes);
  throw new MpcError('USAGE', `${file} does not say whether its digits are a seed or a scalar`, {
    hint: 'add --seed for a private key from another tool, or --scalar for a file from `ecdsa-mpc backup export`',
  });
}

/**
 * Returns the curve that the key file (`read`) or the user (`named`) specifies. Throws `USAGE` if the two
 * conflict, or if both are undefined.
 */
function curveOf(file: string, read: CurveName | undefined, named: CurveName | undefined): CurveName {
  if (read !== undefined && named !== undefined && read !== groupNameOf(named))
    throw new MpcError('USAGE', `${file} has a key on ${read}, not on ${named}`, {
      hint: 'leave out --curve',
    });
  const curve = named ?? read;
  if (curve !== undefined) return curve;
  throw new MpcError('USAGE', `${file} does not say on which curve its key is`, {
    hint: 'add --curve secp256k1 for Ethereum and Bitcoin, --curve BIP-340 for Taproot, --curve P-256 or --curve Ed25519',
  });
}

/**
 * Returns the Bitcoin network that the key file (`read`) or the user (`named`) specifies. Throws `USAGE` if
 * one specifies the main network and the other a test network. If they specify different test networks, the
 * user's choice wins, because a key file looks the same for all test networks.
 */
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
      : ['a test network', 'test keys are rarely kept secret enough for real funds'];
  throw new MpcError('USAGE', `${file} has a key of ${of}, not of ${named}`, {
    hint: `leave out --network, or create a new key: ${risk}`,
  });
}
