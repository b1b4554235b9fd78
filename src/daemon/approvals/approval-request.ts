import type { OperationName } from '../../config/operations.js';
import { type GraveReading, graveOf } from '../../content/grave.js';
import type { PartyName } from '../../core/errors.js';
import { legible } from '../../core/untrusted.js';
import type { ReadMessage } from '../../party/operations/operation.js';
import { type Refusal, reasonOf } from './why-not.js';

export interface ApprovalRequest {
  /** 64 hex digits: the hash of the initiator and of the whole request. */
  readonly id: string;
  readonly from: PartyName;
  /** The client in whose name `from` asks, as it tells. */
  readonly client?: string | undefined;
  /** The asker's own word. Nobody has checked what it says. */
  readonly note?: string | undefined;
  readonly operation: OperationName;
  /** One line that says what is asked for. */
  readonly summary: string;
  /** The id of a stored key, hex. */
  readonly key?: string | undefined;
  /** The name that the request gives the key, if it can give one; `null`: none. A resharing gives it at new holders only. */
  readonly name?: string | null | undefined;
  /** The id of the lot whose approval serves the request. */
  readonly lot?: string | undefined;
  /** Of a lot: its keys. */
  readonly keys?: readonly { readonly key: string; readonly name?: string | undefined }[] | undefined;
  /** The parties at whose consoles the request stands. */
  readonly parties?: readonly PartyName[] | undefined;
  readonly quorum?: readonly PartyName[] | undefined;
  readonly receivers?: readonly PartyName[] | undefined;
  /** The messages to sign, as this party has read them. */
  readonly messages: readonly ReadMessage[];
}

/** The decision of a party, and who has made it. */
export interface Decision {
  readonly decision: 'approved' | 'rejected';
  readonly by: 'user' | 'rule' | 'command' | 'policy';
  /** The client of this party that has decided in the place of the user. */
  readonly client?: string | undefined;
  /** The rule of the approval policy that allows the request. */
  readonly rule?: string | undefined;
  /** All rules that allow it together, where its calls meet different ones. `rule` is the first. */
  readonly rules?: string[] | undefined;
  /** The names that the key takes or gives up, where that policy allows it. */
  readonly names?: string[] | undefined;
  /** Escaped text of bounded length. */
  readonly reason?: string | undefined;
  /** Where `by` and `reason` do not say all; see {@link refusalOf}. Records and events do not have this field. */
  readonly refusal?: Refusal | undefined;
}

export const rejecting = (by: Decision['by'], refusal: Refusal): Decision => ({
  decision: 'rejected',
  by,
  reason: reasonOf(refusal),
  refusal,
});

const REFUSERS = { user: 'operator', command: 'hook', rule: 'check', policy: 'check' } as const;

/** Why a decision rejects. */
export const refusalOf = ({ refusal, by, reason = '' }: Decision): Refusal =>
  refusal ?? { type: REFUSERS[by], reason: legible(reason) };

/** A decision as the audit log and events have it. */
export const recorded = ({ refusal: _, ...fields }: Decision): Omit<Decision, 'refusal'> => fields;

/** Decides on a request. Rejects with the reason of `signal` when the decision is not needed any more. */
export type Approval = (request: ApprovalRequest, signal: AbortSignal) => Promise<Decision>;

/** All that is grave about the messages of a request, or `undefined`. */
export function graveIn(messages: readonly ReadMessage[]): GraveReading[] | undefined {
  const all = graveOf(...messages.map(({ grave }) => grave));
  return all.length === 0 ? undefined : [...all];
}

/** What this party has read in a message, as plain data. */
export const describeReading = (read: ReadMessage) => ({
  summary: read.summary,
  grave: graveIn([read]),
  fields: read.fields.map(({ name, value }) => ({ name, value })),
  facts: { ...read.facts },
  calls: read.calls?.map(({ facts, grave }) => ({ facts: { ...facts }, grave: [...grave] })),
  signer: read.signer,
});

/** A message to sign as JSON, for programs. */
export const describeMessage = (read: ReadMessage) => ({
  kind: read.kind,
  path: read.path.length === 0 ? undefined : read.path.join('/'),
  /** Base64. */
  message: Buffer.from(read.message).toString('base64'),
  ...describeReading(read),
});
