/** The options of every outgoing connection. They are passed each time, so that no default changes. */
import { getDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';

/**
 * Node.js tries a host's addresses in turn, and by default gives up each but the last after 250 ms. That is
 * less than the round trip to another continent. This time also allows for one lost packet.
 */
const ADDRESS_MILLIS = 2_000;

export const connectOptions = (): { readonly autoSelectFamilyAttemptTimeout: number } => ({
  autoSelectFamilyAttemptTimeout: Math.max(ADDRESS_MILLIS, getDefaultAutoSelectFamilyAttemptTimeout()),
});
