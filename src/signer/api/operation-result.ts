/**
 * Defines the `result` event, which a caller gets when an operation has succeeded. The event has some fields
 * that are common to all operations, and some that each operation declares itself.
 */

import { z } from 'zod';
import { OPERATION_NAMES, type OperationName } from '../../policy/operations.js';
import { resultHead } from '../party/operations/results.js';
import { operationOf, type ResultFieldsOf } from '../party/operations/table.js';

type CommonResultFields = z.output<z.ZodObject<typeof resultHead>>;

type FieldName = { [N in OperationName]: keyof ResultFieldsOf<N> }[OperationName];

/**
 * The result fields that other operations have, but the operation `N` does not. They are declared as
 * undefined, so that code can read any field of a result without first narrowing its type.
 */
type AbsentResultFields<N extends OperationName> = {
  [K in Exclude<FieldName, keyof ResultFieldsOf<N>>]?: undefined;
};

/** The result of the operation `N`; without `N`, the result of any operation. */
export type OperationResult<N extends OperationName = OperationName> = {
  [M in OperationName]: CommonResultFields & ResultFieldsOf<M> & AbsentResultFields<M>;
}[N];

const allFields: z.ZodRawShape = Object.assign(
  {},
  ...OPERATION_NAMES.map((name) => operationOf(name).result.shape),
);

/**
 * The schema of the result of any operation. The OpenAPI document needs it, because one route returns the
 * results of requests of every operation.
 */
export const operationResult = z.strictObject({
  ...resultHead,
  ...z.strictObject(allFields).partial().shape,
});

const schemas = new Map(
  OPERATION_NAMES.map((name): [OperationName, z.ZodType] => [
    name,
    z.strictObject({ ...resultHead, ...operationOf(name).result.shape }),
  ]),
);

export const resultSchemaOf = <N extends OperationName>(name: N): z.ZodType<OperationResult<N>> =>
  schemas.get(name) as z.ZodType<OperationResult<N>>;
