/** Lots at daemons in memory: as the operator orders them, and as a dishonest initiator might use them. */
import { join } from 'node:path';
import { RecordedApprovals } from '#src/approvals/recorded-approvals.js';
import { entryOf } from '#src/daemon/lots/entry-of.js';
import type { OwnRequest } from '#src/daemon/requests/own-request.js';
import type { PartyEvent } from '#src/party/events.js';
import type { LotEntry } from '#src/party/lots/entry.js';
import { askedBy } from '#src/party/operations/fields.js';
import type { LotName, LotOrder } from '#src/party/operations/lot.js';
import type { Request } from '#src/party/operations/table.js';
import type { ServiceParts } from '#src/service/parts.js';
import { wayOfLot } from '#src/service/way-of-lot.js';
import { AUDIT_FILE } from '#src/storage/audit/log.js';
import { verifyLogs } from '#src/storage/audit/verify.js';
import { type Daemons, nobody, type TestDaemon } from './daemons.js';

export function orderLot(
  { context, daemon }: TestDaemon,
  name: LotName,
  order: LotOrder = {},
  emit: (event: PartyEvent) => void = () => {},
) {
  const asker = { ...nobody(), emit, authorise: <T>(whole: T): T => whole };
  return wayOfLot(
    { context, daemon } as ServiceParts,
    name,
    { ...order, connectTimeout: 1 },
    asker,
    () => {},
  );
}

/** Asks for a lot of these requests, and runs none of them. The lot stays open until `end` is called. */
export async function openLot(
  { context, daemon }: TestDaemon,
  operation: LotName,
  requests: readonly Request[],
  forge: (entry: LotEntry) => LotEntry = (entry) => entry,
): Promise<{ readonly own: OwnRequest; readonly end: () => Promise<unknown> }> {
  const entries: LotEntry[] = [];
  for (const content of requests) entries.push(forge(entryOf(await daemon.read(content), context.store)));
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const request = await daemon.read({ operation, ...askedBy(context), entries });
  const own = daemon.open(request, { ...nobody(), runLot: () => finished });
  const ran = daemon.run(own).catch((error: unknown) => error);
  const end = (): Promise<unknown> => {
    finish();
    return ran;
  };
  return { own, end };
}

/** The epochs of a party's keys, by their names. */
export const epochsAt = ({ keystore }: TestDaemon): Record<string, number> =>
  Object.fromEntries(keystore.list().map(({ terms, sharings }) => [terms.name, sharings[0]!.sharing.epoch]));

/** What `audit verify` finds wrong with the logs of these parties. */
export async function faultsOf(daemons: Daemons, parties: readonly string[]): Promise<readonly string[]> {
  for (const self of parties) daemons.linesOf(self);
  const logs = parties.map((self) => join(daemons.homes.folderOf(self), AUDIT_FILE));
  const { faults } = await verifyLogs(logs, { peopleChecker: () => new RecordedApprovals() });
  return faults.map(({ fault }) => fault);
}
