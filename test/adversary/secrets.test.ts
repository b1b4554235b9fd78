/**
 * Every protocol wipes its secrets: after success, and when a party falls silent or sends invalid data in any
 * round. Objects that hold secrets do not show them when they are printed.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { inspect } from 'node:util';
import { bigintToBytes, Secret } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { decodeFrame, encodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import { type Attack, perform } from '../support/cheats/attacks.js';
import { allScenarios, CHEAT, type Scenario } from '../support/cheats/scenarios.js';
import { wireRounds } from '../support/cheats/table.js';
import { type Outcome, runParties, valuesOf } from '../support/protocol/memory-network.js';
import { testPrivateKey, testRingPedersen } from '../support/protocol/primes.js';
import { presignAt, quickKey, testMultiplication } from '../support/protocol/protocols.js';
import { Searched, soughtOf } from '../support/secrets/secret-search.js';

const NONSENSE = Uint8Array.of(0xff);

const nonsense = (frame: RoundFrame): RoundFrame => ({
  ...frame,
  broadcast: frame.broadcast && NONSENSE,
  direct: frame.direct && NONSENSE,
});

/** Attacks on everything that the cheat sends from a given round on. */
function from(
  step: string,
  round: string,
  deed: (frame: RoundFrame) => readonly Uint8Array[],
): Attack & { hits: number } {
  let begun = false;
  const attack = {
    hits: 0,
    intercept: (sender: PartyName, _to: PartyName, bytes: Uint8Array) => {
      const frame = decodeFrame(bytes);
      if (sender !== CHEAT || frame.kind !== 'round') return undefined;
      begun ||= frame.step === step && frame.round === round;
      if (!begun) return undefined;
      attack.hits += 1;
      return deed(frame);
    },
  };
  return attack;
}

const dispose = (value: unknown): void => (value as Partial<Disposable> | undefined)?.[Symbol.dispose]?.();

/** Runs the scenario and returns how it ended for each party. Disposes the results, as callers do. */
async function endsWithoutSecrets(scenario: Scenario, attack: Attack): Promise<readonly Outcome<unknown>[]> {
  // Prepare twice: the secrets of the scenario's own preparation exist before and after the run.
  scenario.prepare?.();
  const before = Secret.live;
  const { outcomes } = await perform(scenario, attack);
  for (const outcome of outcomes.values()) if ('value' in outcome) dispose(outcome.value);
  for (let k = 0; k < 5; k += 1) await turn();
  assert.equal(Secret.live - before, 0, 'secrets are left');
  return [...outcomes.values()];
}

for (const scenario of await allScenarios()) {
  describe(scenario.name, () => {
    test('a good end', async () => {
      const outcomes = await endsWithoutSecrets(scenario, { intercept: () => undefined });
      for (const outcome of outcomes) assert.ok('value' in outcome);
    });

    for (const { step, name } of wireRounds(scenario.rounds)) {
      test(`${step}/${name}: a party falls silent, or sends nonsense`, async () => {
        for (const deed of [() => [], (frame: RoundFrame) => [encodeFrame(nonsense(frame))]]) {
          const attack = from(step, name, deed);
          const outcomes = await endsWithoutSecrets(scenario, attack);
          assert.ok(attack.hits > 0 && outcomes.some((outcome) => 'error' in outcome));
        }
      });
    }
  });
}

/** Replaces what JSON cannot encode: curves, which are circular, and bigints. */
const withoutCurves = (name: string, value: unknown): unknown =>
  name === 'curve' ? undefined : typeof value === 'bigint' ? String(value) : value;

test('what holds secrets shows none of them, however it is printed', async () => {
  const curve = curveByName('P-256');
  const parties = ['alice', 'bob'];
  const states = await quickKey(curve, parsePolicy({ and: parties }, parties), parties);
  const presignatures = valuesOf(
    await runParties(parties, (party) => {
      const multiplication = testMultiplication(curve, parties.indexOf(party.self));
      return presignAt(party, parties, states.get(party.self)!, multiplication);
    }),
  );
  const state = states.get('alice')!;
  using reserved = presignatures[0]!.reserve();
  const [key, pedersen] = [testPrivateKey(0), testRingPedersen(0)];
  const secrets = [
    ...[state.share.x, ...state.setup.seeds.values()].map(({ bytes }) => bytes),
    ...[0, 32, 64].map((at) => reserved.bytes.subarray(at, at + 32)),
    ...[key.p1, key.p2, pedersen.kappa].map((value) => bigintToBytes(value)),
  ];
  const holders = [state, state.share, state.setup, reserved, presignatures[1], key, pedersen];
  for (const holder of holders) {
    const shown = [
      inspect(holder, { depth: Infinity, showHidden: true, maxArrayLength: null }),
      JSON.stringify(holder, withoutCurves),
      String(holder),
    ];
    const searched = new Searched(shown.join('\n'));
    for (const secret of secrets)
      assert.equal(searched.find(soughtOf(secret)), undefined, shown[0]!.slice(0, 300));
  }
  for (const print of [(value: object) => inspect(value), (value: object) => JSON.stringify(value)])
    for (const secret of secrets.slice(0, 2))
      assert.equal(new Searched(print({ held: [secret] })).find(soughtOf(secret)), 'numbers');
  for (const held of [...states.values(), ...presignatures]) dispose(held);
});
