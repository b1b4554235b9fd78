/**
 * The formats of Safe, a multisig smart account, in versions 1.0 to 1.5: the Safe transaction, the MultiSend
 * batch, and the management functions.
 */
import { bytesToBigint, toHex } from '../../../core/bytes.js';
import { refusal } from '../message-type.js';
import { type CallContext, type EthereumCall, ZERO_ADDRESS } from './action.js';
import { MAX_CALLS, type RawCall } from './raw-call.js';

/** The management functions of a Safe. A Safe accepts these calls only from itself. */
export const SAFE_FUNCTIONS: readonly string[] = [
  'function addOwnerWithThreshold(address owner, uint256 threshold)',
  'function removeOwner(address prevOwner, address owner, uint256 threshold)',
  'function swapOwner(address prevOwner, address oldOwner, address newOwner)',
  'function changeThreshold(uint256 threshold)',
  'function enableModule(address module)',
  'function disableModule(address prevModule, address module)',
  'function setGuard(address guard)',
  'function setModuleGuard(address moduleGuard)',
  'function setFallbackHandler(address handler)',
  'function changeMasterCopy(address masterCopy)',
];

/**
 * By calling this function, an owner approves the Safe transaction with the given hash. The call holds only
 * the hash, so approvers cannot see what that transaction does.
 */
export const APPROVE_HASH = 'function approveHash(bytes32 hashToApprove)';

/**
 * Returns the inner call that the account `safe` makes. Any `operation` other than 0 is treated as a
 * delegatecall, although a real Safe accepts only 0 (call) and 1 (delegatecall).
 */
export const safeInnerCall = (call: EthereumCall, operation: bigint, safe: string): RawCall => ({
  ...call,
  account: safe,
  way: operation === 0n ? 'call' : 'delegatecall',
  fields: operation === 0n ? [] : [{ name: 'operation', value: `${operation} (delegatecall)` }],
});

/** The size of the header of each call in a MultiSend batch: operation, address, value and data length. */
const HEAD = 1 + 20 + 32 + 32;

/**
 * Splits the argument of `multiSend` into the calls that `account` makes. Returns at most
 * {@link MAX_CALLS} + 1 calls. One call too many is enough for `nested.ts` to reject the message.
 */
export function multiSendCalls(
  packed: Uint8Array,
  account: string,
  { library }: CallContext,
): readonly RawCall[] {
  const moves: RawCall[] = [];
  for (let at = 0; at < packed.length && moves.length <= MAX_CALLS;) {
    const part = (start: number, end: number): Uint8Array => packed.subarray(at + start, at + end);
    const end = HEAD + Number(bytesToBigint(part(53, HEAD)));
    if (at + end > packed.length)
      throw refusal(
        `call ${moves.length + 1} of multiSend is cut off`,
        'pack each call as operation, address, value, length and data',
      );
    const to = library.addr.addChecksum(toHex(part(1, 21)));
    const call = { to, value: bytesToBigint(part(21, 53)), data: part(HEAD, end) };
    const rawCall = safeInnerCall(call, BigInt(packed[at]!), account);
    moves.push(to === ZERO_ADDRESS ? toItself(rawCall) : rawCall);
    at += end;
  }
  return moves;
}

/**
 * Treats a call to the zero address as a call to the account itself, as MultiSend 1.5 does. Throws if the
 * call sends coins: earlier versions of MultiSend would really send them to the zero address, where they are
 * lost.
 */
function toItself(rawCall: RawCall): RawCall {
  if (rawCall.value !== 0n)
    throw refusal(
      'a call of multiSend sends coins to the address 0, which versions of MultiSend read differently',
      'name the receiver',
    );
  const note = { name: 'address', value: '0, which MultiSend 1.5 takes for the account itself' };
  return { ...rawCall, to: rawCall.account, fields: [...(rawCall.fields ?? []), note] };
}
