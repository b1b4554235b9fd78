/**
 * Runs attacks on a protocol, checks the invariants that must hold after every attack, and provides
 * assertions for the outcome of a specific attack.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import type { TestContext } from 'node:test';
import type { ErrorCode, MpcError, PartyName } from '#src/core/errors.js';
import { decodeFrame, type Frame } from '#src/mpc/protocol/session/frames.js';
import type { Intercept, Outcome } from '../protocol/memory-network.js';
import { TORTURE } from '../torture.js';
import { failureOf } from './cheating.js';
import { type Held, rehearse, rememberingCompute } from './rehearsed.js';
import { CHEAT, type Kept, type Scenario } from './scenarios.js';

/** The party that receives the changed message, if an attack changes the message for only one receiver. */
export const VICTIM = 'alice';

export interface Attack {
  readonly intercept: Intercept;
  readonly heldBack?: () => readonly Held[];
}

/**
 * The errors of the honest parties that failed. {@link play} has already checked the results of the other
 * honest parties.
 */
export type Failed = ReadonlyMap<PartyName, MpcError>;

export const counts = { runs: 0, altered: 0, unchanged: 0 };

const compute = rememberingCompute();

/**
 * Runs the scenario with the randomness from `seed`. Returns each party's outcome, and what each party has
 * stored.
 */
export async function perform<T>(
  scenario: Scenario<T>,
  attack: Attack,
  seed = 'one',
  until = scenario.parties,
) {
  const { parties, act, prepare } = scenario;
  const kept: Kept = new Map();
  prepare?.();
  const outcomes = await rehearse({
    parties,
    act: (party) => act(party, kept),
    until,
    seed,
    compute,
    ...attack,
  });
  return { outcomes, kept };
}

/** Runs the scenario under the attack, and checks the invariants that must hold after any attack. */
export async function play<T>(scenario: Scenario<T>, attack: Attack): Promise<Failed> {
  counts.runs += 1;
  const honest = scenario.parties.filter((party) => party !== CHEAT);
  const { outcomes, kept } = await perform(scenario, attack, 'one', honest);
  const ended = new Map<PartyName, T>();
  const failed = new Map<PartyName, MpcError>();
  for (const name of honest) {
    const outcome = outcomes.get(name) as Outcome<T>;
    if ('value' in outcome) ended.set(name, outcome.value);
    else failed.set(name, failureOf(outcome.error));
  }
  for (const [name, error] of failed) assertFair(name, error);
  await scenario.settle(ended, kept);
  return failed;
}

/**
 * The error codes of a party that has received an invalid message, or whose peer has aborted because of one.
 */
const EXPECTED: readonly ErrorCode[] = ['PROTOCOL', 'EQUIVOCATION', 'DISAGREEMENT', 'PEER_ABORTED'];

/**
 * Asserts that the error blames no honest party. A report that a party timed out or left does not count as
 * blame.
 */
function assertFair(name: PartyName, { code, culprits, message }: MpcError): void {
  const shown = `${name}: ${code} [${culprits}] ${message}`;
  if (code === 'TIMEOUT' || code === 'PEER_LEFT') return;
  assert.ok(EXPECTED.includes(code), shown);
  assert.deepEqual(culprits, code === 'PROTOCOL' ? [CHEAT] : [], shown);
}

/**
 * Asserts that every party in `names` has failed, either with one of `codes` or because a peer aborted. At
 * least one party must have failed with one of `codes`.
 */
export function assertRefused(failed: Failed, names: Iterable<PartyName>, codes: readonly ErrorCode[]): void {
  for (const name of names) {
    const error = failed.get(name);
    assert.ok(error, `${name} noticed nothing`);
    assert.ok([...codes, 'PEER_ABORTED'].includes(error.code), `${name}: ${error.code}: ${error.message}`);
  }
  const all = [...failed.values()].map(({ code }) => code);
  assert.ok(
    all.some((code) => codes.includes(code)),
    `${codes} expected, got ${all}`,
  );
}

/** Asserts that the victim has timed out, and names the cheater as the party that did not respond. */
export function assertUnheard(failed: Failed): void {
  const error = failed.get(VICTIM);
  assert.ok(error, `${VICTIM} noticed nothing`);
  assert.deepEqual([error.code, error.culprits], ['TIMEOUT', [CHEAT]], error.message);
}

export const assertHarmless = (failed: Failed): void =>
  assert.deepEqual(
    [...failed].map(([name, error]) => `${name}: ${error.message}`),
    [],
  );

/**
 * The action to apply to a frame. A function replaces the frame with other frames. `late` holds the frame
 * back until no party can make progress. `overtaken` holds it back until the next frame has been delivered.
 */
export type Deed = ((bytes: Uint8Array) => readonly Uint8Array[]) | 'late' | 'overtaken';

/**
 * An attack that applies an action to the cheater's matching frames on their way to `receivers`. The
 * cheater's own abort frames are dropped, so the honest parties must detect the problem themselves.
 */
export class Delivery implements Attack {
  /** The number of frames that the attack has acted on. If it is 0, the test proves nothing. */
  hits = 0;
  readonly #fits: (frame: Frame) => boolean;
  readonly #deed: Deed;
  readonly #receivers: readonly PartyName[];
  readonly #held: Held[] = [];

  constructor(fits: (frame: Frame) => boolean, deed: Deed, receivers: readonly PartyName[] = [VICTIM]) {
    this.#fits = fits;
    this.#deed = deed;
    this.#receivers = receivers;
  }

  readonly intercept: Intercept = (from, to, bytes) => {
    if (from !== CHEAT) return undefined;
    const frame = decodeFrame(bytes);
    if (!this.#receivers.includes(to) || !this.#fits(frame)) return this.#other(frame, to, bytes);
    this.hits += 1;
    if (typeof this.#deed === 'function') return this.#deed(bytes);
    this.#held.push({ from, to, bytes });
    return [];
  };

  readonly heldBack = (): readonly Held[] => this.#held.splice(0);

  #other(frame: Frame, to: PartyName, bytes: Uint8Array): readonly Uint8Array[] {
    if (frame.kind === 'abort') return [];
    const overtaken = this.#deed === 'overtaken' ? this.#held.filter((held) => held.to === to) : [];
    for (const held of overtaken) this.#held.splice(this.#held.indexOf(held), 1);
    return [bytes, ...overtaken.map((held) => held.bytes)];
  }
}

/** The seed that selects the sample of attacks when the tests do not run them all. */
const SEED = process.env.TEST_SEED ?? '1';

/**
 * Returns `count` rows of each kind. The choice depends on {@link SEED} and on `name`. In a torture run,
 * returns all rows.
 */
export function sample<R>(
  name: string,
  rows: readonly R[],
  kindOf: (row: R) => unknown,
  count: number,
): readonly R[] {
  if (TORTURE) return rows;
  const rank = (at: number) => createHash('sha256').update(`${SEED}\n${name}\n${at}`).digest('hex');
  const shuffled = rows
    .map((row, at) => ({ row, rank: rank(at) }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .map(({ row }) => row);
  const kinds = [...new Set(rows.map(kindOf))];
  return kinds.flatMap((kind) => shuffled.filter((row) => kindOf(row) === kind).slice(0, count));
}

/** Runs all rows one after the other, and then fails with the name and error of each row that has failed. */
export async function each<R extends { readonly name: string }>(
  rows: readonly R[],
  run: (row: R) => Promise<void>,
): Promise<void> {
  const failures: string[] = [];
  for (const row of rows) {
    try {
      await run(row);
    } catch (error) {
      failures.push(`${row.name}: ${error instanceof Error ? error.message : error}`);
    }
  }
  assert.deepEqual(failures, []);
}

/** A hook for `after`. It prints how many messages were altered, which the runner adds up over all files. */
export function printReport(context: object): void {
  const lines = [
    `messages altered: ${counts.altered} in ${counts.runs} runs`,
    `count: messages altered ${counts.altered}`,
    `left out, because nothing would have changed: ${counts.unchanged}`,
    ...(TORTURE ? [] : [`the sample was chosen with TEST_SEED=${SEED}`]),
  ];
  for (const line of lines) (context as TestContext).diagnostic(line);
}
