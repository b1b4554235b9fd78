/**
 * Connects the schedule of automatic refreshes (the setting `refreshEvery`) to the service. A scheduled
 * refresh is requested in the same way as a refresh that the operator asks for.
 */

import { fromHex, toHex } from '../../core/bytes.js';
import { RefreshSchedule } from '../daemon/keys/refresh-schedule.js';
import { entriesOf, type ReceivedRequest } from '../daemon/validate-request.js';
import type { EventSink } from '../party/events.js';
import { inForce } from '../party/sharings.js';
import { listRequests } from './open-requests.js';
import type { Service } from './service.js';

const NOTE = 'by schedule: the shares are older than refreshEvery allows';

/** The keys for which the request would create new shares. */
const keysOf = ({ operation, facts, content }: ReceivedRequest): readonly Uint8Array[] =>
  entriesOf(content)?.map(({ key }) => key) ??
  (operation.makesShares && facts.key !== undefined ? [fromHex(facts.key)!] : []);

export function scheduleOf(service: Service, warn: (reason: string) => void): RefreshSchedule {
  const { context, daemon } = service;
  return new RefreshSchedule({
    context,
    warn,
    differs: (peer, key) => daemon.epochs.differs(peer, key),
    whyNoBackups: (key) => daemon.coverage.whyNotRenewed(key),
    preview: (keys, holders) => daemon.refreshPreviews.of(keys, holders),
    async refresh(keys, failed) {
      const emit: EventSink = (event) => {
        if (event.event === 'lot-key' && event.state === 'left') failed(event.keyId!, event.reason!);
      };
      const requester = { emit, signal: context.signal, authorise: <T>(params: T): T => params };
      const asked =
        keys.length === 1
          ? await service.ask('refresh', { key: keys[0], note: NOTE }, requester)
          : await service.ask('refresh-all', { keys, again: true, note: NOTE }, requester);
      await asked.outcome;
    },
    // The schedule postpones the refresh of these keys, because an unfinished request would give them new
    // shares anyway. Ignore a request whose initiator does not hold the key. Otherwise any party could delay
    // the refresh of any key, just by naming the key in a batch operation.
    underWay: () =>
      new Set(
        listRequests(daemon, context.self).flatMap(({ request }) =>
          context.store
            .list(keysOf(request))
            .filter((key) => inForce(key).sharing.parties.includes(request.from))
            .map(({ keyId }) => toHex(keyId)),
        ),
      ),
  });
}
