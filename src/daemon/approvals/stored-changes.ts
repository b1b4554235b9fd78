/** The proof of each policy change, for parties that have missed it: `approvals-HASH.change`, named after the replaced policy. */
import { z } from 'zod';
import { personalApprovalSchema } from '../../approvals/assertion.js';
import { parseJson } from '../../config/json-file.js';
import { decodeAs, UndecodableError } from '../../core/codec.js';
import { MpcError } from '../../core/errors.js';
import type { ApprovalsRequest } from '../../party/operations/approvals.js';
import { requestSchema } from '../../party/operations/table.js';
import { digest } from '../../storage/audit/fields.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import { CONTROL_SCHEMAS, type ControlBody, MAX_APPROVALS } from '../control-messages.js';
import { describeRequest } from '../requests/validate-request.js';

const MAX_CHANGE_BYTES = 2 * 1024 * 1024;
export const MAX_APPLIED = 256;
const REMOVE = 'remove the file: the other parties have a copy';

export type PolicyChange = ControlBody<'policy-change'>;

export const storedChange = CONTROL_SCHEMAS['policy-change'].extend({
  approvals: z.array(personalApprovalSchema).max(MAX_APPROVALS),
  /** The requests that have replaced this policy here: several if the operator went back. This one is added once it is in force. */
  applied: z.array(digest).max(MAX_APPLIED),
  version: z.literal(2),
});
const anyVersion = z.union([
  storedChange,
  storedChange.pick({ from: true, request: true, approvals: true }).extend({ version: z.literal(1) }),
]);

export interface StoredChange {
  readonly change: PolicyChange;
  readonly id: string;
  readonly text: string;
  readonly applied: readonly string[];
}

export const changeFile = (previous: string): string => `approvals-${previous}.change`;

/** Throws `UndecodableError`. */
export function contentOf({ request }: Pick<PolicyChange, 'request'>): ApprovalsRequest {
  const content = decodeAs(requestSchema, request, request.length);
  if (content.operation !== 'approvals')
    throw new UndecodableError('this request changes no approval policy');
  return content;
}

/** The hash of the policy that `text` claims to follow. Parsing the whole policy takes much longer. */
export function previousOf(text: string): string | undefined {
  try {
    return digest.parse((parseJson(text, 'the policy') as { previous?: unknown }).previous);
  } catch {
    return undefined;
  }
}

/** Throws `FILE` when the file cannot be read. */
export function readChange(folder: Pick<SecretFolder, 'read'>, previous: string): StoredChange | undefined {
  const name = changeFile(previous);
  const bytes = folder.read(name, MAX_CHANGE_BYTES, REMOVE);
  if (bytes === undefined) return undefined;
  try {
    const stored = decodeAs(anyVersion, bytes, MAX_CHANGE_BYTES);
    const content = contentOf(stored);
    const { id } = describeRequest(stored.from, content);
    const { version: _version, applied, ...change } = { gateRecords: [], applied: [id], ...stored };
    return { change, id, text: content.text, applied };
  } catch (error) {
    if (!(error instanceof UndecodableError)) throw error;
    throw new MpcError('FILE', `${name} in the state folder is damaged`, { hint: REMOVE });
  }
}
