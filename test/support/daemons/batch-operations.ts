/**
 * Starts batch operations at in-memory daemons, either as an operator would or as a dishonest initiator
 * might.
 */
import { join } from 'node:path';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import { entryOf } from '#src/signer/daemon/requests/expected-batch-entry.js';
import type { OwnRequest } from '#src/signer/daemon/requests/own-request.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import type { BatchEntry } from '#src/signer/party/operations/batch-entry.js';
import type {
  BatchOperationName,
  BatchOperationParams,
} from '#src/signer/party/operations/batch-operation.js';
import type { OperationRequest } from '#src/signer/party/operations/table.js';
import { commonFieldsFor } from '#src/signer/party/request-fields.js';
import { handleBatchOperation } from '#src/signer/service/operations/handle-batch-operation.js';
import type { ServiceParts } from '#src/signer/service/parts.js';
import { AUDIT_FILE } from '#src/signer/storage/audit/log.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import { type Daemons, nobody, type TestDaemon } from './daemons.js';

export function submitBatchOperation(
  { context, daemon }: TestDaemon,
  name: BatchOperationName,
  params: BatchOperationParams = {},
  emit: (event: PartyEvent) => void = () => {},
) {
  const requester = { ...nobody(), emit, authorise: <T>(whole: T): T => whole };
  return handleBatchOperation(
    { context, daemon } as ServiceParts,
    name,
    { ...params, connectTimeout: 1 },
    requester,
    () => {},
  );
}

/**
 * Opens a batch operation that lists these requests, but runs none of them. The batch operation stays open
 * until `end` is called.
 */
export async function openBatchOperation(
  { context, daemon }: TestDaemon,
  operation: BatchOperationName,
  requests: readonly OperationRequest[],
  forge: (entry: BatchEntry) => BatchEntry = (entry) => entry,
): Promise<{ readonly own: OwnRequest; readonly end: () => Promise<unknown> }> {
  const entries: BatchEntry[] = [];
  for (const content of requests) entries.push(forge(entryOf(await daemon.validate(content), context.store)));
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const request = await daemon.validate({ operation, ...commonFieldsFor(context), entries });
  const own = daemon.open(request, { ...nobody(), runBatchOperation: () => finished });
  const ran = daemon.run(own).catch((error: unknown) => error);
  const end = (): Promise<unknown> => {
    finish();
    return ran;
  };
  return { own, end };
}

/** Returns the epoch of each of a party's keys, by key name. */
export const epochsAt = ({ keystore }: TestDaemon): Record<string, number> =>
  Object.fromEntries(
    keystore.list().map(({ terms: attributes, sharings }) => [attributes.name, sharings[0]!.sharing.epoch]),
  );

/** Returns the problems that `audit verify` finds in the logs of these parties. */
export async function auditProblemsOf(
  daemons: Daemons,
  parties: readonly string[],
): Promise<readonly string[]> {
  for (const self of parties) daemons.linesOf(self);
  const logs = parties.map((self) => join(daemons.homes.folderOf(self), AUDIT_FILE));
  const { faults } = await verifyLogs(logs, { peopleChecker: () => new RecordedApprovals() });
  return faults.map(({ fault }) => fault);
}
