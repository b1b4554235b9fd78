/**
 * The operation that replaces the approval policy (docs/approvals/approvers.md). Each participant evaluates
 * the change under the rules of the current approval policy.
 *
 * Each participant also signs a "gate record", which says that it has committed to the change (see
 * majority.ts). A party that missed the change later gets the approvals and the gate records as proof.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { MpcError } from '../../../core/errors.js';
import { allOf } from '../../../mpc/crypto/access/policy.js';
import { curveByName } from '../../../mpc/crypto/curve/curve.js';
import { MAX_POLICY_BYTES } from '../../../policy/size.js';
import { gated } from '../gate.js';
import type { CallableOperation, ChangeablePolicy, KeyHolder, PolicyInputs } from '../operation.js';
import { commonFieldsFor, commonRequestFields, partiesField } from '../request-fields.js';
import {
  anyMajority,
  BEFORE_GATE_RECORD,
  checkMajority,
  commitByMajority,
  reachableMajority,
} from './majority.js';
import { resultOf } from './results.js';

const textField = z.string().max(MAX_POLICY_BYTES);

const params = z.strictObject({
  /** The text of the new approval policy. */
  text: textField,
  /** The edits that lead to `text`. Only the requester's daemon reads them, if the proposal is overtaken. */
  edits: z.array(z.unknown()).optional(),
});

const request = z.strictObject({
  operation: z.literal('approvals'),
  ...commonRequestFields,
  /**
   * The participants. They must be more than half of all parties. Any two such groups have a party in common,
   * so two conflicting changes of the same policy cannot both succeed.
   */
  parties: partiesField,
  text: textField,
});
export type ApprovalsRequest = z.output<typeof request>;

const result = resultOf({}, () => ({}));

export const approvals: CallableOperation<
  z.output<typeof params>,
  ApprovalsRequest,
  typeof result,
  PolicyInputs
> = {
  name: 'approvals',
  words: 'change the approval policy',
  autoMayApprove: true,
  makesShares: false,
  params,
  request,
  result,
  exclusive: true,

  requestOf({ text }, party) {
    const parties = reachableMajority(party, party.isUp ?? (() => true));
    return { operation: 'approvals', ...commonFieldsFor(party), parties, text };
  },

  participants({ parties, text }, party) {
    checkMajority(parties, party);
    policyOf(party).checkNext(text);
    // Every protocol session needs a curve and a signing policy. This operation uses no key, so any values
    // will do, as long as all participants use the same ones.
    return { parties, curve: curveByName('P-256'), policy: allOf(parties), hasSetup: false };
  },

  nameAfter: () => undefined,

  isToldByFacts: true,
  choice: anyMajority(),

  facts: ({ text }) => ({
    summary: 'change the approval policy',
    items: [`approvals ${digestOf(text)} ${text.length}`],
  }),

  async decode({ text }, party) {
    const { summary, fields, marks } = policyOf(party).describeChange(text);
    const message = new TextEncoder().encode(text);
    return [{ kind: 'approvals', path: [], message, summary, fields, marks, facts: {}, digests: [] }];
  },

  run: gated(BEFORE_GATE_RECORD, async (context, { parties, text }) => {
    await commitByMajority(context, { operation: 'approvals', parties, terms: { file: digestOf(text) } });
    return {};
  }),
};

const digestOf = (text: string): string => createHash('sha256').update(text).digest('hex');

function policyOf({ policyApprovals, store }: KeyHolder): ChangeablePolicy {
  if (policyApprovals !== undefined) return policyApprovals;
  throw new MpcError('USAGE', `${store.party} runs no daemon, and only daemons have an approval policy`, {
    hint: 'start a daemon: ecdsa-mpc serve',
  });
}
