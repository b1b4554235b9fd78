import assert from 'node:assert/strict';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { exportJWK, generateKeyPair, importJWK, jwtVerify, SignJWT } from 'jose';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import { keyOn, refused, utf8 } from '../../support/input/content.js';

const context = { key: keyOn('P-256') };

const part = (json: unknown): string =>
  Buffer.from(typeof json === 'string' ? json : JSON.stringify(json)).toString('base64url');
const token = (claims: unknown, header: unknown = { alg: 'ES256' }): Uint8Array =>
  utf8(`${part(header)}.${part(claims)}`);

test('the summary of a DPoP proof names its request, and still shows any other claims', async () => {
  const summaryOf = async (more: object, typ = 'dpop+jwt') => {
    const claims = { htm: 'POST', htu: 'https://a.example/token', iat: 1, ...more };
    return (await decodeMessage('jwt', token(claims, { alg: 'ES256', typ }), context)).summary;
  };
  const proof = 'a token (JWT) as a DPoP proof for POST "https://a.example/token"';
  assert.equal(await summaryOf({}), proof);
  assert.equal(await summaryOf({ sub: 'root' }), `${proof}, of nobody named for "root", valid for ever`);
  assert.doesNotMatch(await summaryOf({}, 'JWT'), /DPoP/);
});

test('decodes the example from RFC 7515, appendix A.3', async () => {
  const input =
    'eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ';
  const signature = 'DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q';
  const x = 'f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU';
  const y = 'x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0';
  const decoded = await decodeMessage('jwt', utf8(input), context);
  const point = Buffer.concat([Uint8Array.of(4), Buffer.from(x, 'base64url'), Buffer.from(y, 'base64url')]);
  const options = { prehash: false, lowS: false };
  assert.ok(p256.verify(Buffer.from(signature, 'base64url'), decoded.digests[0]!.digest, point, options));
  assert.deepEqual(describe(decoded), [
    'a token (JWT) of "joe" for nobody named, valid until 2011-03-22 18:43:00 UTC',
    '  issuer:     joe',
    '  expires:    2011-03-22 18:43:00 UTC',
    '  claim "http://example.com/is_root": true',
    '  header alg: ES256',
  ]);
});

test('signing the digest gives a JWT that jose accepts', async () => {
  const { privateKey, publicKey } = await generateKeyPair('ES256', { extractable: true });
  const claims = { role: 'admin', level: 3, groups: ['a', 'b'] };
  const signed = await new SignJWT(claims)
    .setProtectedHeader({ alg: 'ES256', typ: 'JWT', kid: 'k1' })
    .setIssuer('https://login.example')
    .setSubject('ann')
    .setAudience(['shop', 'bank'])
    .setIssuedAt(1_790_000_000)
    .setNotBefore(1_790_000_000)
    .setExpirationTime(4_000_000_000)
    .setJti('7')
    .sign(privateKey);
  const input = signed.slice(0, signed.lastIndexOf('.'));
  const decoded = await decodeMessage('jwt', utf8(input), context);
  const secret = Buffer.from((await exportJWK(privateKey)).d!, 'base64url');
  const signature = p256.sign(decoded.digests[0]!.digest, secret, { prehash: false });
  const ours = `${input}.${Buffer.from(signature).toString('base64url')}`;
  const key = await importJWK(await exportJWK(publicKey), 'ES256');
  const { payload } = await jwtVerify(ours, key, { audience: 'bank', issuer: 'https://login.example' });
  assert.equal(payload.sub, 'ann');
  assert.deepEqual(decoded.facts, {
    issuer: 'https://login.example',
    subject: 'ann',
    audience: ['shop', 'bank'],
    expires: 4_000_000_000,
  });
  const shown = new Map(decoded.fields.map(({ name, value }) => [name, value]));
  assert.equal(shown.get('claim "role"'), '"admin"');
  assert.equal(shown.get('claim "level"'), '3');
  assert.equal(shown.get('claim "groups"'), '["a","b"]');
  assert.equal(shown.get('header kid'), 'k1');
});

test('the summary points out a JWT that never expires', async () => {
  const decoded = await decodeMessage('jwt', token({ sub: 'ann' }), context);
  assert.match(decoded.summary, /valid for ever$/);
  assert.deepEqual(decoded.facts.expires, undefined);
});

test('rejects a JWT that verifiers could interpret in two ways', async () => {
  const cases: readonly (readonly [claims: unknown, why: RegExp])[] = [
    ['{"sub":"ann","sub":"root"}', /"sub" twice/],
    ['{"sub":"ann","\\u0073ub":"root"}', /"sub" twice/],
    // Go's parser uses the last of these members, because it ignores case and treats ſ as s.
    ['{"sub":"ann","SUB":"root"}', /twice, or once more in another case/],
    ['{"sub":"ann","\u017fub":"root"}', /twice, or once more in another case/],
    ['{"sub":"ann","x":{"role":"a","role":"b"}}', /"role" twice/],
    ['{"Sub":"root"}', /can be mistaken for another/],
    ['{"\u0455ub":"root"}', /can be mistaken for another/],
    ['{"sub ":"root"}', /can be mistaken for another/],
    ['{"__proto__":{"sub":"root"}}', /__proto__/],
    ['{"sub":"root\\u0000.example"}', /NUL/],
    ['{"sub":"root\\ud800"}', /half a character/],
    ['{"id":9007199254740993}', /parsers read differently/],
    ['{"exp":1e400}', /parsers read differently/],
    ['{"exp":-0.5}', /not a time/],
    ['{"exp":-1}', /not a time/],
    ['{"exp":"1790000000"}', /not a time/],
    ['{"exp":null}', /not a time/],
    ['{"sub":["ann","root"]}', /not a text/],
    ['{"aud":[]}', /empty list/],
    ['{"aud":[{"a":1}]}', /not a text/],
    ['["sub","ann"]', /not a JSON object/],
    ['{"sub":"ann"} {"sub":"root"}', /not valid JSON/],
    ['\ufeff{"sub":"ann"}', /not valid JSON/],
    [`{"a":${'['.repeat(40)}${']'.repeat(40)}}`, /nested too deeply/],
  ];
  for (const [claims, why] of cases) await refused('jwt', token(claims), context, why);
});

test('rejects a header with the wrong algorithm, or with a field that changes how verifiers process the JWT', async () => {
  const cases: readonly (readonly [header: unknown, why: RegExp])[] = [
    [{ alg: 'none' }, /does not have "alg": "ES256"/],
    [{ alg: 'ES256K' }, /does not have "alg": "ES256"/],
    [{}, /does not have "alg": "ES256"/],
    ['{"alg":"ES256","alg":"none"}', /"alg" twice/],
    [{ alg: 'ES256', b64: false, crit: ['b64'] }, /has the field "b64"/],
    [{ alg: 'ES256', cty: 'JWT' }, /has the field "cty"/],
    [{ alg: 'ES256', kid: 7 }, /kid .* not a text/],
  ];
  for (const [header, why] of cases) await refused('jwt', token({ sub: 'ann' }, header), context, why);
  await decodeMessage('jwt', token({ sub: 'ann' }, { alg: 'ES256K' }), { key: keyOn('secp256k1') });
});

test('accepts only the canonical encoding of a JWT', async () => {
  const [header = '', claims = ''] = Buffer.from(token({ sub: 'anna' }))
    .toString()
    .split('.');
  assert.equal(claims.length % 4, 3);
  const cases: readonly string[] = [
    `${header}.${claims}=`,
    `${header}. ${claims}`,
    `${header}.${claims}\n`,
    // The last character has two unused bits, and here one of them is set.
    `${header}.${claims.slice(0, -1)}${String.fromCharCode(claims.charCodeAt(claims.length - 1) + 1)}`,
  ];
  for (const text of cases) await refused('jwt', utf8(text), context, /not base64url/);
  await refused(
    'jwt',
    utf8(`${header}.${part(Buffer.from([0xff]).toString('latin1'))}`),
    context,
    /not valid JSON/,
  );
  await refused('jwt', utf8(`${header}._w`), context, /not valid UTF-8/);
  for (const text of ['', header, `${header}.${claims}.`, `${header}.${claims}.c2ln`])
    await refused('jwt', utf8(text), context, /not an unsigned JWT/);
});

test('rejects a text that a verifier could mistake for a JWT, even if it is not a valid one', async () => {
  const [header = '', claims = ''] = Buffer.from(token('{"sub":"ann","sub":"root"}')).toString().split('.');
  const cases: readonly string[] = [
    `${header}.${claims}`,
    `${header}==.${claims}`,
    `${header.slice(0, 5)} \n${header.slice(5)}.${claims}`,
    `${header}.a payload that is not encoded. Or two.`,
    `${part('\n { "alg":"ES256"}')}.${claims}`,
    `${part('\ufeff{"alg":"ES256"}')}.${claims}`,
  ];
  for (const text of cases)
    await refused('text', utf8(text), context, /could be mistaken for one of type jwt/);
  for (const text of ['Eyjafjallajokull is a volcano. It is in Iceland.', '{"alg":"ES256"}.x', 'a.b', header])
    await decodeMessage('text', utf8(text), context);
});

test('rounds a fractional time in the direction that gives the longer validity', async () => {
  for (const [time, more] of Object.entries({
    '1790000000.25': 1,
    '1790000000.0': 0,
    '1790000000.987654321': 1,
    '1.7900000005E9': 1,
  })) {
    const { facts, fields } = await decodeMessage(
      'jwt',
      token(`{"exp":${time},"nbf":${time},"iat":${time}}`),
      context,
    );
    const whole = await decodeMessage(
      'jwt',
      token({ exp: 1790000000 + more, nbf: 1790000000, iat: 1790000000 }),
      context,
    );
    assert.deepEqual([facts, fields], [whole.facts, whole.fields], time);
  }
});

test('an Ed25519 key signs a JWT even if it is as long as a hash', async () => {
  const [sub, edwards] = ['a'.repeat(22), { key: keyOn('Ed25519') }];
  const message = token({ sub }, { alg: 'EdDSA' });
  assert.deepEqual([message.length, (await decodeMessage('jwt', message, edwards)).facts.subject], [64, sub]);
});
