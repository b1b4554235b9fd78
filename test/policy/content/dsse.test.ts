import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { checkKinds, decodeMessage, describe, plainMessage } from '#src/policy/content/content.js';
import { assemblerOf } from '#src/policy/content/signed.js';
import { IN_TOTO, PROVENANCE, pae, SHA256, statement } from '../../support/input/attestations.js';
import { keyOn, refused, utf8 } from '../../support/input/content.js';

const context = { key: keyOn('P-256') };
const read = (message: Uint8Array) => decodeMessage('dsse', message, context);
const digest = { sha256: SHA256 };
const envelope = { payloadType: IN_TOTO, payload: btoa(JSON.stringify(statement())) };

test('decodes the example from the DSSE specification', async () => {
  const message = utf8('DSSEv1 29 http://example.com/HelloWorld 11 hello world');
  const decoded = await read(message);
  assert.deepEqual(describe(decoded, 100), [
    'an envelope (DSSE) of type "http://example.com/HelloWorld" with "hello world"',
    '  payload:      hello world',
    '  payload type: http://example.com/HelloWorld',
  ]);
  assert.deepEqual(Buffer.from(decoded.digests[0]!.digest), createHash('sha256').update(message).digest());
});

test('shows approvers the artifacts, their digests, and the whole predicate', async () => {
  const subject = [
    { name: 'shop.tar', digest },
    { name: 'sh\u043ep.zip', digest: { gitCommit: 'c0ffee' }, uri: 'pkg:npm/shop' },
  ];
  const predicate = { builder: { id: 'ci' }, steps: ['make', 'make  test\u001b[2J'], score: 7.5, none: null };
  const decoded = await read(pae(statement({ subject, predicate, note: 1 })));
  assert.deepEqual(describe(decoded, 140), [
    `an attestation of "shop.tar" (sha256:abababababababab...) and 1 other artifact, of type "${PROVENANCE}"`,
    '  artifact 1:         "shop.tar"',
    `  digest:             sha256:${SHA256}`,
    '  artifact 2:         "sh\\u{43e}p.zip"',
    '  digest:             gitCommit:c0ffee',
    '  more of artifact 2: {"uri":"pkg:npm/shop"}',
    `  predicate type:     ${PROVENANCE}`,
    '  predicate:',
    '    | {',
    '    |   "builder": {"id":"ci"},',
    '    |   "steps": ["make","make\\u{20*2}test\\u001b[2J"],',
    '    |   "score": 7.5,',
    '    |   "none": null',
    '    | }',
    '  more of statement:  {"note":1}',
    '  statement:          https://in-toto.io/Statement/v1',
    `  payload type:       ${IN_TOTO}`,
  ]);
  assert.deepEqual(decoded.facts, { type: PROVENANCE, names: ['shop.tar', 'sh\u043ep.zip'] });
});

test('omits the decoded field names if an artifact has no name', async () => {
  const { facts, summary } = await read(pae(statement({ subject: [{ digest }, { name: 'a', digest }] })));
  assert.equal(facts.names, undefined);
  assert.match(summary, /^an attestation of sha256:abab/);
});

test('shows other payloads in full, and does not let their type imitate a predicate type', async () => {
  const link = await read(pae({ _type: 'link', name: 'build' }));
  assert.deepEqual(
    [link.fields[0]!.value, link.facts],
    ['{"_type":"link","name":"build"}', { type: IN_TOTO }],
  );
  assert.equal((await read(pae('[1, 7.0]', 'application/json'))).fields[0]!.value, '[1,7]');
  assert.equal((await read(pae('a\nb', 'text/plain; charset=utf-8'))).fields[0]!.value, 'a\nb');
  assert.equal((await read(pae('hello', PROVENANCE))).facts.type, undefined);
});

test('rejects a statement that is invalid, or that consumers could interpret in two ways', async () => {
  const text = JSON.stringify(statement());
  const one = (subject: unknown) => pae(statement({ subject: [subject] }));
  const cases: readonly (readonly [Uint8Array, RegExp])[] = [
    [pae(text.replace('{', '{"subject":[],')), /"subject" twice/],
    [pae(statement({ Subject: [] })), /once more in another case/],
    [pae(statement({ predicate_type: 'a:b' })), /"predicate_type" .* can be mistaken/],
    [pae(statement({ predicate: undefined, Predicate: {} })), /"Predicate" .* can be mistaken/],
    [pae(text.replace('"https://ci.example.com"', '9007199254740993')), /read differently/],
    [pae(text.replace('"https://ci.example.com"', '1e400')), /read differently/],
    [pae(statement({ _type: 'https://in-toto.io/Statement/v2' })), /not that of version 1/],
    [pae(statement({ _type: 'link' })), /not that of version 1/],
    [pae(statement({ predicateType: 'text/plain' })), /not a URI/],
    [pae(statement({ subject: [] })), /no subject/],
    [pae(text, 'text/plain'), /looks like an in-toto statement/],
    [pae(`\ufeff${text}`), /not valid JSON/],
    [one('shop.tar'), /not an object/],
    [one({ name: 7, digest }), /not a string/],
    [one({ Name: 'a', digest }), /"Name" .* can be mistaken/],
    [one({ name: 'a', digest: {} }), /no digest/],
    [one({ name: 'a', digest: { sha256: 'ab' } }), /64 hex digits/],
    [one({ name: 'a', digest: { other: 'a\nb' } }), /not an ASCII word/],
    [pae('{"a":1,"a":2}', 'text/plain'), /"a" twice/],
    [pae(Uint8Array.of(0xff), 'application/octet-stream'), /neither JSON nor a text/],
    [pae('a\u001b[2J', 'text/plain'), /control character/],
  ];
  for (const [message, why] of cases) await refused('dsse', message, context, why);
});

test('accepts only the canonical pre-authentication encoding', async () => {
  for (const text of [
    'DSSEv1 01 a 1 b',
    'DSSEv1 1 a 01 b',
    'DSSEv1 2 a 1 b',
    'DSSEv1 0  1 b',
    'DSSEv1 1 \n 1 b',
  ])
    await refused('dsse', utf8(text), context, /does not begin with/);
  for (const text of ['DSSEv1 1 a 1 b\n', 'DSSEv1 1 a 2 b'])
    await refused('dsse', utf8(text), context, /and the message says/);
});

test('converts an unsigned JSON envelope, in UTF-8 or UTF-16, to its pre-authentication encoding', async () => {
  const text = JSON.stringify({ ...envelope, signatures: [] }, null, 2).replaceAll('\n', '\r\n');
  for (const saved of [utf8(JSON.stringify(envelope)), Buffer.from(`\ufeff${text}`, 'utf16le')])
    assert.deepEqual(plainMessage('dsse', saved), pae(statement()));
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ ...envelope, signatures: [{ sig: 'AA==' }] }, /signed already/],
    [{ ...envelope, Payload: 'AA==' }, /neither an envelope/],
    [{ ...envelope, more: 1 }, /neither an envelope/],
    [statement(), /statement without its envelope/],
  ];
  for (const [value, why] of cases)
    await refused('dsse', plainMessage('dsse', utf8(JSON.stringify(value))), context, why);
});

test('the signed form is the envelope', async () => {
  const { secretKey, publicKey } = p256.keygen();
  const message = pae(statement());
  const { r, s } = p256.Signature.fromBytes(p256.sign(message, secretKey));
  const [text] = await assemblerOf('dsse', [message])([new Signature(r, s, 0)], publicKey);
  const { signatures, ...rest } = JSON.parse(text!);
  assert.deepEqual(rest, envelope);
  assert.ok(p256.verify(Buffer.from(signatures[0].sig, 'base64'), message, publicKey, { format: 'der' }));
});

test('an attestation is also a valid text, so a key cannot sign both message types', async () => {
  for (const message of [pae(statement()), utf8('DSSEv1 and anything')])
    assert.match((await decodeMessage('text', message, context)).summary, /^the text "DSSEv1 /);
  for (const other of ['text', 'bytes', 'digest'] as const)
    assert.throws(() => checkKinds(['dsse', other], 'P-256'), { code: 'USAGE', message: /must not sign/ });
  checkKinds(['dsse', 'jwt'], 'P-256');
});

test('the summary of a list of checksums names its files', async () => {
  const summaryOf = async (text: string) => (await decodeMessage('text', utf8(text), context)).summary;
  const list = `${SHA256}  a.tar\nSHA256 (b c.zip) = ${SHA256}\n${SHA256} *d\n`;
  assert.equal(await summaryOf(list), 'the text with the checksums of 3 files: "a.tar", "b c.zip", ...');
  assert.match(await summaryOf(`${list}I owe you 7 BTC\n`), /^the text "abab/);
});

test('only the names of build variables may differ in case alone', async () => {
  const twins = { Path: 'one', PATH: 'two' };
  for (const predicate of [
    { buildDefinition: { externalParameters: { request: twins } } },
    { invocation: { environment: twins } },
    { network: { HTTP_PROXY: 'one', http_proxy: 'two' } },
  ])
    assert.match(describe(await read(pae(statement({ predicate })))).join(), /"one".*"two"/);
  for (const more of [
    { predicate: { builder: { id: 'one', ID: 'two' } } },
    { predicate: { env: {}, Env: {} } },
    { other: { env: twins } },
  ])
    await refused('dsse', pae(statement(more)), context, /in another case/);
  const twice = JSON.stringify(statement({ predicate: { env: twins } })).replace('Path', 'PATH');
  await refused('dsse', pae(twice), context, /"PATH" twice/);
});
