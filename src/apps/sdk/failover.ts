/**
 * Spreads the SDK's calls over several parties. A call moves to the next party only if it is safe to repeat
 * there: payments, reads of keys, and signatures without an idempotency key. Durable requests, their
 * idempotency keys and the signatures of Solana messages exist at one party only, so their calls always go to
 * the first party of the list.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { anyOf } from '../../core/abort-signal.js';
import { MpcError } from '../../core/errors.js';
import { isUnknownPayment } from '../../signer/api/payment-error.js';
import type { Payment } from '../../signer/public-types/payment.js';
import { isAway, isTemporary, isUnanswered, unanswered } from '../endpoints/poll.js';
import type {
  DetachedRequest,
  Endpoint,
  LastingRequest,
  PublicKeyDetails,
  RequestFilter,
  SdkSignResult,
  SignParams,
} from './endpoint.js';
import type { PaymentAnswers } from './payment-types.js';

/**
 * A call may take hours if it waits for approvers, so silence does not show that a party hangs. While a call
 * is open, the party gets a cheap read every `intervalMillis`, which it must answer within `answerMillis`.
 */
export interface ProbeTimes {
  readonly intervalMillis: number;
  readonly answerMillis: number;
}

const PROBE_TIMES: ProbeTimes = { intervalMillis: 2_000, answerMillis: 5_000 };

/** No key id sorts after this one, so the list of later keys is empty. */
const LAST_KEY_ID = 'f'.repeat(32);

export interface Party {
  /** The party's URL or socket, for error messages. */
  readonly name: string;
  readonly endpoint: Endpoint;
}

type Call<T> = (endpoint: Endpoint, signal: AbortSignal) => Promise<T>;

/**
 * Whether a signature should be requested elsewhere. A request that has expired or was cancelled has a
 * temporary code too, but repeating it would override that end.
 */
const isSignerUnreachable = (error: MpcError): boolean => error.code === 'UNREACHABLE' || isAway(error);

const hasNodeDown = ({ nodeIsDown }: Payment): boolean => nodeIsDown === true;

/**
 * Whether an answer is incomplete, because the party has no working node. A speed-up or a cancellation has
 * been accepted all the same, and repeating it would create a second replacement.
 */
const LACKS_NODE: { readonly [N in keyof PaymentAnswers]: (answer: PaymentAnswers[N]) => boolean } = {
  pay: ({ payments }) => payments.some(hasNodeDown),
  'pay-dry-run': ({ known }) => known.some(hasNodeDown),
  payment: ({ payment }) => hasNodeDown(payment),
  payments: ({ payments }) => payments.some(hasNodeDown),
  'speed-up-payment': () => false,
  'cancel-payment': () => false,
  statement: () => false,
  balances: ({ balances }) => balances.length === 0 || balances.some(({ problem }) => problem !== undefined),
};

export class FailoverEndpoint implements Endpoint {
  readonly #parties: readonly Party[];
  readonly #times: ProbeTimes;
  /** The latest probe of each party, which its open calls share. It yields an error if it gets no answer. */
  readonly #probes = new Map<Party, { readonly at: number; readonly error: Promise<MpcError | undefined> }>();
  /** The position of the party that has answered last. Calls try it first. */
  #current = 0;

  constructor(parties: readonly Party[], times = PROBE_TIMES) {
    this.#parties = parties;
    this.#times = times;
  }

  publicKey(key: string | undefined, path: string | undefined): Promise<PublicKeyDetails> {
    return this.#atAny((endpoint, signal) => endpoint.publicKey(key, path, signal), isTemporary);
  }

  keys(after: string): ReturnType<Endpoint['keys']> {
    return this.#atAny((endpoint, signal) => endpoint.keys(after, signal), isTemporary);
  }

  /** Returns the first complete answer, or else the first answer of a party whose node is down. */
  async payments<N extends keyof PaymentAnswers>(
    command: N,
    params: object,
    signal?: AbortSignal,
  ): Promise<PaymentAnswers[N]> {
    let fallback: PaymentAnswers[N] | undefined;
    const call: Call<PaymentAnswers[N]> = async (endpoint, own) => {
      const answer = await endpoint.payments(command, params, own);
      if (!LACKS_NODE[command](answer)) return answer;
      fallback ??= answer;
      throw new MpcError('UNREACHABLE', "the party's node is down");
    };
    // A party that has given no answer may make the payment. So the next party's refusal is not the outcome.
    const movesOn = (error: MpcError, earlier: readonly MpcError[]): boolean =>
      fallback !== undefined ||
      isTemporary(error) ||
      (command === 'pay' && earlier.some(isAway) && error.code !== 'DISAGREEMENT');
    try {
      return await this.#atAny(call, movesOn, signal);
    } catch (error) {
      if (fallback === undefined || signal?.aborted || !(error instanceof MpcError)) throw error;
      return fallback;
    }
  }

  sign(params: SignParams, signal: AbortSignal | undefined, isSolana = false): Promise<SdkSignResult> {
    const call: Call<SdkSignResult> = (endpoint, own) => endpoint.sign(params, own);
    return isSolana ? this.#atFirst(call, signal) : this.#atAny(call, isSignerUnreachable, signal);
  }

  detach(params: SignParams, signal: AbortSignal | undefined): Promise<DetachedRequest> {
    return this.#atFirst((endpoint, own) => endpoint.detach(params, own), signal);
  }

  /** This wait outlasts a restart of the daemon, so no probe may end it. */
  wait(id: string, signal: AbortSignal | undefined): Promise<SdkSignResult> {
    return this.#parties[0]!.endpoint.wait(id, signal);
  }

  request(id: string, signal?: AbortSignal): Promise<LastingRequest> {
    return this.#atFirst((endpoint, own) => endpoint.request(id, own), signal);
  }

  requests(filter: RequestFilter): ReturnType<Endpoint['requests']> {
    return this.#atFirst((endpoint, signal) => endpoint.requests(filter, signal));
  }

  cancel(id: string, reason: string | undefined): Promise<unknown> {
    return this.#atFirst((endpoint, signal) => endpoint.cancel(id, reason, signal));
  }

  /** Tries each party once. Throws `UNREACHABLE` with the reasons of all if `movesOn` accepts each error. */
  async #atAny<T>(
    call: Call<T>,
    movesOn: (error: MpcError, earlier: readonly MpcError[]) => boolean,
    signal?: AbortSignal,
  ): Promise<T> {
    const first = this.#current;
    const errors = [] as MpcError[];
    for (const step of this.#parties.keys()) {
      const at = (first + step) % this.#parties.length;
      try {
        const result = await this.#watched(this.#parties[at]!, call, signal);
        this.#current = at;
        return result;
      } catch (error) {
        signal?.throwIfAborted();
        // A party that does not know a payment works, and gets the repeated payment next.
        if (isUnknownPayment(error)) this.#current = at;
        if (!(error instanceof MpcError && movesOn(error, errors))) throw error;
        errors.push(error);
      }
    }
    const reasons = [...new Set(errors.map(({ message }) => message))].join('; ');
    throw new MpcError('UNREACHABLE', `none of the ${errors.length} parties can serve the call: ${reasons}`, {
      hint: (errors.find((error) => !isAway(error)) ?? errors[0]!).hint,
      culprits: [...new Set(errors.flatMap(({ culprits }) => culprits))],
      cause: new AggregateError(errors),
    });
  }

  async #atFirst<T>(call: Call<T>, signal?: AbortSignal): Promise<T> {
    try {
      return await this.#watched(this.#parties[0]!, call, signal);
    } catch (cause) {
      signal?.throwIfAborted();
      if (!(cause instanceof MpcError && isAway(cause))) throw cause;
      const why = 'only the first party knows its idempotency keys, detached requests and Solana signatures';
      throw new MpcError('UNREACHABLE', `${cause.message}; this call does not fail over, because ${why}`, {
        hint: 'repeat the call when that party is back; another party would sign again',
        cause,
      });
    }
  }

  /** Runs a call, and ends it with `UNREACHABLE` if the party stops answering. */
  async #watched<T>(party: Party, call: Call<T>, signal: AbortSignal | undefined): Promise<T> {
    using ending = anyOf(signal);
    const finished = new AbortController();
    const watch = async (): Promise<void> => {
      while (await sleep(this.#times.intervalMillis, true, { signal: finished.signal }).catch(() => false)) {
        const error = await this.#probe(party);
        if (error !== undefined) return ending.abort(error);
      }
    };
    void watch();
    try {
      return await call(party.endpoint, ending.signal);
    } finally {
      finished.abort();
    }
  }

  #probe(party: Party): Promise<MpcError | undefined> {
    const { intervalMillis, answerMillis } = this.#times;
    const latest = this.#probes.get(party);
    if (latest !== undefined && performance.now() - latest.at < intervalMillis / 2) return latest.error;
    const timeout = AbortSignal.timeout(answerMillis);
    const error = party.endpoint.keys(LAST_KEY_ID, timeout).then(
      () => undefined,
      (cause: unknown) => {
        if (timeout.aborted)
          return unanswered(
            new MpcError('UNREACHABLE', `no answer from ${party.name} for ${answerMillis / 1000} seconds`, {
              hint: 'see that its daemon runs, and that the network reaches it',
            }),
          );
        return cause instanceof MpcError && isUnanswered(cause) ? cause : undefined;
      },
    );
    this.#probes.set(party, { at: performance.now(), error });
    return error;
  }
}
