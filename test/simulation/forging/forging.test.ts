// One party forges messages, cuts sessions off and goes away, and the others still own the key:
// test/README.md. The forger must reach every field, and faults that are put in on purpose must be found, or
// the rest would prove nothing.
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { z } from 'zod';
import { encode, type PlainData } from '#src/core/codec.js';
import { CONTROL_SCHEMAS, type ControlSubject } from '#src/daemon/control-messages.js';
import { Recorder } from '#src/daemon/recorder.js';
import { reshare } from '#src/party/operations/reshare.js';
import { unfreeze } from '#src/party/operations/unfreeze.js';
import { refused } from '#src/party/request-fields.js';

import { either, TORTURE } from '../../support/torture.js';
import { FORGING, reportOf } from '../simulate.js';
import { Dice } from '../world.js';
import { simulate } from './checks.js';
import { checkKnown, Forger, fits } from './forger.js';
import { planOf, type Step } from './plan.js';
import { encodedIn, isFields, plainOf, Seen } from './seen.js';

// Only now, when the simulation has replaced the curve: one message has the record of a key.
const { MESSAGES } = await import('../../support/daemons/control-messages.js');

const SEEDS = either(3, 40);

/** Most histories that it may take to find a fault that was put in. */
const MOST = 200;

describe('the forger', () => {
  const seen = new Seen();
  for (const [subject, bytes] of MESSAGES) seen.note(subject, plainOf(bytes));
  const forger = new Forger(new Dice(1), seen, (changed) => changed);

  /** The encoded value of each field, by its path. Of a list, the first item counts. */
  function* fieldsOf(value: PlainData, path: string): Iterable<readonly [string, string]> {
    yield [path, Buffer.from(encode(value)).toString('hex')];
    const inner = encodedIn(value) ?? value;
    const parts = Array.isArray(inner)
      ? [...inner.entries()].slice(0, 1)
      : isFields(inner)
        ? Object.entries(inner)
        : [];
    for (const [key, part] of parts) yield* fieldsOf(part, `${path}.${key}`);
  }

  test('knows every schema of a control message, and refuses one that it does not know', () => {
    for (const schema of Object.values(CONTROL_SCHEMAS)) checkKnown(schema);
    assert.throws(() => checkKnown(z.strictObject({ a: z.array(z.tuple([z.int()])) })), /of the type tuple/);
  });

  test('makes up a message of every subject', () => {
    for (const [subject, schema] of Object.entries(CONTROL_SCHEMAS))
      assert.ok(fits(schema, forger.make(schema, subject)), subject);
  });

  test('makes up messages about rejections and freezes without having seen one', () => {
    const blind = new Forger(new Dice(1), new Seen(), (changed) => changed);
    for (const subject of ['statements', 'given', 'withdrawn'] as const)
      assert.ok(fits(CONTROL_SCHEMAS[subject], blind.make(CONTROL_SCHEMAS[subject], subject)), subject);
    assert.ok(fits(unfreeze.request, blind.make(unfreeze.request, 'content')));
  });

  test('adds optional fields, and leaves them out', () => {
    const answer = {
      id: new Uint8Array(32),
      approved: true,
      reason: '',
      refusal: { type: 'check', reason: '' },
    };
    const forged = Array.from({ length: 200 }, () => forger.vary(CONTROL_SCHEMAS.answer, answer, 'answer'));
    assert.ok(forged.some((each) => isFields(each) && 'reason' in each && !('refusal' in each)));
    assert.ok(forged.some((each) => isFields(each) && 'quorum' in each));
  });

  if (TORTURE)
    test('changes every field of every message and request, also inside a record', () => {
      const paths = new Set<string>();
      const dice = new Dice(1);
      for (const [subject, bytes] of MESSAGES) {
        const message = plainOf(bytes);
        const left = new Map(fieldsOf(message, subject));
        // These have one value only.
        left.delete('statements-wanted');
        for (const name of ['operation', 'terms.deletedAt', 'entries.0.resharing.terms.deletedAt'])
          left.delete(`request.content.${name}`);
        for (const path of left.keys()) paths.add(path);
        // One forger has fixed habits, and hardly touches some fields. Each history has its own.
        for (let tries = 0; left.size > 0 && tries < 50_000; tries += 1)
          for (const [path, value] of fieldsOf(
            new Forger(dice, seen, (changed) => changed).vary(
              CONTROL_SCHEMAS[subject as ControlSubject],
              message,
              subject,
            ),
            subject,
          ))
            if (left.get(path) !== value) left.delete(path);
        assert.deepEqual([...left.keys()], []);
      }
      assert.ok(paths.has('certificate.sharing.history.chainCode'));
    });
});

describe('the liar finds', () => {
  /**
   * Only the steps that are `useful` happen, which saves time. So does `skipped`: the histories before one
   * that has found the fault.
   */
  const finds = (
    what: string,
    fault: RegExp,
    skipped: number,
    useful: (step: Step) => boolean,
    putIn: (context: TestContext) => void,
  ): void => {
    test(what, async (context) => {
      putIn(context);
      for (let seed = 1, tried = 0; tried < MOST; seed += 1) {
        const plan = planOf(seed, 'P-256');
        const steps = plan.steps.filter(useful);
        if (steps.length === 0) continue;
        tried += 1;
        if (tried <= skipped) continue;
        const { faults } = await simulate({ ...plan, steps });
        if (faults.some((each) => fault.test(each))) return context.diagnostic(`found in history ${tried}`);
      }
      assert.fail(`${MOST} histories have not found it`);
    });
  };
  const { participants } = reshare;

  finds(
    'a record in a request that is known by its shid alone',
    /the chain code has changed/,
    37,
    (step) => step.kind === 'ask' && step.operation === 'reshare' && step.isForged && !step.conduct.cuts,
    ({ mock }) =>
      mock.method(reshare, 'participants', (...[asked, party]: Parameters<typeof participants>) => {
        const held = party.store.key(asked.sharing.keyId)?.sharings.map(({ sharing }) => sharing);
        const own = held?.find(({ shid }) => Buffer.compare(shid, asked.sharing.shid) === 0);
        return participants({ ...asked, sharing: own ?? asked.sharing }, party);
      }),
  );

  finds(
    'a removal that needs the same terms at all holders',
    /the liar cannot be removed/,
    12,
    (step) => step.kind === 'ask' && step.operation === 'terms' && step.conduct.cuts,
    ({ mock }) =>
      mock.method(reshare, 'participants', (...[asked, party]: Parameters<typeof participants>) => {
        const { name, state } = party.store.key(asked.sharing.keyId)?.terms ?? asked.terms;
        if (name !== asked.terms.name || state !== asked.terms.state) throw refused('different attributes');
        return participants(asked, party);
      }),
  );

  finds(
    'a share that is erased before its record is on the disk',
    /without a record/,
    0,
    () => true,
    ({ mock }) => mock.method(Recorder.prototype, 'sync', () => {}),
  );
});

test(`${SEEDS} seeds find nothing`, async () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { faults } = await simulate(planOf(seed));
    assert.equal(faults.length, 0, reportOf(seed, faults, FORGING));
  }
});

test('a seed has one history', async () => {
  const once = await simulate(planOf(7), { told: true });
  assert.deepEqual(await simulate(planOf(7), { told: true }), once);
});
