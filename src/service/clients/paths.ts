/** The derived keys to which a client is restricted. Only a reader knows the paths of a PSBT, so messages are checked as read. */
import { isAtPath, pathText } from '../../approvals/paths.js';
import type { Reading } from '../../content/kind.js';
import { MAX_PATH_LENGTH, type Path, parsePath } from '../../crypto/curve/derivation.js';
import type { CommandResult } from '../schemas.js';
import { type Client, forbidden } from './clients.js';

export const allowsPath = (client: Client, path: Path): boolean =>
  client.path === null || isAtPath(client.path, path);

/** Whether the client has every key below `path`. An index that no pattern can name stands for all of them. */
const allowsAllBelow = (client: Client, path: Path): boolean =>
  path.length < MAX_PATH_LENGTH && allowsPath(client, [...path, -1]) && allowsPath(client, [...path, -1, -1]);

const keyText = (path: Path): string =>
  path.length === 0 ? 'the key itself' : `the derived key ${pathText(path)}`;

const elsewhere = (client: Client, what: string) =>
  forbidden(client, what, `use the derived keys of this client: ${client.path?.join(', ')}`);

/** Throws `FORBIDDEN` unless the key at `path` is the client's. */
export function checkSigner(client: Client, path: Path): void {
  if (!allowsPath(client, path)) throw elsewhere(client, `sign with ${keyText(path)}`);
}

/** Throws `FORBIDDEN` unless each key that signs, and each to which change returns, is the client's. */
export function checkPaths(client: Client, messages: readonly Pick<Reading, 'digests' | 'change'>[]): void {
  for (const { digests, change = [] } of messages) {
    for (const { path } of digests) checkSigner(client, path);
    for (const path of change)
      if (!allowsPath(client, path)) throw elsewhere(client, `send change to ${keyText(path)}`);
  }
}

/**
 * What the client is told of a public key. An extended public key shows all keys below it, so the client needs all of those.
 * Throws `FORBIDDEN` for a key that is neither the client's nor above only such keys.
 */
export function publicKeyFor(
  client: Client,
  whole: CommandResult<'public-key'>,
): CommandResult<'public-key'> {
  const steps = whole.path === undefined ? [] : parsePath(whole.path);
  if (client.path === null || allowsAllBelow(client, steps)) return whole;
  if (!allowsPath(client, steps)) throw elsewhere(client, `see ${keyText(steps)}`);
  const { event, party, keyId, curve, publicKey, path, pem, ethereum, bitcoin, network } = whole;
  const taproot = curve === 'BIP-340' && { internalKey: whole.internalKey, outputKey: whole.outputKey };
  return { event, party, keyId, curve, publicKey, path, pem, ethereum, bitcoin, network, ...taproot };
}
