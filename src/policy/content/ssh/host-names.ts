/**
 * Interprets the host names in `known_hosts` (sshd(8)), and determines which names belong to the same server.
 *
 * An SSH login is bound to a host key and not to a name. It is valid at every server that has that key, so an
 * approval rule must name all these servers. If `known_hosts` does not show whether two lines describe the
 * same server, they count as two servers.
 *
 * Below, a "line" is only the comma-separated list of names from one line of `known_hosts`. `KnownHosts` maps
 * the fingerprint of each host key to its lines, joined by spaces.
 */
import { createHmac } from 'node:crypto';
import { memoized } from '../../../core/memoized.js';
import type { DecoderContext } from '../message-type.js';

export type KnownHosts = NonNullable<DecoderContext['hosts']>;

export type ServerNames = readonly string[];

/** Whether a name is hashed, in the format `|1|SALT|HASH` that `ssh-keygen -H` and `HashKnownHosts` write. */
export const isHashed = (name: string): boolean => name.startsWith('|');

export const isHostPattern = (name: string): boolean => /[*?]/.test(name);

/** Whether `hashed` is the hash of `name`. OpenSSH converts names to lower case before it hashes them. */
export function isHashOf(hashed: string, name: string): boolean {
  const [, salt, hash] = /^\|1\|([^|]+)\|([^|]+)$/.exec(hashed) ?? [];
  if (salt === undefined) return false;
  return createHmac('sha1', Buffer.from(salt, 'base64')).update(name.toLowerCase()).digest('base64') === hash;
}

/**
 * Whether a name matches a list of patterns such as `*.example.com,!lab.example.com` (ssh_config(5),
 * PATTERNS).
 */
export function matchesPatternList(name: string, list: string): boolean {
  if (isHashed(list)) return isHashOf(list, name);
  const fitting = list.split(',').filter((pattern) => {
    const plain = pattern.replace(/^!/, '');
    if (!isHostPattern(plain)) return plain.toLowerCase() === name.toLowerCase();
    const escaped = plain.replace(/[^\w*?]/g, '\\$&');
    return new RegExp(`^${escaped.replaceAll('?', '.').replace(/\*+/g, '.*')}$`, 'i').test(name);
  });
  return fitting.length > 0 && !fitting.some((pattern) => pattern.startsWith('!'));
}

/** For each line, the fingerprints of the host keys that have it. */
const keysByLine = memoized((hosts: KnownHosts): ReadonlyMap<string, readonly string[]> => {
  const keys = new Map<string, string[]>();
  for (const [fingerprint, lines] of hosts)
    for (const line of fingerprint.startsWith('@') ? [] : lines.split(' '))
      if (keys.get(line)?.push(fingerprint) === undefined) keys.set(line, [fingerprint]);
  return keys;
});

/**
 * Returns the further lines that share any host key with one of `lines`. A clone has all keys of its
 * original, although the file may list it with only one type of key.
 */
export function clonesOf(hosts: KnownHosts, lines: readonly string[]): string[] {
  const keys = new Set(lines.flatMap((line) => keysByLine(hosts).get(line) ?? []));
  const clones = new Set([...keys].flatMap((fingerprint) => hosts.get(fingerprint)!.split(' ')));
  for (const line of lines) clones.delete(line);
  return [...clones];
}

/** Splits `[HOST]:PORT` into host and port. A name in any other format has no port. */
function partsOf(name: string): { readonly host: string; readonly port: string | undefined } {
  const [, host = name, port] = /^\[(.+)\]:(\d+)$/.exec(name) ?? [];
  return { host, port };
}

/**
 * Returns the servers on one line. All names without a wildcard are aliases of one server. Each wildcard
 * pattern counts as a separate server, because it can match many hosts.
 */
function serversIn(line: string): readonly ServerNames[] {
  const excluded = line.split(',').filter((name) => name.startsWith('!'));
  const names = line.split(',').filter((name) => name !== '' && !name.startsWith('!'));
  const aliases = names.filter(
    (name) => !isHostPattern(name) && !excluded.some((other) => matchesPatternList(name, other.slice(1))),
  );
  const patterns = names.filter(isHostPattern).map((pattern) => [pattern]);
  return aliases.length === 0 ? patterns : [aliases, ...patterns];
}

/** Matches an IPv4 or IPv6 address. Any host with a colon is an IPv6 address. */
const IP_ADDRESS = /^\d+(?:\.\d+){3}$|:/;

const withoutIpAddresses = (names: ServerNames): ServerNames =>
  names.filter((name) => !IP_ADDRESS.test(partsOf(name).host));

/**
 * Returns the names that identify a server. IP addresses are used only if the server has no other name,
 * because addresses change and different networks reuse them.
 */
const identityOf = (names: ServerNames): ServerNames =>
  withoutIpAddresses(names).length > 0 ? withoutIpAddresses(names) : names;

/**
 * The order in which {@link serversOf} processes lines. Lines with hashed names come last. Otherwise, lines
 * with more names come first: `a,b` comes before `a`, so that `a` can be merged into the server of `a,b`.
 */
const longestFirst = (a: ServerNames, b: ServerNames): number =>
  Number(a.some(isHashed)) - Number(b.some(isHashed)) ||
  withoutIpAddresses(b).length - withoutIpAddresses(a).length ||
  b.length - a.length;

/**
 * The maximum number of hashes to compute for one host key. Each pair of a hashed name and a plain name costs
 * one hash. With more pairs than this, none are compared, and each hashed name counts as a separate server.
 */
const MAX_HASHES = 64 * 64;

/**
 * Returns a function that normalises a name for comparison. A plain name is converted to lower case. A hashed
 * name is replaced with the plain name in `names` that has this hash, if there is one.
 */
function nameNormalizer(names: ServerNames): (name: string) => string {
  const plain = [...new Set(names.filter((name) => !isHashed(name)).map((name) => name.toLowerCase()))];
  const hashed = names.filter(isHashed);
  const tried = hashed.length * plain.length <= MAX_HASHES ? plain : [];
  const plainByHash = new Map(
    hashed.map((name) => [name, tried.find((each) => isHashOf(name, each)) ?? name]),
  );
  return (name) => plainByHash.get(name) ?? name.toLowerCase();
}

interface KnownServer {
  readonly at: number;
  /** The server's names as they were first written, keyed by their normalised form. */
  readonly names: Map<string, string>;
}

/**
 * Groups the lines of one host key into servers, in the order of the file. If a line only repeats names from
 * a longer line, both lines describe the same server.
 */
export function serversOf(lines: readonly string[]): readonly ServerNames[] {
  const entries = lines.flatMap(serversIn).map((names, at) => ({ names, at }));
  const normalize = nameNormalizer(entries.flatMap(({ names }) => names));
  const servers = new Set<KnownServer>();
  const byName = new Map<string, Set<KnownServer>>();
  for (const entry of entries.toSorted((a, b) => longestFirst(a.names, b.names))) {
    const identity = identityOf(entry.names).map(normalize);
    // Find a server that has all names in `identity`. It is enough to check the servers of one of these
    // names, so take the name with the fewest servers.
    const candidates = identity
      .map((name) => byName.get(name) ?? new Set<KnownServer>())
      .reduce((a, b) => (b.size < a.size ? b : a));
    const same = [...candidates].find(({ names }) => identity.every((name) => names.has(name)));
    const server = same ?? { at: entry.at, names: new Map<string, string>() };
    servers.add(server);
    for (const written of entry.names) {
      const name = normalize(written);
      if (!server.names.has(name)) server.names.set(name, written);
      byName.set(name, (byName.get(name) ?? new Set<KnownServer>()).add(server));
    }
  }
  return [...servers].sort((a, b) => a.at - b.at).map(({ names }) => [...names.values()]);
}

/**
 * Like {@link serversOf}, for the lines of the host key `fingerprint`, which must be in `hosts`. The result
 * is cached.
 */
export const serversOfKey = memoized((hosts: KnownHosts, fingerprint: string): readonly ServerNames[] =>
  serversOf(hosts.get(fingerprint)!.split(' ')),
);

/** Returns the ports at which these lines list `host`. The default port is returned as undefined. */
function portsOf(host: string, lines: string): readonly (string | undefined)[] {
  const entries = lines.split(/[ ,]/).map(partsOf);
  const ports = entries
    .filter((each) => each.port && matchesPatternList(host, each.host))
    .map(({ port }) => port);
  return lines.split(' ').some((line) => matchesPatternList(host, line)) ? [undefined, ...ports] : ports;
}

/**
 * Whether `host` has the key `fingerprint` at every port for which `known_hosts` lists `host`. `certified` is
 * `host` if the key's certificate names that host, and otherwise empty. It counts as one more line of the
 * key.
 */
const isAtEveryPort = memoized(
  (hosts: KnownHosts, fingerprint: string, host: string, certified: string): boolean => {
    const own = new Set(portsOf(host, `${hosts.get(fingerprint) ?? ''} ${certified}`));
    return [...hosts].every(
      ([entryKey, lines]) =>
        entryKey.startsWith('@revoked') || portsOf(host, lines).every((port) => own.has(port)),
    );
  },
);

/**
 * If one host key has more hosts in the form `[HOST]:PORT` than this, approval rules must include the port.
 * The limit exists because {@link withoutPorts} scans all of `known_hosts` for each such host.
 */
const MAX_HOSTS_WITH_PORTS = 64;

const hasFewPorts = memoized((hosts: KnownHosts, fingerprint: string): boolean => {
  const entries = (hosts.get(fingerprint) ?? '').split(/[ ,]/).map(partsOf);
  return new Set(entries.filter(({ port }) => port).map(({ host }) => host)).size <= MAX_HOSTS_WITH_PORTS;
});

/**
 * Returns the `HOST` of each `[HOST]:PORT` in `names`, so that approval rules can omit the port. A host is
 * left out if it has a different key at another port, because `HOST` alone could then mean either server.
 */
export const withoutPorts = (
  names: ServerNames,
  fingerprint: string,
  hosts: KnownHosts,
  certified: ServerNames,
): ServerNames =>
  [...new Set(names.map((name) => partsOf(name).host))].filter(
    (host) =>
      !names.includes(host) &&
      hasFewPorts(hosts, fingerprint) &&
      isAtEveryPort(hosts, fingerprint, host, certified.includes(host) ? host : ''),
  );
