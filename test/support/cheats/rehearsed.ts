/**
 * Deterministic protocol runs. Every party draws its randomness from a seed, so runs differ only in what a
 * cheater changes. Expensive jobs are therefore cached by their input, and only the jobs that a changed
 * message affects are computed again. A run uses no clock: it times out when no party can make progress.
 */
import { createCipheriv, createHash } from 'node:crypto';
import { setImmediate as turn } from 'node:timers/promises';
import { serialize } from 'node:v8';
import { type Random, randomBytes } from '#src/core/bytes.js';
import { MpcError, type PartyName, throwIfAborted } from '#src/core/errors.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import type { Compute } from '#src/mpc/protocol/session/run.js';
import {
  type Intercept,
  MemoryCluster,
  type Outcome,
  outcomeOf,
  type TestParty,
  testParty,
} from '../protocol/memory-network.js';

/** Returns a random source that always produces the same bytes for the same seed. */
export function seededRandom(seed: string): Random {
  const key = createHash('sha256').update(seed).digest();
  const stream = createCipheriv('aes-256-ctr', key, new Uint8Array(16));
  return (length) => new Uint8Array(stream.update(new Uint8Array(length)));
}

/** A {@link Compute} that runs each job once for each input and remembers the output. */
export function rememberingCompute(): Compute {
  const compute = inlineCompute(randomBytes);
  const outputs = new Map<string, unknown>();
  return async (job, input, options) => {
    throwIfAborted(options?.signal);
    const name = createHash('sha256').update(job.name).update('\n').update(serialize(input)).digest('hex');
    if (!outputs.has(name)) outputs.set(name, structuredClone(await compute(job, input, options)));
    // Return a copy, because the caller wipes the secrets in the output.
    return structuredClone(outputs.get(name)) as Awaited<ReturnType<typeof job.run>>;
  };
}

/** A run counts as stalled after this many turns of the event loop without a message or a job. */
const QUIET_TURNS = 8;

export interface Rehearsal<T> {
  readonly parties: readonly PartyName[];
  readonly act: (party: TestParty) => Promise<T>;
  /**
   * The parties to wait for. When they have finished, the other parties are aborted. The default is all
   * parties.
   */
  readonly until?: readonly PartyName[];
  readonly seed: string;
  readonly compute: Compute;
  readonly intercept?: Intercept;
  /** Called once when the run stalls. Returns the messages that were held back, which are then delivered. */
  readonly heldBack?: () => readonly Held[];
}

export interface Held {
  readonly from: PartyName;
  readonly to: PartyName;
  readonly bytes: Uint8Array;
}

const TIME_OUT = 'the time allowed is over';

/** Runs `act` for every party, and returns each party's outcome. If the run stalls, all parties time out. */
export async function rehearse<T>(rehearsal: Rehearsal<T>): Promise<ReadonlyMap<PartyName, Outcome<T>>> {
  const { parties, act, until = parties, seed, intercept, heldBack } = rehearsal;
  let moves = 0;
  let working = 0;
  const cluster = new MemoryCluster(parties, (from, to, bytes) => {
    moves += 1;
    return intercept?.(from, to, bytes);
  });
  const compute: Compute = async (job, input, options) => {
    working += 1;
    try {
      return await rehearsal.compute(job, input, options);
    } finally {
      working -= 1;
      moves += 1;
    }
  };
  const timeOut = new AbortController();
  const ended = new Set<PartyName>();
  const all = parties.map((name) =>
    testParty(cluster, name, { random: seededRandom(`${seed} ${name}`), compute }),
  );
  const outcomes = all.map(async (party) => {
    const session: TestParty['session'] = (given, body) =>
      party.session({ signal: timeOut.signal, ...given }, body);
    const outcome = await outcomeOf(act({ ...party, session, timeOut: timeOut.signal }));
    moves += 1;
    ended.add(party.self);
    return outcome;
  });

  const over = () => until.every((name) => ended.has(name));
  const quiet = async () => {
    for (let idle = 0, seen = moves; idle < QUIET_TURNS && !over(); idle += 1) {
      await turn();
      if (working > 0 || seen !== moves) idle = 0;
      seen = moves;
    }
  };
  await quiet();
  for (const { from, to, bytes } of heldBack?.() ?? []) {
    cluster.deliver(from, to, bytes);
    await quiet();
  }
  // As on a real network, each party announces which peers it is waiting for before it times out.
  if (!over()) for (const { router } of all) router.announceWaiting();
  await quiet();
  timeOut.abort(new MpcError('TIMEOUT', TIME_OUT));
  const results = await Promise.all(outcomes);
  return new Map(parties.map((name, k) => [name, results[k] as Outcome<T>]));
}
