/** What the console shows, but for the messages of requests. The page in ./page draws it. */
import { OPERATION_NAMES } from '../../config/operations.js';
import { graveWords } from '../../content/grave-words.js';
import { asMpcError } from '../../core/errors.js';
import { printable, visible } from '../../core/untrusted.js';
import { operationOf } from '../../party/operations/table.js';
import { describeApprovalPolicy, explain } from '../../service/approvals.js';
import { describeForApprovers } from '../../service/describe.js';
import { type ListedRequest, listRequests } from '../../service/open-requests.js';
import type { CommandResult, RequestDescription, Status } from '../../service/schemas.js';
import type { Service } from '../../service/service.js';
import type { AuditRecord } from '../../storage/audit/record.js';
import { pageOf, type View } from './paging.js';

const WORDS = Object.fromEntries(OPERATION_NAMES.map((name) => [name, operationOf(name).words]));

export interface ShownRequest extends RequestDescription {
  /** Whether any quorum may sign. `quorum` is then the asker's proposal. */
  readonly isAnyQuorum: boolean;
  /** What is grave about the messages, in words. */
  readonly warnings: readonly string[];
  /** The verdict of the approval policy, if the policy decides here. */
  readonly explanation?: CommandResult<'explain'> | undefined;
}

export interface ConsoleState extends View {
  readonly status: Status;
  /** The requests of this page, the oldest first. */
  readonly requests: readonly ShownRequest[];
  readonly pages: number;
  /** How many open requests are not on this page. */
  readonly moreRequests: number;
  /** How many requests wait for a decision, on all pages. */
  readonly waiting: number;
  /** The approval policy, but for its text. */
  readonly approvals: Omit<CommandResult<'approval-policy'>, 'text'>;
  /** The newest records of the audit log, the oldest first. */
  readonly records: readonly AuditRecord[];
  /** The words for each operation, by its name. */
  readonly words: Readonly<Record<string, string>>;
}

export async function stateOf(service: Service, view: View): Promise<ConsoleState> {
  const { context, daemon } = service;
  const { links, ...status } = await service.status();
  const requests = listRequests(daemon, context.self);
  const { shown, page, pages } = pageOf(requests, view);
  const { text: _, ...approvals } = describeApprovalPolicy(service);
  return {
    // Round trips change all the time.
    status: { ...status, links: links.map((link) => ({ ...link, roundTripMillis: undefined })) },
    requests: shown.map((listed) => show(service, listed)),
    page,
    pages,
    find: view.find,
    waiting: requests.filter(({ state }) => state === 'waiting').length,
    moreRequests: requests.length - shown.length,
    approvals,
    records: context.audit.newest.map(withoutText),
    words: WORDS,
  };
}

function show(service: Service, listed: ListedRequest): ShownRequest {
  const described = describeForApprovers(service.context, listed);
  const { note, receiver } = listed.request.facts;
  return {
    ...described,
    note: note && visible(note),
    earlierRejections: described.earlierRejections?.map((each) => ({
      ...each,
      reason: each.reason && printable(each.reason, Number.POSITIVE_INFINITY),
    })),
    warnings: graveWords(described.grave),
    isAnyQuorum: receiver !== undefined,
    explanation: explanationOf(service, described),
  };
}

/** The text of an approval policy is long. What is in force is shown elsewhere. */
const withoutText = (record: AuditRecord): AuditRecord =>
  record.event === 'approval-policy' ? { ...record, text: '', approvals: undefined } : record;

function explanationOf(service: Service, { id, operation }: RequestDescription): ShownRequest['explanation'] {
  if (!service.context.policyApprovals.decides(operation)) return undefined;
  try {
    return explain(service, { id });
  } catch (error) {
    // This party has not read the request yet, or has no approval policy.
    if (asMpcError(error).code === 'BUG') throw error;
    return undefined;
  }
}
