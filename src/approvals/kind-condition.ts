/** The condition on the kind of a message, and the kinds that a rule without it does not allow. */
import { isSubset, mustBeOne } from './comparisons.js';
import { condition, type Neighbours, ofEach } from './condition.js';
import { kindName, oneOf } from './fields.js';

/** Whether the `names` or `type` of a rule without a kind were written for certificates or typed data. */
const isForOthers = ({ names, type }: Neighbours): boolean => (names ?? type) !== undefined;

export const messageKind = condition({
  schema: oneOf(kindName)
    .optional()
    .describe(
      '[kind](../reference/message-types.md#message-types) of the messages; `digest` must be named, and `dsse` beside `names` or `type`',
    ),
  refusals: (wanted, judged) =>
    ofEach(judged, function* ({ kind }) {
      if (wanted !== undefined) yield* mustBeOne('kind', kind, wanted);
      else if (kind === 'digest') yield 'nobody can read a bare digest, and the rule does not name its kind';
      else if (kind === 'dsse' && isForOthers(judged.rule)) yield 'the rule does not name the kind dsse';
    }),
  covers: (wide, narrow, rules) =>
    wide === undefined
      ? !narrow?.includes('digest') && !(narrow?.includes('dsse') && isForOthers(rules.wide))
      : isSubset(narrow, wide),
});
