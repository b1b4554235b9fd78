/**
 * The trace of a run: the list of observations that the model checks. Nothing in this folder imports from
 * `src`, so the model is independent of the product.
 */
import type { InvoiceObservations } from './invoice-trace.js';
import type { LimitObservations } from './limit-trace.js';
import type { PaymentObservations, Purpose } from './payment-trace.js';

export interface Rule {
  readonly name: string;
  readonly operation: string;
  readonly approvals: number;
  readonly including?: string | undefined;
  readonly excludeSender?: boolean | undefined;
  readonly key?: string | undefined;
  readonly kind?: string;
  readonly to?: readonly string[];
  /** Amounts, fees and limits are in ether. */
  readonly amount?: string | undefined;
  readonly perFile?: string | undefined;
  readonly fee?: string;
  readonly perDay?: string;
  readonly feesPerFile?: string | undefined;
  readonly feesPerDay?: string;
  readonly perMonth?: string;
  readonly monthZone?: string;
}

/** A ceiling for the ether that all rules together allow. `to` has addresses. */
export interface Budget extends Pick<Rule, 'name' | 'to' | 'perDay' | 'perMonth' | 'monthZone'> {
  /** The name under which the totals are reported, if it is not the budget's own. */
  readonly totals?: string | undefined;
}

/** The part of approvals.json that the model reads. */
export interface ApprovalPolicy {
  readonly consoles: Readonly<Record<string, string>>;
  readonly previous: string | null;
  readonly people: Readonly<Record<string, unknown>>;
  readonly lists: { readonly payees: readonly (string | { address: string; notBefore: string })[] };
  readonly rules: readonly Rule[];
  readonly budgets?: readonly Budget[] | undefined;
}

/** A message to sign. Each message has a unique `number`, and `amount` is in tenths of an ether. */
export interface Message {
  readonly number: number;
  readonly kind: string;
  readonly amount: number;
  /** The maximum fee of a transaction, in gwei. */
  readonly fee?: number;
  readonly payee?: string;
  /** Set if the daemon has created the message, for a JSON-RPC call or a payment with an id. */
  readonly transaction?: Purpose;
  /** Set for a request with several messages. Limits count all; the other fields describe the largest. */
  readonly parts?: readonly Message[];
}

export const partsOf = (message: Message | undefined): readonly Message[] =>
  message === undefined ? [] : (message.parts ?? [message]);

export const joined = (parts: readonly Message[]): Message | undefined =>
  parts.length > 1 ? { ...parts.toSorted((a, b) => b.amount - a.amount)[0]!, parts } : parts[0];

export interface Attributes {
  readonly name?: string | undefined;
  readonly kinds: readonly string[];
  readonly state: string;
}

/**
 * The fields of each type of observation. Keys are identified by their original names, and requests by their
 * ids.
 */
export interface Observations extends PaymentObservations, LimitObservations, InvoiceObservations {
  /** A step of the plan has begun. */
  step: { action: string };
  /** A caller asks for an operation. `retry` says how the daemon can recognise a repetition of this call. */
  called: {
    call: number;
    operation: string;
    isDurable: boolean;
    message?: Message | undefined;
    retry?: 'idempotency key' | 'same client' | undefined;
    quorum?: readonly string[] | undefined;
    keys: readonly string[];
    add?: readonly string[] | undefined;
    remove?: readonly string[] | undefined;
    /** The hash of the approval policy that a proposal is meant to replace. */
    previous?: string | undefined;
    /** The hash of the proposed approval policy. */
    proposed?: string | undefined;
  };
  /** The caller has received the id of the request. */
  accepted: { call: number; id: string };
  /** The caller has received a result. `failed` covers every definite failure. */
  answered: { call: number; id?: string | undefined; end: 'done' | 'failed' | 'unknown'; reason: string };
  /**
   * The initiator has recorded the definite failure of a request that has no caller, such as a scheduled
   * refresh or the request for one key of a batch operation.
   */
  failed: { id: string; reason: string };
  cancelled: { id: string };
  /**
   * A request from the initiator `party` appears in some audit log. `batch` is the id of the batch operation
   * whose approvals also count for this request. `role` is set for the requests of payments with ids, and
   * `of` is the payment request that a signing or a replacement claims to stem from.
   */
  requested: {
    id: string;
    operation: string;
    key?: string | undefined;
    batch?: string | undefined;
    role?: 'payment request' | 'signing' | 'replacement' | undefined;
    of?: string | undefined;
    /** The payment id and the batch number of each part of `message`. */
    ids?: readonly string[] | undefined;
    batches?: readonly (string | undefined)[] | undefined;
    quorum?: readonly string[] | undefined;
    message?: Message | undefined;
  };
  /** A passkey has signed an approval at the console of `party`, under the approval policy with this hash. */
  approved: { id: string; approver: string; policy: string };
  /**
   * Somebody issues a prohibition. Its `subject` is a request, an approver or a key. `by` names the approver
   * who issues it, and is undefined for the operator.
   */
  prohibited: {
    name: string;
    what: 'rejection' | 'suspension' | 'freeze';
    subject: string;
    by?: string | undefined;
  };
  /** The daemon has refused the prohibition with this name. */
  refused: { name: string; code: string; reason: string };
  /** The party has stored the prohibition on its disk. */
  heard: { name: string };
  /**
   * The prohibition was lifted intentionally, either everywhere or, if `isLocal` is true, only at this party.
   */
  lifted: { name: string; isLocal: boolean };
  /**
   * The party has this approval policy from now on. `id` is the request that changed it, and is undefined if
   * the operator installed it.
   */
  policy: { hash: string; file: ApprovalPolicy; id?: string | undefined };
  /**
   * The party lists the key with these values from now on. For a recovered key, `attributes` is undefined
   * until they have been restored.
   */
  key: {
    key: string;
    attributes: Attributes | undefined;
    /** The name in the backup manifest, while `attributes` is undefined. */
    unverifiedName?: string | undefined;
    isToBeDeleted: boolean;
    /** The request that has changed the attributes. */
    id?: string | undefined;
    policy: string;
    epoch: number;
    share: 'complete' | 'pending' | 'recovered';
    isBackedUp: boolean;
  };
  /** The party erases its last share of a key. */
  erased: { key: string; why: string };
  /** The party begins an attempt at a request other than a signing. */
  began: { id: string };
  /** The party releases its partial signature. `rule` and `approvers` are the values in its audit record. */
  signing: { id: string; quorum: readonly string[]; rule: string | undefined; approvers: readonly string[] };
  /** The record of a signing is on the disk. The party's partial signature does not leave before that. */
  released: { id: string };
  /**
   * The request has taken effect at the party: there is a signature, or something has changed. A payment
   * request takes effect with the first signature of one of its rows.
   */
  effect: { id: string };
  /**
   * The party posts a message about the request to its chat. `says` is the final state that a reader takes
   * from it, or `open` if the request may go on.
   */
  posted: { id: string; event: string; says: string };
  /** The run is about to end, and these requests are still open at the party. */
  'last-open': { ids: readonly string[] };
  started: object;
  /** The party is full, slow, behind or recovering, from now `until` that time. */
  unwell: { until: number; how: string };
  /** An honest daemon reports a bug, or it exits or fails to start although its disk works. */
  broke: { reason: string };
  /**
   * The machine is lost. With `hasBackups`, its operator will recover from its backup folder. `isCurrent`
   * means that the daemon was running, and reported no problem with that folder. With `usesCopies`, the
   * operator will recover from the folders of the peers.
   */
  lost: { hasBackups: boolean; isCurrent: boolean; usesCopies?: boolean };
  /** The party has helped to deal a sharing in a resharing, which may never be confirmed. */
  noted: { key: string; epoch: number; policy: string };
  /** The party has the confirmation of a sharing of this run. `lost` is set if a resharing has dealt it. */
  confirmed: {
    key: string;
    sharing: string;
    epoch: number;
    policy: string;
    lost?: readonly string[] | undefined;
  };
  /** The party's folder has a backup of the share of `owner`. It may have been there for a while. */
  'stored-backup': { owner: string; key: string; sharing: string; epoch: number };
  /** The operator recovers the party's share from a copy in the folder of a peer. */
  'from-copy': { sharing: string };
  /**
   * The recovery of a lost machine has found a configuration with this approval policy in the backup folder,
   * or has found none that counts because of `failure`. With `takesScript`, a forged one would have counted.
   */
  configured: { policy: string | undefined; failure: string | undefined; takesScript?: boolean };
  /**
   * The operator has recovered shares with the recovery key of this number. `isStale` is true if they came
   * from an old copy of the backup folder.
   */
  recovered: { recoveryKey: number; isStale: boolean };
  /**
   * The party encrypts a share to the recovery key of this number. A key with a higher number replaces all
   * keys with lower numbers.
   */
  'backed-up': { recoveryKey: number };
  /**
   * `backup prune` deletes a backup of this epoch. `isReplaced` is true if the copies have a quorum's backups
   * of a later sharing, and the folder still has the party's own backup of it, if the party is a holder.
   */
  pruned: { epoch: number; isReplaced: boolean };
  /** The party records a freeze by its own operator. */
  frozen: { key: string };
  /** The operators begin to remove the party from their cluster files. */
  left: object;
  /**
   * The operators have done a step of renewing the party's certificate. `missing` lists the peers that are
   * not connected to the party two seconds later.
   */
  renewing: { hasNewKey: boolean; missing: readonly string[] };
  /** The operator has locked the key that `peer` has now, or is about to lift all locks of `peer`. */
  'key-lock': { peer: string; publicKey: string | undefined; isLocked: boolean };
  /** The party has got a connection to a peer with this key. */
  admitted: { peer: string; publicKey: string | undefined };
  /** The operators have created a new CA. Earlier signatures of parties cannot be verified under it. */
  'new-ca': object;
  /** The operators have completed a procedure, or have abandoned it because of `failure`. */
  followed: { action: string; failure: string | undefined };
  /**
   * After all operators have lifted all suspensions, the approver has approved a request at every console.
   * `uncounted` lists the consoles whose approvals the party does not count.
   */
  reinstated: { approver: string; uncounted: readonly string[] };
  /** The status that the party reports after all failures have stopped. */
  status: {
    /** The approvers who are not suspended, and the usable keys that are not frozen. */
    unrestricted: readonly string[];
    /**
     * For each approver, the parties at which the approver is suspended according to this party. The list can
     * include this party itself.
     */
    suspendedAt: Readonly<Record<string, readonly string[]>>;
    /** The peers and keys that `status` warns about. */
    differs: readonly string[];
  };
  /** After all failures have stopped, the party's console asks an approver to approve the request. */
  shown: { id: string };
  /**
   * The party's request is still open after the approvers have approved everything that was shown to them.
   */
  open: { id: string; waitsFor: readonly string[] };
  /**
   * The key is still due for a refresh, although the party's refresh schedule has run for several periods
   * without failures.
   */
  overdue: { key: string; reason: string };
  /**
   * After the repairs that the manual describes, the party has tried to sign, or to remove the dishonest
   * parties.
   */
  probed: { key: string; purpose: 'sign' | 'remove'; failure: string | undefined };
}

type Type = keyof Observations;
export type Observation<T extends Type = Type> = {
  [Each in T]: Readonly<{ type: Each; party: string } & Observations[Each]>;
}[T];
/** An observation with its position `n` in the trace, and the true simulated time in milliseconds. */
export type Fact<T extends Type = Type> = Observation<T> & { readonly n: number; readonly time: number };

export interface Cast {
  readonly parties: readonly string[];
  readonly dishonest: readonly string[];
  readonly approval: 'policy' | 'auto';
  readonly refreshesAllKeys?: boolean;
  /** The parties that have no recovery key: they want no backup, or decide only after the last step. */
  readonly backupSettings?: Readonly<Record<string, 'none' | 'undecided'>> | undefined;
}

export class Trace {
  readonly facts: Fact[] = [];
  readonly #byType = new Map<Type, Fact[]>();

  constructor(readonly cast: Cast) {}

  add(observation: Observation, time: number): void {
    const fact = { ...observation, n: this.facts.length, time };
    this.facts.push(fact);
    if (!this.#byType.has(fact.type)) this.#byType.set(fact.type, []);
    this.#byType.get(fact.type)!.push(fact);
  }

  /** Returns the observations of a type that match `values` and come before the trace position `end`. */
  all<T extends Type>(type: T, values: Partial<Observation<T>> = {}, end = Infinity): Fact<T>[] {
    const wanted = Object.entries(values);
    return (this.#byType.get(type) ?? []).filter(
      (fact) => fact.n < end && wanted.every(([name, value]) => Reflect.get(fact, name) === value),
    ) as Fact<T>[];
  }

  last<T extends Type>(type: T, values: Partial<Observation<T>> = {}, end = Infinity): Fact<T> | undefined {
    return this.all(type, values, end).at(-1);
  }

  /** Like `all`, but returns only the observations at honest parties. */
  honest<T extends Type>(type: T, values: Partial<Observation<T>> = {}, end = Infinity): Fact<T>[] {
    return this.all(type, values, end).filter(({ party }) => this.isHonest(party));
  }

  isHonest(party: string): boolean {
    return !this.cast.dishonest.includes(party);
  }

  /**
   * Whether the machine at which an observation was made still exists at the trace position `end`, and still
   * belongs to the cluster.
   */
  survives({ party, n }: Pick<Fact, 'party' | 'n'>, end = Infinity): boolean {
    return (this.last('lost', { party }, end)?.n ?? -1) < n && !this.last('left', { party }, end);
  }

  /**
   * Returns the actions that have begun before the trace position `end`. Pruning is left out, because it
   * excuses no failure.
   */
  actions(end = Infinity): string[] {
    return this.all('step', {}, end).flatMap(({ action }) => (action === 'prune-backups' ? [] : action));
  }
}
