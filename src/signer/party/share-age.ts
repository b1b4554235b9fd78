/**
 * Determines the age of a key's shares. Key generation, refresh and resharing create new shares, and so reset
 * the age. A recovery from a backup does not.
 */
import type { ListedKey, ListedSharing } from '../storage/keystore/keystore.js';
import { inForce } from './sharings.js';

/** Returns the creation time of the key's current sharing, which may be an estimate. */
export const sharesSince = (key: ListedKey): Date => new Date(inForce(key).madeAt);

/** Whether the sharing is known to have been created at `time` or later. */
export const isMadeSince = ({ madeAt, isDateEstimated }: ListedSharing, time: number): boolean =>
  !isDateEstimated && Date.parse(madeAt) >= time;
