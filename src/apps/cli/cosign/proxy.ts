/** Chooses the proxy for the daemon's URL from the environment, by the rules in the manual of curl. */
import { unescape as percentDecoded } from 'node:querystring';
import { Secret } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { HttpProxy } from '../../../signer/network/http-proxy.js';
import { isListed, parseProxy } from '../../../signer/network/proxy-address.js';

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns the proxy for the HTTPS URL `url`, or undefined if the connection is direct. Throws `USAGE` if the
 * proxy cannot be used. The error does not quote the variable, which may contain a password.
 */
export function proxyFor(url: URL, environment: Environment): HttpProxy | undefined {
  // An empty variable counts as unset.
  const variable = ['https_proxy', 'HTTPS_PROXY', 'all_proxy', 'ALL_PROXY'].find((name) => environment[name]);
  const direct = environment.no_proxy || environment.NO_PROXY || '';
  if (variable === undefined || direct === '*' || isListed(url, direct.match(/[^\s,]+/g) ?? []))
    return undefined;
  const { address, credentials } = parseProxy(environment[variable]!) ?? {};
  if (address === undefined)
    throw new MpcError('USAGE', `${variable} is not the URL of an HTTP or HTTPS proxy`, {
      hint: `write http://[USER:PASSWORD@]HOST:PORT with a percent-encoded password, or add ${url.hostname} to NO_PROXY; SOCKS is not supported`,
    });
  const secret =
    credentials === undefined ? undefined : new TextEncoder().encode(percentDecoded(credentials));
  return new HttpProxy(address, [], secret && Secret.own(secret));
}
