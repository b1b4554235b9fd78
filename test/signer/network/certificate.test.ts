import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { before, test } from 'node:test';
import type { TLSSocket } from 'node:tls';
import {
  APPLICATION_PROTOCOL,
  evaluateCertificate,
  identifyPeer,
  type KnownParty,
  keyFingerprint,
  type PeerTrust,
} from '#src/signer/network/certificate.js';
import {
  type ConnectionRefusal,
  decodeRefusal,
  encodeRefusal,
  REFUSALS,
  refusalByPeer,
  refusalOfPeer,
} from '#src/signer/network/refusal.js';
import { daysFromNow, TestAuthority } from '../../support/network/certs.js';

const PARTIES = [{ name: 'alice' }, { name: 'bob' }, { name: 'bob-2' }];

let authority: TestAuthority;
let ca: readonly X509Certificate[];
let bob: X509Certificate;
/** Rounded to whole seconds, which is the precision of a certificate. */
const expires = new Date(Math.floor(daysFromNow(9).getTime() / 1000) * 1000);
const shown = () => ({
  expires,
  publicKey: keyFingerprint(bob.publicKey),
  fingerprint: bob.fingerprint256.replaceAll(':', '').toLowerCase(),
});

before(async () => {
  authority = await TestAuthority.create();
  ca = [new X509Certificate(authority.cert)];
  bob = new X509Certificate((await authority.issue(['bob'], { notAfter: expires })).cert);
});

interface Seen {
  protocol?: string;
  reused?: boolean;
  alpn?: string | false;
  authorized?: boolean;
  certificate?: X509Certificate;
}

/**
 * Returns a fake socket that has completed a TLS handshake with bob. `seen` overrides its normal properties.
 */
const socketThat = (seen: Seen): TLSSocket =>
  ({
    getPeerX509Certificate: () => ('certificate' in seen ? seen.certificate : bob),
    getProtocol: () => seen.protocol ?? 'TLSv1.3',
    isSessionReused: () => seen.reused ?? false,
    alpnProtocol: seen.alpn ?? APPLICATION_PROTOCOL,
    authorized: seen.authorized ?? true,
  }) as unknown as TLSSocket;

const trustIn = (parties: readonly KnownParty[]): PeerTrust => ({
  self: 'alice',
  authorities: ca,
  parties,
  locks: [],
});

test('a valid certificate identifies its party and gives its expiry', () => {
  assert.deepEqual(identifyPeer(socketThat({}), trustIn(PARTIES)), {
    party: 'bob',
    certificate: shown(),
  });
});

test('refuses each problem of the TLS connection with the matching reason', () => {
  const cases: [ConnectionRefusal, Seen][] = [
    ['tls', { protocol: 'TLSv1.2' }],
    ['tls', { reused: true }],
    ['tls', { alpn: false }],
    ['tls', { alpn: 'h2' }],
    ['untrusted', { authorized: false }],
  ];
  for (const [refusal, seen] of cases) {
    assert.deepEqual(identifyPeer(socketThat(seen), trustIn(PARTIES)), { refusal, claimed: 'bob' }, refusal);
  }
  assert.deepEqual(identifyPeer(socketThat({ certificate: undefined as never }), trustIn(PARTIES)), {
    refusal: 'no-certificate',
  });
});

test('a pinned fingerprint must match, ignoring colons and case', () => {
  const pinned = (fingerprint: string) =>
    identifyPeer(socketThat({}), trustIn([{ name: 'alice' }, { name: 'bob', fingerprint }]));
  const pin = bob.fingerprint256;
  for (const same of [pin, pin.replaceAll(':', '').toLowerCase()])
    assert.deepEqual(pinned(same), { party: 'bob', certificate: shown() });
  const altered = `${pin.slice(0, -1)}${pin.endsWith('0') ? '1' : '0'}`;
  for (const wrong of [altered, pin.slice(0, -3), '']) {
    assert.deepEqual(pinned(wrong), { refusal: 'fingerprint', claimed: 'bob' });
  }
});

test('a party name must equal a whole DNS name, not a part, a wildcard or the common name', async () => {
  const names = async (dns: readonly string[], commonName?: string) => {
    const { cert } = await authority.issue(dns, commonName === undefined ? {} : { commonName });
    return evaluateCertificate(new X509Certificate(cert), ca, PARTIES).names;
  };
  assert.deepEqual(await names(['bob', 'localhost']), ['bob']);
  assert.deepEqual(await names(['bob-2']), ['bob-2']);
  assert.deepEqual(await names(['bob', 'bob-2', 'alice']), ['alice', 'bob', 'bob-2']);
  for (const dns of [['bob.example.com'], ['xbob'], ['b*'], ['*'], ['bob, DNS:alice']]) {
    assert.deepEqual(await names(dns, 'bob'), [], dns[0]);
  }
});

test('the refusal text on each side says whose certificate is refused', () => {
  assert.equal(refusalOfPeer('expired'), 'its certificate has expired');
  assert.equal(refusalByPeer('expired'), "the peer refuses this party: this party's certificate has expired");
  assert.equal(refusalOfPeer('superseded'), REFUSALS.superseded);
  assert.equal(refusalByPeer('superseded'), `the peer refuses this party: ${REFUSALS.superseded}`);
  assert.equal(refusalByPeer(undefined), 'the peer refuses this party: for an unknown reason');
});

test('every refusal survives encoding and decoding, and an unknown one decodes to undefined', () => {
  for (const refusal of Object.keys(REFUSALS) as ConnectionRefusal[]) {
    assert.ok(encodeRefusal(refusal).length <= 64);
    assert.equal(decodeRefusal(encodeRefusal(refusal)), refusal);
  }
  for (const text of ['', 'constructor', 'toString', 'EXPIRED', '\u001b[2J']) {
    assert.equal(decodeRefusal(new Uint8Array(Buffer.from(text, 'latin1'))), undefined);
  }
});
