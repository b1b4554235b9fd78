/**
 * Enforces the derivation paths to which a client is restricted. The checks run on decoded messages, because
 * the paths in a Bitcoin transaction (PSBT) are known only after decoding.
 */

import { MAX_PATH_LENGTH, type Path, parsePath } from '../../../mpc/crypto/curve/derivation.js';
import type { DecodedMessage } from '../../../policy/content/message-type.js';
import { isAtPath, pathText } from '../../../policy/rules/paths.js';
import type { CommandResult } from '../../api/schemas.js';
import { type Client, forbidden } from './clients.js';

export const allowsPath = (client: Client, path: Path): boolean =>
  client.path === null || isAtPath(client.path, path);

/**
 * Whether the client may use every key derived from `path`. The test uses the impossible index -1, which only
 * a `*` matches in a pattern such as `7/*`. It is enough to test two levels below `path`, because a `*` at
 * the end of a pattern also matches all deeper levels.
 */
const allowsAllBelow = (client: Client, path: Path): boolean =>
  path.length < MAX_PATH_LENGTH && allowsPath(client, [...path, -1]) && allowsPath(client, [...path, -1, -1]);

const keyText = (path: Path): string =>
  path.length === 0 ? 'the key itself' : `the derived key ${pathText(path)}`;

const forbiddenPath = (client: Client, what: string) =>
  forbidden(client, what, `use the derived keys of this client: ${client.path?.join(', ')}`);

/** Throws `FORBIDDEN` unless the client may use the key at `path`. */
export function checkSigner(client: Client, path: Path): void {
  if (!allowsPath(client, path)) throw forbiddenPath(client, `sign with ${keyText(path)}`);
}

/**
 * Throws `FORBIDDEN` unless the client may use every key that signs, and every key that receives the change
 * of a Bitcoin payment.
 */
export function checkPaths(
  client: Client,
  messages: readonly Pick<DecodedMessage, 'digests' | 'change'>[],
): void {
  for (const { digests, change = [] } of messages) {
    for (const { path } of digests) checkSigner(client, path);
    for (const path of change)
      if (!allowsPath(client, path)) throw forbiddenPath(client, `send change to ${keyText(path)}`);
  }
}

/**
 * Returns the part of a `public-key` result that the client may see. The full result contains an extended
 * public key, which reveals the public keys of all derived keys.
 *
 * - If the client may use all derived keys, it gets the full result.
 * - If it may use the requested key but not all derived keys, it gets the result without the extended key.
 * - Otherwise this function throws `FORBIDDEN`.
 */
export function publicKeyFor(
  client: Client,
  whole: CommandResult<'public-key'>,
): CommandResult<'public-key'> {
  const steps = whole.path === undefined ? [] : parsePath(whole.path);
  if (client.path === null || allowsAllBelow(client, steps)) return whole;
  if (!allowsPath(client, steps)) throw forbiddenPath(client, `see ${keyText(steps)}`);
  const { event, party, keyId, curve, publicKey, path, pem, ethereum, bitcoin, network } = whole;
  const taproot = curve === 'BIP-340' && { internalKey: whole.internalKey, outputKey: whole.outputKey };
  return { event, party, keyId, curve, publicKey, path, pem, ethereum, bitcoin, network, ...taproot };
}
