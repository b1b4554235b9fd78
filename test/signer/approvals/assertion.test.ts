import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import {
  approvalChallenge,
  checkPasskeyApproval,
  type PasskeyApproval,
  passkeyApprovalSchema,
} from '#src/signer/approvals/people/assertion.js';
import {
  Authenticator,
  type Ceremony,
  CONSOLES,
  PEOPLE,
  policyFile,
} from '../../support/approvals/approvals.js';

const policy = parseApprovalPolicy(JSON.stringify(policyFile()), 'approvals.json');
const ID = 'ab'.repeat(32);
const decided = {
  person: 'ann',
  decision: 'approved',
  until: 1_800_000_000_000,
  policy: policy.hash,
} as const;

const approve = (ceremony: Partial<Ceremony> = {}, by = PEOPLE.ann, what = {}): PasskeyApproval =>
  by.approve(ID, { ...decided, ...what }, { origin: CONSOLES.alice, ...ceremony });

function refused(approval: PasskeyApproval, reason: RegExp, id = ID, under = policy): void {
  assert.throws(
    () => checkPasskeyApproval(under, id, approval),
    (error: Error & { code?: string }) => {
      assert.equal(error.code, 'FORBIDDEN');
      assert.match(error.message, reason);
      assert.match(error.message, /^the approval of /);
      return true;
    },
  );
}

test('accepts a passkey of each algorithm, and identifies the console by its origin', () => {
  for (const [person, authenticator] of Object.entries(PEOPLE)) {
    const approval = approve({ origin: CONSOLES.bob }, authenticator, { person });
    assert.equal(checkPasskeyApproval(policy, ID, approval), 'bob');
    assert.deepEqual(passkeyApprovalSchema.parse(approval), approval);
  }
  const rejection = approve({}, PEOPLE.ann, { decision: 'rejected' });
  assert.equal(checkPasskeyApproval(policy, ID, rejection), 'alice');
});

test('an approval is valid for only one request, decision, expiry and approval policy', () => {
  const approval = approve();
  refused(approval, /has signed another request/, 'ac'.repeat(32));
  refused({ ...approval, decision: 'rejected' }, /has signed another request, decision or time/);
  refused({ ...approval, until: decided.until + 1 }, /has signed another request, decision or time/);
  const changed = parseApprovalPolicy(`${policy.text}\n`, 'approvals.json');
  refused(approval, /has decided under another approval policy/, ID, changed);
  refused({ ...approval, policy: changed.hash }, /has signed another request/, ID, changed);
});

test('every field of an approval is checked', () => {
  const approval = approve();
  refused({ ...approval, person: 'dora' }, /dora is not named/);
  refused({ ...approval, person: 'constructor' }, /constructor is not named/);
  refused({ ...approval, person: 'bea' }, /bea has no such passkey/);
  refused({ ...approval, credential: PEOPLE.bea.passkey.id }, /ann has no such passkey/);
  const earlier = approve({}, PEOPLE.ann, { until: 1 });
  refused({ ...approval, signature: earlier.signature }, /does not fit the passkey/);
  const other = new Authenticator();
  refused({ ...approve({}, other), credential: PEOPLE.ann.passkey.id }, /does not fit the passkey/);
  for (const field of ['authenticatorData', 'clientData', 'signature'] as const) {
    const bytes = Buffer.from(approval[field], 'base64url');
    for (let at = 0; at < bytes.length; at++) {
      const damaged = Buffer.from(bytes);
      damaged[at]! ^= 1;
      refused({ ...approval, [field]: damaged.toString('base64url') }, /./);
    }
    refused({ ...approval, [field]: '' }, /./);
    refused({ ...approval, [field]: bytes.subarray(1).toString('base64url') }, /./);
  }
});

test("rejects an assertion that was not requested by a console's own page", () => {
  refused(
    approve({ origin: 'http://localhost:9009' }),
    /asked by "http:\/\/localhost:9009", which is not a console/,
  );
  refused(approve({ origin: 'https://localhost:9001' }), /which is not a console/);
  refused(approve({ clientData: { origin: ['http://localhost:9001'] } }), /which is not a console/);
  refused(approve({ clientData: { origin: undefined } }), /which is not a console/);
  refused(approve({ clientData: { crossOrigin: true } }), /inside the page of another server/);
  refused(approve({ clientData: { crossOrigin: 'false' } }), /inside the page of another server/);
  refused(approve({ clientData: { topOrigin: CONSOLES.alice } }), /inside the page of another server/);
  refused(approve({ clientData: { type: 'webauthn.create' } }), /has used the passkey for something else/);
  // Browsers may omit `crossOrigin`, and may add unknown fields.
  const added = { crossOrigin: undefined, 'other keys': 'can be added here' };
  assert.equal(checkPasskeyApproval(policy, ID, approve({ clientData: added })), 'alice');
});

test('requires the right domain, user presence and user verification in the authenticator data', () => {
  refused(approve({ rpId: 'example.com' }), /passkey for a domain other than localhost/);
  refused(approve({ flags: 0x04 }), /has not touched the passkey/);
  refused(approve({ flags: 0x01 }), /was not verified by fingerprint, face or PIN/);
  refused(approve({ flags: 0x15 }), /it is backed up and cannot be/);
  refused(approve({ flags: 0x45 }), /authenticatorData that cannot be read/);
  refused(approve({ flags: 0x85 }), /authenticatorData that cannot be read/);
  refused(approve({ extensions: Buffer.from('a0', 'hex') }), /authenticatorData that cannot be read/);
  assert.equal(checkPasskeyApproval(policy, ID, approve({ flags: 0x1d })), 'alice');
  const extended = approve({ flags: 0x85, extensions: Buffer.from('a0', 'hex') });
  assert.equal(checkPasskeyApproval(policy, ID, extended), 'alice');
});

test('rejects non-canonical encodings of an approval', () => {
  const approval = approve();
  refused({ ...approval, signature: `${approval.signature}=` }, /not encoded as base64url/);
  refused(
    { ...approval, clientData: approval.clientData.replace(/.$/, (last) => `${last}!`) },
    /not encoded/,
  );
  // Try client data with a byte order mark, with a duplicate field (which parsers resolve differently), and
  // text that is not a JSON object.
  const text = Buffer.from(approval.clientData, 'base64url').toString();
  for (const changed of [`\uFEFF${text}`, text.replace('{', '{"type":"webauthn.create",'), 'null', '{'])
    refused(
      { ...approval, clientData: Buffer.from(changed).toString('base64url') },
      /clientData that cannot be read/,
    );
  // DER allows only one encoding of a signature: one-byte lengths, no extra leading zeros and no trailing
  // bytes.
  const der = Buffer.from(approval.signature, 'base64url');
  const { r, s } = numbersOf(der);
  const sound = sequence(integer(r), integer(s));
  assert.deepEqual(sound, der);
  const loose = [
    Buffer.concat([der, Buffer.of(0)]),
    sequence(Buffer.from([2, r.length + 1, 0, ...r]), integer(s)),
    Buffer.concat([Buffer.of(0x30, 0x81, der.length - 2), der.subarray(2)]),
    Buffer.concat([r.subarray(-32), s.subarray(-32)]),
  ];
  for (const signature of loose)
    refused({ ...approval, signature: signature.toString('base64url') }, /does not fit the passkey/);
});

/** Returns the bytes of r and s as they appear in a DER-encoded ECDSA signature. */
function numbersOf(der: Buffer): { r: Buffer; s: Buffer } {
  const end = 4 + der[3]!;
  return { r: der.subarray(4, end), s: der.subarray(end + 2) };
}
const integer = (bytes: Buffer) => Buffer.from([2, bytes.length, ...bytes]);
const sequence = (...parts: Buffer[]) => {
  const content = Buffer.concat(parts);
  return Buffer.concat([Buffer.of(0x30, content.length), content]);
};

test('the schema rejects an approval with oversized, invalid or unknown fields', () => {
  const approval = approve();
  const long = { ...approval, clientData: 'A'.repeat(4096) };
  for (const other of [
    long,
    { ...approval, person: 'Ann' },
    { ...approval, more: 1 },
    { ...approval, until: -1 },
  ])
    assert.equal(passkeyApprovalSchema.safeParse(other).success, false);
  assert.equal(approvalChallenge(ID, decided).length, 32);
});
