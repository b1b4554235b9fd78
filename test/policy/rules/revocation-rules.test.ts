/** Tests rules for CRLs and OCSP responses, using the real decoders and rule evaluation. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import { decodeMessage } from '#src/policy/content/content.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { policyWith } from '../../support/approvals/people.js';
import { keyOn } from '../../support/input/content.js';
import {
  because,
  crlOf,
  entry,
  extension,
  integer,
  NOTHING,
  ocspOf,
  revoked,
  single,
  utcTime,
} from '../../support/input/revocation.js';

const now = new Date('2026-03-02T09:00:00Z');

const deltaOf = (...entries: Uint8Array[]): Uint8Array =>
  crlOf({ entries, extensions: [extension('2.5.29.27', integer('05'), true)] });

const policyOf = (...rules: readonly object[]) =>
  parseApprovalPolicy(
    policyWith(
      ...rules.map((rule, at) => ({ name: `rule ${at}`, operation: 'sign', approvals: 0, ...rule })),
    ),
    'it',
  );

/** Evaluates a message against one rule. Returns `approved`, or the reasons for refusing. */
async function said(rule: object, kind: 'crl' | 'ocsp' | 'text', message: Uint8Array): Promise<string> {
  const decoded = await decodeMessage(kind, message, { key: keyOn('P-256') });
  const request = { from: 'alice', operation: 'sign', messages: [{ kind, ...decoded }] };
  const { decision, verdicts } = evaluatePolicy(policyOf(rule), request, [], { now, spent: () => '0' });
  return verdicts[0]!.reasons.join('; ') || decision;
}

test('days limits the lifetime and the time until the next update, and requires a next update', async () => {
  const week = { kind: ['crl', 'ocsp'], days: 7 };
  assert.equal(await said(week, 'crl', crlOf()), 'approved');
  assert.equal(await said(week, 'ocsp', ocspOf()), 'approved');
  assert.match(await said(week, 'crl', crlOf({ until: utcTime('260309090501Z') })), /valid for 8 days,/);
  const later = crlOf({ from: utcTime('260401090000Z'), until: utcTime('260402090000Z') });
  assert.match(await said(week, 'crl', later), /valid for 31 days from now/);
  assert.equal(await said(week, 'crl', crlOf({ until: NOTHING })), 'the lifetime is not known');
  for (const [until, why] of [
    ['', /lifetime is not known/],
    ['20270302090000Z', /365 days/],
  ] as const)
    assert.match(await said(week, 'ocsp', ocspOf({ answers: [single(), single({ until }), single()] })), why);
});

test('a rule for certificates or JWTs allows neither CRLs nor OCSP responses', async () => {
  for (const [kind, message] of [
    ['crl', crlOf()],
    ['ocsp', ocspOf()],
  ] as const) {
    assert.equal(await said({ days: 90 }, kind, message), `the rule does not list the message type ${kind}`);
    for (const rule of [
      { minutes: 20_000 },
      { names: 'Example CA' },
      { issuer: 'CN=Example CA' },
      { kind: 'certificate' },
    ])
      assert.notEqual(await said(rule, kind, message), 'approved');
    assert.equal(await said({ any: ['statuses', 'days'] }, kind, message), 'approved');
  }
});

test('statuses limits which certificate statuses a message may state', async () => {
  const rule = { statuses: ['revoked', 'unknown'], days: 7 };
  const answer = (...statuses: Uint8Array[]) =>
    ocspOf({ answers: statuses.map((status) => single({ status })) });
  assert.equal(await said(rule, 'ocsp', answer(revoked(1))), 'approved');
  const good = 'the status good is not revoked, unknown';
  assert.equal(
    await said(rule, 'ocsp', ocspOf({ answers: [single({ status: revoked() }), single()] })),
    good,
  );
  assert.equal(await said(rule, 'ocsp', answer(revoked(1, '20300101000000Z'))), good);
  for (const entries of [[], [entry('01')]]) assert.equal(await said(rule, 'crl', crlOf({ entries })), good);
  assert.equal(await said(rule, 'crl', deltaOf(entry('01'))), 'approved');
  assert.match(await said(rule, 'crl', deltaOf(entry('01', [because(8)]))), /status removeFromCRL/);
  assert.equal(await said({ statuses: 'good' }, 'text', Buffer.from('hello')), 'the statuses are not known');
});

test('a rule without the status good rejects a revocation that is dated in the future', async () => {
  const rule = { statuses: 'revoked', days: 7 };
  const answer = (at: string, from = '20260302090000Z') =>
    ocspOf({ answers: [single({ status: revoked(1, at), from }), single({ status: revoked() })] });
  const ahead = /a revocation is dated in the future/;
  // Java treats the certificate as good for the whole lifetime of this response.
  assert.match(await said(rule, 'ocsp', answer('20260303090000Z')), ahead);
  assert.match(await said(rule, 'ocsp', answer('20260302091000Z', '20260302091000Z')), ahead);
  const list = deltaOf(entry('01'), entry('02', [], utcTime('260302090001Z')));
  assert.match(await said(rule, 'crl', list), ahead);
  assert.equal(await said({ statuses: ['revoked', 'good'] }, 'crl', list), 'approved');
  // The clock tolerance does not apply here, because it would let a requester keep a revoked certificate
  // working.
  assert.match(await said(rule, 'ocsp', answer('20260302090400Z', '20260302090400Z')), ahead);
  // A backdated update is accepted, because CAs commonly backdate them.
  assert.equal(await said(rule, 'ocsp', answer('20260302090000Z', '20260302080000Z')), 'approved');
});

test('an unknown extension needs allow', async () => {
  const message = crlOf({ extensions: [extension('1.2.3', NOTHING)] });
  assert.match(await said({ kind: 'crl' }, 'crl', message), /other-extensions/);
  assert.equal(await said({ kind: 'crl', allow: ['other-extensions'] }, 'crl', message), 'approved');
});

test('a rule for certificates does not make a rule for CRLs redundant', () => {
  const useless = (...rules: readonly object[]) =>
    [...warningsOf(policyOf(...rules))].filter((warning) => warning.includes('redundant')).length;
  assert.equal(useless({ days: 90 }, { kind: 'crl', days: 7 }), 0);
  assert.equal(useless({ kind: 'crl', days: 90 }, { kind: 'crl', days: 7, statuses: 'revoked' }), 1);
  assert.equal(useless({ kind: 'ocsp', statuses: 'revoked' }, { kind: 'ocsp', days: 7 }), 0);
});
