/**
 * The known wrappers. A wrapper is a contract function whose arguments contain other calls, for example a
 * batch of calls.
 *
 * This file only extracts the inner calls. `nested.ts` decides whether a call is treated as a wrapper, which
 * normally requires that the configuration lists the called contract.
 */
import { type DisplayField, refusal } from '../message-type.js';
import type { CallContext } from './action.js';
import { secondsText } from './arguments.js';
import { addressText, hexText } from './display.js';
import type { RawCall, WrapperContents } from './raw-call.js';
import { multiSendCalls, safeInnerCall } from './safe.js';
import { type FunctionSignature, parseSignature } from './signature.js';
import { USER_OPERATION_MEMBERS, unpack } from './user-operation.js';

export interface CallWrapper {
  readonly signature: FunctionSignature;
  /**
   * The category of the contract function:
   *
   * - `account`: a smart account (a wallet that is a contract) uses the function to execute its calls.
   * - `library`: the only category that is also decoded in a delegatecall.
   * - `other`: any other wrapper.
   */
  readonly sort: 'account' | 'library' | 'other';
  /**
   * Extracts the inner calls. `wrapperCall` is the call of the wrapper, and `values` are its decoded
   * arguments.
   */
  readonly open: (values: readonly unknown[], wrapperCall: RawCall, scene: CallContext) => WrapperContents;
}

function wrapper<Values extends readonly unknown[]>(
  abi: string,
  sort: CallWrapper['sort'],
  open: (values: Values, wrapperCall: RawCall, scene: CallContext) => WrapperContents,
): CallWrapper {
  const signature = parseSignature(`function ${abi}`);
  return {
    signature,
    sort,
    open: (values, wrapperCall, scene) => open(values as Values, wrapperCall, scene),
  };
}

type Bytes = Uint8Array;

const field = (name: string, value: bigint | boolean | string): DisplayField => ({
  name,
  value: String(value),
});

/**
 * Unwraps a `multicall`. Each inner call inherits the target (`to`), the sender (`account`) and the attached
 * coins (`value`). The coins are not divided: each inner call sees the whole amount.
 */
const multicall = (
  calls: readonly Bytes[],
  { to, value, account }: RawCall,
  ...fields: DisplayField[]
): WrapperContents => ({
  fields,
  moves: calls.map((data) => ({ to, value, data, account, way: 'shared' })),
});

type BatchCall = readonly [to: string, value: bigint, data: Bytes, ...fields: DisplayField[]];

/** Unwraps a batch in which the wrapper contract itself is the sender of the inner calls. */
const batch = (
  items: readonly BatchCall[],
  { to: account }: RawCall,
  ...fields: DisplayField[]
): WrapperContents => ({
  fields,
  moves: items.map(([to, value, data, ...fields]) => ({ to, value, data, fields, account, way: 'call' })),
});

type CallPairs = readonly (readonly [to: string, data: Bytes])[];

const withoutCoin = (pairs: CallPairs): readonly BatchCall[] => pairs.map(([to, data]) => [to, 0n, data]);

function zipped(
  targets: readonly string[],
  values: readonly bigint[],
  calls: readonly Bytes[],
): readonly BatchCall[] {
  if (calls.length !== targets.length || (values.length > 0 && values.length !== targets.length))
    throw refusal(
      'the lists of executeBatch differ in length',
      'give an address, a value and data for each call',
    );
  return targets.map((to, i) => [to, values[i] ?? 0n, calls[i]!]);
}

type SafeCall = readonly [to: string, value: bigint, data: Bytes, operation: bigint];
const SAFE_CALL = 'address to,uint256 value,bytes data,uint8 operation';

const SAFE: readonly CallWrapper[] = [
  wrapper<[...SafeCall, bigint, bigint, bigint, string, string, Bytes]>(
    `execTransaction(${SAFE_CALL},uint256 safeTxGas,uint256 baseGas,uint256 gasPrice,address gasToken,address refundReceiver,bytes signatures)`,
    'other',
    (
      [to, value, data, operation, safeTxGas, baseGas, gasPrice, gasToken, refundReceiver, signatures],
      wrapperCall,
    ) => ({
      fields: [
        ...Object.entries({ safeTxGas, baseGas, gasPrice, gasToken, refundReceiver }).map((entry) =>
          field(...entry),
        ),
        field('signatures', hexText(signatures)),
      ],
      moves: [safeInnerCall({ to, value, data }, operation, wrapperCall.to)],
      hasRefund: gasPrice !== 0n,
    }),
  ),
  ...['execTransactionFromModule', 'execTransactionFromModuleReturnData'].map((name) =>
    wrapper<SafeCall>(`${name}(${SAFE_CALL})`, 'other', ([to, value, data, operation], wrapperCall) => ({
      fields: [],
      moves: [safeInnerCall({ to, value, data }, operation, wrapperCall.to)],
    })),
  ),
  wrapper<[Bytes]>('multiSend(bytes transactions)', 'library', ([packed], { way, account, to }, scene) => ({
    fields: [],
    moves: multiSendCalls(packed, way === 'delegatecall' ? account : to, scene),
  })),
];

const MULTICALL: readonly CallWrapper[] = [
  wrapper<[Bytes[]]>('multicall(bytes[] data)', 'other', ([calls], wrapperCall) =>
    multicall(calls, wrapperCall),
  ),
  wrapper<[bigint, Bytes[]]>(
    'multicall(uint256 deadline,bytes[] data)',
    'other',
    ([deadline, calls], wrapperCall) =>
      multicall(calls, wrapperCall, field('deadline', secondsText(deadline))),
  ),
  wrapper<[Bytes, Bytes[]]>(
    'multicall(bytes32 previousBlockhash,bytes[] data)',
    'other',
    ([hash, calls], wrapperCall) => multicall(calls, wrapperCall, field('previousBlockhash', hexText(hash))),
  ),
];

const PAIRS = '(address target,bytes callData)[] calls';

const MULTICALL3: readonly CallWrapper[] = [
  ...['aggregate', 'blockAndAggregate'].map((name) =>
    wrapper<[CallPairs]>(`${name}(${PAIRS})`, 'other', ([pairs], wrapperCall) =>
      batch(withoutCoin(pairs), wrapperCall),
    ),
  ),
  ...['tryAggregate', 'tryBlockAndAggregate'].map((name) =>
    wrapper<[boolean, CallPairs]>(
      `${name}(bool requireSuccess,${PAIRS})`,
      'other',
      ([isStrict, pairs], wrapperCall) =>
        batch(withoutCoin(pairs), wrapperCall, field('requireSuccess', isStrict)),
    ),
  ),
  wrapper<[[string, boolean, Bytes][]]>(
    'aggregate3((address target,bool allowFailure,bytes callData)[] calls)',
    'other',
    ([calls], wrapperCall) =>
      batch(
        calls.map(([to, mayFail, data]) => [to, 0n, data, field('allowFailure', mayFail)]),
        wrapperCall,
      ),
  ),
  wrapper<[[string, boolean, bigint, Bytes][]]>(
    'aggregate3Value((address target,bool allowFailure,uint256 value,bytes callData)[] calls)',
    'other',
    ([calls], wrapperCall) =>
      batch(
        calls.map(([to, mayFail, value, data]) => [to, value, data, field('allowFailure', mayFail)]),
        wrapperCall,
      ),
  ),
];

type PackedUserOperation = readonly [string, bigint, Bytes, Bytes, Bytes, bigint, Bytes, Bytes, Bytes];

/**
 * Returns the calls of an already signed user operation (ERC-4337). The details of the operation, such as its
 * gas limits, are added to the first call, so that approvers see them.
 */
function operationCallsOf(packed: PackedUserOperation, scene: CallContext): readonly RawCall[] {
  const [
    sender,
    nonce,
    initCode,
    callData,
    accountGasLimits,
    preVerificationGas,
    gasFees,
    paymasterAndData,
    signature,
  ] = packed;
  const { fields, moves } = unpack(
    { sender, nonce, initCode, callData, accountGasLimits, preVerificationGas, gasFees, paymasterAndData },
    scene,
  );
  const all = [...fields, field('signature', hexText(signature))];
  return moves.with(0, {
    ...moves[0]!,
    fields: all.map(({ name, value }) => field(`operation ${name}`, value)),
  });
}

const ACCOUNTS: readonly CallWrapper[] = [
  wrapper<[string, bigint, Bytes]>(
    'execute(address target,uint256 value,bytes data)',
    'account',
    (item, wrapperCall) => batch([item], wrapperCall),
  ),
  wrapper<[BatchCall[]]>(
    'executeBatch((address target,uint256 value,bytes data)[] calls)',
    'account',
    ([items], wrapperCall) => batch(items, wrapperCall),
  ),
  wrapper<[string[], bigint[], Bytes[]]>(
    'executeBatch(address[] dest,uint256[] value,bytes[] func)',
    'account',
    (lists, wrapperCall) => batch(zipped(...lists), wrapperCall, field('values', String(lists[1].length))),
  ),
  wrapper<[string[], Bytes[]]>(
    'executeBatch(address[] dest,bytes[] func)',
    'account',
    ([targets, calls], wrapperCall) => batch(zipped(targets, [], calls), wrapperCall),
  ),
  wrapper<[PackedUserOperation[], string]>(
    `handleOps((${USER_OPERATION_MEMBERS},bytes signature)[] ops,address beneficiary)`,
    'other',
    ([operations, beneficiary], _, scene) => ({
      fields: [field('beneficiary', addressText(beneficiary, scene))],
      moves: operations.flatMap((packed) => operationCallsOf(packed, scene)),
    }),
  ),
];

/**
 * All wrappers, by their selector, which is the four bytes that identify a contract function in call data.
 */
export const WRAPPERS: ReadonlyMap<string, CallWrapper> = new Map(
  [...SAFE, ...MULTICALL, ...MULTICALL3, ...ACCOUNTS].map((each) => [each.signature.selector, each]),
);
