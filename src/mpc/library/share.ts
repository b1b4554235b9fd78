/**
 * The bytes of a share, which hold one party's part of every sharing that the key may still need:
 *
 *     "ecdsa-mpc share" ‖ version ‖ count ‖ count secrets of 32 bytes ‖ public part in CBOR ‖ checksum
 *
 * The secrets stay outside the CBOR, because its encoder makes copies that cannot be wiped.
 */
import { z } from 'zod';
import { checkArgument, isBytes } from '../../core/arguments.js';
import { concatBytes, equalBytes, Secret } from '../../core/bytes.js';
import { byteString, decodeAs, encodeAs, UndecodableError } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import { printable } from '../../core/untrusted.js';
import { MAX_PARTIES } from '../crypto/access/policy.js';
import { SCALAR_BYTES } from '../crypto/curve/curve.js';
import { type DerivedKey, deriveKey, type Path } from '../crypto/curve/derivation.js';
import { isEcdsa } from '../crypto/curve/names.js';
import {
  acceptUnproven,
  type ClaimedSharing,
  type KeyShare,
  makeKeyShare,
  type Sharing,
} from '../protocol/key-share.js';
import { MAX_SHARINGS } from '../protocol/session/frames.js';
import type { Run } from '../protocol/session/run.js';
import { isShareOf } from '../protocol/share-check.js';
import { RECORD_MAX_BYTES, recordField } from '../protocol/stored-sharing.js';
import { MAX_PROOF_BYTES } from './backup-proofs.js';
import { namedKeyField } from './named-keys.js';
import type { Key } from './types.js';

const MAGIC = new TextEncoder().encode('ecdsa-mpc share');
/** Version 2 adds the recovery keys and the backups. */
export const SHARE_VERSION = 2;
const HEAD_BYTES = MAGIC.length + 2;
const CHECKSUM_BYTES = 16;
const MAX_BYTES = (MAX_SHARINGS + 1) * (RECORD_MAX_BYTES + MAX_PARTIES * MAX_PROOF_BYTES);

/** The backups stay encoded, because a signing has no use for them. */
const recoveryField = z.array(namedKeyField.extend({ backup: byteString.nullable() })).max(MAX_PARTIES);

export const publicPart = z.strictObject({
  self: z.string(),
  pending: z.boolean(),
  resharing: z.literal(true).exactOptional(),
  sharings: z.array(recordField).min(1).max(MAX_SHARINGS),
  /** One entry for each sharing. Version 1 lacks the field. */
  recovery: z.array(recoveryField.nullable()).max(MAX_SHARINGS).exactOptional(),
});

export interface HeldShare extends KeyShare {
  /**
   * The holders' recovery keys, each with its backup if this party keeps that. Undefined for a sharing of
   * version 0.6 or 0.7.
   */
  readonly recovery?: z.output<typeof recoveryField> | undefined;
}

export interface HeldShares extends Disposable {
  /** Newest first. All parties have confirmed the last one, unless the share is `pending`. */
  readonly shares: readonly HeldShare[];
  /** The newest sharing. All have the same key, but a resharing that was cut off leaves several policies. */
  readonly sharing: Sharing;
  /** Whether this party has not seen any of its sharings confirmed, so that a peer may lack them all. */
  readonly pending: boolean;
  /** Whether a resharing with a new device was cut off. A refresh would undo it, and keep a thief in place. */
  readonly resharing: boolean;
}

const checksumOf = (body: Uint8Array): Uint8Array => hash('library share', [body], CHECKSUM_BYTES);

/** Only sharings of an earlier version keep its format, so that a recovery gives the bytes that were lost. */
export function writeShare(shares: readonly HeldShare[], pending = false, resharing = false): Key['share'] {
  const fields = { self: shares[0]!.self, pending, sharings: shares.map(({ sharing }) => sharing) };
  const recovery = shares.map((share) => share.recovery ?? null);
  const isOld = recovery.every((each) => each === null);
  using body = Secret.own(
    concatBytes(
      MAGIC,
      Uint8Array.of(isOld ? 1 : SHARE_VERSION, shares.length),
      ...shares.map(({ x }) => x.bytes),
      encodeAs(publicPart, isOld ? fields : { ...fields, ...(resharing && { resharing }), recovery }),
    ),
  );
  return concatBytes(body.bytes, checksumOf(body.bytes)) as Key['share'];
}

/** Throws `FILE` unless `given` is an undamaged share, and `USAGE` if it is not that of `owner`. */
export function readShare(given: Uint8Array, owner?: PartyName): HeldShares {
  checkArgument(isBytes(given), 'share is not a Uint8Array', 'give the bytes that save has stored');
  const bytes = new Uint8Array(given.buffer, given.byteOffset, given.length);
  if (!equalBytes(bytes.subarray(0, MAGIC.length), MAGIC)) throw damaged('it does not begin like a share');
  const body = bytes.subarray(0, -CHECKSUM_BYTES);
  if (bytes.length > MAX_BYTES || !equalBytes(bytes.subarray(-CHECKSUM_BYTES), checksumOf(body)))
    throw damaged('its checksum is wrong');
  const [version, count = 0] = body.subarray(MAGIC.length);
  if (version !== 1 && version !== SHARE_VERSION)
    throw new MpcError('FILE', `the share has format ${version}, which this version cannot read`, {
      hint: 'upgrade ecdsa-mpc',
    });
  const fields = publicFields(body.subarray(HEAD_BYTES + count * SCALAR_BYTES));
  const { self, recovery } = fields;
  if (recovery?.length !== (version === 1 ? undefined : fields.sharings.length))
    throw damaged('its recovery keys do not fit its sharings');
  checkArgument(
    owner === undefined || self === owner,
    `the share belongs to ${printable(self)}, not to ${owner}`,
    'give each party its own share, and the name that it had in keygen',
  );
  const secrets = fields.sharings.map((_, k) =>
    Secret.own(body.slice(HEAD_BYTES + k * SCALAR_BYTES, HEAD_BYTES + (k + 1) * SCALAR_BYTES)),
  );
  const dispose = (): void => {
    for (const secret of secrets) secret.dispose();
  };
  const fits = ({ curve, publicShares }: ClaimedSharing, k: number): boolean =>
    isEcdsa(curve.name) && publicShares.has(self) && isShareOf(publicShares.get(self)!, secrets[k]!);
  if (!fields.sharings.every(fits)) {
    dispose();
    throw damaged('its secret does not belong to its key');
  }
  // This party has saved these records itself.
  const shares = fields.sharings.map((sharing, k) => ({
    ...makeKeyShare(acceptUnproven(sharing), self, secrets[k]!),
    recovery: recovery?.[k] ?? undefined,
  }));
  return {
    shares,
    sharing: shares[0]!.sharing,
    pending: fields.pending,
    resharing: fields.resharing ?? false,
    [Symbol.dispose]: dispose,
  };
}

function publicFields(bytes: Uint8Array): z.output<typeof publicPart> {
  try {
    return decodeAs(publicPart, bytes, MAX_BYTES);
  } catch (error) {
    throw error instanceof UndecodableError ? damaged(error.message) : error;
  }
}

const damaged = (why: string): MpcError =>
  new MpcError('FILE', `the share is damaged: ${why}`, {
    hint: 'give exactly the bytes that save has stored; to keep them as text, use base64 or hex',
  });

export const sharingsOf = ({ shares }: Pick<HeldShares, 'shares'>): Sharing[] =>
  shares.map(({ sharing }) => sharing);

/** The library's policies are thresholds. */
export const isSamePolicy = (a: ClaimedSharing, b: ClaimedSharing): boolean =>
  a.parties.join() === b.parties.join() && a.policy.threshold === b.policy.threshold;

/** The share of the newest sharing that all participants of a session hold. */
export const chosenShare = (run: Run, { shares }: HeldShares): HeldShare =>
  shares.find(({ sharing }) => equalBytes(sharing.shid, run.sharing!.shid))!;

/** A server may have the names from a user, who must not be able to use up another user's session ids. */
export function holdersAmong({ shares }: HeldShares, names: readonly PartyName[]): PartyName[] {
  return names.filter((name) => shares.some(({ sharing }) => sharing.parties.includes(name)));
}

export const keyAt = ({ publicKey, history }: Sharing, path: Path): DerivedKey =>
  deriveKey({ publicKey, chainCode: history!.chainCode }, path);

/** Refuses a pending key: money that is sent to it may be lost. */
export function checkComplete({ pending }: Pick<HeldShares, 'pending'>): void {
  if (pending)
    throw new MpcError(
      'UNDECIDED',
      'the import, resharing or key generation was cut off, and a peer may lack its share',
      { hint: 'keep this share, and complete the key with refresh, or by repeating the reshare' },
    );
}

export function publicKeyOf(
  held: Pick<HeldShares, 'sharing' | 'pending'>,
  path: Path = [],
): Key['publicKey'] {
  checkComplete(held);
  return Uint8Array.from(keyAt(held.sharing, path).publicKey.toUncompressed());
}
