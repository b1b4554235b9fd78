/**
 * Checks that the comparison with a recorded interface detects everything that is missing, and allows
 * additions.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import {
  agreed,
  differences,
  type Json,
  type Step,
  TRANSCRIPT,
  type Transcript,
  transcriptOf,
} from './transcript.js';

const text = readFileSync(TRANSCRIPT, 'utf8');
const recorded = transcriptOf(text);
const only = (step: Step): Transcript => new Map([['step', step]]);
const of = (...lines: Json[]): Transcript => only({ status: 0, lines, endsWithResult: true });

/** Returns one copy of `value` for each of its fields at any depth, in which that field is renamed. */
function renamings(value: Json): Json[] {
  if (typeof value !== 'object' || value === null) return [];
  if (Array.isArray(value))
    return value.flatMap((item, at) => renamings(item).map((other) => value.with(at, other)));
  return Object.entries(value).flatMap(([name, each]) => {
    const { [name]: _, ...rest } = value;
    return [{ ...rest, renamed: each }, ...renamings(each).map((other) => ({ ...rest, [name]: other }))];
  });
}

test('detects the renaming of any field of any recorded result', () => {
  assert.ok(recorded.size > 200);
  assert.deepEqual(differences(recorded, recorded), []);
  for (const [name, step] of recorded)
    for (const line of step.endsWithResult ? renamings(step.lines.at(-1) ?? null) : []) {
      const now = { ...step, lines: step.lines.with(-1, line) };
      assert.notDeepEqual(differences(only(step), only(now)), [], name);
    }
});

test('reports a missing event, a changed value or status, and a misplaced result, but allows additions', () => {
  const [command, result] = [{ event: 'command' }, { event: 'result', epoch: 0, quorum: ['a'] }];
  const then = of(command, result);
  assert.deepEqual(differences(then, of(command, { event: 'new' }, { ...result, more: 1 })), []);
  for (const [now, difference] of [
    [of(result), 'command is missing'],
    [of(result, command), 'result is missing at the end'],
    [of(command, { ...result, epoch: '0' }), 'result.epoch was 0, and is "0"'],
    [of(command, { ...result, quorum: ['a', 'b'] }), 'result.quorum was ["a"], and is ["a","b"]'],
    [only({ status: 2, lines: [command, result], endsWithResult: true }), 'the status was 0, and is 2'],
    [new Map(), 'the step is missing'],
  ] as const)
    assert.deepEqual(differences(then, now), [`step: ${difference}`]);
  assert.deepEqual(differences(of(result), then), ['step: the result was the only line']);
});

test('a recording keeps constant values, replaces random ones with placeholders, and rejects a race', () => {
  const hash = 'ab'.repeat(32);
  const runs = ['01', '02'].map((byte) => of({ hash, id: byte.repeat(32) }));
  assert.deepEqual(agreed(runs), of({ hash, id: '<hex 64>' }));
  assert.throws(() => agreed([of({ ready: 0 }), of({ ready: 1 })]), /ready was 0, and is 1/);
});

test('the fixture contains no path of the machine that recorded it', () => {
  assert.doesNotMatch(text, /\/(tmp|home|Users|var|root)\b|mpc-interface-/);
});
