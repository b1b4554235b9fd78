/**
 * Stores each change of the approval policy, so that it can be sent to parties that missed it. A stored
 * change consists of the request and the signatures that prove that it was approved. Each change is in a file
 * `approvals-HASH.change`, where HASH is the hash of the replaced policy.
 */
import { z } from 'zod';
import { decode, decodeAs, UndecodableError } from '../../../core/codec.js';
import { MpcError } from '../../../core/errors.js';
import { parseJson } from '../../../core/json-file.js';
import { MAX_POLICY_BYTES } from '../../../policy/size.js';
import { passkeyApprovalSchema } from '../../approvals/people/assertion.js';
import type { ApprovalsRequest } from '../../party/operations/approvals.js';
import { requestSchema } from '../../party/operations/table.js';
import { digest } from '../../storage/audit/fields.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import { OlderFormatError } from '../../storage/files/folder-version.js';
import { CONTROL_SCHEMAS, type ControlBody, MAX_APPROVALS } from '../control-messages.js';
import { describeRequest } from '../validate-request.js';

const MAX_CHANGE_BYTES = MAX_POLICY_BYTES + 2 * 1024 * 1024;
export const MAX_APPLIED = 256;
const REMOVE_HINT = 'remove the file: the other parties have a copy';

export type PolicyChange = ControlBody<'policy-change'>;

export const storedChange = CONTROL_SCHEMAS['policy-change'].extend({
  approvals: z.array(passkeyApprovalSchema).max(MAX_APPROVALS),
  /**
   * The ids of the requests that this party has applied to the policy HASH. There can be several: the
   * operator can reinstall that policy, and another request can then replace it again. An id is added only
   * once its change is in force.
   */
  applied: z.array(digest).max(MAX_APPLIED),
  version: z.literal(2),
});

export interface StoredChange {
  readonly change: PolicyChange;
  readonly id: string;
  readonly text: string;
  readonly applied: readonly string[];
}

export const changeFile = (previous: string): string => `approvals-${previous}.change`;

/**
 * Decodes the request of a policy change. Throws `UndecodableError` if it is malformed or is for another
 * operation.
 */
export function contentOf({ request }: Pick<PolicyChange, 'request'>): ApprovalsRequest {
  const content = decodeAs(requestSchema, request, request.length);
  if (content.operation !== 'approvals')
    throw new UndecodableError('this request changes no approval policy');
  return content;
}

/**
 * Returns the field `previous` of the policy `text`: the hash of the policy that it is meant to replace.
 * Reads only that field, because validating the whole policy is much slower.
 */
export function previousOf(text: string): string | undefined {
  try {
    return digest.parse((parseJson(text, 'the policy') as { previous?: unknown }).previous);
  } catch {
    return undefined;
  }
}

/**
 * Reads the stored change that replaced the policy with the hash `previous`. Returns undefined if there is
 * none. Throws `FILE` if the file cannot be read.
 */
export function readChange(
  folder: Pick<SecretFolder, 'path' | 'read'>,
  previous: string,
): StoredChange | undefined {
  const name = changeFile(previous);
  const bytes = folder.read(name, MAX_CHANGE_BYTES, REMOVE_HINT);
  if (bytes === undefined) return undefined;
  try {
    if (Object(decode(bytes, MAX_CHANGE_BYTES)).version === 1) throw new OlderFormatError(folder.path, name);
    const { version: _version, applied, ...change } = decodeAs(storedChange, bytes, MAX_CHANGE_BYTES);
    const content = contentOf(change);
    const { id } = describeRequest(change.from, content);
    return { change, id, text: content.text, applied };
  } catch (error) {
    if (!(error instanceof UndecodableError)) throw error;
    throw new MpcError('FILE', `${name} in the state folder is damaged`, { hint: REMOVE_HINT });
  }
}
