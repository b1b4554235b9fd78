/**
 * Checks whether a party can listen on the address that its peers dial. If it cannot, it needs the setting
 * `listen`.
 */
import dns from 'node:dns';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { invariant, type PartyName } from '../../core/errors.js';
import { formatAddress, hostProblem, type ListenAddress, listenAdvice } from './listener.js';

/** The part of the cluster file that has the addresses. */
export interface ClusterAddresses {
  readonly parties: readonly (ListenAddress & { readonly name: PartyName })[];
}

/**
 * Returns a sentence with the cause if the peers could not reach `self` while it listens on its address in
 * the cluster file. The port is not tried, so a running daemon makes no difference. Nothing is dialled.
 */
export async function ownAddressProblem(
  { parties }: ClusterAddresses,
  self: PartyName,
): Promise<string | undefined> {
  const own = parties.find(({ name }) => name === self);
  invariant(own !== undefined, 'this party is not in the list of parties');
  const subject = `the address of ${self}, ${formatAddress(own)},`;
  let bound: string;
  try {
    bound = await boundAddress(own.host);
  } catch (error) {
    return `${subject} ${hostProblem(error as NodeJS.ErrnoException)}`;
  }
  // Debian's /etc/hosts gives the machine's own name the address 127.0.1.1. Listening there succeeds, but
  // only parties on the same machine can connect.
  if (!isLoopback(bound)) return undefined;
  const peers = parties.filter((party) => party !== own);
  const areHere = await Promise.all(peers.map(({ host }) => resolvesToLoopback(host)));
  const remote = peers.filter((_, index) => !areHere[index]).map(({ name }) => name);
  if (remote.length === 0) return undefined;
  const cause =
    bound === own.host ? 'is a loopback address' : `resolves to the loopback address ${bound} here`;
  return `${subject} ${cause}, which ${remote.join(', ')} cannot reach`;
}

/** Like {@link ownAddressProblem}, but the sentence ends with the remedy. */
export async function ownAddressWarning(
  cluster: ClusterAddresses,
  self: PartyName,
): Promise<string | undefined> {
  const problem = await ownAddressProblem(cluster, self);
  return problem && `${problem}: ${listenAdvice(cluster.parties.find(({ name }) => name === self)!)}`;
}

/** Listens on a free port of `host` for a moment, and returns the IP address that the system has chosen. */
async function boundAddress(host: string): Promise<string> {
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen({ host, port: 0, exclusive: true }), 'listening');
    return (server.address() as AddressInfo).address;
  } finally {
    server.close();
  }
}

const isLoopback = (ip: string): boolean => /^(::ffff:)?127\./.test(ip) || ip === '::1';

const resolvesToLoopback = (host: string): Promise<boolean> =>
  new Promise((resolve) => dns.lookup(host, (error, ip) => resolve(!error && isLoopback(ip))));
