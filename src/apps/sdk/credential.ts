/** The bearer token of the SDK's calls: a client's secret, or an OIDC token. */
import { checkArgument } from '../../core/arguments.js';
import type { ApiAddress, HttpsAddress, NetworkAddress, TokenAddress } from './endpoint.js';

export interface Credential {
  bearer(): Promise<string>;
  /** Drops a token that the daemon has refused. Returns whether `bearer` may now give another one. */
  refused(bearer: string): boolean;
}

/** An address without any credentials counts too, so that its error names `secret`. */
export const hasSecret = (address: NetworkAddress): address is ApiAddress =>
  (address as Partial<TokenAddress>).token === undefined &&
  ('secret' in address || !('accessKeyId' in address || 'token' in address)) &&
  (address as Partial<HttpsAddress>).secretAccessKey === undefined;

/** Throws `USAGE` if the credentials are malformed. */
export function credentialOf(address: NetworkAddress): Credential {
  if (hasSecret(address)) return fixed(secretOf(address));
  if (!('token' in address)) return fixed(joinedSecretOf(address));
  const { token } = address;
  return typeof token === 'function' ? renewable(token) : fixed(checkedToken(token));
}

const fixed = (bearer: string): Credential => ({ bearer: async () => bearer, refused: () => false });

function renewable(getToken: Exclude<TokenAddress['token'], string>): Credential {
  let current: string | undefined;
  let coming: Promise<string> | undefined;
  const renew = async (): Promise<string> => {
    current = checkedToken(await getToken());
    return current;
  };
  return {
    async bearer() {
      if (current !== undefined) return current;
      coming ??= renew().finally(() => {
        coming = undefined;
      });
      return await coming;
    },
    refused(bearer) {
      if (bearer === current) current = undefined;
      return true;
    },
  };
}

function checkedToken(token: unknown): string {
  const text = typeof token === 'string' ? token.trim() : '';
  checkArgument(
    /^[\w-]+\.[\w-]+\.[\w-]*$/.test(text),
    'the token is missing, or is not a JWT',
    'give the OIDC token alone, as three parts that are joined by dots',
  );
  return text;
}

function secretOf({ secret }: ApiAddress): string {
  checkArgument(
    typeof secret === 'string' && /^\w+\.[!-~]+$/.test(secret.trim()),
    'secret is missing, or does not have the form ID.SECRET',
    'join the access key id and the secret access key of `ecdsa-mpc clients add` with a dot',
  );
  return secret.trim();
}

function joinedSecretOf({ accessKeyId, secretAccessKey }: HttpsAddress): string {
  for (const [name, value] of Object.entries({ accessKeyId, secretAccessKey }))
    checkArgument(
      typeof value === 'string' && /^[!-~]+$/.test(value.trim()),
      `${name} is missing, or has invalid characters`,
      'give the value as `ecdsa-mpc clients add` has shown it',
    );
  return `${accessKeyId.trim()}.${secretAccessKey.trim()}`;
}
