/** Authenticates a client by an OIDC token, which it sends as its bearer token. */
import { JWKSNoMatchingKey, JWTClaimValidationFailed, JWTExpired } from 'jose/errors';
import { createLocalJWKSet } from 'jose/jwks/local';
import { decodeJwt } from 'jose/jwt/decode';
import { jwtVerify } from 'jose/jwt/verify';
import { MpcError } from '../../../core/errors.js';
import { jsonOf } from '../../../core/json.js';
import type { Client, Clients } from '../../../signer/service/clients/clients.js';
import { matchedClaims, type OidcIdentity } from '../../../signer/service/clients/oidc.js';
import { AuthenticationError } from './authenticate.js';
import { type FetchContext, IssuerKeys } from './issuer-keys.js';

export const MAX_TOKEN_LENGTH = 8_192;
/** With a shared secret, whoever can verify a token could also issue one. */
const ALGORITHMS = [
  ...['RS', 'PS', 'ES'].flatMap((family) => [256, 384, 512].map((bits) => `${family}${bits}`)),
  'EdDSA',
  'Ed25519',
];
/** How far the issuer's clock may be ahead. A token is never accepted after its `exp`. */
const EARLY_SECONDS = 60;

/** A JWT has three parts, and `ID.SECRET` has two. */
export const isOidcToken = (bearer: string): boolean => bearer.split('.', 3).length === 3;

const refused = (message: string, hint: string): AuthenticationError =>
  new AuthenticationError('UnrecognizedClientException', message, hint);

const expired = (): AuthenticationError =>
  refused('the token has expired', 'get a new one; give the SDK a function that does so');

export interface TokenClient {
  readonly client: Client;
  /** The claims by which the token has matched. */
  readonly claims: string;
}

export class OidcTokens {
  readonly #clients: Clients;
  readonly #context: FetchContext;
  /** Clients of one issuer share its keys, and so the limit on fetching them. */
  readonly #issuers = new Map<string, IssuerKeys>();

  constructor(clients: Clients, context: FetchContext) {
    this.#clients = clients;
    this.#context = context;
  }

  /** Throws {@link AuthenticationError}, or `UNREACHABLE` if the issuer's keys cannot be fetched. */
  async clientOf(token: string): Promise<TokenClient> {
    const payload = payloadOf(token);
    // The claims come before the signature, so that a stranger's token makes the daemon fetch nothing.
    const [match, ...others] = this.#clients.all.flatMap((client) => {
      const claims = client.identity && matchedClaims(client.identity, payload);
      return claims ? [{ client, claims }] : [];
    });
    if (match === undefined)
      throw refused(
        "no client of this party has the token's issuer, audience and claims",
        'the operator can compare them with `ecdsa-mpc clients list`',
      );
    await this.#verify(token, match.client.identity!).catch((cause) => {
      throw refusalFor(cause);
    });
    if (payload.exp! * 1000 <= this.#context.clock.now().getTime()) throw expired();
    if (others.length === 0) return match;
    throw refused(
      `the token matches several clients: ${[match, ...others].map(({ client }) => client.name).join(', ')}`,
      'the operator can give each its own --audience',
    );
  }

  async #verify(token: string, identity: OidcIdentity): Promise<void> {
    const verifyWith = async (wantsNewKeys: boolean): Promise<void> => {
      const jwks = identity.jwks ?? (await this.#keysOf(identity).jwks(wantsNewKeys));
      await jwtVerify(token, createLocalJWKSet(jsonOf(jwks, 'the key set', 'BUG') as never), {
        algorithms: ALGORITHMS,
        requiredClaims: ['exp'],
        clockTolerance: EARLY_SECONDS,
        currentDate: this.#context.clock.now(),
      });
    };
    await verifyWith(false).catch((cause) => {
      if (cause instanceof JWKSNoMatchingKey) return verifyWith(true);
      throw cause;
    });
  }

  #keysOf(identity: OidcIdentity): IssuerKeys {
    const name = `${identity.issuer} ${identity.ca}`;
    return this.#issuers.getOrInsertComputed(name, () => new IssuerKeys(identity, this.#context));
  }
}

function payloadOf(token: string): ReturnType<typeof decodeJwt> {
  const hint = 'send the OIDC token as its issuer has returned it';
  if (token.length > MAX_TOKEN_LENGTH)
    throw refused(`the token has more than ${MAX_TOKEN_LENGTH} characters`, hint);
  try {
    return decodeJwt(token);
  } catch {
    throw refused('the bearer token is neither ID.SECRET nor a JWT', hint);
  }
}

/** For an unusable key, such as a short one, jose throws errors of other classes than its own. */
function refusalFor(cause: unknown): unknown {
  if (cause instanceof MpcError) return cause;
  if (cause instanceof JWTExpired) return expired();
  if (cause instanceof JWTClaimValidationFailed)
    return refused(`the token's claim ${cause.claim} is missing or not valid now`, 'set the clocks');
  return refused(
    "the token is not signed by one of its issuer's public keys",
    'if the keys were given with --jwks, the operator can renew them with `ecdsa-mpc clients rotate`',
  );
}
