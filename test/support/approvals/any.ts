/** Lifts the defaults of a rule, for tests whose subject is another condition. */
import type { DefaultedField } from '#src/policy/fields.js';

const OF_CREDENTIALS: readonly DefaultedField[] = [
  'names',
  'subject',
  'user',
  'days',
  'extensions',
  'statuses',
];

/** Returns `rule` with those of `fields` in `any` that it omits. A rule that has `any` stays as it is. */
export function withAny<R extends object>(rule: R, fields: readonly DefaultedField[] = OF_CREDENTIALS): R {
  const any = fields.filter((field) => Reflect.get(rule, field) === undefined);
  return any.length === 0 ? rule : { any, ...rule };
}

/** The fields whose defaults version 0.8 has added, except `value`, which a rule for a token had before. */
export const NEW_DEFAULTS: readonly DefaultedField[] = [...OF_CREDENTIALS, 'function', 'fee', 'asset'];
