/** What the console shows, but for the messages of requests. The page in ./page draws it. */
import { OPERATION_NAMES } from '../../config/operations.js';
import { asMpcError } from '../../core/errors.js';
import { operationOf } from '../../party/operations/table.js';
import { describeApprovalPolicy, explain } from '../../service/approvals.js';
import { describeRequests } from '../../service/describe.js';
import type { CommandResult, RequestDescription, Status } from '../../service/schemas.js';
import type { Service } from '../../service/service.js';
import type { AuditRecord } from '../../storage/audit/record.js';

/** So many requests of one asker are shown, so that none can hide what others ask for. */
const SHOWN = 5;

const WORDS = Object.fromEntries(OPERATION_NAMES.map((name) => [name, operationOf(name).words]));

export interface ShownRequest extends RequestDescription {
  /** The verdict of the approval policy, if the policy decides here. */
  readonly explanation?: CommandResult<'explain'> | undefined;
}

export interface ConsoleState {
  readonly status: Status;
  /** The requests, the oldest first, and at most {@link SHOWN} of one asker. */
  readonly requests: readonly ShownRequest[];
  /** How many requests are not shown. */
  readonly moreRequests: number;
  /** The approval policy, but for its text. */
  readonly approvals: Omit<CommandResult<'approval-policy'>, 'text'>;
  /** The newest records of the audit log, the oldest first. */
  readonly records: readonly AuditRecord[];
  /** The words for each operation, by its name. */
  readonly words: Readonly<Record<string, string>>;
}

export async function stateOf(service: Service): Promise<ConsoleState> {
  const { context, daemon } = service;
  const { links, ...status } = await service.status();
  const requests = describeRequests(daemon, context.self);
  const shown = requests.filter(
    (request, index) => requests.slice(0, index).filter(({ from }) => from === request.from).length < SHOWN,
  );
  const { text: _, ...approvals } = describeApprovalPolicy(service);
  return {
    // Round trips change all the time.
    status: { ...status, links: links.map((link) => ({ ...link, roundTripMillis: undefined })) },
    requests: shown.map((request) => ({ ...request, explanation: explanationOf(service, request) })),
    moreRequests: requests.length - shown.length,
    approvals,
    records: context.audit.newest.map(withoutText),
    words: WORDS,
  };
}

/** The text of an approval policy is long. What is in force is shown elsewhere. */
const withoutText = (record: AuditRecord): AuditRecord =>
  record.event === 'approval-policy' ? { ...record, text: '', approvals: undefined } : record;

function explanationOf(service: Service, { id }: RequestDescription): ShownRequest['explanation'] {
  if (!service.context.policyApprovals.isInForce) return undefined;
  try {
    return explain(service, { id });
  } catch (error) {
    // This party has not read the request yet, or has no approval policy.
    if (asMpcError(error).code === 'BUG') throw error;
    return undefined;
  }
}
