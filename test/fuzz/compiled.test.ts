// Messages from peers are parsed with compiled schemas, which must accept exactly the same data as the
// original schemas.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { z } from 'zod';
import { compiled, decode, type PlainData } from '#src/core/codec.js';
import { header, PROTOCOL_VERSION } from '#src/mpc/protocol/session/frames.js';
import { CONTROL_SCHEMAS } from '#src/signer/daemon/control-messages.js';
import { MESSAGES } from '../support/daemons/control-messages.js';
import { cases, plainData, spoiledData } from '../support/input/fuzz.js';

/** Returns the result of parsing `data` with `schema`, or undefined if parsing fails or throws. */
function parsed(schema: z.ZodType, data: PlainData): unknown {
  try {
    return schema.safeParse(data).data;
  } catch {
    return undefined;
  }
}

async function assertSame(schema: z.ZodType, honest: PlainData): Promise<void> {
  assert.notEqual(compiled(schema), schema, 'zod cannot compile it');
  assert.notEqual(parsed(compiled(schema), honest), undefined);
  await fc.assert(
    fc.property(spoiledData(fc.constant(honest), plainData), (data) =>
      assert.deepEqual(parsed(compiled(schema), data), parsed(schema, data)),
    ),
    cases(),
  );
}

test('compiled schemas of control messages agree with the originals', async () => {
  for (const [subject, bytes] of MESSAGES)
    await assertSame(CONTROL_SCHEMAS[subject], decode(bytes, bytes.length));
});

test('the compiled schema of frame headers agrees with the original', async () => {
  const [operation, bytes] = ['sign', new Uint8Array(32)];
  const headers: readonly PlainData[] = [
    {
      kind: 'hello',
      operation,
      version: PROTOCOL_VERSION,
      descriptor: { curve: 'P-256', count: 1 },
      sharings: [{ epoch: 0, shid: bytes }],
      nonce: bytes,
    },
    { kind: 'hello echo', operation, digest: bytes },
    { kind: 'waiting', operation, place: 'the hello', peers: ['bob'] },
    { kind: 'control', subject: 'end', length: 9 },
  ];
  for (const honest of headers) await assertSame(header, honest);
});
