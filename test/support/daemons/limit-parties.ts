/**
 * Runs the real limits of several parties without daemons, keys or a disk. Nothing happens by itself: the
 * test delivers each message, and advances each clock.
 */
import { createHash } from 'node:crypto';
import { decimal, MAX_DECIMALS } from '#src/policy/content/amount.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import type { RequestSpendCount } from '#src/signer/approvals/spending/spend-plan.js';
import { BusyError } from '#src/signer/daemon/busy-error.js';
import {
  ClusterLimits,
  type LimitsContext,
  type Reservation,
} from '#src/signer/daemon/limits/cluster-limits.js';
import { SILENT_MILLIS } from '#src/signer/daemon/limits/limit-exchange.js';
import type { HeldReports, LimitsMessage, SignedReport } from '#src/signer/daemon/limits/limit-messages.js';
import { folderInMemory } from '#src/signer/storage/files/folder.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { policyWith } from '../approvals/people.js';
import { TestClock } from './clock.js';
import { testIdentity } from './identity.js';

const RULE = { name: 'pay', operation: 'sign', chain: 1, asset: 'ETH', perDay: '10', approvals: 0 };
export const POLICY = parseApprovalPolicy(policyWith(RULE), 'it');
export const TOTAL = { rule: 'pay', sum: 'amount', period: 'day' } as const;

export type Posted =
  | { readonly subject: 'limits'; readonly body: LimitsMessage }
  | { readonly subject: 'reports-held'; readonly body: HeldReports }
  | { readonly subject: 'report'; readonly body: SignedReport };

/** A signing session for one payment under the limit of 10 per day. */
export interface Payment {
  readonly id: string;
  readonly signers: readonly string[];
  readonly amount: number;
  readonly consumes?: readonly string[];
  /** Identifies the signed message. The default is the id. */
  readonly digest?: string;
}

const countsOf = ({ id, amount, consumes, digest = id }: Payment): RequestSpendCount[] => [
  { id, digest, rule: 'pay', amount: String(amount), consumes },
];

/** Starts at a fixed time, so that the same inputs always give the same messages. */
class FixedClock extends TestClock {
  readonly #delays = new Set<() => void>();

  override after(millis: number, act: () => void): Disposable {
    if (millis >= SILENT_MILLIS) return super.after(millis, act);
    this.#delays.add(act);
    return { [Symbol.dispose]: () => this.#delays.delete(act) };
  }

  /** Ends the short delays with which messages are batched, without advancing the time. */
  flush(): void {
    for (const act of [...this.#delays]) if (this.#delays.delete(act)) act();
  }

  override now(): Date {
    return new Date(1.8e12 + this.millis());
  }
}

/** Makes a wait at the gate end at once, so that the gate can be polled. */
const ABORTED = AbortSignal.abort();

export class LimitParty {
  readonly self: string;
  readonly peers: readonly string[];
  readonly folder = folderInMemory();
  readonly certificates = new Map<string, string>();
  readonly down = new Set<string>();
  /** The messages that this party has posted, and that nobody has taken yet. */
  readonly outbox: (Posted & { readonly to: string })[] = [];
  readonly clock = new FixedClock();
  store: Keystore;
  limits: ClusterLimits;
  readonly #reservations = new Map<string, Reservation>();
  #draws = 0;

  constructor(self: string, parties: readonly string[], store = Keystore.inMemory(self)) {
    this.self = self;
    this.peers = parties.filter((party) => party !== self);
    this.store = store;
    this.limits = this.#start();
  }

  get used(): number {
    return Number(decimal(this.limits.totals.used(POLICY, TOTAL, this.clock.now().getTime()), MAX_DECIMALS));
  }

  /** Loses everything that is not in the state folder. */
  restart(): void {
    this.outbox.length = 0;
    this.#reservations.clear();
    this.limits = this.#start();
  }

  receive(from: string, { subject, body }: Posted): void {
    if (subject === 'limits') this.limits.exchange.received(from, body);
    else if (subject === 'report') this.limits.relayed(from, body);
    else this.limits.keeper.serve(from, body);
  }

  /** Reserves the amount. Returns false if this party refuses at once. */
  open(payment: Payment): boolean {
    const { id, signers } = payment;
    try {
      const session = { id, signers, initiator: signers[0]! };
      this.#reservations.set(id, this.limits.reserve(POLICY, countsOf(payment), session));
      return true;
    } catch (error) {
      if (error instanceof BusyError || /would exceed a limit/.test(String(error))) return false;
      throw error;
    }
  }

  gate({ id, signers }: Payment): 'passes' | 'waits' | 'refuses' {
    try {
      return this.limits.exchange.allowed(id, signers, ABORTED)?.catch(() => {}) ? 'waits' : 'passes';
    } catch (error) {
      if (error instanceof BusyError) return 'refuses';
      throw error;
    }
  }

  /** Counts the amount, and ends the session. With `isNamed`, the totals go on naming the payment. */
  count(payment: Payment, isNamed = false): void {
    const counted = this.#reservations.get(payment.id)!.prepare(countsOf(payment))();
    counted.recorded();
    counted.ended(() => isNamed);
    this.close(payment);
  }

  close({ id }: Payment): void {
    this.#reservations.get(id)?.[Symbol.dispose]();
    this.#reservations.delete(id);
  }

  #start(): ClusterLimits {
    const { self, peers, store, clock } = this;
    const context = {
      ...{ self, store, clock },
      cluster: { parties: [self, ...peers].map((name) => ({ name })) },
      audit: { head: { n: 0 }, unfinished: () => new Map() },
      journal: { table: tableInMemory },
      identity: testIdentity(self, this.certificates),
      random: (length: number) =>
        createHash('sha256')
          .update(`${self} ${this.#draws++}`)
          .digest()
          .subarray(0, length),
      isUp: (peer: string) => !this.down.has(peer),
      post: (to: string, subject: 'limits', body: LimitsMessage) => {
        if (this.limits === limits) this.outbox.push({ to, subject, body });
      },
      policyInForce: () => POLICY,
      lineageOf: (address: string) => [address],
      warn: () => {},
    };
    const limits = new ClusterLimits(context as unknown as LimitsContext, this.folder);
    return limits;
  }
}

function tableInMemory() {
  const values = new Map<string, unknown>();
  return {
    get: (key: string) => values.get(key),
    put: (key: string, value: unknown) => void values.set(key, structuredClone(value)),
    has: (key: string) => values.has(key),
    delete: (key: string) => void values.delete(key),
    keys: () => [...values.keys()],
  };
}

/** Parties that are all connected, and whose messages are delivered on request. */
export class LimitParties {
  readonly all: readonly LimitParty[];
  /** Returns the message to deliver instead, or undefined to drop it. */
  intercept: (from: string, to: string, posted: Posted) => Posted | undefined = (_, __, posted) => posted;

  constructor(names: readonly string[] = [...'abc']) {
    this.all = names.map((name) => new LimitParty(name, names));
    for (const party of this.all) for (const peer of party.peers) linkUp(party, peer);
    this.deliver();
  }

  at(name: string): LimitParty {
    return this.all.find(({ self }) => self === name)!;
  }

  /** Delivers messages until none is left. */
  deliver(): void {
    const isBusy = (): boolean => this.all.some(({ outbox }) => outbox.length > 0);
    const flushed = (): boolean => {
      for (const { clock } of this.all) clock.flush();
      return isBusy();
    };
    while (isBusy() || flushed())
      for (const { self, outbox, down } of this.all)
        for (const { to, ...posted } of outbox.splice(0)) {
          const arrives = down.has(to) ? undefined : this.intercept(self, to, posted);
          if (arrives !== undefined) this.at(to).receive(self, arrives);
        }
  }

  /** Makes or breaks the connections between `name` and `peers`. */
  connect(name: string, isUp = true, peers = this.at(name).peers): void {
    const pairs = peers.flatMap((peer) => [[name, peer] as const, [peer, name] as const]);
    for (const [one, other] of pairs) this.at(one).down[isUp ? 'delete' : 'add'](other);
    for (const [one, other] of pairs)
      if (isUp) linkUp(this.at(one), other);
      else this.at(one).limits.exchange.peersChanged();
    this.deliver();
  }

  /** Runs a whole session, and returns whether its signers have passed their gates. */
  pay(payment: Payment, isNamed = false): boolean {
    const signers = payment.signers.map((name) => this.at(name));
    const isOpen = signers.every((each) => each.open(payment));
    this.deliver();
    const passes = isOpen && signers.every((each) => each.gate(payment) === 'passes');
    for (const each of signers)
      if (passes) each.count(payment, isNamed);
      else each.close(payment);
    this.deliver();
    return passes;
  }
}

/** These parties have no decisions, so a new connection has brought all of them. */
function linkUp({ limits }: LimitParty, peer: string): void {
  limits.linkUp(peer);
  limits.decisionsReceived(peer);
}
