/** What the model knows of a history: a list of observations. Nothing in this folder imports from `src`. */
import type { PaymentObservations, Purpose } from './payment-trace.js';

export interface Rule {
  readonly name: string;
  readonly operation: string;
  readonly approvals: number;
  readonly key?: string | undefined;
  readonly kind?: string;
  readonly to?: readonly string[];
  /** In ether. */
  readonly amount?: string;
  readonly perDay?: string;
}

/** The part of approvals.json that the model reads. */
export interface ApprovalPolicy {
  readonly previous: string | null;
  readonly people: Readonly<Record<string, unknown>>;
  readonly lists: { readonly payees: readonly string[] };
  readonly rules: readonly Rule[];
}

/** A message to sign. Each has its own number, and `amount` is in tenths of an ether. */
export interface Message {
  readonly number: number;
  readonly kind: string;
  readonly amount: number;
  readonly payee?: string;
  /** Set if the daemon has made the message, for a caller of JSON-RPC. */
  readonly transaction?: Purpose;
}

export interface Attributes {
  readonly name?: string | undefined;
  readonly kinds: readonly string[];
  readonly state: string;
}

/** Keys are named by their first names, and requests by their ids. */
interface Observations extends PaymentObservations {
  /** A step of the plan has begun. */
  step: { action: string };
  /** A caller asks for an operation. `retry` is what a repeated call has in common with the first. */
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
    /** The hash of the approval policy that a proposal is to replace. */
    previous?: string | undefined;
    /** The hash of the proposed approval policy. */
    proposed?: string | undefined;
  };
  /** The caller has got the id of the request. */
  accepted: { call: number; id: string };
  /** The caller has got an end. `failed` stands for every definite failure. */
  answered: { call: number; id?: string | undefined; end: 'done' | 'failed' | 'unknown'; reason: string };
  /**
   * The initiator has recorded the definite failure of a request without a caller: of a schedule, or of one
   * key of a batch.
   */
  failed: { id: string; reason: string };
  cancelled: { id: string };
  /**
   * A request of the initiator `party` stands in some audit log. `batch` is the request whose approvals serve
   * it.
   */
  requested: {
    id: string;
    operation: string;
    key?: string | undefined;
    batch?: string | undefined;
    message?: Message | undefined;
  };
  /** A passkey has signed an approval at the console of `party`, under the approval policy with this hash. */
  approved: { id: string; approver: string; policy: string };
  /**
   * Somebody asks for a prohibition. Its subject is a request, an approver or a key. Without `by`, the
   * operator asks.
   */
  prohibited: {
    name: string;
    what: 'rejection' | 'suspension' | 'freeze';
    subject: string;
    by?: string | undefined;
  };
  /** The daemon has refused that prohibition. */
  refused: { name: string; code: string; reason: string };
  /** The party has the prohibition on its disk. */
  heard: { name: string };
  /** The prohibition was lifted on purpose: everywhere, or at this party only. */
  lifted: { name: string; isLocal: boolean };
  /** The party has this approval policy from now on, by the request `id` or by its operator. */
  policy: { hash: string; file: ApprovalPolicy; id?: string | undefined };
  /** The party lists a key in this way from now on. A recovered key has no attributes until they are back. */
  key: {
    key: string;
    attributes: Attributes | undefined;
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
  /** The party releases its partial signature. Its audit log names this rule and these approvers. */
  signing: { id: string; quorum: readonly string[]; rule: string | undefined; approvers: readonly string[] };
  /** The request has taken effect at the party: there is a signature, or something has changed. */
  effect: { id: string };
  started: object;
  /** An honest daemon ends or does not start although its disk works, or reports a bug. */
  broke: { reason: string };
  /** The machine is lost. With `hasBackups`, its operator will recover from its backup folder. */
  lost: { hasBackups: boolean };
  /**
   * The operator has recovered shares with the recovery key of this number, perhaps from an old copy of the
   * backup folder.
   */
  recovered: { recoveryKey: number; isStale: boolean };
  /**
   * The party encrypts a share to the recovery key of this number. A later key has replaced the earlier ones.
   */
  'backed-up': { recoveryKey: number };
  /** The party records a freeze by its own operator. */
  frozen: { key: string };
  /** The operators begin to take the party out of their cluster files. */
  left: object;
  /** The operators have made a new CA. No earlier signature of a party can be checked under it. */
  'new-ca': object;
  /** The operators have come to the end of a procedure, or have given it up because of `failure`. */
  followed: { action: string; failure: string | undefined };
  /**
   * All operators have lifted all suspensions. The approver has then approved at all consoles, and these do
   * not count at the party.
   */
  reinstated: { approver: string; uncounted: readonly string[] };
  /** What the party shows when all faults have stopped. */
  status: {
    /** The approvers who are not suspended, and the usable keys that are not frozen. */
    unrestricted: readonly string[];
    /**
     * By each approver who is suspended anywhere, as far as the party shows: where, including the party
     * itself.
     */
    suspendedAt: Readonly<Record<string, readonly string[]>>;
    /** The peers and keys that `status` warns of. */
    differs: readonly string[];
  };
  /** When all faults have stopped, the console of the party asks somebody to approve the request. */
  shown: { id: string };
  /** The party's request is still open when everybody has approved all that was shown to them. */
  open: { id: string; waitsFor: readonly string[] };
  /** The party has had a refresh schedule for several periods without faults, and the key is still due. */
  overdue: { key: string; reason: string };
  /** After the repairs of the manual, the party has tried to sign, or to remove the dishonest parties. */
  probed: { key: string; purpose: 'sign' | 'remove'; failure: string | undefined };
}

type Type = keyof Observations;
export type Observation<T extends Type = Type> = {
  [Each in T]: Readonly<{ type: Each; party: string } & Observations[Each]>;
}[T];
/** An observation with its place in the trace, and the true time in milliseconds. */
export type Fact<T extends Type = Type> = Observation<T> & { readonly n: number; readonly time: number };

export interface Cast {
  readonly parties: readonly string[];
  readonly dishonest: readonly string[];
  readonly approval: 'policy' | 'auto';
  readonly refreshesAllKeys?: boolean;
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

  /** The facts of a type that have these values, and come before the place `end`. */
  all<T extends Type>(type: T, values: Partial<Observation<T>> = {}, end = Infinity): Fact<T>[] {
    const wanted = Object.entries(values);
    return (this.#byType.get(type) ?? []).filter(
      (fact) => fact.n < end && wanted.every(([name, value]) => Reflect.get(fact, name) === value),
    ) as Fact<T>[];
  }

  last<T extends Type>(type: T, values: Partial<Observation<T>> = {}, end = Infinity): Fact<T> | undefined {
    return this.all(type, values, end).at(-1);
  }

  /** Such facts at honest parties. */
  honest<T extends Type>(type: T, values: Partial<Observation<T>> = {}, end = Infinity): Fact<T>[] {
    return this.all(type, values, end).filter(({ party }) => this.isHonest(party));
  }

  isHonest(party: string): boolean {
    return !this.cast.dishonest.includes(party);
  }

  /**
   * Whether the machine at which `fact` was seen still exists at the place `end`, and belongs to the cluster.
   */
  survives({ party, n }: Pick<Fact, 'party' | 'n'>, end = Infinity): boolean {
    return (this.last('lost', { party }, end)?.n ?? -1) < n && !this.last('left', { party }, end);
  }

  /** The actions that have begun before the place `end`. */
  actions(end = Infinity): string[] {
    return this.all('step', {}, end).map(({ action }) => action);
  }
}
