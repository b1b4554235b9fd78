/**
 * Fuzzes attestations, JWT headers and calls from cosign, and tests their limits. Each must be refused with a
 * readable message, or be decoded completely.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { parseCosignCall } from '#src/apps/cli/cosign/call.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import {
  type DecodedMessage,
  decodeMessage,
  describe,
  type MessageTypeName,
} from '#src/policy/content/content.js';
import { jwkOf } from '#src/policy/content/jwk.js';
import { pae, SHA256, signingInput, statement } from '../support/input/attestations.js';
import { keyOn, refused } from '../support/input/content.js';
import { cases, refusalWith, spoiledText, unlessRefused } from '../support/input/fuzz.js';

const context = { key: keyOn('P-256') };
const spoiledJson = (value: object) => spoiledText(fc.constant(JSON.stringify(value)));

async function readOrRefused(
  kind: MessageTypeName,
  message: Uint8Array,
): Promise<DecodedMessage | undefined> {
  const decoded = await decodeMessage(kind, message, context).catch((error) => {
    if (!refusalWith('CONTENT')(error)) throw error;
    return undefined;
  });
  for (const line of decoded === undefined ? [] : describe(decoded)) assert.match(line, /^[ -~]{1,80}$/);
  return decoded;
}

test('the decoded fields of a mutated in-toto statement match the result of JSON.parse', async () => {
  await fc.assert(
    fc.property(spoiledJson(statement()), async (text) => {
      const names = (await readOrRefused('dsse', pae(text)))?.facts.names;
      if (names === undefined) return;
      assert.deepEqual(
        names,
        JSON.parse(text).subject.map(({ name }: { name: string }) => name),
      );
    }),
    cases(),
  );
});

test('any predicate is shown in full', async () => {
  const unescaped = (text: string): string =>
    text.replace(/\\u\{(\w+)(?:\*(\d+))?\}/g, (_, code, count = 1) =>
      String.fromCodePoint(Number.parseInt(code, 16)).repeat(count),
    );
  await fc.assert(
    fc.property(fc.jsonValue({ stringUnit: 'grapheme' }), async (predicate) => {
      const decoded = await readOrRefused('dsse', pae(statement({ predicate })));
      const shown = decoded?.fields.find(({ name }) => name === 'predicate')?.value;
      if (shown !== undefined)
        assert.equal(JSON.stringify(JSON.parse(unescaped(shown))), JSON.stringify(predicate));
    }),
    cases(),
  );
});

test('a mutated JWT header is accepted only if any key in it is the signing key', async () => {
  const jwk = jwkOf('P-256', curveByName('P-256').multiplyBase(7n).toUncompressed());
  const claims = Buffer.from(signingInput({})).toString().split('.')[1];
  await fc.assert(
    fc.property(spoiledJson({ alg: 'ES256', jwk }), async (text) => {
      const message = Buffer.from(`${Buffer.from(text).toString('base64url')}.${claims}`);
      if ((await readOrRefused('jwt', message)) === undefined) return;
      const { x, y } = JSON.parse(text).jwk ?? jwk;
      assert.deepEqual([x, y], [jwk.x, jwk.y]);
    }),
    cases(),
  );
});

test('a mutated call from cosign is refused, or names a key', async () => {
  const signOptions = {
    rpcOptions: { ctxDeadline: '2026-03-02T09:30:00Z' },
    messageOptions: { hashFunc: 5 },
  };
  const call = {
    initOptions: { keyResourceID: 'mpc://a/0' },
    methodName: 'signMessage',
    signMessage: { signOptions },
  };
  await fc.assert(
    fc.property(spoiledJson(call), (text) => {
      const read = unlessRefused(() => parseCosignCall(['v1', text]), refusalWith('USAGE'));
      if (read !== undefined) assert.ok(/^[\w.-]+$/.test(read.key) && !Number.isNaN(read.deadline));
    }),
    cases(),
  );
});

test('an attestation that exceeds a limit is refused', async () => {
  const subjects = (count: number) => Array(count).fill({ name: 'a', digest: { sha256: SHA256 } });
  assert.ok(await readOrRefused('dsse', pae(statement({ subject: subjects(1024) }))));
  const limits: readonly (readonly [Uint8Array, RegExp])[] = [
    [pae(statement({ subject: subjects(1025) })), /more than 1024 subjects/],
    [pae(statement({ subject: [{ name: 'a'.repeat(1025) }] })), /at most 1024 characters/],
    [pae(statement({ predicate: 'a'.repeat(2 ** 20) })), /more than 1 MiB/],
    [pae(`${'['.repeat(200_000)}${']'.repeat(200_000)}`), /nested too deeply/],
    [pae('a', 'a'.repeat(256)), /does not begin with/],
  ];
  for (const [message, why] of limits) await refused('dsse', message, context, why);
});

test('the text shown for the largest attestations is at most ten times their size', async () => {
  const nested = (depth: number): unknown => (depth === 0 ? Array(500_000).fill(0) : [nested(depth - 1)]);
  for (const predicate of [nested(5), nested(29), 'a'.repeat(1_000_000), '"'.repeat(500_000)]) {
    const message = pae(statement({ predicate }));
    const { fields } = await decodeMessage('dsse', message, context);
    assert.ok(JSON.stringify(fields).length < 10 * message.length);
  }
});
