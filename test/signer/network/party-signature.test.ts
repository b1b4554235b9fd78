// Tests signatures with TLS keys, and the verification of gate records in an audit log.
import assert from 'node:assert/strict';
import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { test } from 'node:test';
import { gateDigest, problemOfGateRecords } from '#src/signer/approvals/gate-records.js';
import { keyFingerprint } from '#src/signer/network/certificate.js';
import type { TlsKeyLock } from '#src/signer/network/locks.js';
import {
  type PartySignature,
  partySignatureSchema,
  partySigner,
  type SignatureTrust,
  verifyPartySignature,
} from '#src/signer/network/party-signature.js';
import { daysFromNow, type LeafOptions, TestAuthority } from '../../support/network/certs.js';

const authority = await TestAuthority.create();
const ID = 'ab'.repeat(32);
const parties = [{ name: 'alice' }, { name: 'bob' }];

async function signed(party: string, names = [party], options: LeafOptions = {}, issuer = authority) {
  const { cert, key } = await issuer.issue(names, options);
  return partySigner(party, new X509Certificate(cert), createPrivateKey(key))(gateDigest(ID));
}
const statusOf = (signature: PartySignature, trust: Partial<SignatureTrust> = {}, id = ID) =>
  verifyPartySignature(partySignatureSchema.parse(signature), gateDigest(id), {
    authority: new X509Certificate(authority.cert),
    parties,
    locks: [],
    inUse: undefined,
    now: new Date(),
    ...trust,
  });

test('every TLS 1.3 key type can sign, and a signature is valid only for its digest', async () => {
  for (const { publicKey, privateKey } of [
    ...['P-256', 'P-384', 'P-521'].map((namedCurve) => generateKeyPairSync('ec', { namedCurve })),
    generateKeyPairSync('ed25519'),
    generateKeyPairSync('ed448'),
    generateKeyPairSync('rsa', { modulusLength: 2048 }),
    generateKeyPairSync('rsa-pss', { modulusLength: 2048, hashAlgorithm: 'sha384' }),
  ]) {
    const { cert } = await authority.issue(['alice'], { publicKey });
    const signature = partySigner('alice', new X509Certificate(cert), privateKey)(gateDigest(ID));
    assert.deepEqual([statusOf(signature), statusOf(signature, {}, '00')], ['current', 'invalid']);
  }
});

test('a certificate counts as replaced if it has expired, or if another one is pinned or in use', async () => {
  const signature = await signed('alice');
  for (const trust of [
    { now: daysFromNow(8) },
    { parties: [{ name: 'alice', fingerprint: ID }] },
    { inUse: ID },
  ])
    assert.equal(statusOf(signature, trust), 'replaced');
});

test('a signature by the pinned key stays current after a renewal, and one by another key does not', async () => {
  const signature = await signed('alice');
  const { publicKey } = new X509Certificate(Buffer.from(signature.certificate, 'base64url'));
  const pinned = { parties: [{ name: 'alice', publicKey: keyFingerprint(publicKey) }] };
  assert.equal(statusOf(signature, { ...pinned, inUse: ID, now: daysFromNow(8) }), 'current');
  assert.equal(statusOf(await signed('alice'), pinned), 'replaced');
  const { cert } = await TestAuthority.create();
  assert.equal(statusOf(signature, { ...pinned, authority: new X509Certificate(cert) }), 'invalid');
});

test('a signature by a locked key is not current, although that key is pinned', async () => {
  const signature = await signed('alice');
  const publicKey = keyFingerprint(
    new X509Certificate(Buffer.from(signature.certificate, 'base64url')).publicKey,
  );
  const statusUnder = (lock: TlsKeyLock): string =>
    statusOf(signature, { parties: [{ name: 'alice', publicKey }], locks: [lock] });
  for (const lock of [{ peer: 'alice', publicKey }, { peer: 'bob', publicKey }, { peer: 'alice' }])
    assert.equal(statusUnder(lock), 'replaced');
  for (const lock of [{ peer: 'alice', publicKey: ID }, { peer: 'bob' }])
    assert.equal(statusUnder(lock), 'current');
});

test('a signature is invalid if its certificate was never valid for the party', async () => {
  for (const signature of [
    await signed('alice', ['bob']),
    await signed('alice', ['alice', 'bob']),
    await signed('eve'),
    await signed('eve', ['eve', 'bob']),
    await signed('alice', ['alice'], { usages: ['server'], notAfter: daysFromNow(-0.5) }),
    await signed('alice', ['alice'], {}, await TestAuthority.create()),
    { ...(await signed('alice')), certificate: 'AAAA' },
  ])
    assert.equal(statusOf(signature), 'invalid');
});

test("the gate records in an audit log must be genuine, and must include the initiator's", async () => {
  const [alice, bob, carol] = await Promise.all([signed('alice'), signed('bob'), signed('carol')]);
  const faultOf = (gateRecords: PartySignature[], fields: object = {}) =>
    problemOfGateRecords({
      n: 2,
      time: '',
      previous: ID,
      hash: ID,
      event: 'approval-policy',
      policy: ID,
      text: '',
      request: ID,
      from: 'alice',
      gateRecords,
      ...fields,
    }) ?? 'valid';
  assert.equal(faultOf([alice, bob]), 'valid');
  assert.equal(faultOf([], { parties: ['bob', 'carol'] }), 'valid');
  assert.match(faultOf([alice, bob], { request: '00' }), /alice has not signed/);
  assert.match(faultOf([await signed('alice', ['bob']), bob]), /alice has not signed/);
  for (const records of [
    [bob, carol],
    [alice, alice],
  ])
    assert.match(faultOf(records), /lacks the gate records/);
});
