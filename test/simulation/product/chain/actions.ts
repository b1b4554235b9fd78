/** Executes the plan steps that involve the JSON-RPC endpoint, the node and the chain. */
import { memoized } from '#src/core/memoized.js';
import type { SentTransaction } from '#src/signer/public-types/sent-transaction.js';
import type { Cluster } from '../cluster.js';
import { OWN } from '../model/payment-trace.js';
import { SECOND, type Step } from '../plan.js';
import { Callers } from './callers.js';
import type { CALLER_DRAWS, NODE_DRAWS } from './draws.js';
import { recordsOf } from './records.js';

type ChainAction = keyof typeof CALLER_DRAWS | keyof typeof NODE_DRAWS;

/** How many times a step looks for something to act on before it gives up. */
const LOOKS = 15;
const LOOK_MILLIS = 4 * SECOND;

const callersOf = memoized((cluster: Cluster) => new Callers(cluster));

const isBeingSent = (transaction: SentTransaction | undefined): boolean =>
  transaction?.state === 'queued' || transaction?.state === 'sent';

/**
 * Returns the handlers of these steps. A handler returns `false` if its step had nothing to act on. `during`
 * waits for the given time, and extends the run's failure phase to cover that time.
 */
export function chainHandlers(
  clusterOf: () => Cluster,
  during: (step: { readonly millis: number }) => Promise<void>,
): { readonly [A in ChainAction]: (step: Step<A>) => Promise<unknown> } {
  /**
   * Polls `find` until it returns something, and then calls `act` with one of the results. Returns false if
   * nothing is found.
   */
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
    'speed-up': ({ choice, approveAfter, hasOtherQuorum, party }) =>
      withOne(choice, unmined, (id, cluster) => {
        const cosigner = cluster.trace.last('signing', { id })?.quorum.findLast((each) => each !== party);
        if (hasOtherQuorum && cosigner !== undefined) {
          const site = cluster.at(cosigner);
          cluster.note({ type: 'step', party: cosigner, action: 'kill' });
          site.machine.kill();
          void during({ millis: 40 * SECOND }).then(() => site.start());
        }
        return callersOf(cluster).speedUp(id, approveAfter);
      }),
    'cancel-by-nonce': ({ choice }) =>
      withOne(choice, unmined, (id, cluster) => callersOf(cluster).cancel(id)),
    withdraw: ({ choice, party }) =>
      withOne(
        choice,
        async (cluster) =>
          (await recordsOf(cluster)).filter(({ isOpen, transaction }) => isOpen || isBeingSent(transaction)),
        ({ id }, cluster) => {
          cluster.note({ type: 'cancelled', party, id });
          // Ignore the `USAGE` error of a cancellation that comes after the signing. It still stops the
          // daemon from sending the transaction.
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
