/**
 * The kinds of typed data (EIP-712) that the owner of a smart account, such as a Safe, signs on behalf of
 * that account. Such a message can contain contract calls. Its decoder, `signed-calls.ts`, is loaded on first
 * use.
 */
import { onDemand } from '../../../core/on-demand.js';
import type { SafeTx } from './signed-calls.js';
import type { KnownType } from './typed-meaning.js';
import { USER_OPERATION_MEMBERS, type UserOperation } from './user-operation.js';

const loadSignedCalls = onDemand('chains', () => import('./signed-calls.js'));

export const ACCOUNT_TYPES: readonly KnownType[] = [
  // Before Safe version 1.0, `baseGas` was called `dataGas`.
  ...['baseGas', 'dataGas'].map(
    (gas): KnownType => ({
      type: `SafeTx(address to,uint256 value,bytes data,uint8 operation,uint256 safeTxGas,uint256 ${gas},uint256 gasPrice,address gasToken,address refundReceiver,uint256 nonce)`,
      read: async (message, typed) => (await loadSignedCalls()).decodeSafeTx(message as SafeTx, typed),
    }),
  ),
  {
    type: 'SafeMessage(bytes message)',
    read: async (_message, typed) => (await loadSignedCalls()).decodeSafeMessage(typed),
  },
  {
    type: `PackedUserOperation(${USER_OPERATION_MEMBERS})`,
    read: async (message, typed) =>
      (await loadSignedCalls()).decodeUserOperation(message as UserOperation, typed),
  },
];
