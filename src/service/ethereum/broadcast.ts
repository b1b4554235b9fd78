/** Hands a signed transaction to a node. The same bytes are sent until the node answers: a chain takes them only once. */
import { type Clock, pause } from '../../core/clock.js';
import { asMpcError } from '../../core/errors.js';
import { type ChainNode, isKnownTo, NodeRefusal } from './chain-node.js';
import { RequestError } from './signing.js';

const PAUSE_MILLIS = 5_000;
const PATIENCE_MILLIS = 3_600_000;

/** The words of Geth, Reth, Nethermind, Besu and anvil for a transaction that they have. */
const KNOWN = /\b(already ?known|known transaction|already imported)/i;

export interface Signed {
  /** The id of the request that has signed it. */
  readonly request: string;
  /** Hex. */
  readonly signed: string;
  readonly hash: string;
  readonly nonce: string;
}

/** Resolves when the node has the transaction, and tells `trouble` of each try without an answer. Throws {@link RequestError}. */
export async function broadcast(
  node: ChainNode | undefined,
  { request, signed, hash, nonce }: Signed,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
  trouble: (error: RequestError) => void,
): Promise<void> {
  const but = (what: string): string => `the transaction ${hash} is signed, but ${what}`;
  const failure = (what: string): RequestError =>
    new RequestError(request, {
      code: 'UNREACHABLE',
      message: but(what),
      hint: `the transaction stays valid until the account has used the nonce ${nonce}: give that nonce when you order it again`,
    });
  if (node === undefined) throw failure('the settings name no node for its chain');
  const end = clock.millis() + PATIENCE_MILLIS;
  for (;;) {
    let refusal: NodeRefusal | undefined;
    try {
      refusal = await refusalOf(node, signed, hash);
    } catch (cause) {
      const { code, message } = asMpcError(cause);
      if (code === 'BUG') throw cause;
      signal.throwIfAborted();
      if (clock.millis() >= end) throw failure(message);
      const hint =
        'do not order it anew: the daemon tries again for an hour, and the same call gets the result';
      trouble(new RequestError(request, { code: 'UNREACHABLE', message: but(message), hint }, true));
      await pause(clock, PAUSE_MILLIS, signal);
      continue;
    }
    if (refusal === undefined) return;
    throw failure(`the node refuses it: ${refusal.message}`);
  }
}

/** The hash that the node answers with is not used. */
async function refusalOf(node: ChainNode, signed: string, hash: string): Promise<NodeRefusal | undefined> {
  try {
    await node.call('eth_sendRawTransaction', signed);
    return undefined;
  } catch (error) {
    if (!(error instanceof NodeRefusal)) throw error;
    // Nodes refuse what they have already. A node of several machines may still not find it by its hash.
    return KNOWN.test(error.message) || (await isKnownTo(node, hash)) ? undefined : error;
  }
}
