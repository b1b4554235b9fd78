/** An in-memory network, and helpers that run all parties of a test over it. */
import { type Random, randomBytes } from '#src/core/bytes.js';
import { asMpcError, MpcError, type PartyName } from '#src/core/errors.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { encodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import type { Network, NetworkHandler } from '#src/mpc/protocol/session/network.js';
import type { Compute, Run } from '#src/mpc/protocol/session/run.js';
import { type SessionOptions, withSession } from '#src/mpc/protocol/session/session.js';
import { SessionRouter, type SessionRouterOptions } from '#src/mpc/protocol/session/session-router.js';

/**
 * Returns the frames that `to` receives when `from` sends `bytes`, or undefined to deliver `bytes` unchanged.
 */
export type Intercept = (
  from: PartyName,
  to: PartyName,
  bytes: Uint8Array,
) => readonly Uint8Array[] | undefined;

/** Encodes a round's frame with one bit flipped in the last byte of its direct part. */
export const garbled = (frame: RoundFrame): Uint8Array =>
  encodeFrame({ ...frame, direct: frame.direct!.with(-1, frame.direct!.at(-1)! ^ 1) });

/** A network that delivers frames asynchronously and in order, without any limits. */
export class MemoryCluster {
  readonly parties: readonly PartyName[];
  readonly #intercept: Intercept;
  readonly #handlers = new Map<PartyName, Set<NetworkHandler>>();
  readonly #lost = new Set<PartyName>();

  constructor(parties: readonly PartyName[], intercept: Intercept = () => undefined) {
    this.parties = parties;
    this.#intercept = intercept;
  }

  /**
   * Returns the network endpoint of `self`. A second call simulates a restart: the earlier endpoint is
   * disconnected, and the other parties are notified.
   */
  network(self: PartyName): Network {
    const handlers = new Set<NetworkHandler>();
    if (this.#handlers.has(self)) this.lose(self);
    this.#handlers.set(self, handlers);
    return {
      self,
      parties: this.parties,
      send: async (to, bytes) => {
        if (this.#handlers.get(self) !== handlers) return;
        if (this.#lost.has(to)) throw lossOf(to);
        this.deliver(self, to, ...(this.#intercept(self, to, bytes) ?? [bytes]));
      },
      subscribe: (handler) => {
        handlers.add(handler);
        return () => handlers.delete(handler);
      },
    };
  }

  /** Delivers the frames from `from` to `to` all at once, after all earlier frames. */
  deliver(from: PartyName, to: PartyName, ...frames: readonly Uint8Array[]): void {
    setImmediate(() => {
      for (const bytes of frames)
        for (const handler of this.#handlers.get(to) ?? []) handler.message(from, bytes);
    });
  }

  /**
   * Notifies each of the two parties that it has lost the other. Frames that were sent earlier arrive first.
   */
  separate(one: PartyName, other: PartyName): void {
    setImmediate(() => {
      for (const [party, peer] of [
        [one, other],
        [other, one],
      ] as const)
        for (const handler of this.#handlers.get(party) ?? []) handler.lost(peer, lossOf(peer));
    });
  }

  /**
   * Notifies all other parties that `peer` is lost. Frames that it sent earlier arrive first. With `forGood`,
   * every later send to `peer` fails.
   */
  lose(peer: PartyName, { forGood = false } = {}): void {
    if (forGood) this.#lost.add(peer);
    setImmediate(() => {
      for (const [party, handlers] of this.#handlers)
        if (party !== peer) for (const handler of handlers) handler.lost(peer, lossOf(peer));
    });
  }
}

const lossOf = (peer: PartyName): MpcError =>
  new MpcError('PEER_LEFT', `${peer} has restarted`, { culprits: [peer], hint: 'start again' });

/** One party of a test. */
export interface TestParty {
  readonly self: PartyName;
  readonly parties: readonly PartyName[];
  readonly cluster: MemoryCluster;
  readonly router: SessionRouter;
  readonly random: Random;
  readonly compute: Compute;
  /** The notices that the party's session router would have logged. */
  readonly notices: string[];
  /** Aborted when a rehearsed run has stalled. */
  readonly timeOut?: AbortSignal;
  /**
   * Runs a session. By default it includes all parties, is named `test`, and has an empty descriptor and no
   * timeout. `options` overrides these defaults.
   */
  session<T>(options: Partial<SessionOptions>, body: (run: Run) => Promise<T>): Promise<T>;
}

export type Outcome<T> = { readonly value: T } | { readonly error: MpcError };

export interface TestOptions {
  readonly intercept?: Intercept;
  readonly random?: Random;
  /** Runs the jobs. By default, each party's jobs run in the current thread. */
  readonly compute?: Compute;
  /** Extra options for the session router. By default it only records the frames that it drops. */
  readonly router?: SessionRouterOptions;
}

export function testParty(cluster: MemoryCluster, self: PartyName, options: TestOptions = {}): TestParty {
  const random = options.random ?? randomBytes;
  const compute = options.compute ?? inlineCompute(random);
  const notices: string[] = [];
  const router = new SessionRouter(cluster.network(self), {
    notice: (from, what) => notices.push(`${from}: ${what}`),
    ...options.router,
  });
  const { parties } = cluster;
  const defaults = { operation: 'test', parties, descriptor: {}, rounds: [], random, compute };
  return {
    self,
    parties,
    cluster,
    router,
    random,
    compute,
    notices,
    session: (given, body) => {
      const signal = given.signal ?? new AbortController().signal;
      return withSession(router, { ...defaults, ...given, signal }, body);
    },
  };
}

/** Runs `act` for every party on one network, and returns each party's outcome. */
export async function runParties<T>(
  parties: readonly PartyName[],
  act: (party: TestParty) => Promise<T>,
  options: TestOptions = {},
): Promise<ReadonlyMap<PartyName, Outcome<T>>> {
  const cluster = new MemoryCluster(parties, options.intercept);
  const all = parties.map((name) => testParty(cluster, name, options));
  const outcomes = await Promise.all(all.map((party) => outcomeOf(act(party))));
  return new Map(parties.map((name, at) => [name, outcomes[at] as Outcome<T>]));
}

export const outcomeOf = <T>(result: Promise<T>): Promise<Outcome<T>> =>
  result.then(
    (value) => ({ value }),
    (error: unknown) => ({ error: asMpcError(error) }),
  );

/** Returns the result of `party`. If the party has failed, throws its error. */
export function valueAt<T>(outcomes: ReadonlyMap<PartyName, Outcome<T>>, party: PartyName): T {
  const outcome = outcomes.get(party);
  if (!outcome) throw new Error(`no party ${party}`);
  if ('error' in outcome) throw outcome.error;
  return outcome.value;
}

/** Returns the error of `party`. Throws if the party has not failed. */
export function errorAt(outcomes: ReadonlyMap<PartyName, Outcome<unknown>>, party: PartyName): MpcError {
  const outcome = outcomes.get(party);
  if (!outcome || !('error' in outcome)) throw new Error(`${party} did not fail`);
  return outcome.error;
}

/** Returns the results of all parties, in order. If any has failed, throws the first error. */
export const valuesOf = <T>(outcomes: ReadonlyMap<PartyName, Outcome<T>>): T[] =>
  [...outcomes.keys()].map((party) => valueAt(outcomes, party));
