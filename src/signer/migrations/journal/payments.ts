/** Converts claims and jobs together, because what becomes of a payment depends on those of both kinds. */
import type { JournalContext } from '../context.js';
import { changeClaims, convertClaims } from './claims.js';
import { convertJobs } from './jobs.js';
import { showingRetries } from './retries.js';

export function convertPayments(context: JournalContext): void {
  const claims = convertClaims(context);
  const shown = showingRetries(
    [...claims.unpaid.values()].flatMap(({ order, isChosen }) => (isChosen ? order : [])),
  );
  changeClaims(context, claims.retries, shown);
  convertJobs(context, claims.unpaid, shown);
}
