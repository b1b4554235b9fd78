/**
 * Tests the limits of CRLs and OCSP responses, and fuzzes CRLs. If a mutated CRL is accepted, the ASN.1
 * library must find the same entries in it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AsnConvert } from '@peculiar/asn1-schema';
import { TBSCertList } from '@peculiar/asn1-x509';
import * as fc from 'fast-check';
import { element } from '#src/core/der.js';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import { keyOn, refused } from '../support/input/content.js';
import { cases, refusalWith, spoiled } from '../support/input/fuzz.js';
import {
  because,
  crlOf,
  entry,
  extension,
  hex,
  nameOf,
  ocspOf,
  sequence,
  single,
} from '../support/input/revocation.js';

const context = { key: keyOn('P-256') };
const serialOf = (index: number): string => `7f${index.toString(16).padStart(38, '0')}`;

test('shows all of 100,000 entries in a few fields, and names a reinstated certificate first', async () => {
  const entries = Array.from({ length: 100_000 }, (_, at) =>
    entry(serialOf(at), [because(at === 77_777 ? 8 : 1)]),
  );
  const decoded = await decodeMessage('crl', crlOf({ entries }), context);
  assert.match(
    decoded.summary,
    new RegExp(`^a CRL that makes ${serialOf(77_777)} good again.* and 99998 more`),
  );
  assert.ok(decoded.fields.length < 40);
  assert.equal(decoded.fields.at(-1)?.value, decoded.summary);
  const shown = decoded.fields.flatMap(({ value }) => value.match(/^7f\w{38}(?= on )/gm) ?? []);
  assert.equal(new Set(shown).size, 100_000);
  assert.ok(describe(decoded).length > 100_000);
});

test('refuses a CRL or OCSP response that exceeds a limit', async () => {
  const many = (count: number, make: (at: number) => Uint8Array) =>
    Array.from({ length: count }, (_, at) => make(at));
  const large = crlOf({ extensions: [extension('1.2.3', Buffer.alloc(6 * 1024 * 1024))] });
  await refused('crl', large, context, /more than 6291456 bytes/);
  const extensions = many(101, (at) => extension(`1.2.${at}`, hex('')));
  await refused('crl', crlOf({ extensions }), context, /more than 100 extensions/);
  const by = (at: number) => extension('2.5.29.29', sequence(element(0xa4, nameOf(`${at}`.repeat(50_000)))));
  const entries = many(3, (at) => entry('01', [by(at)]));
  await refused('crl', crlOf({ entries }), context, /other issuers have more than 131072 bytes/);
  await refused('ocsp', ocspOf({ answers: many(1400, () => single()) }), context, /more than 131072 bytes/);
  await decodeMessage('ocsp', ocspOf({ answers: many(1000, () => single()) }), context);
  for (const kind of ['crl', 'ocsp'] as const)
    await refused(kind, sequence(Buffer.alloc(100_000, hex('3000'))), context, /not encoded in DER/);
});

test('a mutated CRL is refused, or has the entries that the ASN.1 library finds', async () => {
  const honest = crlOf({
    entries: [entry('1001', [because(1)]), entry('1002'), entry('00ff', [because(8)])],
  });
  const agrees = async (message: Uint8Array): Promise<void> => {
    const decoded = await decodeMessage('crl', message, context).catch((error: unknown) => {
      if (!refusalWith('CONTENT')(error)) throw error;
    });
    if (decoded === undefined) return;
    const shown = decoded.fields.filter(({ name }) => ['revoked', 'good again'].includes(name));
    const { revokedCertificates = [] } = AsnConvert.parse(message, TBSCertList);
    assert.deepEqual(
      shown.map(({ value }) => value.split(' ')[0]).sort(),
      Array.from(revokedCertificates, ({ userCertificate }) =>
        Buffer.from(userCertificate).toString('hex'),
      ).sort(),
    );
  };
  await agrees(honest);
  await fc.assert(fc.property(spoiled(fc.constant(honest)), agrees), cases(2000));
});
