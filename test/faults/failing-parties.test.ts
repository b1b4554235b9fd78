// Tests ceremonies in which one party is killed, frozen, cut off, stuck or interrupted during any step. The
// other parties must exit in time with status 3 and name that party, and no half-written file may remain.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ErrorCode, PartyName } from '#src/core/errors.js';
import { DEFAULT_LIMITS } from '#src/signer/network/limits.js';
import { STEPS, type StepName } from '#src/signer/party/events.js';
import {
  assertSigned,
  doneOf,
  eitherMultiplication,
  errorOf,
  type Lines,
  type PartyProcess,
  proxyLines,
  startParty,
  temporaryFiles,
} from '../support/processes/ceremonies.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { type Ended, STUCK_IN, unfolded } from '../support/processes/command.js';
import { Chance, count, either, TORTURE } from '../support/torture.js';

const makeFolder = clusterFolders();

/**
 * The maximum time from a party's last sign of life until the other parties have exited. It includes an
 * allowance for a machine that is busy with other tests.
 */
const HEARTBEAT_LIMIT_MILLIS = DEFAULT_LIMITS.goneMillis + 15_000;

/** The same for a party whose port still accepts connections, as that of a busy party does. */
const STALL_LIMIT_MILLIS = DEFAULT_LIMITS.busyMillis + 15_000;

interface Disaster {
  readonly parties: readonly PartyName[];
  /** The ceremony steps in which the failure is injected, with one ceremony per step. */
  readonly steps: readonly StepName[];
  /** Additional command-line arguments for all parties. */
  readonly args?: readonly string[];
  /** Returns the victim's environment variables for a failure in `step`. */
  readonly env?: (step: StepName) => NodeJS.ProcessEnv;
  readonly strike: (victim: PartyProcess, lines: Lines) => Promise<void> | void;
  /** The error codes with which the other parties may exit. */
  readonly codes: readonly ErrorCode[];
  /** What an error with the code `PEER_LEFT` must say. */
  readonly leftBecause?: RegExp;
  /** The time after the failure by which the other parties must have exited, in milliseconds. */
  readonly within: number;
}

/** The steps that a party performs on its own, and that take only a moment. */
const BRIEF_STEPS: readonly StepName[] = ['policy', 'backup', 'verify', 'recover', 'backup-again'];

/**
 * In these steps, the other parties may still succeed, because they may already have all that they need from
 * the victim.
 */
const LAST_STEPS: readonly StepName[] = ['sign-again', 'backup-again'];

async function befalls(t: TestContext, what: string, disaster: Disaster): Promise<void> {
  const chance = new Chance(t);
  const { parties, steps } = disaster;
  for (const step of steps) {
    const name = chance.pick(parties);
    const folder = await makeFolder(`${what}-${step}`, parties);
    const lines = await proxyLines(folder, parties);
    const multiplication = eitherMultiplication(chance);
    const running = parties.map((party) => {
      const args = [lines.config(party), '--receiver=all', multiplication, ...(disaster.args ?? [])];
      const env = party === name ? disaster.env?.(step) : undefined;
      return startParty(folder.cwd, party, args, { env: { ...process.env, SAVE_BACKUP: '1', ...env } });
    });
    const victim = running.find(({ self }) => self === name)!;
    const others = running.filter((party) => party !== victim);
    // Wait until all parties are connected. A party that has not yet met the victim would keep waiting for
    // it, as it does for any party that starts late.
    await Promise.all(running.map((party) => party.begins('policy')));
    await victim.begins(step);
    await sleep(chance.between(0, BRIEF_STEPS.includes(step) ? 30 : 300));
    const context = `${name} ${what} in ${step} (${multiplication})`;
    t.diagnostic(context);
    const struckAt = performance.now();
    await disaster.strike(victim, lines);

    const ended = await Promise.all(others.map((party) => party.ended));
    const millis = Math.round(performance.now() - struckAt);
    for (const proxy of lines.proxies) proxy.unstall();
    victim.child.kill('SIGKILL');
    const victimEnded = await victim.ended;
    await lines.close();
    const well = ended.filter(({ status }) => status === 0);
    if (LAST_STEPS.includes(step) && well.length > 0) assertSigned(well.map(doneOf));
    else assert.equal(well.length, 0, context);
    for (const each of ended) if (each.status !== 0) assertNames(each, name, disaster, context);
    if (well.length === 0) {
      const told = [...ended, victimEnded].filter(({ status }) => status === 3);
      assert.ok(told.some((each) => [disaster.codes[0], 'UNDECIDED'].includes(errorOf(each).code)));
      assert.ok(ended.some((each) => errorOf(each).culprits.includes(name)));
    }
    assert.ok(millis < disaster.within, `${context}: the others took ${millis} ms`);
    assert.deepEqual(temporaryFiles(folder.cwd), [], context);
    count(t, `parties ${what}`, 1);
  }
}

/** Checks that a party has exited with status 3, and has named `victim` and no other party. */
function assertNames(
  ended: Ended,
  victim: PartyName,
  { codes, leftBecause }: Disaster,
  context: string,
): void {
  const error = errorOf(ended);
  const told = `${context}: ${ended.stderr}`;
  assert.equal(ended.status, 3, told);
  // The list of culprits may be empty. A party that learns of the failure from a peer, before it notices the
  // failure itself, has no evidence of its own.
  assert.ok(
    error.culprits.every((culprit) => culprit === victim),
    told,
  );
  // `UNDECIDED` is also allowed. All parties are receivers, so a party that has sent its partial signature
  // does not know whether the victim could use it.
  assert.ok([...codes, 'UNDECIDED'].includes(error.code), told);
  if (leftBecause !== undefined && error.code === 'PEER_LEFT') assert.match(error.message, leftBecause, told);
  assert.match(unfolded(ended), new RegExp(`(^|\n)ecdsa-mpc: .*\\b${victim}\\b`), told);
}

/** Returns all steps in torture mode, and otherwise only `step`. */
const stepsOr = (step: StepName): readonly StepName[] => either<readonly StepName[]>([step], STEPS);

const was = (signal: NodeJS.Signals) => (victim: PartyProcess) => {
  victim.child.kill(signal);
};

describe('the other parties of a ceremony exit in time, and name', { concurrency: 5 }, () => {
  test('a party that is killed', (t) =>
    befalls(t, 'killed', {
      parties: ['alice', 'bob', 'charlie'],
      steps: stepsOr('sign'),
      strike: was('SIGKILL'),
      codes: ['PEER_LEFT'],
      within: HEARTBEAT_LIMIT_MILLIS,
    }));

  test('a party whose machine freezes', (t) =>
    befalls(t, 'frozen', {
      parties: ['alice', 'bob'],
      steps: stepsOr('keygen'),
      strike: was('SIGSTOP'),
      codes: ['PEER_LEFT'],
      within: STALL_LIMIT_MILLIS,
    }));

  // To the other parties, this looks like a frozen machine.
  test('a party that loses its network connection', { skip: !TORTURE && 'only in the long form' }, (t) =>
    befalls(t, 'cut off', {
      parties: ['alice', 'bob'],
      steps: STEPS,
      strike: (victim, lines) => {
        for (const proxy of lines.of(victim.self)) proxy.stall();
      },
      codes: ['PEER_LEFT'],
      within: STALL_LIMIT_MILLIS,
    }),
  );

  // The stuck party still answers pings, so only the timeout can end the ceremony.
  const timeoutSeconds = either(40, 120);
  test('a party that stays connected but makes no progress', (t) =>
    befalls(t, 'stuck', {
      parties: ['alice', 'bob', 'charlie'],
      steps: either<readonly StepName[]>(['setup'], ['setup', 'sign', 'refresh', 'sign-again']),
      args: [`--timeout=${timeoutSeconds}s`],
      env: (step) => ({ [STUCK_IN]: step }),
      strike: () => {},
      // The first party that times out notifies the others, which then name the same stuck party.
      codes: ['TIMEOUT', 'PEER_LEFT'],
      within: (timeoutSeconds + 5) * 1_000,
    }));

  test('a party that is interrupted by its user', (t) => {
    const signal = new Chance(t).pick(['SIGINT', 'SIGTERM', 'SIGHUP'] as const);
    return befalls(t, 'interrupted', {
      parties: ['alice', 'bob'],
      steps: stepsOr('setup'),
      strike: async (victim) => {
        victim.child.kill(signal);
        const start = performance.now();
        const { status, stderr } = await victim.ended;
        const millis = Math.round(performance.now() - start);
        assert.ok(millis < 3_000, `it took ${millis} ms`);
        assert.deepEqual([status, stderr.split('\n').at(-2)], [130, 'ecdsa-mpc: interrupted']);
      },
      codes: ['PEER_LEFT'],
      // The victim must tell its peer, and not just fall silent. A short time limit cannot show that, because
      // the peer first finishes its own backup steps, which are slow on a busy machine.
      leftBecause: /^\w+ (has ended|left;)/,
      within: HEARTBEAT_LIMIT_MILLIS,
    });
  });
});
