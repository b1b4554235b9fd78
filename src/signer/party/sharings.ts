/**
 * Determines which of a key's stored sharings are usable, and which one is current ("in force"). A key can
 * have several sharings, for example after an interrupted refresh. A sharing is "confirmed" once all its
 * holders have proved that they have stored their shares.
 */
import { invariant } from '../../core/errors.js';
import { formatPolicy, type Policy } from '../../mpc/crypto/access/policy.js';
import type { ListedSharing } from '../storage/keystore/keystore.js';

/** A stored key, or its entry in the list of keys. */
interface WithSharings<S extends ListedSharing> {
  readonly sharings: readonly S[];
}

/**
 * Whether a sharing is pending: it comes from a key generation, import or resharing, and this party has not
 * yet seen it confirmed.
 */
export const isPending = ({ origin, confirmed }: ListedSharing): boolean =>
  !confirmed && origin !== 'refresh' && origin !== 'backup';

/** The list of keys has no signing policies. */
type MayHavePolicy = ListedSharing & { readonly sharing: { readonly policy?: Policy } };

/**
 * Whether a recovered sharing is unconfirmed and comes from a resharing. A backup does not say so, but
 * another signing policy than that of the confirmed sharing proves it.
 */
export const isRecoveredResharing = (
  { sharings }: WithSharings<MayHavePolicy>,
  { origin, confirmed, sharing: { policy } }: MayHavePolicy,
): boolean =>
  origin === 'backup' &&
  !confirmed &&
  policy !== undefined &&
  sharings.some((each) => each.confirmed && formatPolicy(each.sharing.policy!) !== formatPolicy(policy));

/**
 * Returns the sharings that the parties may use, newest first. Pending sharings are included only if the key
 * has no others.
 */
export const usableOf = <S extends ListedSharing>(key: WithSharings<S>): readonly S[] => {
  const usable = key.sharings.filter((info) => !isPending(info) && !isRecoveredResharing(key, info));
  return usable.length > 0 ? usable : key.sharings;
};

/** The usable sharing of the highest epoch. */
export const newestOf = <S extends ListedSharing>(key: WithSharings<S>): S => {
  const [newest] = usableOf(key);
  invariant(newest, 'a stored key has no sharing');
  return newest;
};

/**
 * Returns the sharing in force: the confirmed one, or the newest usable one if none is confirmed.
 *
 * To derive child keys, use the chain code of this sharing, and not of the newest one. A key from version
 * 0.1.0 gets its chain code in its first refresh. If that refresh is interrupted, the newest sharing and its
 * chain code may still be discarded.
 */
export const inForce = <S extends ListedSharing>(key: WithSharings<S>): S =>
  key.sharings.find(({ confirmed }) => confirmed) ?? newestOf(key);
