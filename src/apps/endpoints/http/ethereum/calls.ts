/**
 * Parses the JSON-RPC 2.0 calls in a request body, and formats the responses. Ids and parameters are kept as
 * their original JSON text.
 */
import { isUtf8 } from 'node:buffer';
import { asMpcError, type ErrorCode, INTERNAL_ERROR_MESSAGE, MpcError } from '../../../../core/errors.js';
import { jsonOf } from '../../../../core/json.js';
import { entriesIn, fieldsIn, valueIn } from '../../../../core/json-parts.js';
import { quoted } from '../../../../core/untrusted.js';
import { NodeRefusal } from '../../../../treasury/ethereum/chain-node.js';
import { RequestError } from '../../../../treasury/ethereum/signing.js';

/** The maximum number of calls in a batch. This is the size of the largest batch that ethers sends. */
export const MAX_BATCH = 100;

/** The error codes from JSON-RPC, EIP-1474 and EIP-1193. */
export const JSON_RPC_CODES = {
  notJson: -32700,
  notACall: -32600,
  noMethod: -32601,
  parameters: -32602,
  internal: -32603,
  failed: -32000,
  unreadable: -32003,
  later: -32005,
  rejected: 4001,
  forbidden: 4100,
} as const;

/** An error that has its own JSON-RPC error code, `number`. */
export class JsonRpcError extends MpcError {
  constructor(
    readonly number: number,
    message: string,
    hint = 'see docs/integrations/json-rpc.md',
  ) {
    super('USAGE', message, { hint });
  }
}

/**
 * A parsed call, or the error of an invalid call. `id` and each parameter are JSON text. `id` is undefined if
 * the caller expects no response, which JSON-RPC calls a notification.
 */
export type JsonRpcCall =
  | { readonly id: string | undefined; readonly method: string; readonly params: readonly string[] }
  | { readonly id: string; readonly fault: JsonRpcError };

export interface ParsedJsonRpcBody {
  readonly isBatch: boolean;
  readonly calls: readonly JsonRpcCall[];
}

const FIELDS: readonly string[] = ['jsonrpc', 'id', 'method', 'params'];

/** Parses a request body into its calls. Never throws: invalid input is returned as a call with a `fault`. */
export function parseCalls(body: Uint8Array): ParsedJsonRpcBody {
  const invalidCall = (number: number, message: string, hint?: string): ParsedJsonRpcBody => ({
    isBatch: false,
    calls: [{ id: 'null', fault: new JsonRpcError(number, message, hint) }],
  });
  const text = isUtf8(body) ? new TextDecoder().decode(body) : '';
  try {
    if (jsonOf(text, 'the body', 'USAGE') === undefined)
      return invalidCall(JSON_RPC_CODES.notJson, 'the body is not JSON');
  } catch (error) {
    const { message, hint } = asMpcError(error);
    return invalidCall(JSON_RPC_CODES.notACall, message, hint);
  }
  const batch = entriesIn(text);
  if (batch?.length === 0) return invalidCall(JSON_RPC_CODES.notACall, 'the batch is empty');
  if (batch !== undefined && batch.length > MAX_BATCH)
    return invalidCall(
      JSON_RPC_CODES.notACall,
      `the batch has more than ${MAX_BATCH} calls`,
      'send smaller batches',
    );
  return { isBatch: batch !== undefined, calls: (batch ?? [text]).map(parseCall) };
}

function parseCall(text: string): JsonRpcCall {
  const fields = fieldsIn(text);
  const id = fields?.get('id');
  const invalidCall = (message: string, number: number = JSON_RPC_CODES.notACall): JsonRpcCall => ({
    id: id ?? 'null',
    fault: new JsonRpcError(number, message),
  });
  if (fields === undefined) return invalidCall('the call is not an object');
  const unknown = [...fields.keys()].find((name) => !FIELDS.includes(name));
  if (unknown !== undefined) return invalidCall(`a call has no field ${quoted(unknown, 40)}`);
  if (valueIn(fields.get('jsonrpc') ?? 'null') !== '2.0')
    return invalidCall('the call lacks "jsonrpc": "2.0"');
  const method = valueIn(fields.get('method') ?? 'null');
  if (typeof method !== 'string') return invalidCall('the call names no method');
  const written = fields.get('params') ?? 'null';
  const params = written === 'null' ? [] : entriesIn(written);
  return params === undefined
    ? invalidCall('params is not a list', JSON_RPC_CODES.parameters)
    : { id, method, params };
}

/** Formats a successful response. `id` and `result` must be JSON text. */
export const resultAnswer = (id: string, result: string): string =>
  `{"jsonrpc":"2.0","id":${id},"result":${result}}`;

const JSON_RPC_CODE_OF: Partial<Readonly<Record<ErrorCode, number>>> = {
  USAGE: JSON_RPC_CODES.parameters,
  CONTENT: JSON_RPC_CODES.unreadable,
  REJECTED: JSON_RPC_CODES.rejected,
  FORBIDDEN: JSON_RPC_CODES.forbidden,
  BUG: JSON_RPC_CODES.internal,
};

/**
 * Formats an error response. The error's `hint` is appended to its message, because Ethereum tools print only
 * the message. `more` holds additional fields for the error's `data`.
 */
export function errorAnswer(id: string, error: MpcError, more: object = {}): string {
  const answer = (code: number, message: string, data: string | undefined): string =>
    `{"jsonrpc":"2.0","id":${id},"error":{"code":${code},"message":${JSON.stringify(message)}${
      data === undefined ? '' : `,"data":${data}`
    }}}`;
  if (error instanceof NodeRefusal) return answer(error.number, error.message, error.data);
  const { code } = error;
  const { message, hint } = code === 'BUG' ? { message: INTERNAL_ERROR_MESSAGE, hint: undefined } : error;
  const { request, goesOn } =
    error instanceof RequestError ? error : { request: error.requestId, goesOn: false };
  const number =
    error instanceof JsonRpcError
      ? error.number
      : // `goesOn` means that the signing request is still in progress, so the tool should retry later.
        goesOn
        ? JSON_RPC_CODES.later
        : (JSON_RPC_CODE_OF[code] ?? JSON_RPC_CODES.failed);
  const data = JSON.stringify({ code, request, ...more });
  return answer(number, hint === undefined ? message : `${message} (hint: ${hint})`, data);
}
