/** The steps for the files that commands use without a daemon. It is apart, so that they load no others. */
import type { Keystore } from '../storage/keystore/keystore.js';
import { convertFreezes } from './files/freezes.js';
import { convertKeys } from './files/keys.js';
import { convertLosses } from './files/losses.js';

export function convertKeyStore(store: Keystore): void {
  convertKeys(store);
  convertFreezes(store);
  convertLosses(store);
}
