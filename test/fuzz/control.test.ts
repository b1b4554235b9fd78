// Fuzzes the control messages that a malicious party can send to a daemon outside of sessions. The tests use
// mutated messages, and valid messages in any order.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import * as fc from 'fast-check';
import { fromHex, randomBytes } from '#src/core/bytes.js';
import { decode, encode, type PlainData, UndecodableError } from '#src/core/codec.js';
import {
  type ControlBody,
  type ControlSubject,
  decodeControl,
  encodeControl,
} from '#src/signer/daemon/control-messages.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import { TestClock } from '../support/daemons/clock.js';
import { BODIES, MESSAGES, SUBJECTS } from '../support/daemons/control-messages.js';
import { DaemonsWithKey, nobody, refreshContent, signContent } from '../support/daemons/daemons.js';
import { anythingFor, cases, plainData, spoiledData, unlessRefused } from '../support/input/fuzz.js';

for (const [subject, honest] of MESSAGES)
  test(`a mutated ${subject} message of ${honest.length} bytes is another valid message, or is undecodable`, async () => {
    const shapes = spoiledData(fc.constant(decode(honest, honest.length)), plainData);
    const bytes = fc.oneof(anythingFor(fc.constant(honest)), shapes.map(encodeOrNothing));
    await fc.assert(
      fc.property(bytes, (spoiled) => {
        const message = unlessRefused(
          () => decodeControl(subject, spoiled),
          (error) => error instanceof UndecodableError,
        );
        if (message !== undefined) assert.deepEqual(encodeControl(subject, message.body as never), spoiled);
      }),
      cases(100),
    );
  });

/** Returns copies of `value`, each with one of its maps replaced by a byte string. */
function withBytesForMap(value: PlainData): PlainData[] {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return [];
  if (Array.isArray(value))
    return value.flatMap((item, at) => withBytesForMap(item).map((other) => value.with(at, other)));
  const inner = Object.entries(value).flatMap(([key, item]) =>
    withBytesForMap(item).map((other) => ({ ...value, [key]: other }) as PlainData),
  );
  return [new Uint8Array(1000), ...inner];
}

test('a byte string is never parsed as a map, anywhere in any message', () => {
  for (const [subject, honest] of MESSAGES)
    for (const spoiled of withBytesForMap(decode(honest, honest.length)))
      assert.throws(
        () => decodeControl(subject, encode(spoiled)),
        /bytes instead of a map|Invalid discriminator/,
      );
});

/** Encodes the data, or returns no bytes if the mutated data contains a value that cannot be encoded. */
function encodeOrNothing(plain: PlainData): Uint8Array {
  try {
    return encode(plain);
  } catch {
    return new Uint8Array();
  }
}

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

test('a daemon survives any sequence of messages from a peer, and drops their state when the peer is lost', async () => {
  const { daemons, sharing } = await shared.make();
  const clock = new TestClock();
  // alice has a certificate but runs no daemon. The test creates her messages.
  const bob = await daemons.start('bob', { clock });
  const step = fc.record({
    subject: fc.constantFrom(...SUBJECTS),
    about: fc.nat(3),
    number: fc.integer({ min: 1, max: 3 }),
    flag: fc.boolean(),
    millis: fc.constantFrom(0, 0, 0, 100, 200_000),
  });
  const property = fc.property(fc.array(step, { maxLength: 20 }), async (steps) => {
    const made = () => ({ nonce: newNonce({ clock, random: randomBytes }) });
    const contents = [
      signContent(sharing, made()),
      signContent(sharing, { ...made(), receiver: 'alice' }),
      { ...refreshContent(sharing), ...made() },
    ];
    const ids = contents.map((content) => fromHex(describeRequest('alice', content).id)!);
    // The last id belongs to a request that bob has initiated himself.
    const caller = new AbortController();
    const own = signContent(sharing, { ...made(), receivers: ['bob'] });
    const asked = bob.daemon.ask(own, nobody(caller.signal)).catch(() => {});
    ids.push(fromHex(describeRequest('bob', own).id)!);
    for (const { subject, about, number, flag, millis } of steps) {
      const changes = {
        id: ids[about]!,
        attempt: number,
        turn: number,
        count: number,
        key: sharing.keyId,
        content: contents[about] ?? own,
        presignatures: flag ? [randomBytes(32)] : [],
        approved: flag,
        exclusive: flag,
        on: flag,
        lasts: flag,
        state: flag ? 'done' : 'cancelled',
        requests: [{ id: ids[about]!, attempt: number }],
      };
      const body = Object.fromEntries(
        Object.entries(BODIES[subject]).map(([name, value]) => {
          // Replace a field only if the types match, because freezes have their key and id as text.
          const change = { ...changes }[name];
          return [name, typeof change === typeof value ? change : value];
        }),
      );
      void bob.daemon.receive('alice', subject, encodeControl(subject, body as ControlBody<ControlSubject>));
      clock.pass(millis);
      await new Promise(setImmediate);
    }
    caller.abort(new Error('enough'));
    await daemons.lose('alice');
    await asked;
    // Let time pass, because a durable request outlives the loss of its initiator until it expires.
    clock.pass(60_000);
    for (let tick = 0; tick < 50 && bob.context.running.list().length > 0; tick += 1)
      await new Promise(setImmediate);
    assert.deepEqual(bob.faults, []);
    assert.deepEqual(bob.daemon.participant.list(), []);
    assert.deepEqual(bob.context.running.list(), []);
  });
  await fc.assert(property, cases(50));
});
