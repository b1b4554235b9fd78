/** The condition on revocation lists and OCSP answers. */
import { z } from 'zod';
import { STATUSES } from '../content/x509/statuses.js';
import { isSubset, shownAll } from './comparisons.js';
import { condition, type Neighbours, ofEach } from './condition.js';
import { oneOf } from './fields.js';

/** The kinds, and what reasons call their messages. */
export const REVOCATION_KINDS: ReadonlyMap<string, string> = new Map([
  ['crl', 'CRL'],
  ['ocsp', 'OCSP response'],
]);

/** Whether a rule may have been written for certificates or tokens, by authors who have not thought of revocation. */
const isForOthers = ({ kind, days, minutes }: Neighbours, wanted: readonly string[] | undefined): boolean =>
  kind === undefined && wanted === undefined && (days ?? minutes) !== undefined;

const mayAllow = (rule: Neighbours, wanted: readonly string[] | undefined): boolean =>
  rule.kind?.some((kind) => REVOCATION_KINDS.has(kind)) ?? !isForOthers(rule, wanted);

const isAhead = (seconds: number | undefined, now: Date | undefined): boolean =>
  seconds !== undefined && (now === undefined || seconds * 1000 > now.getTime());

const status = z.enum(STATUSES);

export const statuses = {
  fact: 'statuses' as const,
  example: z.union([z.tuple([]), oneOf(status)]).optional(),
  ...condition({
    schema: oneOf(status)
      .optional()
      .describe(
        'certificate statuses allowed in a [CRL or OCSP response](../integrations/x509.md#rules-for-revocation): `good`, `revoked`, `unknown`, `removeFromCRL`',
      ),
    refusals: (wanted, judged) =>
      ofEach(judged, function* ({ kind = '', facts }) {
        if (REVOCATION_KINDS.has(kind) && isForOthers(judged.rule, wanted))
          yield `the rule does not list the message type ${kind}`;
        if (wanted === undefined) return;
        const other = facts.statuses?.find((each) => !isSubset([each], wanted));
        if (facts.statuses === undefined) yield 'the statuses are not known';
        else if (other !== undefined) yield `the status ${other} is not ${shownAll(wanted)}`;
        // The author chooses every date in the message, so only the clock tells whether a revocation holds.
        else if (!wanted.includes('good') && isAhead(facts.revokedFrom, judged.now))
          yield 'a revocation is dated in the future, and some clients treat the certificate as valid until then';
      }),
    covers: (wide, narrow, rules) =>
      isSubset(narrow, wide) && (!mayAllow(rules.narrow, narrow) || mayAllow(rules.wide, wide)),
    narrowsUse: true,
  }),
};
