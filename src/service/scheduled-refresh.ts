/** Gives the schedule of refreshes its way into the service: it orders as the operator does. */

import { toHex } from '../core/bytes.js';
import { RefreshSchedule } from '../daemon/keys/refresh-schedule.js';
import { entriesOf } from '../daemon/requests/validate-request.js';
import { listRequests } from './open-requests.js';
import type { Service } from './service.js';

const NOTE = 'by schedule: the shares are older than refreshEvery allows';

export function scheduleOf(service: Service, warn: (reason: string) => void): RefreshSchedule {
  const { context, daemon } = service;
  const asker = { emit: () => {}, signal: context.signal, authorise: <T>(order: T): T => order };
  return new RefreshSchedule({
    context,
    warn,
    differs: (peer, key) => daemon.epochs.differs(peer, key),
    async refresh(keys) {
      const asked =
        keys.length === 1
          ? await service.ask('refresh', { key: keys[0], note: NOTE }, asker)
          : await service.ask('refresh-all', { keys, again: true, note: NOTE }, asker);
      await asked.outcome;
    },
    underWay: () =>
      new Set(
        listRequests(daemon, context.self).flatMap(
          ({ request: { operation, facts, content } }) =>
            entriesOf(content)?.map(({ key }) => toHex(key)) ??
            (operation.makesShares && facts.key !== undefined ? [facts.key] : []),
        ),
      ),
  });
}
