/**
 * The OIDC identity of a client: the tokens that authenticate it in place of a secret. This file decides on a
 * token's claims. The endpoint verifies its signature and its times.
 */
import { z } from 'zod';
import { MpcError } from '../../../core/errors.js';
import { jsonOf } from '../../../core/json.js';
import { quoted } from '../../../core/untrusted.js';
import type { NewIdentity } from '../../api/client-schemas.js';
import { MAX_CLIENT_CLAIMS_LENGTH } from '../../party/request-fields.js';
import { certificatesIn } from './webhook.js';

export const identitySchema = z.strictObject({
  issuer: z.string(),
  audience: z.string(),
  /** A token must have each of these claims, with a value that fits one of its patterns. */
  claims: z.array(z.strictObject({ name: z.string(), patterns: z.array(z.string()) })),
  /** The issuer's public keys, as a JSON Web Key Set. If null, the daemon fetches them from the issuer. */
  jwks: z.string().nullable(),
  /** The CA certificates, in PEM, that replace the default ones for the connection to the issuer. */
  ca: z.string().nullable(),
});
export type OidcIdentity = z.output<typeof identitySchema>;

/**
 * The claims that name one account at an issuer that serves everybody. A branch has the same name in all
 * repositories, and the name of a repository can be registered again by somebody else.
 */
const IDENTIFYING_CLAIMS: readonly string[] = [
  'sub',
  // GitHub Actions
  'repository_id',
  'repository_owner_id',
  // GitLab
  'project_id',
  'namespace_id',
];

const usage = (message: string, hint: string): MpcError => new MpcError('USAGE', message, { hint });

/** Throws `USAGE` if the identity would admit strangers, or its keys could not be trusted. */
export function newIdentity({ issuer, audience, claims: texts, jwks, ca }: NewIdentity): OidcIdentity {
  const patterns = new Map<string, string[]>();
  for (const text of texts) {
    const name = text.slice(0, text.indexOf('='));
    patterns.set(name, [...(patterns.get(name) ?? []), text.slice(name.length + 1)]);
  }
  if (!IDENTIFYING_CLAIMS.some((name) => patterns.get(name)?.every((pattern) => !pattern.includes('*'))))
    throw usage(
      "these claims would also admit other people's tokens",
      `add --claim NAME=VALUE without a * for one of ${IDENTIFYING_CLAIMS.join(', ')}; see docs/develop/pipelines.md`,
    );
  if (jwks === undefined) checkFetchable(issuer);
  else if (ca !== undefined)
    throw usage('an issuer whose keys are given needs no CA', 'leave out --issuer-ca, or --jwks');
  return {
    issuer,
    audience,
    claims: Array.from(patterns, ([name, each]) => ({ name, patterns: each })),
    jwks: jwks === undefined ? null : checkedKeySet(jwks),
    ca: ca === undefined ? null : certificatesIn(ca, 'issuer'),
  };
}

function checkFetchable(issuer: string): void {
  const url = URL.canParse(issuer) ? new URL(issuer) : undefined;
  if (url?.protocol !== 'https:' || url.username + url.password + url.search + url.hash !== '')
    throw usage(
      'the issuer is not a plain https URL, so its keys cannot be fetched',
      'write it as in the claim iss of its tokens, such as https://gitlab.com; or give its keys with --jwks FILE',
    );
}

const keySetSchema = z.looseObject({ keys: z.array(z.looseObject({ kty: z.string() })).min(1) });

/** Returns the key set without white space. Throws `USAGE` unless it has public keys, and only those. */
export function checkedKeySet(text: string): string {
  const hint = "save the file that `jwks_uri` names in the issuer's /.well-known/openid-configuration";
  const { data } = keySetSchema.safeParse(jsonOf(text, 'the key set', 'USAGE'));
  if (data === undefined) throw usage('the key set is not of the form {"keys": [{"kty": …}]}', hint);
  if (data.keys.some((key) => 'd' in key || 'k' in key || 'priv' in key))
    throw usage('the key set has a private or shared key', hint);
  return JSON.stringify(data);
}

/** Whether `value` fits `pattern`, in which `*` stands for any text. A regular expression could backtrack. */
function fits(pattern: string, value: string): boolean {
  const [first = '', ...rest] = pattern.split('*');
  const last = rest.pop();
  if (last === undefined) return value === first;
  if (!value.startsWith(first)) return false;
  let at = first.length;
  for (const part of rest) {
    const found = value.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return value.length - last.length >= at && value.endsWith(last);
}

/** Issuers differ in whether an id is a number or a text. */
const textOf = (value: unknown): string | undefined =>
  typeof value === 'string' || typeof value === 'boolean' || Number.isSafeInteger(value)
    ? String(value)
    : undefined;

/**
 * Returns the claims that the identity names, as approvers see them: `repository_id=123 ref=refs/tags/v1`.
 * Returns undefined if the token is not for this identity.
 */
export function matchedClaims(
  { issuer, audience, claims }: OidcIdentity,
  token: Readonly<Record<string, unknown>>,
): string | undefined {
  if (token.iss !== issuer || ![token.aud].flat().includes(audience)) return undefined;
  const shown: string[] = [];
  for (const { name, patterns } of claims) {
    const value = textOf(token[name]);
    if (value === undefined || !patterns.some((pattern) => fits(pattern, value))) return undefined;
    // Whoever names a branch chooses its claim, and must not make that look like two claims.
    shown.push(`${name}=${/^[\w./:@+-]{1,200}$/.test(value) ? value : quoted(value, 200)}`);
  }
  return shown.join(' ').slice(0, MAX_CLIENT_CLAIMS_LENGTH);
}

export const describeIdentity = ({ issuer, audience, claims }: OidcIdentity) => ({
  issuer,
  audience,
  claims: claims.flatMap(({ name, patterns }) => patterns.map((pattern) => `${name}=${pattern}`)),
});
