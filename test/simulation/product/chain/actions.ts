/** Carries out the steps around the JSON-RPC endpoint. */
import { memoized } from '#src/core/memoized.js';
import type { SentTransaction } from '#src/core/sent-transaction.js';
import type { Cluster } from '../cluster.js';
import { OWN } from '../model/payment-trace.js';
import { SECOND, type Step } from '../plan.js';
import { Callers } from './callers.js';
import type { CALLER_DRAWS, NODE_DRAWS } from './draws.js';
import { recordsOf } from './records.js';

type ChainAction = keyof typeof CALLER_DRAWS | keyof typeof NODE_DRAWS;

/** A step looks so often for something to act on. */
const LOOKS = 15;
const LOOK_MILLIS = 4 * SECOND;

const callersOf = memoized((cluster: Cluster) => new Callers(cluster));

const isBeingSent = (transaction: SentTransaction | undefined): boolean =>
  transaction?.state === 'queued' || transaction?.state === 'sent';

/**
 * `during` waits, and keeps the faults of the history going for so long. `false` means that the step had
 * nothing to act on.
 */
export function chainHandlers(
  clusterOf: () => Cluster,
  during: (step: { readonly millis: number }) => Promise<void>,
): { readonly [A in ChainAction]: (step: Step<A>) => Promise<unknown> } {
  /** Acts on one of the things that `find` gives, as soon as there are any. */
  async function withOne<T>(
    choice: number,
    find: (cluster: Cluster) => Promise<readonly T[]> | readonly T[],
    act: (found: T, cluster: Cluster) => Promise<unknown>,
  ): Promise<unknown> {
    for (let look = 0; look < LOOKS; look += 1) {
      const all = await find(clusterOf());
      if (all.length > 0) return void (await act(all.at(-1 - (choice % all.length))!, clusterOf()));
      await during({ millis: LOOK_MILLIS });
    }
    return false;
  }
  const unmined = async (cluster: Cluster): Promise<string[]> =>
    (await recordsOf(cluster))
      .filter(({ payee, transaction }) => payee !== OWN && isBeingSent(transaction))
      .map(({ id }) => id);
  const suffer = (step: Step<Exclude<keyof typeof NODE_DRAWS, 'reorganise'>>): Promise<void> =>
    clusterOf().endpoint.node.suffer(step, during(step));

  return {
    send: async (step) => (await callersOf(clusterOf()).send(step)) && undefined,
    'speed-up': ({ choice, approveAfter }) =>
      withOne(choice, unmined, (id, cluster) => callersOf(cluster).speedUp(id, approveAfter)),
    'cancel-by-nonce': ({ choice }) =>
      withOne(choice, unmined, (id, cluster) => callersOf(cluster).cancel(id)),
    withdraw: ({ choice, party }) =>
      withOne(
        choice,
        async (cluster) =>
          (await recordsOf(cluster)).filter(({ isOpen, transaction }) => isOpen || isBeingSent(transaction)),
        ({ id }, cluster) => {
          cluster.note({ type: 'cancelled', party, id });
          // A cancellation that is too late still stops the sending.
          return cluster.endpoint.site.command('cancel', { id }).catch((error) => {
            if (error.code !== 'USAGE') throw error;
          });
        },
      ),
    'close-gap': ({ choice }) =>
      withOne(
        choice,
        async (cluster) =>
          (await recordsOf(cluster)).flatMap(({ transaction }) =>
            transaction?.behind && transaction.behind.request === undefined ? [transaction.behind.nonce] : [],
          ),
        (nonce, cluster) => callersOf(cluster).closeGap(nonce),
      ),
    'lag-node': suffer,
    forget: suffer,
    refuse: suffer,
    throttle: suffer,
    'break-node': suffer,
    reorganise: (step) =>
      withOne(
        0,
        ({ endpoint }) => endpoint.chain.unfinal,
        (_, { endpoint }) => during(step).then(() => endpoint.chain.reorganise(step.transactions)),
      ),
  };
}
