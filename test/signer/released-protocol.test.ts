/** Messages may change only together with the protocol version. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { toHex } from '#src/core/bytes.js';
import { bytesField } from '#src/core/codec.js';
import { encodeFrame, header, PROTOCOL_VERSION, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import type { AnyRound } from '#src/mpc/protocol/session/run.js';
import { CONTROL_SCHEMAS } from '#src/signer/daemon/control-messages.js';
import { helloSchema, TRANSPORT_VERSION } from '#src/signer/network/hello.js';
import { allScenarios } from '../support/cheats/scenarios.js';
import { rounds } from '../support/protocol/all-rounds.js';
import { checkFormat } from '../support/released/released-formats.js';
import { describeSchema, indented } from '../support/released/schema-description.js';

const placeOf = ({ step, name }: AnyRound): string => `${step}/${name}`;

function describeRound(round: AnyRound): string {
  const { broadcast, direct, echo, maxBytes } = round;
  return [
    `round ${placeOf(round)}: at most ${maxBytes} bytes, echo: ${echo}`,
    ...indented(broadcast ? describeSchema('broadcast', broadcast) : []),
    ...indented(direct ? describeSchema('direct', direct) : []),
  ].join('\n');
}

const ROUND_FRAME: RoundFrame = {
  kind: 'round',
  operation: 'operation',
  step: 'step',
  round: 'round',
  sid: new Uint8Array(32).fill(1),
  echo: new Uint8Array(32).fill(2),
  broadcast: Uint8Array.of(3),
  direct: Uint8Array.of(4, 4),
};

/** All messages between parties, as text. */
const messages = [
  describeSchema('header of every frame', header).join('\n'),
  `frame of a round: ${toHex(encodeFrame(ROUND_FRAME))}`,
  ...new Set(rounds.map(describeRound)),
  ...Object.entries(CONTROL_SCHEMAS).map(([subject, schema]) =>
    describeSchema(`control message ${subject}`, schema).join('\n'),
  ),
].join('\n\n');

test('messages have changed since the last release only if the protocol version has', () => {
  checkFormat('protocol', PROTOCOL_VERSION, messages);
});

test('the first frame of a connection has changed since the last release only if the transport version has', () => {
  checkFormat('transport', TRANSPORT_VERSION, describeSchema('hello', helloSchema).join('\n'));
});

test('the comparison sees another field, type, limit or list of values', () => {
  const message = z.strictObject({
    id: bytesField(32),
    count: z.int().max(8),
    answer: z.enum(['yes', 'no']),
  });
  const others = [
    message.extend({ reason: z.string() }),
    message.omit({ id: true }),
    message.extend({ id: bytesField(16) }),
    message.extend({ id: bytesField(32).nullable() }),
    message.extend({ count: z.int().max(64) }),
    message.extend({ answer: z.enum(['yes', 'no', 'later']) }),
    z.object(message.shape),
  ];
  const descriptions = [message, ...others].map((schema) => describeSchema('message', schema).join('\n'));
  assert.equal(new Set(descriptions).size, descriptions.length);
});

test('the comparison covers every round of every protocol', async () => {
  const compared = new Set(rounds.map(placeOf));
  const all = (await allScenarios()).flatMap((scenario) => scenario.rounds.map(placeOf));
  assert.deepEqual(
    all.filter((place) => !compared.has(place)),
    [],
  );
});
