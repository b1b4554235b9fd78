/**
 * Tells the EVM's verdict on a call from a node's own trouble, such as a timeout or a missing block. Nodes
 * use the codes -32000, -32003 and -32603 for both, so the words decide. An unknown error is no verdict.
 */
import { MpcError } from '../../core/errors.js';
import { type ChainNode, NodeRefusal } from './chain-node.js';
import { isDefinite } from './chain-queries.js';

/** The code of a revert in the execution API. */
const REVERTED = 3;

const EVM_ERRORS = [
  // All nodes. Old contracts have no `revert`, and fail with an invalid opcode or jump.
  /revert|out ?of ?gas|invalid ?(fe)?(opcode|jump)|stack ?(underflow|overflow|limit)|insufficient funds/i,
  // Geth and Erigon (core/vm/errors.go)
  /gas required exceeds|insufficient balance for transfer|max call depth|write protection|return data out of bounds/,
  // Nethermind (GasEstimator.cs, EvmExceptionType.cs)
  /VM execution error|Transaction execution fails|gas spent exceeded|insufficient sender balance|bad ?instruction/i,
  // Besu (RpcErrorType.java)
  /processing could not be completed due to an exception|exceeds (transaction sender )?account balance/,
  // Reth and anvil, and Hardhat
  /\bEVM error|VM Exception while processing/,
];

/** Whether the node has run or validated the call, so that every node would refuse it in the same state. */
export const isVerdict = (error: unknown): error is NodeRefusal =>
  error instanceof NodeRefusal &&
  (error.number === REVERTED || EVM_ERRORS.some((words) => words.test(error.message)) || isDefinite(error));

/** Makes a call that runs a contract, and repeats it once after an error of the node that is no verdict. */
export const runContract = (node: ChainNode, method: string, ...params: unknown[]): Promise<unknown> =>
  node
    .call(method, ...params)
    .catch((error: unknown) =>
      error instanceof NodeRefusal && !isVerdict(error)
        ? node.call(method, ...params)
        : Promise.reject(error),
    );

/** A `NodeRefusal` has the code `USAGE`, which would blame the caller for the node's trouble. */
export const asOutage = ({ chain }: ChainNode, error: unknown): unknown =>
  error instanceof NodeRefusal
    ? new MpcError('UNREACHABLE', `the node of chain ${chain} answers with an error: ${error.message}`, {
        hint: 'try again, or check the nodes with `ecdsa-mpc nodes`',
      })
    : error;
