/**
 * Defines the `result` event of an operation. It has the fields that all results share, and the fields that
 * the operation declares.
 */

import { z } from 'zod';
import { OPERATION_NAMES, type OperationName } from '../config/operations.js';
import { resultHead } from '../party/operations/results.js';
import { operationOf, type ResultFieldsOf } from '../party/operations/table.js';

type CommonResultFields = z.output<z.ZodObject<typeof resultHead>>;

type FieldName = { [N in OperationName]: keyof ResultFieldsOf<N> }[OperationName];

/**
 * The fields that only other operations have. They are declared as undefined, so that code can access them on
 * the result of any operation.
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
 * The schema of the result of any operation. The OpenAPI document needs it for the route that returns
 * requests of all operations.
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

/** The schema of the result of the operation `name`. */
export const resultSchemaOf = <N extends OperationName>(name: N): z.ZodType<OperationResult<N>> =>
  schemas.get(name) as z.ZodType<OperationResult<N>>;
