/**
 * Builds some of the lines that the command `status` prints. Each line is a label and a text. The lines
 * cover:
 *
 * - shares that are missing, outdated or restored from a backup
 * - key attributes that differ between parties
 * - stuck Ethereum transactions
 * - messages that a webhook has not taken
 * - scheduled refreshes
 */

import { formatPeriod } from '../../core/duration.js';
import type { Status } from '../../signer/api/schemas.js';

type ShareStatusLine = readonly [name: string, text: string];
type StaleShareStatus = NonNullable<Status['staleShares']>[number];

export function shareLines(status: Status): ShareStatusLine[] {
  const { staleShares = [], moreStaleShares, differentAttributes = [], recovery = [], refresh } = status;
  const groups = new Map<string, StaleShareStatus[]>();
  for (const stale of staleShares) {
    const group = `${stale.party} ${stale.epoch === undefined}`;
    groups.set(group, [...(groups.get(group) ?? []), stale]);
  }
  return [
    ...[...groups.values()].map(staleLine),
    ...(moreStaleShares === undefined ? [] : [['Stale share', `and ${moreStaleShares} more`] as const]),
    ...differentAttributes.map(({ message, hint }): ShareStatusLine => ['Attributes', `${message}: ${hint}`]),
    ...(status.outboxProblems ?? []).map((text): ShareStatusLine => ['Outbox', text]),
    ...(status.paymentIdProblems ?? []).map(({ message }): ShareStatusLine => ['Payments', message]),
    ...(status.notifications?.problem ? [['Webhook', status.notifications.problem] as const] : []),
    ...(status.webhookProblems ?? []).map((text): ShareStatusLine => ['Webhook', text]),
    ...(status.keySetProblems ?? []).map((text): ShareStatusLine => ['Key set', text]),
    ...recovery.map((text): ShareStatusLine => ['Recovery', text]),
    ...(refresh === undefined ? [] : [refreshText(refresh), ...refresh.problems]).map(
      (text): ShareStatusLine => ['Refresh', text],
    ),
  ];
}

/**
 * Returns one line about a group of keys for which one party has the same problem. Either the party has no
 * share of these keys, or it has only outdated shares of them.
 */
function staleLine(group: readonly StaleShareStatus[]): ShareStatusLine {
  const { party, epoch, message, hint } = group[0]!;
  const title = epoch === undefined ? 'No share' : 'Stale share';
  if (group.length === 1) return [title, `${message}: ${hint}`];
  const names = group.map(({ key, name = key }) => name).toSorted();
  const what = epoch === undefined ? 'no share' : 'only old shares';
  return [title, `${party} has ${what} of ${names.length} keys (${names.join(', ')}): ${hint}`];
}

function refreshText({ everySeconds, due, next }: NonNullable<Status['refresh']>): string {
  const every = `every ${formatPeriod(1000 * everySeconds)}`;
  if (due > 0) return `${every}; the shares of ${due === 1 ? '1 key' : `${due} keys`} are older`;
  return next === undefined ? every : `${every}; next at ${next}`;
}
