/**
 * Unpacks a user operation (ERC-4337): a signed instruction that tells a smart account to make calls. A smart
 * account is a wallet that is implemented as a contract. The format is that of version 0.8 of the EntryPoint
 * contract.
 */
import { bytesToBigint, toHex } from '../../../core/bytes.js';
import { type DisplayField, refusal } from '../message-type.js';
import type { CallContext } from './action.js';
import { coins, gwei } from './assets.js';
import { addressText, hexText } from './display.js';
import type { RawCall } from './raw-call.js';

export type UserOperation = {
  readonly sender: string;
  readonly nonce: bigint;
  readonly initCode: Uint8Array;
  readonly callData: Uint8Array;
  readonly accountGasLimits: Uint8Array;
  readonly preVerificationGas: bigint;
  readonly gasFees: Uint8Array;
  readonly paymasterAndData: Uint8Array;
};

export const USER_OPERATION_MEMBERS =
  'address sender,uint256 nonce,bytes initCode,bytes callData,bytes32 accountGasLimits,uint256 preVerificationGas,bytes32 gasFees,bytes paymasterAndData';

export interface UnpackedUserOperation {
  /** The maximum gas cost, in wei. */
  readonly fee: bigint;
  readonly fields: readonly DisplayField[];
  /** The calls of the operation. There is always at least one. */
  readonly moves: readonly RawCall[];
}

/**
 * The size of the fixed part of `paymasterAndData`: the address and the two gas limits of the paymaster. A
 * paymaster is a contract that pays the gas for the account.
 */
const PAYMASTER_HEAD = 20 + 16 + 16;

/**
 * Returns the fee of a user operation, the fields that approvers see, and the calls (`moves`). Throws a
 * `CONTENT` error if `initCode` or `paymasterAndData` is truncated.
 */
export function unpack(operation: UserOperation, scene: CallContext): UnpackedUserOperation {
  const { sender, initCode, callData, preVerificationGas, paymasterAndData: paymasterBytes } = operation;
  checkLength('initCode', initCode, 20);
  checkLength('paymasterAndData', paymasterBytes, PAYMASTER_HEAD);
  const addressIn = (bytes: Uint8Array): string =>
    scene.library.addr.addChecksum(toHex(bytes.subarray(0, 20)));
  const [verification, call] = halves(operation.accountGasLimits);
  const [tip, price] = halves(operation.gasFees);
  const [paymasterVerificationGas, paymasterPostOpGas] = halves(paymasterBytes.subarray(20, PAYMASTER_HEAD));
  const fee =
    (verification + call + preVerificationGas + paymasterVerificationGas + paymasterPostOpGas) * price;
  const paymasterData = paymasterBytes.subarray(PAYMASTER_HEAD);
  const fields: DisplayField[] = [
    { name: 'sender', value: addressText(sender, scene) },
    { name: 'gas', value: `at most ${coins(scene.chain, fee, scene.context)}` },
    { name: 'gas limits', value: `${preVerificationGas} before, ${verification} to verify, ${call} to call` },
    { name: 'gas price', value: `at most ${gwei(price)}, tip ${gwei(tip)}` },
    { name: 'nonce', value: String(operation.nonce) },
  ];
  if (paymasterBytes.length > 0)
    fields.push(
      {
        name: 'paymaster',
        value: `${addressText(addressIn(paymasterBytes), scene)}; it may charge tokens for the gas`,
      },
      {
        name: 'paymaster gas',
        value: `${paymasterVerificationGas} to verify, ${paymasterPostOpGas} afterwards`,
      },
    );
  if (paymasterData.length > 0) fields.push({ name: 'paymaster data', value: hexText(paymasterData) });
  const common = {
    account: sender,
    value: 0n,
    riskFlags: paymasterData.length > 0 ? (['unread-bytes'] as const) : [],
  };
  const moves: RawCall[] = [];
  if (initCode.length > 0)
    moves.push({ ...common, way: 'init', to: addressIn(initCode), data: initCode.subarray(20) });
  if (callData.length > 0 || moves.length === 0)
    moves.push({ ...common, way: 'entry', to: sender, data: callData });
  return { fee, fields, moves };
}

const halves = (word: Uint8Array): readonly [bigint, bigint] => [
  bytesToBigint(word.subarray(0, 16)),
  bytesToBigint(word.subarray(16)),
];

function checkLength(name: string, bytes: Uint8Array, least: number): void {
  if (bytes.length > 0 && bytes.length < least)
    throw refusal(
      `${name} of the user operation has fewer than ${least} bytes`,
      'pack it as ERC-4337 prescribes',
    );
}
