/** The formats of Safe, versions 1.0 to 1.5: its transaction, the batch of MultiSend, and the functions that change a Safe. */
import { bytesToBigint, toHex } from '../../core/bytes.js';
import { refusal } from '../kind.js';
import { type Call, NO_ADDRESS, type Scene } from './action.js';
import { MAX_CALLS, type Move } from './move.js';

/** A Safe takes these calls only from itself. */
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

/** With this call an owner signs the Safe's transaction that has the hash, whatever that transaction does. */
export const APPROVE_HASH = 'function approveHash(bytes32 hashToApprove)';

/** The call that `safe` makes. Whatever `operation` is not 0 counts as a delegatecall: a Safe refuses all but 0 and 1. */
export const safeMove = (call: Call, operation: bigint, safe: string): Move => ({
  ...call,
  account: safe,
  way: operation === 0n ? 'call' : 'delegatecall',
  fields: operation === 0n ? [] : [{ name: 'operation', value: `${operation} (delegatecall)` }],
});

/** Operation, address, value and the length of the data. */
const HEAD = 1 + 20 + 32 + 32;

/** The calls in the argument of `multiSend`, which `account` makes. Stops after one call too many. */
export function multiSendMoves(packed: Uint8Array, account: string, { library }: Scene): readonly Move[] {
  const moves: Move[] = [];
  for (let at = 0; at < packed.length && moves.length <= MAX_CALLS; ) {
    const part = (start: number, end: number): Uint8Array => packed.subarray(at + start, at + end);
    const end = HEAD + Number(bytesToBigint(part(53, HEAD)));
    if (at + end > packed.length)
      throw refusal(
        `call ${moves.length + 1} of multiSend is cut off`,
        'pack each call as operation, address, value, length and data',
      );
    const to = library.addr.addChecksum(toHex(part(1, 21)));
    const call = { to, value: bytesToBigint(part(21, 53)), data: part(HEAD, end) };
    const move = safeMove(call, BigInt(packed[at]!), account);
    moves.push(to === NO_ADDRESS ? toItself(move) : move);
    at += end;
  }
  return moves;
}

/** MultiSend 1.5 takes the address 0 for the account itself. Earlier versions call the address 0, where coins are lost. */
function toItself(move: Move): Move {
  if (move.value !== 0n)
    throw refusal(
      'a call of multiSend sends coins to the address 0, which versions of MultiSend read differently',
      'name the receiver',
    );
  const note = { name: 'address', value: '0, which MultiSend 1.5 takes for the account itself' };
  return { ...move, to: move.account, fields: [...(move.fields ?? []), note] };
}
