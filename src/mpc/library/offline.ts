/** The functions on the bytes of shares that need no party and no peer. */
import { HDKey } from '@scure/bip32';
import { checkArgument } from '../../core/arguments.js';
import { equalBytes, toHex } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { rebuildKey } from '../backup/whole-key.js';
import { pathOf } from './options.js';
import { checkComplete, type HeldShares, readShare } from './share.js';
import type { ExportedKey } from './types.js';

/**
 * Whether a share has only one sharing, which all holders have confirmed. If not, a call was cut off, and
 * older shares of the other holders may still sign with it. Their own shares may be unsettled in any case.
 */
export function isSettled(share: Uint8Array): boolean {
  using held = readShare(share);
  return held.shares.length === 1 && !held.pending;
}

/**
 * The extended public key of BIP-32, of the root key or of the one at `path`. Whoever has it can compute all
 * public keys below it. Throws `UNDECIDED` where `publicKey` does.
 */
export function xpub(share: Uint8Array, path?: string): string {
  using held = readShare(share);
  const { curve, publicKey, history } = held.sharing;
  checkArgument(
    curve.name === 'secp256k1',
    `a key on ${curve.name} has no xpub`,
    'derive its keys with publicKey(share, path)',
  );
  checkComplete(held);
  const root = new HDKey({ publicKey: publicKey.toBytes(), chainCode: history!.chainCode });
  return pathOf(path).reduce((key, index) => key.deriveChild(index), root).publicExtendedKey;
}

/** Computes the whole root key from the shares of a quorum. The shares stay valid. */
export function exportKey(shares: readonly Uint8Array[]): ExportedKey {
  checkArgument(
    Array.isArray(shares) && shares.length > 0,
    'shares is not a list of shares',
    'give the bytes that the holders have saved last, as in [phone, server]',
  );
  const all: HeldShares[] = [];
  try {
    for (const share of shares) all.push(readShare(share));
    return rebuilt(all);
  } finally {
    for (const held of all) held[Symbol.dispose]();
  }
}

function rebuilt(all: readonly HeldShares[]): ExportedKey {
  const { keyId, parties, policy } = all[0]!.shares.at(-1)!.sharing;
  checkArgument(
    all.every(({ sharing }) => equalBytes(sharing.keyId, keyId)),
    'the shares belong to different keys',
    'give shares of one key',
  );
  const shares = all.flatMap((held) => held.shares);
  for (const sharing of new Map(shares.map((each) => [toHex(each.sharing.shid), each.sharing])).values()) {
    const fitting = shares.filter((share) => equalBytes(share.sharing.shid, sharing.shid));
    const secrets = new Map(fitting.map(({ self, x }) => [self, x]));
    if (secrets.size < sharing.policy.threshold) continue;
    using privateKey = rebuildKey(sharing, secrets);
    return { privateKey: privateKey.bytes.slice(), chainCode: sharing.history!.chainCode.slice() };
  }
  const owners = new Set(shares.map(({ self }) => self));
  checkArgument(
    owners.size >= policy.threshold,
    `the key needs the shares of ${policy.threshold} holders, and these are only of ${[...owners].join(', ')}`,
    `add shares of ${parties.filter((party) => !owners.has(party)).join(' or ')}`,
  );
  throw new MpcError('DISAGREEMENT', 'the shares do not fit together: one of them is from before a refresh', {
    hint: 'give the bytes that each holder has saved last',
  });
}
