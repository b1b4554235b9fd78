/**
 * Fetches the public keys of an OIDC issuer (OpenID Connect Discovery 1.0 §4), and keeps them for a while.
 * Anybody can send a token, so no token decides where the daemon connects to, or how often.
 */
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { z } from 'zod';
import { anyOf } from '../../../core/abort-signal.js';
import type { Clock } from '../../../core/clock.js';
import { CollectedBytes } from '../../../core/collected-bytes.js';
import { MpcError } from '../../../core/errors.js';
import { jsonOf } from '../../../core/json.js';
import { printable, quoted } from '../../../core/untrusted.js';
import { agentFor, type CurrentProxy } from '../../../signer/network/http-proxy.js';
import { checkedKeySet, type OidcIdentity } from '../../../signer/service/clients/oidc.js';

/** The least time between two attempts to fetch the keys. */
export const FETCH_PAUSE_MILLIS = 30_000;
/** After this time the keys are fetched again, so that the issuer can withdraw one. */
export const FRESH_MILLIS = 10 * 60_000;
/** How long the keys stay in use while the issuer does not answer. */
export const USABLE_MILLIS = 60 * 60_000;
const ATTEMPT_MILLIS = 5_000;
const MAX_ANSWER_BYTES = 256 * 1024;

const discoverySchema = z.looseObject({ issuer: z.string(), jwks_uri: z.url() });

export interface FetchContext {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly proxy: CurrentProxy;
}

export class IssuerKeys {
  readonly #identity: Pick<OidcIdentity, 'issuer' | 'ca'>;
  readonly #context: FetchContext;
  #known: { readonly jwks: string; readonly at: number } | undefined;
  /** `failure` resolves to the reason why the attempt has failed, if it has. */
  #attempt: { readonly failure: Promise<string | undefined>; readonly at: number } | undefined;

  constructor(identity: Pick<OidcIdentity, 'issuer' | 'ca'>, context: FetchContext) {
    this.#identity = identity;
    this.#context = context;
  }

  /**
   * Returns the key set as JSON. `wantsNew` asks for a new one, because the issuer may have added a key.
   * Throws `UNREACHABLE` if there is no usable one.
   */
  async jwks(wantsNew: boolean): Promise<string> {
    const { clock } = this.#context;
    const ageOf = (each: { readonly at: number } | undefined): number =>
      each === undefined ? Infinity : clock.millis() - each.at;
    if (!wantsNew && ageOf(this.#known) < FRESH_MILLIS) return this.#known!.jwks;
    if (ageOf(this.#attempt) >= FETCH_PAUSE_MILLIS)
      this.#attempt = { at: clock.millis(), failure: this.#fetch() };
    const failure = await this.#attempt!.failure;
    if (ageOf(this.#known) < USABLE_MILLIS) return this.#known!.jwks;
    throw new MpcError('UNREACHABLE', `the keys of ${this.#identity.issuer} cannot be fetched: ${failure}`, {
      hint: "try again in a minute; the operator can check the daemon's setting `proxy`, or give the keys with --jwks",
    });
  }

  async #fetch(): Promise<string | undefined> {
    const { issuer } = this.#identity;
    const { clock, signal } = this.#context;
    const timeout = new AbortController();
    using _timer = clock.after(ATTEMPT_MILLIS, () => timeout.abort());
    using ending = anyOf(signal, timeout.signal);
    try {
      const start = new URL(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`);
      const text = await this.#get(start, ending.signal);
      const { data } = discoverySchema.safeParse(jsonOf(text, 'its configuration', 'UNREACHABLE'));
      if (data === undefined) return 'its configuration lacks `issuer` or `jwks_uri`';
      if (data.issuer !== issuer) return `it calls itself ${quoted(data.issuer, 200)}`;
      const url = new URL(data.jwks_uri);
      if (url.origin !== start.origin) return 'it keeps them at another host';
      this.#known = { jwks: checkedKeySet(await this.#get(url, ending.signal)), at: clock.millis() };
      return undefined;
    } catch (cause) {
      if (timeout.signal.aborted) return 'no answer in time';
      const { code, message } = cause as NodeJS.ErrnoException;
      return printable(cause instanceof MpcError ? message : (code ?? message), 200);
    }
  }

  /** Follows no redirect. */
  async #get(url: URL, signal: AbortSignal): Promise<string> {
    const options = {
      signal,
      headers: { accept: 'application/json', 'user-agent': 'ecdsa-mpc' },
      agent: agentFor(url, this.#context.proxy(), signal),
      ca: this.#identity.ca ?? undefined,
      // Always verify the certificate, even if `NODE_TLS_REJECT_UNAUTHORIZED` is set to 0.
      rejectUnauthorized: true,
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(url, options, resolve).on('error', reject);
    });
    const body = new CollectedBytes();
    for await (const chunk of response) {
      if (body.length + chunk.length > MAX_ANSWER_BYTES) throw new Error('too long an answer');
      body.add(chunk);
    }
    if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
    return new TextDecoder().decode(body.take());
  }
}
