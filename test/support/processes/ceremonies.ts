/**
 * Runs whole ceremonies with one process for each party. The helpers start the parties, follow their
 * progress, and check their results.
 */
import assert from 'node:assert/strict';
import { createPublicKey, verify } from 'node:crypto';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import type { DoneEvent } from '#src/apps/cli/narrator.js';
import { fromHex } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { publicKeyPem } from '#src/mpc/crypto/curve/pem.js';
import type { ErrorEvent, StepName } from '#src/signer/party/events.js';
import { TcpProxy } from '../network/proxy.js';
import { type Chance, either } from '../torture.js';
import { type ClusterFolder, clusterJson, eventsIn, type PrintedEvent } from './cluster-folder.js';
import { beginOf, type CommandOptions, type Ended, type Running, startCommand } from './command.js';

export interface PartyProcess extends Running {
  readonly self: PartyName;
  /** Resolves when the party begins `step`. Rejects if the process exits first. */
  readonly begins: (step: StepName) => Promise<void>;
}

/**
 * Processes to kill after the last test. If a failed test left a party running, it would run until its
 * timeout.
 */
const started = new Set<PartyProcess>();
after(() => {
  for (const { child } of started) child.kill('SIGKILL');
});

/** Starts a party in `cwd`, with stored primes unless `options` say otherwise. */
export function startParty(
  cwd: string,
  self: PartyName,
  args: readonly string[] = [],
  options: CommandOptions = {},
): PartyProcess {
  const all = [`--self=${self}`, '--json', '--timeout=10m', ...args];
  const running = startCommand(all, { cwd, storedPrimes: true, ...options });
  const party: PartyProcess = { ...running, self, begins: (step) => running.prints(beginOf(step)) };
  started.add(party);
  return party;
}

const lastEvent = ({ stdout }: Ended): PrintedEvent | undefined => eventsIn(stdout).at(-1);

/** Asserts that a party has succeeded, and returns its last event. */
export function doneOf(ended: Ended): DoneEvent {
  assert.equal(ended.status, 0, ended.stderr);
  const done = lastEvent(ended);
  assert.equal(done?.event, 'done');
  return done as DoneEvent;
}

/** Asserts that a party has failed, and returns its error event. */
export function errorOf(ended: Ended): ErrorEvent {
  const error = lastEvent(ended);
  assert.equal(error?.event, 'error', ended.stdout);
  return error as ErrorEvent;
}

/**
 * Asserts that all parties have the same public key, and uses OpenSSL to verify a receiver's two signatures
 * with it.
 */
export function assertSigned(results: readonly DoneEvent[]): void {
  const receiver = results.find(({ signatures }) => signatures.length > 0);
  assert.ok(receiver);
  for (const { publicKey } of results) assert.equal(publicKey, receiver.publicKey);
  const bytes = fromHex(receiver.publicKey)!;
  const curve = curveByName('P-256');
  const X = curve.point(Uint8Array.of(2 + (bytes.at(-1)! & 1), ...bytes.subarray(1, 33)))!;
  const key = createPublicKey(publicKeyPem(curve, X));
  assert.deepEqual(
    receiver.signatures.map(({ epoch }) => epoch),
    [0, 1],
  );
  for (const { der } of receiver.signatures)
    assert.ok(verify('sha256', Buffer.from(receiver.message), key, fromHex(der)!));
}

/**
 * Returns the flag that selects a ceremony's multiplication. It is `ot`, except that a torture run picks
 * `paillier` or `ot` at random.
 */
export const eitherMultiplication = (chance: Chance): string =>
  `--multiplication=${chance.pick(either(['ot'], ['paillier', 'ot']))}`;

/** Returns the entries of a party's log whose message is `message`. */
export const logged = ({ stderr }: Ended, message: string): Record<string, unknown>[] =>
  stderr
    .split('\n')
    .filter((line) => line.startsWith('{'))
    .map((line) => JSON.parse(line))
    .filter(({ msg }) => msg === message);

/**
 * Returns the temporary files below `cwd`. Only a party that was killed during a write can leave one behind.
 */
export const temporaryFiles = (cwd: string): string[] =>
  readdirSync(cwd, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.tmp'));

/**
 * One proxy for each pair of parties. `config` returns the flag for a cluster file that makes a party connect
 * through the proxies.
 */
export interface Lines {
  readonly proxies: readonly TcpProxy[];
  /** Returns the proxies of one party's connections. */
  readonly of: (party: PartyName) => readonly TcpProxy[];
  readonly config: (party: PartyName) => string;
  readonly close: () => Promise<void>;
}

/**
 * Puts a proxy between each pair of parties. In each pair, the party that comes later in the list dials the
 * other through that proxy. The other party's own attempts reach a proxy that refuses them.
 */
export async function proxyLines(
  { cwd, ports }: ClusterFolder,
  parties: readonly PartyName[],
): Promise<Lines> {
  const lines: { readonly ends: readonly PartyName[]; readonly proxy: TcpProxy }[] = [];
  const barriers = await Promise.all(parties.map((_, index) => TcpProxy.start(ports[index]!)));
  for (const barrier of barriers) barrier.refusing = true;
  for (const [later, dialler] of parties.entries()) {
    const dialled = barriers.map(({ port }, index) => (index === later ? ports[index]! : port));
    for (const [earlier, target] of parties.slice(0, later).entries()) {
      const proxy = await TcpProxy.start(ports[earlier]!);
      lines.push({ ends: [dialler, target], proxy });
      dialled[earlier] = proxy.port;
    }
    writeFileSync(join(cwd, `${dialler}.json`), clusterJson(parties, dialled));
  }
  const proxies = lines.map(({ proxy }) => proxy);
  return {
    proxies,
    of: (party) => lines.filter(({ ends }) => ends.includes(party)).map(({ proxy }) => proxy),
    config: (party) => `--config=${party}.json`,
    close: async () => {
      await Promise.all([...proxies, ...barriers].map((proxy) => proxy.close()));
    },
  };
}
