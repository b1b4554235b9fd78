/**
 * Tests logins that are built according to RFC 4252 and OpenSSH, and SSH signatures as ssh-keygen and git
 * create and verify them.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createECDH, createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import { keyOn, lacks, refused, utf8 } from '../../support/input/content.js';
import {
  keyBlob,
  loginContent,
  type Parts,
  signatureFile,
  string,
  toBeSigned,
} from '../../support/programs/ssh.js';

const folder = mkdtempSync(join(tmpdir(), 'ssh-'));
after(() => rmSync(folder, { recursive: true }));
const run = (program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { cwd: folder, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });

const SECRET = 7n;
const secret = Buffer.from(SECRET.toString(16).padStart(64, '0'), 'hex');
const context = { key: keyOn('P-256', SECRET) };

const ecdh = createECDH('prime256v1');
ecdh.setPrivateKey(secret);
const blob = keyBlob(ecdh.getPublicKey());
const host = Buffer.concat(['ssh-ed25519', Buffer.alloc(32, 5)].map(string));

const login = (changes?: Parts): Uint8Array => loginContent(blob, host, changes);

const fingerprint = `SHA256:${createHash('sha256').update(host).digest('base64').slice(0, 43)}`;

test('a login shows its user and its server', async () => {
  const unknown = await decodeMessage('ssh', login(), context);
  assert.equal(unknown.summary, `a login as "deploy" on an unknown server, ${fingerprint}`);
  assert.deepEqual(unknown.facts, { user: 'deploy', host: fingerprint });
  const hosts = new Map([[fingerprint, 'build.example']]);
  const known = await decodeMessage('ssh', login(), { ...context, hosts });
  assert.deepEqual(describe(known, 100), [
    'a login as "deploy" on build.example',
    '  user:       deploy',
    '  server:     build.example',
    `  server key: ssh-ed25519 ${fingerprint}`,
    `  session:    ${'09'.repeat(32)}`,
  ]);
  const servers = [`build.example,${fingerprint}`];
  assert.deepEqual(known.facts, { user: 'deploy', host: 'build.example', servers });
});

test('accepts only well-formed logins with the signing key', async () => {
  const neither = /neither a login nor/;
  const cases: readonly (readonly [message: Uint8Array, why: RegExp])[] = [
    [login({ method: string('publickey') }), neither],
    [login({ key: string(Buffer.concat([blob.subarray(0, -1), Buffer.of(0)])) }), /a key other than/],
    [login({ user: string('deploy\0root') }), neither],
    [login({ user: string(Buffer.of(0xff)) }), neither],
    [login({ service: string('ssh-userauth') }), neither],
    [login({ method: string('hostbased') }), neither],
    [login({ signs: Buffer.of(0) }), neither],
    [login({ algorithm: string('ecdsa-sha2-nistp256-cert-v01@openssh.com') }), /is not an SSH certificate/],
    [login({ type: Buffer.of(51) }), neither],
    [login({ session: string('') }), neither],
    [login({ end: Buffer.of(0) }), neither],
    [login().subarray(0, -1), neither],
    // The data that a host key signs in a key exchange, and the start of a user certificate.
    [createHash('sha256').update('exchange').digest(), neither],
    [Buffer.concat([string('ecdsa-sha2-nistp256-cert-v01@openssh.com'), string(Buffer.alloc(32))]), neither],
    [new Uint8Array(), neither],
    [utf8('SSHSIG'), neither],
  ];
  for (const [message, why] of cases) await refused('ssh', message, context, why);
  for (const message of [login(), toBeSigned('git', 'sha256', Buffer.alloc(32, 65))])
    await refused('text', message, context, /control character|UTF-8/);
  await refused('ssh', login(), { key: keyOn('secp256k1') }, /no key on secp256k1 signs ssh/);
});

test('an SSH signature shows its namespace, and that its content is unknown', async () => {
  const hash = createHash('sha512').update('x').digest();
  const decoded = await decodeMessage('ssh', toBeSigned('git', 'sha512', hash), context);
  assert.equal(decoded.summary, 'an SSH signature for "git" on a hash');
  assert.deepEqual(decoded.facts, { namespace: 'git' });
  assert.deepEqual(decoded.fields[1], { name: 'sha512', value: hash.toString('hex') });
  const cases = [
    toBeSigned('', 'sha512', hash),
    toBeSigned('git', 'sha256', hash),
    toBeSigned('git', 'toString', hash),
    toBeSigned('git', 'sha512', hash, 'x'),
  ];
  for (const message of cases) await refused('ssh', message, context, /no namespace, or no hash/);
});

test('ssh-keygen accepts a signature on the digest', { skip: lacks('ssh-keygen') }, async () => {
  writeFileSync(join(folder, 'message'), 'to be released\n');
  const hash = createHash('sha256').update('to be released\n').digest();
  const { digests } = await decodeMessage('ssh', toBeSigned('file', 'sha256', hash), context);
  const signature = p256.sign(digests[0]!.digest, secret, { prehash: false });
  writeFileSync(join(folder, 'message.sig'), signatureFile(blob, 'file', 'sha256', signature));
  writeFileSync(join(folder, 'signers'), `ann ecdsa-sha2-nistp256 ${blob.toString('base64')}\n`);
  const verify = ['-Y', 'verify', '-f', 'signers', '-I', 'ann', '-n', 'file', '-s', 'message.sig'];
  const output = execFileSync('ssh-keygen', verify, {
    cwd: folder,
    input: readFileSync(join(folder, 'message')),
  });
  assert.match(output.toString(), /Good "file" signature for ann/);
});

test('computes the same digest that ssh-keygen signs', { skip: lacks('ssh-keygen') }, async () => {
  run('ssh-keygen', '-q', '-t', 'ecdsa', '-b', '256', '-N', '', '-f', 'key');
  writeFileSync(join(folder, 'commit'), 'tree 1\n');
  run('ssh-keygen', '-Y', 'sign', '-q', '-f', 'key', '-n', 'git', 'commit');
  const armored = readFileSync(join(folder, 'commit.sig'), 'utf8').replace(/-----.*-----|\s/g, '');
  let rest: Buffer = Buffer.from(armored, 'base64').subarray(10);
  const next = (from: Buffer = rest): Buffer => {
    const length = from.readUInt32BE();
    rest = from.subarray(4 + length);
    return from.subarray(4, 4 + length);
  };
  const key = next();
  const namespace = next().toString();
  assert.equal(next().length, 0);
  const hash = next().toString();
  const signature = next();
  next(signature);
  const numbers = next();
  const [r, s] = [next(numbers), next()].map((value) => BigInt(`0x${value.toString('hex')}`));
  const message = toBeSigned(namespace, hash, createHash(hash).update('tree 1\n').digest());
  const { digests } = await decodeMessage('ssh', message, context);
  const compact = Buffer.from([r, s].map((value) => value!.toString(16).padStart(64, '0')).join(''), 'hex');
  assert.ok(p256.verify(compact, digests[0]!.digest, key.subarray(-65), { prehash: false, lowS: false }));
});

test("an Ed25519 key signs a file's sha256 signature request, even though that message is as long as a hash", async () => {
  const [message, edwards] = [toBeSigned('file', 'sha256', Buffer.alloc(32, 1)), { key: keyOn('Ed25519') }];
  assert.deepEqual(
    [message.length, (await decodeMessage('ssh', message, edwards)).facts.namespace],
    [64, 'file'],
  );
  await assert.rejects(decodeMessage('ssh', createHash('sha512').digest(), edwards), { code: 'CONTENT' });
});
