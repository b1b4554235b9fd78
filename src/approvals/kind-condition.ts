/**
 * The condition on the message type. It also defines the message types that a rule allows only if it lists
 * them explicitly.
 */
import { isSubset, mustBeOne } from './comparisons.js';
import { condition, ofEach, type RelatedRuleFields } from './condition.js';
import { kindName, oneOf } from './fields.js';

/**
 * Whether a rule without `kind` has `names` or `type`. Its authors probably meant certificates or typed data,
 * so the rule must not match attestations (`dsse`).
 */
const isForOtherMessageTypes = ({ names, type }: RelatedRuleFields): boolean => (names ?? type) !== undefined;

export const messageKind = condition({
  schema: oneOf(kindName)
    .optional()
    .describe(
      'allowed [message types](../reference/message-types.md#message-types). `digest` must be listed explicitly, and so must `dsse` in a rule with `names` or `type`',
    ),
  refusals: (wanted, judged) =>
    ofEach(judged, function* ({ kind }) {
      if (wanted !== undefined) yield* mustBeOne('message type', kind, wanted);
      else if (kind === 'digest')
        yield 'raw (blind) signing requires a rule that lists the message type digest';
      else if (kind === 'dsse' && isForOtherMessageTypes(judged.rule))
        yield 'the rule does not list the message type dsse';
    }),
  covers: (wide, narrow, rules) =>
    wide === undefined
      ? !narrow?.includes('digest') && !(narrow?.includes('dsse') && isForOtherMessageTypes(rules.wide))
      : isSubset(narrow, wide),
});
