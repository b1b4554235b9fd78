/**
 * Remembers the outcome of peers' requests that have ended early at this party, for example by its own
 * refusal. The audit log and the history then stop at that refusal, although other parties may still complete
 * the request. The initiator reports the outcome later, and the console shows it beside the refusal.
 */
import { z } from 'zod';
import type { PartyName } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import type { PublicContext } from '../../../signer/daemon/context.js';
import { END_STATES, type EndState } from '../../../signer/daemon/requests/states.js';
import type { DaemonView } from '../../../signer/service/parts.js';

const MAX_REMEMBERED = 10_000;

/** `state` is missing until the initiator `from` has reported it. */
export const reportedEndSchema = z.strictObject({ from: z.string(), state: z.enum(END_STATES).optional() });

const tableOf = memoized((context: PublicContext) =>
  context.journal.table('reported ends', reportedEndSchema),
);

/** Returns the final state that the initiator has reported for a request that had already ended here. */
export const reportedEndOf = (context: PublicContext, id: string): EndState | undefined =>
  tableOf(context).getIfIntact(id)?.state;

export function rememberReportedEnds({ context, daemon }: DaemonView): void {
  const table = tableOf(context);
  const oldestFirst = new Set(table.keys());
  const awaited = new Map<string, PartyName>();
  for (const id of oldestFirst) {
    const entry = table.getIfIntact(id);
    if (entry !== undefined && entry.state === undefined) awaited.set(id, entry.from);
  }
  daemon.ends.follow({
    awaited,
    ended({ id, initiator: from, state, code, isInterrupted, reported }) {
      if (reported) {
        if (awaited.delete(id)) table.put(id, { from, state });
        return;
      }
      if (from === context.self || isInterrupted || state === 'done' || state === 'undecided') return;
      // A party records `PEER_ABORTED` when the initiator reports the end, so no further report will come.
      if (code === 'PEER_ABORTED') return;
      table.put(id, { from });
      awaited.set(id, from);
      if (oldestFirst.add(id).size <= MAX_REMEMBERED) return;
      const [oldest] = oldestFirst;
      for (const memory of [oldestFirst, awaited, table]) memory.delete(oldest!);
    },
  });
}
