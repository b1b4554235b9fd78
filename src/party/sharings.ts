/** Which of the stored sharings of a key are usable, and which is in force. */
import { invariant } from '../core/errors.js';
import type { ListedSharing } from '../storage/keystore/keystore.js';

/** A key as it is stored, or as it is listed. */
interface WithSharings<S extends ListedSharing> {
  readonly sharings: readonly S[];
}

/** Whether a sharing gave the key to parties that had none, and this party has not seen all of them confirm it. */
export const isPending = ({ origin, confirmed }: ListedSharing): boolean =>
  !confirmed && origin !== 'refresh' && origin !== 'backup';

/** The sharings that the parties may use, newest first: no pending one, unless the key has no other. */
export const usableOf = <S extends ListedSharing>({ sharings }: WithSharings<S>): readonly S[] => {
  const usable = sharings.filter((info) => !isPending(info));
  return usable.length > 0 ? usable : sharings;
};

/** The usable sharing of the highest epoch. */
export const newestOf = <S extends ListedSharing>(key: WithSharings<S>): S => {
  const [newest] = usableOf(key);
  invariant(newest, 'a stored key has no sharing');
  return newest;
};

/**
 * The sharing that all parties have confirmed, or the newest where there is none. Take the chain code from this one: a
 * refresh that was cut off may be given up, and with it the first chain code of a key of version 0.1.0.
 */
export const inForce = <S extends ListedSharing>(key: WithSharings<S>): S =>
  key.sharings.find(({ confirmed }) => confirmed) ?? newestOf(key);
