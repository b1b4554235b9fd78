/**
 * Describes message schemas as text, with one line for each field. The text shows what a message may contain,
 * and can be compared between versions.
 */
import type { z } from 'zod';

type Schema = z.core.$ZodType;

/** The parts of zod's internal schema definition that this file uses. */
interface Definition {
  readonly type: string;
  readonly shape?: Readonly<Record<string, Schema>>;
  readonly element?: Schema;
  readonly innerType?: Schema;
  readonly options?: readonly Schema[];
  readonly keyType?: Schema;
  readonly valueType?: Schema;
  readonly values?: readonly unknown[];
  readonly entries?: Readonly<Record<string, string>>;
  /** For a codec: `in` is its type on the wire, and `out` its decoded type. */
  readonly in?: Schema;
  readonly out?: Schema;
  readonly catchall?: Schema;
  readonly error?: Check['error'];
  readonly checks?: readonly { readonly _zod: { readonly def: Check } }[];
}

interface Check {
  readonly check: string;
  readonly value?: number;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly length?: number;
  readonly pattern?: RegExp;
  readonly error?: (issue: object) => unknown;
}

const definitionOf = (schema: Schema): Definition => schema._zod.def as unknown as Definition;

/**
 * Describes a custom check by its error message. For example, the message "not 32 bytes long" becomes "32
 * bytes long".
 */
function describeFunction(error: Check['error']): string[] {
  const message = error?.({});
  if (typeof message !== 'string') return [];
  // The fixtures of released formats describe this check with its earlier error message.
  if (message === 'is not a message type') return ['refused if is not a kind of content'];
  return [message.startsWith('not ') ? message.slice(4) : `refused if ${message}`];
}

function describeCheck({ check, value, minimum, maximum, length, pattern, error }: Check): string[] {
  if (check === 'greater_than') return [`at least ${value}`];
  if (check === 'less_than') return [`at most ${value}`];
  if (check === 'min_length') return [`at least ${minimum} long`];
  if (check === 'max_length') return [`at most ${maximum} long`];
  if (check === 'length_equals') return [`${length} long`];
  if (check === 'string_format') return [`matching ${pattern}`];
  if (check === 'custom') return describeFunction(error);
  throw new Error(`a check of the kind ${check}, which has no description`);
}

function describeLeaf(schema: Schema): string {
  const { type, values, entries, error, checks = [] } = definitionOf(schema);
  const conditions = checks.flatMap(({ _zod }) => describeCheck(_zod.def));
  const exact = values ?? (entries && Object.values(entries));
  const name = exact?.map((value) => JSON.stringify(value)).join(' or ') ?? type;
  return [...(type === 'custom' ? describeFunction(error) : [name]), ...conditions].join(', ');
}

/** Indents lines, to show that they belong to the line before them. */
export const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);

/** Returns the lines that describe `schema`. The first line begins with `name`. */
export function describeSchema(name: string, schema: Schema): string[] {
  const {
    type,
    shape,
    element,
    innerType,
    options,
    valueType,
    out,
    catchall,
    checks = [],
  } = definitionOf(schema);
  if (type === 'pipe' && out) return describeSchema(name, out);
  const conditions = checks
    .flatMap(({ _zod }) => describeCheck(_zod.def))
    .map((text) => `, ${text}`)
    .join('');
  if (type === 'object' && shape) {
    const fields = Object.entries(shape).flatMap(([key, field]) => describeSchema(key, field));
    const others = catchall && definitionOf(catchall).type === 'never' ? '' : ' and unknown fields';
    return [`${name}: object${others}${conditions}`, ...indented(fields)];
  }
  if (type === 'array' && element)
    return [`${name}: list${conditions}`, ...indented(describeSchema('item', element))];
  if (type === 'record' && valueType)
    return [`${name}: record${conditions}`, ...indented(describeSchema('value', valueType))];
  if (type === 'union' && options)
    return [`${name}: one of`, ...indented(options.flatMap((option) => describeSchema('option', option)))];
  if (innerType) {
    const [first = '', ...others] = describeSchema(name, innerType);
    return [`${first}, ${type}`, ...others];
  }
  return [`${name}: ${describeLeaf(schema)}`];
}
