/**
 * Detects an Ethereum transaction whose receipt reports success (status 1), although a call inside it has
 * failed. That happens with a Safe (a smart contract wallet) and with the ERC-4337 EntryPoint. Both contracts
 * execute a call on behalf of the sender. If the call fails, they only emit a failure event.
 *
 * Any other contract could emit the same event. So the transaction is decoded, to find the contracts that
 * execute its inner calls. Only the events of those contracts count.
 *
 * A *wrapper* is a contract function whose arguments contain further calls, such as `execTransaction` of a
 * Safe.
 */

import { fromHex } from '../../core/bytes.js';
import { decodeCall, selectorOf } from '../../policy/content/ethereum/abi.js';
import type { CallContext } from '../../policy/content/ethereum/action.js';
import { loadLibrary } from '../../policy/content/ethereum/library.js';
import { isRefusal } from '../../policy/content/ethereum/nested.js';
import { MAX_DEPTH, type RawCall } from '../../policy/content/ethereum/raw-call.js';
import { WRAPPERS } from '../../policy/content/ethereum/wrappers.js';
import type { DecoderContext } from '../../policy/content/message-type.js';
import type { ReceiptLog } from './chain-queries.js';

type ExecutionOutcome = 'success' | 'failure';

/** Returns the outcome of the execution that an event reports, or undefined for an unrelated event. */
type EventDecoder = (log: ReceiptLog) => ExecutionOutcome | undefined;

const byTopic =
  (outcomes: Readonly<Record<string, ExecutionOutcome>>): EventDecoder =>
  ({ topics: [topic = ''] }) =>
    new Map(Object.entries(outcomes)).get(topic);

const safeEvent = byTopic({
  // ExecutionSuccess(bytes32,uint256) and ExecutionFailure(bytes32,uint256), from Safe 1.1 on
  '0x442e715f626346e8c54381002da614f62bee8d27386535b2521ec8540898556e': 'success',
  '0x23428b18acfb3ea64b08dc0c1d296ea9c09702c09083ca5272e64d115b687d23': 'failure',
  // ExecutionFailed(bytes32) of Safe 1.0. That version has no events for a success or for module calls.
  '0xabfd711ecdd15ae3a6b3ad16ff2e9d81aec026a39d16725ee164be4fbf857a7c': 'failure',
});

const moduleEvent = byTopic({
  // ExecutionFromModuleSuccess(address) and ExecutionFromModuleFailure(address)
  '0x6895c13664aa4f67288b25d7a21d7aaa34916e355fb9b6fae0a139a9085becb8': 'success',
  '0xacd2c8702804128fdb0db2bb49f6d127dd0181c13fd45dbfe16de0930e2bd375': 'failure',
});

/**
 * The topic of `UserOperationEvent`. The event's data begins with two 32-byte words: `nonce` and `success`.
 */
const USER_OPERATION_EVENT = '0x49628fd1471006c1482da88028e9ce4dbb080b815c9b0344d39e5a8e6ec1419f';

const operationEvent: EventDecoder = ({ topics, data }) =>
  topics[0] === USER_OPERATION_EVENT && /^0x.{64}0{64}/.test(data) ? 'failure' : undefined;

/** The event decoder for each wrapper function that catches failures, by function name. */
const EVENTS: ReadonlyMap<string, EventDecoder> = new Map([
  ['execTransaction', safeEvent],
  ['execTransactionFromModule', moduleEvent],
  ['execTransactionFromModuleReturnData', moduleEvent],
  ['handleOps', operationEvent],
]);

interface InnerExecution {
  /** The address of the executing contract, in lower case. */
  readonly contract: string;
  readonly outcomeOf: EventDecoder;
}

/** Whether `logs`, the events of the transaction `signed`, show that one of its inner calls has failed. */
export async function hasInnerFailure(
  signed: string,
  logs: readonly ReceiptLog[],
  chain: number,
): Promise<boolean> {
  const decoders = [...EVENTS.values()];
  if (!logs.some((log) => decoders.some((outcomeOf) => outcomeOf(log) === 'failure'))) return false;
  const library = await loadLibrary();
  const { to, value, data } = library.Transaction.fromHex(signed).raw;
  // An empty `context` is enough. It only provides names to show to approvers, and nothing is shown here.
  const callContext: CallContext = { chain, signer: '', account: '', context: {} as DecoderContext, library };
  const call: RawCall = { to, value, data: fromHex(data.replace(/^0x/, ''))!, account: '', way: 'entry' };
  const executions = executionsIn(call, callContext, MAX_DEPTH);
  return executions.some(({ contract, outcomeOf }) => {
    const asked = executions.filter((each) => each.contract === contract && each.outcomeOf === outcomeOf);
    const outcomes = logs.filter(({ address }) => address === contract).map(outcomeOf);
    // A failure event alone proves nothing. Suppose that a Safe pays someone, and the recipient then makes
    // the same Safe execute another transaction, which fails. The payment has still succeeded. So a success
    // event must also be missing for one of the executions in `asked`.
    return (
      outcomes.includes('failure') && outcomes.filter((each) => each === 'success').length < asked.length
    );
  });
}

function executionsIn(move: RawCall, callContext: CallContext, depth: number): InnerExecution[] {
  const wrapper = WRAPPERS.get(selectorOf(move.data));
  if (wrapper === undefined || depth === 0) return [];
  const outcomeOf = EVENTS.get(wrapper.signature.name);
  try {
    const { moves } = wrapper.open(
      decodeCall(wrapper.signature, move.data, callContext.library).values,
      move,
      callContext,
    );
    const inner = moves.flatMap((each) => executionsIn(each, callContext, depth - 1));
    return outcomeOf === undefined ? inner : [{ contract: move.to.toLowerCase(), outcomeOf }, ...inner];
  } catch (error) {
    // The data does not decode as this wrapper. It may be a call to a different function with the same
    // selector.
    if (isRefusal(error)) return [];
    throw error;
  }
}
