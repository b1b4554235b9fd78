/**
 * The names in a line of `known_hosts` (sshd(8)), and which of them belong to one server. A login is bound to a host key and not to
 * a name, so it is good at every server that has the key. Where the file leaves it open whether two lines are one server, they are two.
 */
import { createHmac } from 'node:crypto';
import { memoized } from '../../core/memoized.js';
import type { Context } from '../kind.js';

export type Hosts = NonNullable<Context['hosts']>;

/** The names of one server. */
export type Names = readonly string[];

/** `|1|SALT|HASH`, as `ssh-keygen -H` and `HashKnownHosts` write a name. */
export const isHashed = (name: string): boolean => name.startsWith('|');

export const isHostPattern = (name: string): boolean => /[*?]/.test(name);

/** Whether `hashed` hides `name`. OpenSSH hashes names in lower case. */
export function isHashOf(hashed: string, name: string): boolean {
  const [, salt, hash] = /^\|1\|([^|]+)\|([^|]+)$/.exec(hashed) ?? [];
  if (salt === undefined) return false;
  return createHmac('sha1', Buffer.from(salt, 'base64')).update(name.toLowerCase()).digest('base64') === hash;
}

/** Whether a name fits a list of patterns such as `*.example.com,!lab.example.com` (ssh_config(5), PATTERNS). */
export function fitsList(name: string, list: string): boolean {
  if (isHashed(list)) return isHashOf(list, name);
  const fitting = list.split(',').filter((pattern) => {
    const plain = pattern.replace(/^!/, '');
    if (!isHostPattern(plain)) return plain.toLowerCase() === name.toLowerCase();
    const escaped = plain.replace(/[^\w*?]/g, '\\$&');
    return new RegExp(`^${escaped.replaceAll('?', '.').replace(/\*+/g, '.*')}$`, 'i').test(name);
  });
  return fitting.length > 0 && !fitting.some((pattern) => pattern.startsWith('!'));
}

/** The host and the port of `[HOST]:PORT`. Any other name has no port. */
function partsOf(name: string): { readonly host: string; readonly port: string | undefined } {
  const [, host = name, port] = /^\[(.+)\]:(\d+)$/.exec(name) ?? [];
  return { host, port };
}

/** The names of a line are one server. A pattern stands for many, so it is no alias of the others. */
function serversIn(line: string): readonly Names[] {
  const excluded = line.split(',').filter((name) => name.startsWith('!'));
  const names = line.split(',').filter((name) => name !== '' && !name.startsWith('!'));
  const aliases = names.filter(
    (name) => !isHostPattern(name) && !excluded.some((other) => fitsList(name, other.slice(1))),
  );
  const patterns = names.filter(isHostPattern).map((pattern) => [pattern]);
  return aliases.length === 0 ? patterns : [aliases, ...patterns];
}

/** Only IPv6 has colons. */
const IP_ADDRESS = /^\d+(?:\.\d+){3}$|:/;

const withoutAddresses = (names: Names): Names =>
  names.filter((name) => !IP_ADDRESS.test(partsOf(name).host));

/** The names that tell a server from others. Addresses count only if it has no other name: they change, and networks reuse them. */
const identityOf = (names: Names): Names =>
  withoutAddresses(names).length > 0 ? withoutAddresses(names) : names;

/** The order in which a line comes after every line that it could repeat. */
const longestFirst = (a: Names, b: Names): number =>
  Number(a.some(isHashed)) - Number(b.some(isHashed)) ||
  withoutAddresses(b).length - withoutAddresses(a).length ||
  b.length - a.length;

/** The most hashes that are computed for the lines of one key. Beyond that, each hashed name is another server. */
const MAX_HASHES = 64 * 64;

/** Returns the function that gives equal texts for equal names: the lower case, also of what a hash hides. */
function spellingAmong(names: Names): (name: string) => string {
  const plain = [...new Set(names.filter((name) => !isHashed(name)).map((name) => name.toLowerCase()))];
  const hashed = names.filter(isHashed);
  const tried = hashed.length * plain.length <= MAX_HASHES ? plain : [];
  const hidden = new Map(hashed.map((name) => [name, tried.find((each) => isHashOf(name, each)) ?? name]));
  return (name) => hidden.get(name) ?? name.toLowerCase();
}

interface KnownServer {
  readonly at: number;
  /** Its names as they were first written, by their spelling. */
  readonly names: Map<string, string>;
}

/** The servers of the lines of one key, in their order. A line that only repeats names of a longer one is that server again. */
export function serversOf(lines: readonly string[]): readonly Names[] {
  const entries = lines.flatMap(serversIn).map((names, at) => ({ names, at }));
  const spell = spellingAmong(entries.flatMap(({ names }) => names));
  const servers = new Set<KnownServer>();
  const byName = new Map<string, Set<KnownServer>>();
  for (const entry of entries.toSorted((a, b) => longestFirst(a.names, b.names))) {
    const identity = identityOf(entry.names).map(spell);
    const fewest = identity
      .map((name) => byName.get(name) ?? new Set<KnownServer>())
      .reduce((a, b) => (b.size < a.size ? b : a));
    const same = [...fewest].find(({ names }) => identity.every((name) => names.has(name)));
    const server = same ?? { at: entry.at, names: new Map<string, string>() };
    servers.add(server);
    for (const written of entry.names) {
      const name = spell(written);
      if (!server.names.has(name)) server.names.set(name, written);
      byName.set(name, (byName.get(name) ?? new Set<KnownServer>()).add(server));
    }
  }
  return [...servers].sort((a, b) => a.at - b.at).map(({ names }) => [...names.values()]);
}

/** The same for a key of the file. Only such a key may be asked for, because each answer is kept. */
export const serversOfKey = memoized((hosts: Hosts, fingerprint: string): readonly Names[] =>
  serversOf(hosts.get(fingerprint)!.split(' ')),
);

/** The ports at which these lines have `host`. `undefined` stands for the default port. */
function portsOf(host: string, lines: string): readonly (string | undefined)[] {
  const entries = lines.split(/[ ,]/).map(partsOf);
  const ports = entries.filter((each) => each.port && fitsList(host, each.host)).map(({ port }) => port);
  return lines.split(' ').some((line) => fitsList(host, line)) ? [undefined, ...ports] : ports;
}

/** Whether the file has the key `fingerprint` at every port at which it has `host`. */
const isAtEveryPort = memoized((hosts: Hosts, fingerprint: string, host: string): boolean => {
  const own = new Set(portsOf(host, hosts.get(fingerprint) ?? ''));
  return [...hosts].every(
    ([place, lines]) => place.startsWith('@revoked') || portsOf(host, lines).every((port) => own.has(port)),
  );
});

/** Each host costs a pass over the whole file. A key with more of them has its names only with their ports. */
const MAX_HOSTS_WITH_PORTS = 64;

const hasFewPorts = memoized((hosts: Hosts, fingerprint: string): boolean => {
  const entries = (hosts.get(fingerprint) ?? '').split(/[ ,]/).map(partsOf);
  return new Set(entries.filter(({ port }) => port).map(({ host }) => host)).size <= MAX_HOSTS_WITH_PORTS;
});

/** The host of each `[HOST]:PORT` among `names`, unless it could mean a server with another key at another port. */
export const withoutPorts = (names: Names, fingerprint: string, hosts: Hosts): Names =>
  [...new Set(names.map((name) => partsOf(name).host))].filter(
    (host) =>
      !names.includes(host) && hasFewPorts(hosts, fingerprint) && isAtEveryPort(hosts, fingerprint, host),
  );
