/**
 * This folder holds the operations on keys. This file lists them, and signer/party/operation.ts defines their
 * common interface.
 *
 * A new operation needs three things, and the compiler reports what is missing in any of them:
 *
 * - a file next to this one,
 * - a line in `TABLE` below,
 * - a row in policy/operations.ts, which tells the settings and the approval rules about the operation.
 *
 * Clients cannot request the operation until signer/service/clients/permissions.ts also lists it.
 */

import { z } from 'zod';
import type { OperationName } from '../../../policy/operations.js';
import type { PartyEvent } from '../events.js';
import type { CallableOperation, OperationOutcome, ResultFormat, RunContext } from '../operation.js';
import { approvals } from './approvals.js';
import { attributes } from './attributes.js';
import { refreshAll, reshareAll } from './batch-operation.js';
import { deletion } from './delete.js';
import { importKey } from './import.js';
import { keygen } from './keygen.js';
import { refresh } from './refresh.js';
import { reshare } from './reshare.js';
import { sign } from './sign.js';
import { unfreeze } from './unfreeze.js';

const TABLE = {
  approvals,
  delete: deletion,
  import: importKey,
  keygen,
  refresh,
  'refresh-all': refreshAll,
  reshare,
  'reshare-all': reshareAll,
  sign,
  terms: attributes,
  unfreeze,
} as const satisfies { [N in OperationName]: { readonly name: N } };

export type { OperationName };

export type ParamsOf<N extends OperationName> = z.output<(typeof TABLE)[N]['params']>;

/** The result fields that are specific to the operation `N`. */
export type ResultFieldsOf<N extends OperationName> = ReturnType<(typeof TABLE)[N]['result']['describe']>;

type RequestSchema = (typeof TABLE)[OperationName]['request'];

/** A request for any operation, in the form that all participants receive. */
export type OperationRequest = z.output<RequestSchema>;

/** The schema of all requests, which are distinguished by their field `operation`. */
export const requestSchema: z.ZodType<OperationRequest> = z.discriminatedUnion(
  'operation',
  Object.values(TABLE).map(({ request }) => request) as [RequestSchema, ...RequestSchema[]],
);

const SHARE_EVENTS = new Set(
  Object.values(TABLE).flatMap(({ makesShares }) => (makesShares ? [makesShares.event] : [])),
);

export const reportsNewShares = ({ event }: PartyEvent): boolean => SHARE_EVENTS.has(event);

export const isOperation = (name: string): name is OperationName => Object.hasOwn(TABLE, name);

/**
 * The type of the operation `N`, widened to the request and outcome types of all operations. It is for code
 * that treats all operations alike.
 */
type NamedOperation<N extends OperationName> = CallableOperation<
  ParamsOf<N>,
  OperationRequest,
  ResultFormat<OperationOutcome, ResultFieldsOf<N>>,
  RunContext
>;

export const operationOf = <N extends OperationName>(name: N): NamedOperation<N> =>
  TABLE[name] as NamedOperation<N>;
