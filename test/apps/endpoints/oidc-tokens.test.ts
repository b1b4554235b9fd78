// Tests which OIDC tokens authenticate a client, and when the daemon fetches an issuer's keys.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { SignJWT, UnsecuredJWT } from 'jose';
import { decodeJwt } from 'jose/jwt/decode';
import { AuthenticationError } from '#src/apps/endpoints/http/authenticate.js';
import { FETCH_PAUSE_MILLIS, FRESH_MILLIS, USABLE_MILLIS } from '#src/apps/endpoints/http/issuer-keys.js';
import { MAX_TOKEN_LENGTH, OidcTokens } from '#src/apps/endpoints/http/oidc-tokens.js';
import type { NewIdentity } from '#src/signer/api/client-schemas.js';
import { HttpProxy } from '#src/signer/network/http-proxy.js';
import { parseProxy } from '#src/signer/network/proxy-address.js';
import type { Clients } from '#src/signer/service/clients/clients.js';
import { matchedClaims, newIdentity } from '#src/signer/service/clients/oidc.js';
import { TestClock } from '../../support/daemons/clock.js';
import { MockProxy } from '../../support/network/http-proxy.js';
import { AUDIENCE, CLAIMS, MockIssuer } from '../../support/network/oidc-issuer.js';
import { until } from '../../support/until.js';

async function startIssuer(alg?: string): Promise<MockIssuer> {
  const issuer = await MockIssuer.start(alg);
  after(() => issuer[Symbol.dispose]());
  return issuer;
}

const identityAt = ({ url, ca }: MockIssuer, more: Partial<NewIdentity> = {}): NewIdentity => ({
  issuer: url,
  audience: AUDIENCE,
  claims: CLAIMS,
  ca,
  ...more,
});

function daemonWith(identities: Readonly<Record<string, NewIdentity>>, proxy?: HttpProxy) {
  const clock = new TestClock();
  const all = Object.entries(identities).map(([name, each]) => ({ name, identity: newIdentity(each) }));
  const context = { clock, signal: new AbortController().signal, proxy: () => proxy };
  const tokens = new OidcTokens({ all } as unknown as Clients, context);
  const nameOf = async (token: string | Promise<string>): Promise<string> =>
    (await tokens.clientOf(await token)).client.name;
  return { clock, nameOf };
}

const refusal = (message: RegExp) => (error: Error) =>
  error instanceof AuthenticationError && message.test(error.message);

test('a token needs the issuer, the audience, each claim, an end, and the signature', async () => {
  const [issuer, stranger] = [await startIssuer('RS256'), await startIssuer()];
  const { clock, nameOf } = daemonWith({ ci: identityAt(issuer) });
  const now = Math.floor(clock.now().getTime() / 1000);
  const foreign = [
    { iss: `${issuer.url}/` },
    { aud: 'sigstore' },
    { aud: undefined },
    { repository_id: '1234' },
    { repository_id: ['123'] },
    { repository_id: undefined },
    { ref: 'refs/heads/refs/tags/v1' },
  ];
  for (const changes of foreign) await assert.rejects(nameOf(issuer.token(changes)), refusal(/no client/));
  await assert.rejects(nameOf(issuer.token({ more: 'x'.repeat(MAX_TOKEN_LENGTH) })), refusal(/more than/));
  await assert.rejects(nameOf('a.b.c'), refusal(/nor a JWT/));
  assert.deepEqual(issuer.requests, []);

  for (const changes of [{}, { aud: ['sigstore', AUDIENCE] }, { repository_id: 123 }, { nbf: now + 30 }])
    assert.equal(await nameOf(issuer.token(changes)), 'ci');
  for (const exp of [now, now - 3_600])
    await assert.rejects(nameOf(issuer.token({ exp })), refusal(/expired/));
  await assert.rejects(nameOf(issuer.token({ exp: undefined })), refusal(/claim exp/));
  await assert.rejects(nameOf(issuer.token({ nbf: now + 600 })), refusal(/claim nbf/));

  const [header, , signature] = (await issuer.token({ ref: 'refs/heads/main' })).split('.');
  const good = await issuer.token();
  const forged = [
    `${header}.${good.split('.')[1]}.${signature}`,
    stranger.token({ iss: issuer.url }),
    new UnsecuredJWT(decodeJwt(good)).encode(),
    new SignJWT(decodeJwt(good)).setProtectedHeader({ alg: 'HS256' }).sign(Buffer.from(issuer.jwks)),
  ];
  for (const token of forged) await assert.rejects(nameOf(token), refusal(/not signed/));
  assert.deepEqual(issuer.requests, ['/.well-known/openid-configuration', '/keys']);
});

test('a token that matches two clients is neither, and only its owner learns their names', async () => {
  const [issuer, stranger] = [await startIssuer(), await startIssuer()];
  const { nameOf } = daemonWith({
    tags: identityAt(issuer),
    all: identityAt(issuer, { claims: ['repository_id=123'] }),
  });
  assert.equal(await nameOf(issuer.token({ ref: 'refs/heads/main' })), 'all');
  await assert.rejects(nameOf(issuer.token()), refusal(/several clients: tags, all/));
  await assert.rejects(nameOf(stranger.token({ iss: issuer.url })), refusal(/not signed/));
});

test('keys are fetched at a limited rate, follow the issuer, and outlast a short outage', async () => {
  const issuer = await startIssuer();
  const { clock, nameOf } = daemonWith({ ci: identityAt(issuer) });
  const fetches = (): number => issuer.requests.filter((path) => path !== '/keys').length;
  const first = await issuer.token();
  await Promise.all([nameOf(first), nameOf(first)]);
  await issuer.addKey();
  const second = await issuer.token({ exp: 2 ** 32 });
  await assert.rejects(nameOf(second), refusal(/not signed/));
  assert.equal(fetches(), 1);
  clock.pass(FETCH_PAUSE_MILLIS);
  assert.equal(await nameOf(second), 'ci');

  issuer.keys.shift();
  assert.equal(await nameOf(first), 'ci');
  clock.pass(FRESH_MILLIS);
  await assert.rejects(nameOf(first), refusal(/not signed/));
  assert.equal(fetches(), 3);

  issuer.status = 500;
  clock.pass(FRESH_MILLIS);
  assert.deepEqual([await nameOf(second), await nameOf(second), fetches()], ['ci', 'ci', 4]);
  clock.pass(USABLE_MILLIS);
  await assert.rejects(nameOf(second), { code: 'UNREACHABLE', message: /status 500/ });
  issuer.status = 200;
  clock.pass(FETCH_PAUSE_MILLIS);
  assert.equal(await nameOf(second), 'ci');
});

test('an issuer that hangs stops no client of another one, and given keys need no issuer', async () => {
  const [silent, other, offline] = [await startIssuer(), await startIssuer(), await startIssuer()];
  const { clock, nameOf } = daemonWith({
    waits: identityAt(silent),
    works: identityAt(other),
    given: identityAt(offline, { ca: undefined, jwks: offline.jwks }),
  });
  silent.status = 'silent';
  const waiting = assert.rejects(nameOf(silent.token()), { code: 'UNREACHABLE', message: /in time/ });
  await until(() => silent.requests.length > 0, 'the request');
  assert.deepEqual([await nameOf(other.token()), await nameOf(offline.token())], ['works', 'given']);
  clock.pass(5_000);
  await waiting;
  assert.deepEqual(offline.requests, []);
});

test('keys come only from the issuer itself, over TLS that is verified, and through the proxy', async () => {
  const [issuer, other] = [await startIssuer(), await startIssuer()];
  const fails = (message: RegExp, more?: Partial<NewIdentity>): Promise<void> =>
    assert.rejects(daemonWith({ ci: identityAt(issuer, more) }).nameOf(issuer.token()), {
      code: 'UNREACHABLE',
      message,
    });
  await fails(/VERIFY|CERT/, { ca: undefined });
  for (const [discovery, message] of [
    [{ jwks_uri: `${other.url}/keys` }, /another host/],
    [{ issuer: other.url }, /calls itself/],
    [{ jwks_uri: 7 }, /lacks/],
    [{ more: 'x'.repeat(300_000) }, /too long/],
  ] as const) {
    issuer.discovery = discovery;
    await fails(message);
  }
  issuer.discovery = {};
  issuer.status = 302;
  await fails(/status 302/);
  assert.deepEqual([other.requests, issuer.requests.includes('/moved')], [[], false]);

  issuer.status = 200;
  using mock = await MockProxy.start();
  using proxy = new HttpProxy(parseProxy(`http://${mock.address}`)!.address, [], undefined);
  assert.equal(await daemonWith({ ci: identityAt(issuer) }, proxy).nameOf(issuer.token()), 'ci');
  assert.equal(mock.tunnels.length, 2);
});

const GITLAB = { issuer: 'https://gitlab.example', audience: AUDIENCE, claims: ['project_id=7'] };

test('an identity that would admit strangers, or has unsafe keys, is refused', () => {
  const cases: readonly (readonly [Partial<NewIdentity>, RegExp])[] = [
    [{ claims: [] }, /other people/],
    [{ claims: ['ref=refs/heads/main', 'repository=acme/shop'] }, /other people/],
    [{ claims: ['sub=repo:acme/*'] }, /other people/],
    [{ claims: ['project_id=7', 'project_id=*'] }, /other people/],
    [{ issuer: 'http://127.0.0.1' }, /plain https/],
    [{ issuer: 'https://a:b@gitlab.example' }, /plain https/],
    [{ jwks: '{"keys":[]}' }, /not of the form/],
    [{ jwks: '{"keys":[{"kty":"oct","k":"AA"}]}' }, /private or shared/],
    [{ jwks: '{"keys":[{"kty":"EC","d":"AA"}]}' }, /private or shared/],
    [{ ca: 'none' }, /authority of the issuer/],
  ];
  for (const [more, message] of cases)
    assert.throws(() => newIdentity({ ...GITLAB, ...more }), { code: 'USAGE', message });
});

test('a * stands for any text, one of several patterns suffices, and a value cannot pose as a claim', () => {
  const claims = [...GITLAB.claims, 'ref=v*.*-rc*1', 'ref=ab*ba', 'ref=main'];
  const identity = newIdentity({ ...GITLAB, claims });
  const shown = (ref: string): string | undefined =>
    matchedClaims(identity, { iss: GITLAB.issuer, aud: AUDIENCE, project_id: '7', ref });
  for (const ref of ['main', 'v1.4-rc1', 'v.-rc21', 'abba'])
    assert.equal(shown(ref), `project_id=7 ref=${ref}`);
  for (const ref of ['mains', 'v14-rc1', 'v1.4-rc12', 'xv1.4-rc1', 'aba'])
    assert.equal(shown(ref), undefined);
  assert.match(shown('ab" user=ann\n\u202eba')!, /^project_id=7 ref="[ -~]+ba"$/);
  assert.doesNotMatch(shown('ab" user=ann ba')!, /[^\\]" user/);
});
