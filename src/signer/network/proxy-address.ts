/**
 * Parses the address of an HTTP proxy, and the list of hosts that are reached without it. Both follow the
 * manual of curl: see its option `--proxy`, and `NO_PROXY` in its section ENVIRONMENT.
 */
import { BlockList, isIP } from 'node:net';

export interface ProxyAddress {
  readonly isTls: boolean;
  /** A name or an IP address, without brackets. */
  readonly host: string;
  readonly port: number;
}

const withoutBrackets = (host: string): string => host.replace(/^\[(.*)\]$/, '$1');

/**
 * Parses `[http://|https://][USER:PASSWORD@]HOST[:PORT]`. Returns undefined for anything else. `credentials`
 * is still percent-encoded.
 */
export function parseProxy(text: string): { address: ProxyAddress; credentials?: string } | undefined {
  const [, scheme = 'http', rest] = /^(?:([a-z][a-z\d+.-]*):\/\/)?(\S+)$/i.exec(text.trim()) ?? [];
  // Parse with a scheme that has no default port, because the parser would drop an explicit port 80.
  const url = `proxy://${rest}`;
  if (rest === undefined || !/^https?$/i.test(scheme) || !URL.canParse(url)) return undefined;
  const { hostname, port, username, password, pathname, search, hash } = new URL(url);
  // An `@` further on belongs to a password with an unencoded `/`, `?` or `#`, whose start is not the host.
  if (hostname === '' || port === '0' || `${pathname}${search}${hash}`.includes('@')) return undefined;
  const isTls = scheme.toLowerCase() === 'https';
  const address = { isTls, host: withoutBrackets(hostname), port: Number(port || (isTls ? 443 : 1080)) };
  return username || password ? { address, credentials: `${username}:${password}` } : { address };
}

/** Parses an IP address with an optional prefix length. */
function networkOf(entry: string): BlockList | undefined {
  const [, address = '', bits] = /^([\da-f.:]+)(?:\/(\d+))?$/i.exec(entry) ?? [];
  const most = isIP(address) === 4 ? 32 : 128;
  if (isIP(address) === 0 || Number(bits ?? most) > most) return undefined;
  const network = new BlockList();
  network.addSubnet(address, Number(bits ?? most), most === 32 ? 'ipv4' : 'ipv6');
  return network;
}

/** Whether {@link isListed} can ever match this entry. */
export const isHostEntry = (entry: string): boolean =>
  /^\.?([\w-]+\.)*[\w-]+\.?$/.test(entry) || networkOf(entry) !== undefined;

/**
 * Whether the host of `url` is in a list of domains, IP addresses and networks. A domain includes its
 * subdomains. Names are not resolved, so a name never matches an address.
 */
export function isListed({ hostname }: URL, entries: readonly string[]): boolean {
  const host = withoutBrackets(hostname);
  if (isIP(host) !== 0)
    return entries.some((entry) => networkOf(entry)?.check(host, isIP(host) === 4 ? 'ipv4' : 'ipv6'));
  const dotted = (name: string): string => `.${name.toLowerCase().replace(/^\.|\.$/g, '')}`;
  return entries.some((entry) => dotted(host).endsWith(dotted(entry)));
}
