/** Tests logins with user certificates or host certificates, and logins that do not name a server. */
import assert from 'node:assert/strict';
import { createHash, generateKeyPairSync, sign } from 'node:crypto';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { parseKnownHosts } from '#src/policy/catalog/known-hosts.js';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import { keyOn, refused } from '../../support/input/content.js';
import {
  certificateContent,
  edwardsKey,
  FOR_HOST,
  keyBlob,
  loginContent,
  options,
  type Parts,
  principals,
  string,
  strings,
} from '../../support/programs/ssh.js';

const point = p256.Point.BASE.multiply(7n).toBytes(false);
const blob = keyBlob(point);
const [server, authority, stranger] = [edwardsKey(), edwardsKey(), edwardsKey()];
const context = { key: keyOn('P-256', 7n), hosts: parseKnownHosts(`build.example ${server.line}`) };
const servers = [`build.example,${server.fingerprint}`];
const SESSION = Buffer.alloc(32, 9);

function issued(changes: Parts, signer: Pick<typeof authority, 'sign'> = authority): Buffer {
  const content = certificateContent(authority.blob, changes);
  return Buffer.concat([content, string(signer.sign(content))]);
}

test('a login that names no server has a risk flag, and no decoded field host', async () => {
  const { summary, facts, riskFlags } = await decodeMessage('ssh', loginContent(blob, undefined), context);
  assert.equal(summary, 'a login as "deploy" on ANY server: the login names none');
  assert.deepEqual([facts, riskFlags], [{ user: 'deploy' }, ['unbound-logins']]);
  assert.equal((await decodeMessage('ssh', loginContent(blob, server.blob), context)).riskFlags, undefined);
});

const claimed = (signature: Uint8Array, login = loginContent(blob, undefined)): Buffer =>
  strings('session-bind@openssh.com', server.blob, signature, login);

test('verifies and shows a claimed server, and keeps the risk flag', async () => {
  const decoded = await decodeMessage('ssh', claimed(server.sign(SESSION)), context);
  assert.deepEqual(describe(decoded, 100), [
    'a login as "deploy" that names no server, claimed to be on build.example',
    '  user:           deploy',
    '  server:         not named: it can be any server that trusts this key',
    '  claimed server: build.example',
    `  server key:     ssh-ed25519 ${server.fingerprint}`,
    `  session:        ${'09'.repeat(32)}`,
  ]);
  assert.deepEqual(decoded.facts, { user: 'deploy', claimedHost: 'build.example', servers });
  assert.deepEqual(decoded.riskFlags, ['unbound-logins']);
  const digest = createHash('sha256').update(loginContent(blob, undefined)).digest();
  assert.deepEqual(Buffer.from(decoded.digests[0]!.digest), digest);
  for (const signature of [stranger.sign(SESSION), server.sign(Buffer.alloc(32))])
    await refused('ssh', claimed(signature), context, /has not signed the session/);
  const others = [loginContent(blob, stranger.blob), certificateContent(blob), claimed(server.sign(SESSION))];
  for (const inner of others)
    await refused('ssh', claimed(server.sign(SESSION), inner), context, /neither a login/);
});

test('accepts a session id that begins like a JWT by chance, but rejects one that is a JWT', async () => {
  for (const start of ['eyI', 'e30', 'IHsi']) {
    const session = string(Buffer.alloc(32, 9).fill(start, 0, start.length).fill('QUJD', 20));
    await decodeMessage('ssh', loginContent(blob, server.blob, { session }), context);
  }
  for (const header of ['{"alg":"ES256"}', '{}', '{ "a\\"" :1}']) {
    const token = Buffer.from(`${Buffer.from(header).toString('base64url')}.eyJzdWIiOiJyb290In0=`);
    const login = loginContent(blob, undefined, { session: string(token) });
    for (const message of [login, claimed(server.sign(token), login)])
      await refused('ssh', message, context, /could be mistaken for (one|a message) of type jwt/);
  }
});

test('accepts a login with a certificate for the signing key, but not for another key', async () => {
  const algorithm = string('ecdsa-sha2-nistp256-cert-v01@openssh.com');
  const own = { algorithm, key: strings('nistp256', point) };
  const login = (certificate: Uint8Array) => loginContent(certificate, server.blob, { algorithm });
  const decoded = await decodeMessage('ssh', login(issued(own)), context);
  assert.deepEqual(decoded.facts, { user: 'deploy', host: 'build.example', servers });
  assert.deepEqual(describe(decoded, 120).slice(4, 7), [
    '  certificate: "ann", serial 7, valid from 2026-03-02 09:30:00 UTC until 2026-03-02 10:30:00 UTC',
    '  principal:   deploy',
    `  issued by:   ${authority.fingerprint} (only the server checks this)`,
  ]);
  const other = { algorithm, key: strings('nistp256', p256.Point.BASE.toBytes(false)) };
  await refused('ssh', login(issued(other)), context, /a key other than/);
  for (const certificate of [issued({ ...own, ...FOR_HOST }), certificateContent(authority.blob, own)])
    await refused('ssh', login(certificate), context, /no issued certificate of a user/);
});

test('names a server with a certificate by its known host key, or by the principals that a known CA has signed', async () => {
  const web = { ...FOR_HOST, key: string(server.point), principals: principals('web', 'web.example.com') };
  const hostOf = async (certificate: Uint8Array, ...lines: readonly string[]) => {
    const hosts = parseKnownHosts(lines.join('\n'));
    return (await decodeMessage('ssh', loginContent(blob, certificate), { ...context, hosts })).facts.host;
  };
  const trusts = (patterns: string) => `@cert-authority ${patterns} ${authority.line}`;
  const all = trusts('*');
  assert.equal(await hostOf(issued(web), `build.example ${server.line}`), 'build.example');
  assert.equal(await hostOf(issued(web), `web.example.com ${server.line}`, all), 'web.example.com');
  assert.equal(
    await hostOf(issued(web), trusts('*.example.org'), trusts('a,*.example.com')),
    'web.example.com',
  );

  const rsa = generateKeyPairSync('rsa', { modulusLength: 1024 });
  const modulus = Buffer.from(rsa.publicKey.export({ format: 'jwk' }).n!, 'base64url');
  const rsaBlob = strings('ssh-rsa', Buffer.of(1, 0, 1), Buffer.concat([Buffer.of(0), modulus]));
  const trustsRsa = `@cert-authority * ssh-rsa ${rsaBlob.toString('base64')}`;
  const byRsa = (name: string, hash: string) =>
    issued(
      { ...web, authority: string(rsaBlob) },
      { sign: (data) => strings(name, sign(hash, data, rsa.privateKey)) },
    );
  assert.equal(await hostOf(byRsa('rsa-sha2-256', 'sha256'), trustsRsa), 'web');

  const unknown: readonly (readonly [Uint8Array, ...string[]])[] = [
    [issued(web)],
    [issued(web), `web ${authority.line}`],
    [issued(web), trusts('*.example.org,web.example-com')],
    [issued(web), trusts('*.example.com,!web.*')],
    [issued(web), all, `@revoked * ${authority.line}`],
    [issued(web), all, `@revoked * ${server.line}`],
    [issued(web, stranger), all],
    [issued({ ...web, type: Buffer.of(0, 0, 0, 1) }), all],
    [issued({ ...web, criticalOptions: options('other') }), all],
    [issued({ ...web, principals: principals('*.example.com', stranger.fingerprint) }), all],
    [byRsa('ssh-rsa', 'sha1'), trustsRsa],
  ];
  for (const [at, each] of unknown.entries())
    assert.equal(await hostOf(...each), server.fingerprint, `case ${at}`);
});
