/** Tests the JWT headers that real issuers use, with jose as the reference. */
import assert from 'node:assert/strict';
import { createHash, createPublicKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { test } from 'node:test';
import { AsnConvert } from '@peculiar/asn1-schema';
import * as x509 from '@peculiar/asn1-x509';
import { calculateJwkThumbprint, EmbeddedJWK, jwtVerify, SignJWT } from 'jose';
import { bytesToBigint } from '#src/core/bytes.js';
import { decodeMessage, describe, plainMessage } from '#src/policy/content/content.js';
import { jwkOf } from '#src/policy/content/jwk.js';
import { OTHERS } from '../../support/corpus/others.js';
import { signingInput } from '../../support/input/attestations.js';
import { keyOn, refused, utf8 } from '../../support/input/content.js';

const pair = () => generateKeyPairSync('ec', { namedCurve: 'P-256' });
const { privateKey, publicKey } = pair();
const { d = '', ...jwk } = privateKey.export({ format: 'jwk' });
const context = { key: keyOn('P-256', bytesToBigint(Buffer.from(d, 'base64url'))) };
const read = (header: object) => decodeMessage('jwt', signingInput(header), context);

/**
 * Returns the DER of a certificate for the public key `spki`. Its signature is a dummy, because the decoder
 * does not verify it.
 */
function certificateFor(spki: Uint8Array): Buffer {
  const tbsCertificate = AsnConvert.parse(OTHERS['a certificate']!.message, x509.TBSCertificate);
  tbsCertificate.subjectPublicKeyInfo = AsnConvert.parse(spki, x509.SubjectPublicKeyInfo);
  const signatureAlgorithm = tbsCertificate.signature;
  const certificate = new x509.Certificate({
    tbsCertificate,
    signatureAlgorithm,
    signatureValue: new ArrayBuffer(8),
  });
  return Buffer.from(AsnConvert.serialize(certificate));
}
const spkiOf = (key: KeyObject): Buffer => key.export({ type: 'spki', format: 'der' });
const INFINITY = Buffer.from('3019301306072a8648ce3d020106082a8648ce3d03010703020000', 'hex');
const der = certificateFor(spkiOf(publicKey));
const [own, other] = [der, certificateFor(spkiOf(pair().publicKey))].map((each) => each.toString('base64'));
const thumbprint = (hash: string): string => createHash(hash).update(der).digest('base64url');

test('shows the headers of real issuers, without a risk flag', async () => {
  const headers: readonly Record<string, string>[] = [
    { typ: 'at+jwt', kid: 'k1' },
    { typ: 'secevent+jwt', cty: 'json' },
    { cty: 'twilio-fpa;v=1' },
    { x5t: thumbprint('sha1'), 'x5t#S256': thumbprint('sha256') },
    { kid: '3J4F34EF89', id: 'DEF123GHIJ.com.example.weather' },
    { kid: 'organizations/1/apiKeys/2', nonce: '5f0e' },
  ];
  for (const header of headers) {
    const { fields, riskFlags } = await read(header);
    assert.equal(riskFlags, undefined);
    for (const [name, value] of Object.entries(header))
      assert.equal(fields.find((field) => field.name === `header ${name}`)?.value, value);
  }
});

test('only an ACME request may have an empty payload', async () => {
  const message = plainMessage('jwt', signingInput({ nonce: '1', url: 'https://ca.example/order/1' }, ''));
  assert.match((await decodeMessage('jwt', message, context)).summary, /to "https:\/\/ca.example\/order\/1"/);
  await refused('jwt', signingInput({}, ''), context, /not valid JSON/);
});

test('a header with a key URL or an ACME URL has a risk flag', async () => {
  for (const name of ['jku', 'x5u', 'url']) {
    const { riskFlags, fields } = await read({ [name]: 'https://keys.example' });
    assert.deepEqual([riskFlags, fields.at(-1)?.value], [['key-headers'], 'https://keys.example']);
  }
});

test('accepts a DPoP proof whose jwk header is the signing key', async () => {
  const proof = await new SignJWT({ htm: 'GET' })
    .setProtectedHeader({ alg: 'ES256', typ: 'dpop+jwt', jwk })
    .sign(privateKey);
  await jwtVerify(proof, EmbeddedJWK);
  const { fields, riskFlags } = await decodeMessage(
    'jwt',
    utf8(proof.slice(0, proof.lastIndexOf('.'))),
    context,
  );
  assert.deepEqual(
    [fields.at(-1)?.value, riskFlags],
    [`the key that signs: ${JSON.stringify(jwk)}`, undefined],
  );
});

test('the certificates of x5c are shown', async () => {
  const decoded = await read({ x5t: thumbprint('sha1'), x5c: [own, other] });
  assert.deepEqual(describe(decoded).slice(5, 13), [
    '  header x5c 1:',
    '    | the key that signs, as CN=shop.example.com',
    '    | issued by CN=Example CA',
    '    | valid from Mar 2 09:30:00 2026 GMT until Apr 1 09:30:00 2026 GMT',
    '    | also named DNS:shop.example.com',
    `    | SHA-256 ${createHash('sha256').update(der).digest('hex')}`,
    '  header x5c 2:',
    '    | certificate of CN=shop.example.com',
  ]);
});

test('rejects a header with another key, or with a field that changes the meaning of the claims', async () => {
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ jwk: pair().publicKey.export({ format: 'jwk' }) }, /not the key that signs/],
    [{ jwk: { ...jwk, y: jwk.x } }, /not the key that signs/],
    [{ jwk: { ...jwk, crv: 'secp256k1' } }, /not the key that signs/],
    [{ jwk: { ...jwk, d } }, /has a private key$/],
    [{ jwk: { ...jwk, x5u: 'https://keys.example' } }, /has the member "x5u"/],
    [{ jwk: 'key' }, /not an object/],
    [{ x5c: [other, own] }, /not for the key that signs/],
    [{ x5c: [own], 'x5t#S256': thumbprint('sha1') }, /not the thumbprint/],
    [{ x5c: [own, 'AAAA'] }, /entry 2 .* not a certificate/],
    [{ x5c: [Buffer.concat([der, der]).toString('base64')] }, /entry 1 .* not a certificate/],
    [{ x5c: [certificateFor(INFINITY).toString('base64')] }, /not for the key that signs/],
    [{ x5c: own }, /not a list/],
    [{ x5c: Array(11).fill(own) }, /1 to 10 certificates/],
    [{ cty: 'application/JWT' }, /token inside the token/],
    [{ jku: ['https://keys.example'] }, /not a text/],
    ...['crit', 'b64', 'zip', 'JKU', 'iss'].map((name) => [{ [name]: 'x' }, /has the field/] as const),
  ];
  for (const [header, why] of cases) await refused('jwt', signingInput(header), context, why);
});

test('the kid of an exported JWK is its thumbprint, and the JWK is accepted in a header', async () => {
  const ours = jwkOf('P-256', spkiOf(publicKey).subarray(-65));
  assert.ok(createPublicKey({ key: { ...ours }, format: 'jwk' }).equals(publicKey));
  assert.equal(ours.kid, await calculateJwkThumbprint(jwk));
  await read({ jwk: ours });
});
