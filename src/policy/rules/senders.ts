/**
 * The rule field `excludeSender`. A payment's *senders* are the people who have submitted its id at a console
 * first, and who ask for it now. The requester names them in the request, so that every party and `audit
 * verify` see the same ones. An approval is for a whole request, so a sender of any of its rows is excluded.
 */
import type { ApprovalPolicy, Rule } from '../policy.js';

/** The fields in which an order, and the tag of its transaction, name the senders. */
export interface SentBy {
  readonly by?: string | undefined;
  readonly alsoBy?: readonly string[] | undefined;
}

interface SentRequest {
  readonly senders?: readonly string[] | undefined;
}

interface Judgement {
  readonly decision: 'approved' | 'waiting' | 'rejected';
  readonly verdicts: readonly { readonly rule: string; readonly state: 'allows' | 'waits' | 'refuses' }[];
}

export const sendersOf = (...payments: readonly (SentBy | undefined)[]): string[] => [
  ...new Set(payments.flatMap((each) => [each?.by ?? [], each?.alsoBy ?? []].flat())),
];

export const excludesAsSender = (
  { excludeSender }: Rule,
  { senders }: SentRequest,
  person: string,
): boolean => excludeSender === true && senders?.includes(person) === true;

/** Returns the senders whom all the rules exclude that allow a request, or else that could still allow it. */
export function excludedSenders(
  policy: ApprovalPolicy,
  { senders = [] }: SentRequest,
  { decision, verdicts }: Judgement,
): readonly string[] {
  const wanted = decision === 'approved' ? 'allows' : 'waits';
  const deciding = policy.rules.filter(
    ({ name, approvals }) =>
      approvals > 0 && verdicts.some(({ rule, state }) => rule === name && state === wanted),
  );
  return deciding.length > 0 && deciding.every(({ excludeSender }) => excludeSender) ? senders : [];
}
