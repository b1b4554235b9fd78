/** Fuzzes the decoders of certificates and CSRs with mutations of real ones, and tests their limits. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { toHex } from '#src/core/bytes.js';
import { element } from '#src/core/der.js';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import { asked, context, hex, PROFILES, profile, withPart } from '../support/input/certificates.js';
import { lacks, refused } from '../support/input/content.js';
import { anythingFor, cases, refusalWith } from '../support/input/fuzz.js';

const skip = lacks('openssl');

test('a mutated certificate or CSR is refused, or is shown safely and differently from any other', {
  skip,
}, async () => {
  const honest = {
    certificate: Object.keys(PROFILES).map((name) => profile(name as keyof typeof PROFILES)),
    'certificate-request': [
      asked(['challengePassword=open sesame', 'unstructuredName=a'], ['nsCertType=server']),
    ],
  };
  for (const kind of ['certificate', 'certificate-request'] as const) {
    const seen = new Map<string, string>();
    // Changing a single byte usually keeps the DER lengths valid, so the mutation reaches the decoders of the
    // extensions.
    const withByte = fc
      .tuple(fc.constantFrom(...honest[kind]), fc.nat(), fc.nat(255))
      .map(([der, at, byte]) => Uint8Array.from(der).with(at % der.length, byte));
    await fc.assert(
      fc.property(fc.oneof(withByte, anythingFor(fc.constantFrom(...honest[kind]))), async (message) => {
        const decoded = await decodeMessage(kind, message, context).catch((error: unknown) => {
          if (!refusalWith('CONTENT')(error)) throw error;
        });
        if (decoded === undefined) return;
        for (const line of describe(decoded)) assert.ok(/^[ -~]*$/.test(line) && line.length <= 80, line);
        const shown = JSON.stringify(decoded.fields);
        assert.equal(seen.get(shown) ?? toHex(message), toHex(message));
        seen.set(shown, toHex(message));
      }),
      cases(),
    );
  }
});

test('certificates and CSRs are decoded up to their limits, and refused beyond them', { skip }, async () => {
  const plain = profile('kubeadm');
  const list = (count: number, each: (at: number) => Uint8Array) =>
    Buffer.concat(Array.from({ length: count }, (_, at) => each(at)));
  const extension = (id: Uint8Array, value: Uint8Array) => element(0x30, element(6, id), element(4, value));
  const having = (extensions: Uint8Array) => withPart(plain, 7, element(0xa3, element(0x30, extensions)));
  const many = (count: number) =>
    having(list(count, (at) => extension(Uint8Array.of(42, at >> 7, at & 127), hex('00'))));
  const nested = (depth: number): Uint8Array => element(0x30, depth === 1 ? hex('') : nested(depth - 1));
  const deep = (depth: number) => having(extension(hex('2b06010505070103'), nested(depth)));
  const named = (count: number) =>
    having(
      extension(
        hex('551d11'),
        element(
          0x30,
          list(count, () => hex('820161')),
        ),
      ),
    );
  const long = (bytes: number) => having(extension(Buffer.alloc(bytes, 42), hex('00')));
  const request = asked([]);
  const values = (count: number) =>
    withPart(
      request,
      3,
      element(
        0xa0,
        element(
          0x30,
          hex('06022a03'),
          element(
            0x31,
            list(count, () => hex('0500')),
          ),
        ),
      ),
    );
  for (const [kind, make, most, why] of [
    ['certificate', many, 1000, /more than 1000 extensions/],
    ['certificate', deep, 16, /nested more than 16 deep/],
    ['certificate', named, 9999, /more than 10000 elements/],
    ['certificate', long, 128, /object identifier of more than 128 bytes/],
    ['certificate-request', values, 1000, /more than 1000 values/],
  ] as const) {
    await decodeMessage(kind, make(most), context);
    await refused(kind, make(most + 1), context, why);
  }
  // Use as many elements as fit into the size limit.
  const empty = list(65_000, () => hex('0500'));
  await decodeMessage(
    'certificate',
    having(extension(hex('2b06010505070103'), element(0x30, empty))),
    context,
  );
  for (const kind of ['certificate', 'certificate-request'] as const)
    await refused(kind, element(0x30, empty), context, /not encoded in DER/);
});
