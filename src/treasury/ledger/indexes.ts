/**
 * This folder orders, selects, adds up and exports the payments that the holders have recorded, and warns of
 * duplicates among them. It decides nothing. This file builds a daemon's indexes, and fills that of the
 * claims.
 */

import type { PublicContext } from '../../signer/daemon/context.js';
import type { Daemon } from '../../signer/daemon/daemon.js';
import { claimsOf } from '../claims/claims.js';
import { Archive } from './archive.js';
import { ClaimScan } from './claim-scan.js';
import { Duplicates } from './duplicates.js';
import { LedgerIndex } from './ledger-index.js';

export interface PaymentIndexes {
  readonly scan: ClaimScan;
  readonly archive: Archive;
  readonly ledger: LedgerIndex;
  readonly duplicates: Duplicates;
}

const ALL = new WeakMap<Daemon, PaymentIndexes>();

/** The first call begins to read the claims. */
export function indexesOf(
  daemon: Daemon,
  context: Pick<PublicContext, 'clock' | 'signal' | 'journal'>,
): PaymentIndexes {
  const known = ALL.get(daemon);
  if (known !== undefined) return known;
  const { store, rows } = claimsOf(daemon);
  const ledger = new LedgerIndex();
  const duplicates = new Duplicates(store, context.clock);
  const archive = new Archive(context, store);
  const scan = new ClaimScan(store, archive, context.signal, (name, order, isPaid) => {
    rows.add(name, order);
    ledger.add(name, order, isPaid);
    if (order !== undefined) duplicates.add(name, order);
  });
  return ALL.set(daemon, { scan, archive, ledger, duplicates }).get(daemon)!;
}
