/**
 * Lists the fields of a message from its schema, so that tests know all fields before any message has been
 * sent.
 */
import type { z } from 'zod';

export type FieldPath = readonly (string | number)[];

/** A field of a message, for which test cases are generated. */
export interface SchemaField {
  readonly path: FieldPath;
  /**
   * A leaf has no subfields. For a list, only the first and the last item count as subfields. The entries of
   * a record do not count as subfields.
   */
  readonly kind: 'leaf' | 'list' | 'object' | 'record';
}

/** The parts of zod's internal schema definition that this file uses. */
interface Definition {
  readonly type: string;
  readonly shape?: Readonly<Record<string, z.core.$ZodType>>;
  readonly element?: z.core.$ZodType;
  readonly innerType?: z.core.$ZodType;
  readonly options?: readonly z.core.$ZodType[];
  readonly checks?: readonly {
    readonly _zod: { readonly def: { readonly check: string; readonly length?: number } };
  }[];
}

const definitionOf = (schema: z.core.$ZodType): Definition => schema._zod.def as unknown as Definition;

/** The schema types that are a single value on the wire. */
const LEAVES = new Set(['custom', 'pipe', 'literal', 'string', 'number', 'boolean', 'union']);

/**
 * Returns the fixed length of a list. If the schema does not fix the length, assumes one item. The test of
 * the attack table notices if a real message does not match this assumption.
 */
function lengthOf({ checks = [] }: Definition): number {
  const fixed = checks.find(({ _zod }) => _zod.def.check === 'length_equals');
  return fixed?._zod.def.length ?? 1;
}

/**
 * Returns every field of `schema`, outermost first. Throws for a schema type that the test cases cannot
 * mutate.
 */
export function fieldsOf(schema: z.core.$ZodType, path: FieldPath = []): readonly SchemaField[] {
  const definition = definitionOf(schema);
  const { type, shape, element, innerType, options } = definition;
  if (innerType && (type === 'readonly' || type === 'nullable')) return fieldsOf(innerType, path);
  if (type === 'record') return [{ path, kind: 'record' }];
  if (shape && type === 'object') {
    const inner = Object.entries(shape).flatMap(([key, item]) => fieldsOf(item, [...path, key]));
    return [{ path, kind: 'object' }, ...inner];
  }
  // A union of objects has the fields of all its options.
  if (type === 'union' && options?.every((option) => definitionOf(option).type === 'object'))
    return [{ path, kind: 'object' }, ...options.flatMap((option) => fieldsOf(option, path).slice(1))];
  if (element && type === 'array') {
    const length = lengthOf(definition);
    const ends = length === 0 ? [] : [...new Set([0, length - 1])];
    return [{ path, kind: 'list' }, ...ends.flatMap((index) => fieldsOf(element, [...path, index]))];
  }
  if (!LEAVES.has(type))
    throw new Error(`a schema of type ${type} at ${path.join('.')}: the table has no cases for it`);
  return [{ path, kind: 'leaf' }];
}
