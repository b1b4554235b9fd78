/** Tests the message type `ssh-certificate` against ssh-keygen. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import type { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { checkKinds, decodeMessage, describe, plainMessage } from '#src/policy/content/content.js';
import { assemblerOf } from '#src/policy/content/signed.js';
import { keyOn, lacks, refused, utf8 } from '../../support/input/content.js';
import {
  BEGINS,
  certificateContent,
  FOR_HOST,
  keyBlob,
  loginContent,
  options,
  type Parts,
  principals,
  string,
  strings,
  uint64,
} from '../../support/programs/ssh.js';

const KIND = 'ssh-certificate';
const folder = mkdtempSync(join(tmpdir(), 'ssh-'));
after(() => rmSync(folder, { recursive: true }));
const keygen = (...args: readonly string[]): string =>
  execFileSync('ssh-keygen', args, { cwd: folder, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
const blobIn = (file: string): Buffer =>
  Buffer.from(readFileSync(join(folder, file), 'utf8').split(' ')[1]!, 'base64');

const secret = Buffer.from('07'.padStart(64, '0'), 'hex');
const context = { key: keyOn('P-256', 7n) };
const point = p256.getPublicKey(secret, false);
const authority = keyBlob(point);
const content = (changes?: Parts): Buffer => certificateContent(authority, changes);
const read = (changes?: Parts) => decodeMessage(KIND, content(changes), context);
const fingerprint = (blob: Uint8Array): string =>
  `SHA256:${createHash('sha256').update(blob).digest('base64').slice(0, 43)}`;

test('shows approvers every field of a certificate', async () => {
  const decoded = await read({
    serial: uint64(2n ** 64n - 1n),
    principals: principals('deploy', '\u0430nn'),
    criticalOptions: options('force-command=backup\nrm x', 'source-address=10.0.0.0/8,::1'),
    extensions: options('login@github.com=ann', 'permit-pty'),
  });
  assert.deepEqual(describe(decoded, 120), [
    'an SSH user certificate for "deploy", "\\u{430}nn", valid for 1 hour, with unusual options',
    '  type:            user certificate',
    '  principal:       deploy',
    '  principal:       \\u{430}nn',
    '  valid:           from 2026-03-02 09:30:00 UTC until 2026-03-02 10:30:00 UTC',
    '  critical option:',
    '    | force-command=backup',
    '    | rm x',
    '  critical option: source-address=10.0.0.0/8,::1',
    '  extension:       login@github.com=ann',
    '  extension:       permit-pty',
    `  holder's key:    ssh-ed25519 ${fingerprint(strings('ssh-ed25519', Buffer.alloc(32, 2)))}`,
    '  key id:          ann',
    '  serial:          18446744073709551615',
    `  authority:       this key, ${fingerprint(authority)}`,
  ]);
  assert.deepEqual(decoded.facts, {
    type: 'user',
    names: ['deploy', '\u0430nn'],
    days: 1,
    expires: BEGINS + 3600,
    criticalOptions: ['force-command=backup\nrm x', 'source-address=10.0.0.0/8,::1'],
    forceCommand: 'backup\nrm x',
    sourceAddress: ['10.0.0.0/8', '::1'],
    extensions: ['login@github.com=ann', 'permit-pty'],
  });
});

test('the summary points out the lifetime, root, host patterns and weak keys', async () => {
  const rsa = (e: number, bytes: number): Parts => ({
    algorithm: string('ssh-rsa-cert-v01@openssh.com'),
    key: strings(Buffer.of(e), Buffer.alloc(bytes, 0x7f)),
  });
  const dsa = { algorithm: string('ssh-dss-cert-v01@openssh.com'), key: strings('p', 'q', 'g', 'y') };
  for (const [changes, summary] of [
    [{ ends: uint64(2n ** 64n - 1n) }, /"deploy", valid FOR EVER$/],
    [{ ends: uint64(BEGINS + 600) }, /valid for 10 minutes$/],
    [{ ends: uint64(BEGINS + 8 * 3600 + 119) }, /valid for 8 hours$/],
    [{ ends: uint64(BEGINS + 30 * 86_400 + 119) }, /valid for 30 days$/],
    [{ ends: uint64(BEGINS + 90 * 60) }, /valid for 1 hour 30 minutes$/],
    [{ ends: uint64(BEGINS + 49 * 3600) }, /valid for 2 days 1 hour$/],
    [
      { begins: uint64(7_258_118_400), ends: uint64(7_258_122_000) },
      /for 1 hour from 2200-01-01 00:00:00 UTC$/,
    ],
    [{ principals: principals('a', 'b', 'c', 'root') }, /for "root", "a", "b" and 1 more,/],
    [{ ...FOR_HOST, principals: principals('a', 'b', 'c', '*.d') }, /host certificate for "\*\.d", "a"/],
    [rsa(3, 256), /of a weak key \(RSA with 2047 bits\)/],
    [rsa(1, 300), /of a weak key \(RSA with the exponent 1\)/],
    [rsa(3, 257), /^an SSH user certificate for/],
    [dsa, /of a weak key \(DSA\)/],
  ] as const)
    assert.match((await read(changes)).summary, summary);
  assert.deepEqual(
    [(await read(dsa)).facts.weakKey, (await read(rsa(3, 257))).facts.weakKey],
    [true, undefined],
  );
});

test('rejects a certificate that is malformed, ambiguous or too broad', async () => {
  const many = (count: number): string[] => Array.from({ length: count }, (_, at) => `a${at}`);
  const rsa = string('ssh-rsa-cert-v01@openssh.com');
  const cases: readonly (readonly [Parts, RegExp])[] = [
    [{ principals: principals() }, /no principal, so it would be valid for every user/],
    [{ ...FOR_HOST, principals: principals() }, /valid for every host/],
    [{ principals: principals('deploy', '') }, /is empty/],
    [{ principals: principals('deploy,root') }, /has a comma/],
    [{ principals: principals('r??t') }, /is a pattern/],
    [{ principals: principals('deploy\0root') }, /control characters/],
    [{ principals: principals(...many(257)) }, /more than 256 principals/],
    [{ ...FOR_HOST, principals: principals('*.*') }, /fits hosts of every domain/],
    [{ authority: string(keyBlob(p256.Point.BASE.toBytes(false))) }, /a CA other than/],
    [{ type: Buffer.of(0, 0, 0, 3) }, /neither for a user nor for a host/],
    [{ ends: uint64(BEGINS) }, /never valid/],
    [{ begins: uint64(2n ** 63n), ends: uint64(2n ** 64n - 1n) }, /never valid/],
    [{ nonce: string('short') }, /needs a nonce/],
    [{ reserved: string('x') }, /empty reserved field/],
    [{ criticalOptions: options('force-command=a', 'force-command=b') }, /occurs twice/],
    [{ criticalOptions: options('force-command') }, /has no value/],
    [{ criticalOptions: options('source-address=') }, /has no value/],
    [{ criticalOptions: options('force-command=a\0b') }, /not text/],
    [{ criticalOptions: string(strings('force-command', strings('a', 'b'))) }, /not text/],
    [{ criticalOptions: string(strings('force-command=a', '')) }, /no usual name/],
    [{ extensions: options(...many(65)) }, /more than 64 extensions/],
    [{ id: string('x'.repeat(65_536)) }, /65536 are allowed/],
    [{ key: string('short') }, /not a valid key of the type ssh-ed25519/],
    [{ algorithm: rsa, key: strings(Buffer.of(3), Buffer.of(0, 1)) }, /not a valid key of the type ssh-rsa/],
    [{ algorithm: string('ssh-xmss-cert-v01@openssh.com') }, /unknown type/],
    [{ end: string('signature') }, /signed already/],
    [{ end: Buffer.of(0) }, /bytes after its end/],
  ];
  for (const [changes, why] of cases) await refused(KIND, content(changes), context, why);
  assert.equal((await read({ principals: principals(...many(256)) })).facts.names?.length, 256);
  assert.throws(() => checkKinds([KIND], 'secp256k1'), /cannot sign ssh-certificate/);
});

test('no message is valid both as a login and as a certificate', async () => {
  await refused('ssh', content(), context, /looks like one of type ssh-certificate/);
  // The session id of this login equals the first field of a certificate.
  const login = loginContent(authority, undefined, { session: string('ssh-ed25519-cert-v01@openssh.com') });
  await decodeMessage('ssh', login, context);
  await refused(KIND, login, context, /is not an SSH certificate/);
  assert.throws(() => checkKinds([KIND, 'bytes'], 'P-256'), /in disguise/);
});

test('accepts the content in hex or base64, and rejects a certificate that is already signed', async () => {
  for (const form of ['hex', 'base64'] as const)
    assert.deepEqual(
      Buffer.from(plainMessage(KIND, utf8(`\ufeff${content().toString(form)}\r\n`))),
      content(),
    );
  const line = `ssh-ed25519-cert-v01@openssh.com ${content({ end: string('s') }).toString('base64')} ann\n`;
  await refused(KIND, plainMessage(KIND, utf8(line)), context, /signed already/);
});

test("decodes ssh-keygen's certificates for every key type, and ssh-keygen accepts the signed form", {
  skip: lacks('ssh-keygen'),
}, async () => {
  const made = ['ed25519 256', 'rsa 2048', 'ecdsa 256', 'ecdsa 384', 'ecdsa 521'].map((each) => {
    const [type = '', bits = ''] = each.split(' ');
    keygen('-q', '-t', type, '-b', bits, '-N', '', '-f', type + bits);
    return type + bits;
  });
  const securityKeys = {
    'sk-ssh-ed25519@openssh.com': [Buffer.alloc(32, 2)],
    'sk-ecdsa-sha2-nistp256@openssh.com': ['nistp256', point],
  };
  for (const [type, parts] of Object.entries(securityKeys))
    writeFileSync(
      join(folder, `${type}.pub`),
      `${type} ${strings(type, ...parts, 'ssh:').toString('base64')}`,
    );
  const draftAuthority = string(blobIn('ed25519256.pub'));
  for (const name of [...made, ...Object.keys(securityKeys)]) {
    keygen(
      '-s',
      'ed25519256',
      '-I',
      'id',
      '-n',
      'a,b',
      '-V',
      '+1d',
      '-O',
      'force-command=x y',
      `${name}.pub`,
    );
    const draft = blobIn(`${name}-cert.pub`);
    const message = Buffer.concat([draft.subarray(0, draft.lastIndexOf(draftAuthority)), string(authority)]);
    const { facts, fields, digests } = await decodeMessage(KIND, message, context);
    assert.deepEqual([facts.names, facts.days, facts.forceCommand], [['a', 'b'], 1, 'x y']);
    const holder = fields.find((field) => field.name === "holder's key")!.value;
    assert.ok(holder.endsWith(keygen('-l', '-f', `${name}.pub`).split(' ')[1]!), holder);
    const compact = p256.sign(digests[0]!.digest, secret, { prehash: false });
    const [line] = await assemblerOf(KIND, [message])([{ compact } as Signature], point);
    writeFileSync(join(folder, 'issued'), line!);
    // ssh-keygen verifies the signature of a certificate that it loads.
    assert.ok(keygen('-L', '-f', 'issued').includes(`Signing CA: ECDSA ${fingerprint(authority)}`));
  }
});
