/**
 * Builds a party that cheats in parts of a protocol. Some of its jobs, its rounds or its multiplication are
 * replaced, and the rest is the real code. This file also has the assertions on how the honest parties must
 * react.
 */
import assert from 'node:assert/strict';
import type { z } from 'zod';
import type { MpcError, PartyName } from '#src/core/errors.js';
import type { Compute, Job, Run } from '#src/mpc/protocol/session/run.js';
import type { Outcome, TestParty } from '../protocol/memory-network.js';

export const CHEAT = 'mallory';

/** A function that runs instead of a job. */
export interface Substitute {
  readonly job: string;
  readonly run: (input: unknown, honest: (input?: unknown) => Promise<unknown>) => unknown;
}

/**
 * Replaces `job` with `run`. `run` receives the job's input, and a function that runs the real job,
 * optionally with a different input.
 */
export const instead = <I, O>(
  job: Job<I, O>,
  run: (input: I, honest: (input?: I) => Promise<O>) => unknown,
): Substitute => ({ job: job.name, run: run as Substitute['run'] });

/** Returns a copy of the party that uses the substitute jobs in all its sessions. */
export function withJobs(party: TestParty, substitutes: readonly Substitute[]): TestParty {
  const compute: Compute = async (job, input, options) => {
    const honest = (other: unknown = input) => party.compute(job, other as typeof input, options);
    const substitute = substitutes.find((other) => other.job === job.name);
    // The cast is intentional: a cheater's job may return a value that does not have the job's result type.
    return (substitute ? await substitute.run(input, honest) : await honest()) as never;
  };
  return {
    ...party,
    compute,
    session: (given, body) => party.session({ ...given, compute }, body),
  };
}

/** Returns a copy of the party in which `change` overrides members of the {@link Run} of each session. */
export const withRun = (party: TestParty, change: (run: Run) => Partial<Run>): TestParty => ({
  ...party,
  session: (given, body) => party.session(given, (run) => body(changed(run, change(run)))),
});

/** Returns a proxy of `object` in which `changes` override the object's own members. */
export const changed = <T extends object>(object: T, changes: Partial<T>): T =>
  new Proxy(object, {
    get: (target, name) => {
      if (Object.hasOwn(changes, name)) return Reflect.get(changes, name);
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });

/**
 * For use with {@link withRun}. Replaces the schemas of the round `name`, for both sending and receiving, so
 * that the cheater can send values that the real schemas reject.
 */
export const widened = (
  run: Run,
  name: string,
  schemas: { readonly broadcast?: z.ZodType; readonly direct?: z.ZodType },
): Partial<Run> => ({
  broadcastAndExchange: (round, message, direct) => {
    const wide = round.name === name ? { ...round, ...schemas } : round;
    return run.broadcastAndExchange(wide as typeof round, message, direct);
  },
});

/**
 * Returns a function that runs `act` for a party. If the party is mallory, it is first wrapped with `cheat`.
 */
export const cheatingAs =
  <T>(act: (party: TestParty) => Promise<T>, cheat: (party: TestParty) => TestParty) =>
  (party: TestParty): Promise<T> =>
    act(party.self === CHEAT ? cheat(party) : party);

/**
 * Returns the error that ended the session. A party that had already sent its partial signatures reports
 * `UNDECIDED`, with that error as the cause.
 */
export const failureOf = (error: MpcError): MpcError =>
  error.code === 'UNDECIDED' ? (error.cause as MpcError) : error;

type Outcomes = ReadonlyMap<PartyName, Outcome<unknown>>;

/**
 * Returns the errors of the honest parties. Asserts that all of them have failed, except those in `unaware`,
 * which must have succeeded.
 */
function errorsOf(outcomes: Outcomes, cheats: readonly PartyName[], unaware: readonly PartyName[]) {
  return [...outcomes].flatMap(([name, outcome]) => {
    if (cheats.includes(name)) return [];
    assert.equal('error' in outcome, !unaware.includes(name), `${name} has noticed`);
    return 'error' in outcome ? [failureOf(outcome.error)] : [];
  });
}

interface Expected {
  readonly cheats?: readonly PartyName[];
  /**
   * The parties that cannot notice the attack, because the cheater sent them correct messages and they needed
   * nothing more from the others.
   */
  readonly unaware?: readonly PartyName[];
}

/**
 * Asserts that the honest parties have failed, and that at least one blames exactly the cheaters, with a
 * message that matches `reason`. A party that blames nobody must have failed because a peer aborted.
 */
export function assertNamed(
  outcomes: Outcomes,
  reason: RegExp,
  { cheats = [CHEAT], unaware = [] }: Expected = {},
): void {
  const errors = errorsOf(outcomes, cheats, unaware);
  for (const { code, culprits, message } of errors) {
    if (code === 'PEER_ABORTED') assert.deepEqual(culprits, []);
    else assert.deepEqual([code, culprits], ['PROTOCOL', cheats], message);
    if (code === 'PROTOCOL') assert.match(message, reason);
  }
  assert.ok(errors.some(({ code }) => code === 'PROTOCOL'));
}

/** Like {@link assertNamed}, for an attack that can be detected, but cannot be attributed to a party. */
export function assertNobodyNamed(
  outcomes: Outcomes,
  reason: RegExp,
  { cheats = [CHEAT], unaware = [] }: Expected = {},
): void {
  const errors = errorsOf(outcomes, cheats, unaware);
  for (const { code, culprits, message } of errors) {
    assert.deepEqual(culprits, []);
    if (code !== 'PEER_ABORTED') assert.equal(code, 'EQUIVOCATION', message);
    if (code === 'EQUIVOCATION') assert.match(message, reason);
  }
  assert.ok(errors.some(({ code }) => code === 'EQUIVOCATION'));
}
