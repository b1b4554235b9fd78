// Tests the message types `crl` and `ocsp`: what approvers see, what is rejected, and whether OpenSSL accepts
// the signed forms.
import assert from 'node:assert/strict';
import { createHash, createPrivateKey, sign } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe as group, test } from 'node:test';
import { bytesToBigint, toHex } from '#src/core/bytes.js';
import { element } from '#src/core/der.js';
import type { MpcError } from '#src/core/errors.js';
import { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { type DecodedMessage, decodeMessage, describe, plainMessage } from '#src/policy/content/content.js';
import { armored } from '#src/policy/content/forms.js';
import { assemblerOf } from '#src/policy/content/signed.js';
import { keyOn, lacks, refused } from '../../support/input/content.js';
import {
  because,
  crlOf,
  entry,
  extension,
  hex,
  identifier,
  integer,
  NOTHING,
  nameOf,
  ocspOf,
  octets,
  opensslAuthority,
  opensslIn,
  revoked,
  sequence,
  single,
  time,
  UNKNOWN,
  utcTime,
} from '../../support/input/revocation.js';
import { savedForms } from '../../support/input/saved-forms.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';

const context = { key: keyOn('P-256') };
const crl = (parts?: Parameters<typeof crlOf>[0]) => decodeMessage('crl', crlOf(parts), context);
const ocsp = (parts?: Parameters<typeof ocspOf>[0]) => decodeMessage('ocsp', ocspOf(parts), context);
const lines = ({ fields }: DecodedMessage): string[] => fields.map(({ name, value }) => `${name}: ${value}`);
const assertHas = (decoded: DecodedMessage, ...wanted: readonly string[]): void => {
  for (const line of wanted)
    assert.ok(lines(decoded).includes(line), `${line}\n${lines(decoded).join('\n')}`);
};
const WEEK = ', until 2026-03-09 09:00:00 UTC (7 days)';
const OTHERS = '; all other certificates are good';
const DAY = ', until 2026-03-03 09:00:00 UTC (1 day)';

test('a CRL shows the revoked serial numbers with time and reason, the latest first', async () => {
  const since = extension('2.5.29.24', time('20260101000000Z'));
  const message = crlOf({
    entries: [entry('1001', [], utcTime('991231235959Z')), entry('00ff', [because(1), since])],
    extensions: [extension('2.5.29.20', integer('0100'))],
  });
  const decoded = await decodeMessage('crl', message, context);
  const hash = createHash('sha256').update(message).digest('hex');
  assert.equal(decoded.summary, `a CRL that revokes 00ff, 1001${WEEK}${OTHERS}`);
  assert.deepEqual(lines(decoded), [
    'issuer CN: Example CA',
    'this update: 2026-03-02 09:00:00 UTC',
    'next update: 2026-03-09 09:00:00 UTC (7 days)',
    'entries: 2 certificates: 1 keyCompromise, 1 without a reason',
    'revoked: 00ff on 2026-03-01 12:00:00 UTC, keyCompromise, invalid since 2026-01-01 00:00:00 UTC',
    'revoked: 1001 on 1999-12-31 23:59:59 UTC',
    'all others: are good, even if an earlier list has them',
    'CRL number: 256',
    `SHA-256: ${hash}`,
  ]);
  assert.deepEqual(decoded.facts, {
    statuses: ['good', 'revoked'],
    revokedFrom: Date.UTC(2026, 2, 1, 12) / 1000,
    days: 7,
    expires: Date.UTC(2026, 2, 9, 9) / 1000,
  });
  assert.deepEqual([decoded.riskFlags, toHex(decoded.digests[0]!.digest)], [[], hash]);
});

test('the summary of a CRL starts with the entries that leave a certificate valid', async () => {
  assert.equal((await crl()).summary, `a CRL that revokes nothing${WEEK}; all certificates are good`);
  // Go has been known to write an empty sequence of entries, where other tools omit the sequence.
  assert.deepEqual((await crl({ after: sequence() })).facts.statuses, ['good']);
  const endless = await crl({ version: NOTHING, until: NOTHING, entries: [entry('01')] });
  assert.equal(endless.summary, `a CRL with no next update that revokes 01${OTHERS}`);
  assert.deepEqual(endless.facts, {
    statuses: ['good', 'revoked'],
    revokedFrom: Date.UTC(2026, 2, 1, 12) / 1000,
  });
  const entries = [entry('01'), entry('02', [], utcTime('300101000000Z')), entry('03', [because(8)])];
  const delta = await crl({ entries, extensions: [extension('2.5.29.27', integer('05'), true)] });
  assert.equal(
    delta.summary,
    `a delta CRL that makes 03 good again (removeFromCRL), and revokes 02 only in the future, and revokes 01${WEEK}`,
  );
  assertHas(
    delta,
    'good again: 03 on 2026-03-01 12:00:00 UTC, removeFromCRL',
    'delta (critical): the changes since the CRL number 5',
    'all others: stay as the full list has them',
  );
  assert.deepEqual(delta.facts.statuses, ['good', 'revoked', 'removeFromCRL']);
});

test('every CRL without a critical delta indicator has the status good', async () => {
  const statuses = async (isCritical: boolean) =>
    (await crl({ entries: [entry('01')], extensions: [extension('2.5.29.27', integer('05'), isCritical)] }))
      .facts.statuses;
  assert.deepEqual([await statuses(true), await statuses(false)], [['revoked'], ['good', 'revoked']]);
});

test('the summary of a CRL describes what a verifier would conclude', async () => {
  const by = (name: string) => [extension('2.5.29.29', sequence(element(0xa4, nameOf(name))), true)];
  const unknown = [extension('1.2.3.4', hex('00'), true)];
  const cases: readonly (readonly [Parameters<typeof crlOf>[0], RegExp])[] = [
    [
      { entries: [entry('01', by('Other')), entry('02')] },
      /revokes nothing of this CA, and lists 01, 02 for another issuer, until/,
    ],
    [
      { entries: [entry('01', by('Other')), entry('02', by('Example CA'))] },
      /revokes 02 of this CA, and lists 01 for/,
    ],
    [{ entries: [entry('01', [because(8)]), entry('01')] }, /makes 01 good again \(removeFromCRL\), until/],
    [{ entries: [entry('01', unknown)] }, /verifiers may reject it/],
    [{ extensions: unknown }, /verifiers may reject it/],
    [
      { extensions: [extension('2.5.29.28', sequence(hex('8201ff')), true)] },
      /scope \(only certificates of CAs\); all certificates there are good$/,
    ],
    [
      { extensions: [extension('2.5.29.27', integer('05'))] },
      /^a CRL .* only some verifiers take it for a delta/,
    ],
    [{ from: time('21000101000000Z'), until: time('21000102000000Z') }, /valid only from 2100-01-01/],
  ];
  for (const [parts, summary] of cases) assert.match((await crl(parts)).summary, summary);
});

test('decodes the CRL extensions of AD CS', async () => {
  const place = 'ldap:///CN=Example CA,CN=CDP?certificateRevocationList';
  const places = sequence(sequence(element(0xa0, element(0xa0, element(0x86, Buffer.from(place))))));
  const decoded = await crl({
    extensions: [
      extension('1.3.6.1.4.1.311.21.1', integer('00')),
      extension('1.3.6.1.4.1.311.21.4', utcTime('260308090000Z')),
      extension('1.3.6.1.4.1.311.21.14', places),
      extension('2.5.29.46', places),
    ],
  });
  assertHas(decoded, 'CA version: 0', 'next publication: 2026-03-08 09:00:00 UTC');
  assert.equal(lines(decoded).filter((line) => line.includes(place)).length, 2);
  assert.deepEqual(decoded.riskFlags, []);
});

test('the issuer named in a CRL entry also applies to the following entries', async () => {
  const by = extension('2.5.29.29', sequence(element(0xa4, nameOf('Other CA'))), true);
  assertHas(
    await crl({ entries: [entry('01'), entry('02', [by]), entry('83')] }),
    'revoked: 01 on 2026-03-01 12:00:00 UTC',
    'revoked: 02 on 2026-03-01 12:00:00 UTC, issued by (critical) other issuer 1',
    'revoked: 83 (negative) on 2026-03-01 12:00:00 UTC, issued by other issuer 1',
    'other issuer 1: directory name CN=Other CA',
  );
});

test('shows an unknown extension in hex and sets a risk flag, wherever the extension appears', async () => {
  const extensions = [extension('1.2.3.4', hex('c0ffee'), true)];
  for (const decoded of [
    await crl({ extensions }),
    await crl({ entries: [entry('01', extensions), entry('02')] }),
    await ocsp({ extensions }),
    await ocsp({ answers: [single({ extensions }), single()] }),
  ]) {
    assert.deepEqual(decoded.riskFlags, ['other-extensions']);
    assert.match(lines(decoded).join('\n'), /extension 1\.2\.3\.4 \(critical\):? c0ffee/);
  }
  const long = extension('1.3.6.1.5.5.7.48.1.2', octets(Buffer.alloc(129)));
  assert.deepEqual((await ocsp({ extensions: [long] })).riskFlags, ['other-extensions']);
  assert.deepEqual((await crl({ extensions: [because(1)] })).riskFlags, ['other-extensions']);
});

test('rejects a CRL that verifiers could interpret differently', async () => {
  const cases: readonly (readonly [Parameters<typeof crlOf>[0], RegExp])[] = [
    [{ version: integer('00') }, /a version other than/],
    [{ version: integer('02') }, /a version other than/],
    [{ version: NOTHING, extensions: [extension('2.5.29.20', integer('01'))] }, /version 1, and has ext/],
    [{ version: NOTHING, entries: [entry('01', [because(1)])] }, /version 1, and has ext/],
    [{ algorithm: sequence(identifier('1.2.840.10045.4.3.3')) }, /ECDSA and SHA-256/],
    [{ until: utcTime('260302085959Z') }, /next update is before/],
    ...['260230090000Z', '2603090900Z', '260309090000+0100', '260309240000Z', '260309090000.5Z'].map(
      (text) => [{ until: utcTime(text) }, /time that cannot be read/] as const,
    ),
    [{ after: hex('0500') }, /not encoded in DER/],
    [{ entries: [entry('0001')] }, /serial number in entry 1 /],
    [{ entries: [entry('01'.repeat(65))] }, /more than 64 bytes/],
    [{ entries: [entry('01'), sequence(integer('02'), utcTime('260301120000Z'), hex('0500'))] }, /^entry 2 /],
    [{ entries: [entry('01', [because(7)])] }, /reason of a revocation/],
    [{ entries: [entry('01', [because(1), because(8)])] }, /2\.5\.29\.21 appears twice/],
    [{ extensions: [sequence(identifier('1.2.3'), hex('010101'), octets(NOTHING))] }, /not encoded in DER/],
    [{ extensions: [extension('2.5.29.20', integer('ff'))] }, /"CRL number" is not encoded/],
    [{ extensions: [extension('2.5.29.28', sequence(hex('8601ff')))] }, /point" is not encoded/],
  ];
  for (const [parts, why] of cases) await refused('crl', crlOf(parts), context, why);
  await refused('crl', Buffer.concat([crlOf(), hex('00')]), context, /not encoded in DER/);
});

test('an OCSP response shows each serial number with its status and its validity period', async () => {
  const cutoff = extension('1.3.6.1.5.5.7.48.1.6', time('20190302090000.250Z'));
  const decoded = await ocsp({
    answers: [
      single({ serial: '03', status: UNKNOWN }),
      single({
        serial: '02',
        status: revoked(1, '20260219120000Z'),
        from: '20260220090000Z',
        until: '20260302100000Z',
      }),
      single({ serial: '01', extensions: [cutoff] }),
    ],
    extensions: [
      extension('1.3.6.1.5.5.7.48.1.2', octets(hex('abcd'))),
      extension('1.3.6.1.5.5.7.48.1.9', hex('0500')),
    ],
  });
  assert.equal(
    decoded.summary,
    'an OCSP answer that calls 01 good, and 02 revoked, and 03 unknown, until 2026-03-03 09:00:00 UTC (10 days 1 hour)',
  );
  assertHas(
    decoded,
    'unknown: serial number 03',
    'revoked: serial number 02, on 2026-02-19 12:00:00 UTC, keyCompromise',
    'good: serial number 01',
    'next update: 2026-03-02 10:00:00 UTC (10 days 1 hour)',
    `key of its CA: another key than the one that signs, SHA-1 ${'22'.repeat(20)}`,
    'responder CN: Example CA',
    'nonce: 0402abcd',
  );
  assert.match(lines(decoded).join('\n'), /^archive cutoff: 2019-03-02 09:00:00/m);
  const expires = Date.UTC(2026, 2, 3, 9) / 1000;
  const revokedFrom = Date.UTC(2026, 1, 19, 12) / 1000;
  assert.deepEqual(decoded.facts, {
    statuses: ['good', 'revoked', 'unknown'],
    revokedFrom,
    days: 11,
    expires,
  });
  assert.deepEqual(decoded.riskFlags, []);
});

test('an OCSP response is not shown as a revocation if it leaves the certificate valid', async () => {
  const later = await ocsp({ answers: [single({ status: revoked(1, '20300101000000Z') })] });
  assert.equal(later.summary, `an OCSP answer that calls 1001 revoked only in the future${DAY}`);
  assert.deepEqual(later.facts.statuses, ['good', 'revoked']);
  for (const parts of [{ status: revoked(8) }, { status: revoked(), extensions: [because(8)] }]) {
    const removed = await ocsp({ answers: [single(parts)] });
    assert.equal(removed.summary, `an OCSP answer that calls 1001 good again (removeFromCRL)${DAY}`);
    assert.deepEqual(removed.facts.statuses, ['revoked', 'removeFromCRL']);
  }
  const endless = await ocsp({ answers: [single(), single({ serial: '02', until: '' })] });
  assert.equal(endless.summary, 'an OCSP answer with no next update that calls 1001, 02 good');
  assert.deepEqual(endless.facts, { statuses: ['good'] });
});

test('rejects an OCSP response that verifiers could interpret differently', async () => {
  const of = (parts: Parameters<typeof single>[0]) => ({ answers: [single(parts)] });
  const cases: readonly (readonly [Parameters<typeof ocspOf>[0], RegExp])[] = [
    [{ version: element(0xa0, integer('02')) }, /a version other than/],
    [{ answers: [] }, /about no certificate/],
    [{ after: hex('0500') }, /not encoded in DER/],
    [of({ after: hex('0500') }), /not encoded in DER/],
    [of({ status: hex('800100') }), /not encoded in DER/],
    [of({ status: hex('8300') }), /not encoded in DER/],
    [of({ status: revoked(11) }), /reason of a revocation/],
    [of({ until: '20260301090000Z' }), /next update is before/],
    [of({ hash: sequence(identifier('1.2.840.113549.2.5')) }), /hash that cannot be read/],
    [of({ keyHash: hex('22') }), /hash that cannot be read/],
  ];
  for (const [parts, why] of cases) await refused('ocsp', ocspOf(parts), context, why);
});

test('accepts CRLs and OCSP responses in hex, base64 and PEM, in any file encoding', () => {
  for (const [kind, message] of [
    ['crl', crlOf()],
    ['crl', crlOf({ version: NOTHING })],
    ['ocsp', ocspOf()],
  ] as const)
    for (const text of [toHex(message), Buffer.from(message).toString('base64'), armored('TBS', message)])
      for (const [how, saved] of savedForms(text))
        assert.equal(toHex(plainMessage(kind, saved)), toHex(message), how);
});

test('the error for a CRL or OCSP response submitted as another type names the right type', async () => {
  await refused('certificate', crlOf(), context, /looks like one of type crl$/);
  await refused('crl', ocspOf(), context, /looks like one of type ocsp$/);
});

group('with OpenSSL', { skip: lacks('openssl') }, () => {
  const { folder, remove } = temporaryFolder();
  const openssl = opensslIn(folder);
  const file = (name: string): Buffer => readFileSync(join(folder, name));
  before(() => opensslAuthority(folder));
  after(remove);

  /**
   * Extracts the content of `draft` with the command from the error hint, decodes and signs it, and writes
   * the signed form to the file `signed`.
   */
  async function signAnew(kind: 'crl' | 'ocsp', draft: string): Promise<DecodedMessage> {
    const key = createPrivateKey(file('ca.key'));
    const secret = bytesToBigint(Buffer.from(key.export({ format: 'jwk' }).d!, 'base64url'));
    const own = { key: keyOn('P-256', secret) };
    const error: MpcError = await decodeMessage(kind, plainMessage(kind, file(draft)), own).then(
      () => assert.fail('a draft is read'),
      (refusal) => refusal,
    );
    assert.match(error.message, /^the (revocation list|OCSP response) is signed already$/);
    openssl(error.hint!.replace(/.*: openssl /, '').replace(/FILE\.\w+/, draft));
    const content = file('content.der');
    const decoded = await decodeMessage(kind, content, own);
    const raw = sign('sha256', content, { key, dsaEncoding: 'ieee-p1363' });
    const signature = new Signature(bytesToBigint(raw.subarray(0, 32)), bytesToBigint(raw.subarray(32)), 0);
    const [text = ''] = await assemblerOf(kind, [content])([signature], own.key.publicKey([])!);
    writeFileSync(join(folder, 'signed'), text, kind === 'crl' ? 'utf8' : 'base64');
    assert.deepEqual(decoded.riskFlags, []);
    return decoded;
  }

  test('decodes a CRL, and OpenSSL rejects the revoked certificate once the CRL is signed', async () => {
    openssl('ca -config ca.cnf -gencrl -out draft.pem');
    const decoded = await signAnew('crl', 'draft.pem');
    assert.match(decoded.summary, /^a CRL that revokes 1002, until .* \(7 days\); /);
    assert.match(describe(decoded, 200).join('\n'), /1002 on .*, keyCompromise, invalid since 2026-01-01/);
    assert.match(openssl('crl -in signed -CAfile ca.pem -noout'), /verify OK/);
    const verify = (name: string) => openssl(`verify -crl_check -CAfile ca.pem -CRLfile signed ${name}`);
    assert.match(verify('1001.pem'), /OK/);
    assert.throws(() => verify('1002.pem'), { stdout: /certificate revoked/ });
  });

  test('shows the scope of a CRL with an issuing distribution point', async () => {
    openssl('ca -config ca.cnf -gencrl -crlexts scoped -out draft.pem');
    assert.match(
      lines(await signAnew('crl', 'draft.pem')).join('\n'),
      /^issuing distribution point \(critical\): at .*ca\.example\/1\.crl.*; only certificates that are no CA; only for keyCompromise, cACompromise$/m,
    );
  });

  test('decodes OCSP responses with a responder id by name or by key, and their signed forms verify', async () => {
    const asked = '-issuer ca.pem -cert 1002.pem -cert 1001.pem -serial 0x77';
    for (const [hash, more, responder] of [
      ['-sha1', '-ndays 2', /^responder CN: Issuing$/m],
      ['-sha256', '-nmin 5 -resp_key_id -resp_no_certs', /^responder: the key that signs, SHA-1 /m],
    ] as const) {
      openssl(`ocsp ${hash} ${asked} -reqout request.der`);
      openssl(
        `ocsp -index index.txt -CA ca.pem -rsigner ca.pem -rkey ca.key -reqin request.der ${more} -respout draft.der`,
      );
      const decoded = await signAnew('ocsp', 'draft.der');
      assert.match(
        decoded.summary,
        /^an OCSP answer that calls 1001 good, and 1002 revoked, and 77 unknown, until/,
      );
      for (const line of [responder, /^key of its CA: the key that signs/m, /^nonce: 0410/m])
        assert.match(lines(decoded).join('\n'), line);
      const said = openssl(`ocsp -respin signed -CAfile ca.pem -no_nonce ${hash} ${asked}`);
      for (const line of [/Response verify OK/, /1001.pem: good/, /1002.pem: revoked/, /0x77: unknown/])
        assert.match(said, line);
    }
  });
});
