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

const hasName = (server: Names, name: string): boolean =>
  server.some((own) => own.toLowerCase() === name.toLowerCase() || isHashOf(name, own));

/** The servers of the lines of one key, in their order. A line that only repeats names of a longer one is that server again. */
export function serversOf(lines: readonly string[]): readonly Names[] {
  const entries = lines.flatMap(serversIn).map((names, at) => ({ names, at }));
  const servers: { names: Names; readonly at: number }[] = [];
  for (const entry of entries.toSorted((a, b) => longestFirst(a.names, b.names))) {
    const identity = identityOf(entry.names);
    const same = servers.find(({ names }) => identity.every((name) => hasName(names, name)));
    if (same === undefined) servers.push(entry);
    else same.names = [...same.names, ...entry.names.filter((name) => !hasName(same.names, name))];
  }
  return servers.sort((a, b) => a.at - b.at).map(({ names }) => names);
}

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

/** The host of each `[HOST]:PORT` among `names`, unless it could mean a server with another key at another port. */
export const withoutPorts = (names: Names, fingerprint: string, hosts: Hosts): Names =>
  [...new Set(names.map((name) => partsOf(name).host))].filter(
    (host) => !names.includes(host) && isAtEveryPort(hosts, fingerprint, host),
  );
