/**
 * An abstract model of src/treasury/payments, for one account of a 2-of-3 key. Jobs move by the product's `next`. The
 * agreement on an id is an atomic register with a leader. Each signing has one row. Limits, freezes, stops,
 * JSON-RPC and reorganisations are left out.
 */
import { type Change, grantOf, next, type State } from '#src/treasury/payments/state.js';

const PARTIES = ['alice', 'bob', 'charlie'] as const;
type Party = (typeof PARTIES)[number];
/** Only the invoice needs people. */
export const IDS = ['invoice', 'small'] as const;
export type Id = (typeof IDS)[number];
export const CEILING = 2;

export type Rule =
  | 'stored nonce'
  | 'named signers'
  | 'folder ids'
  | 'covered content'
  | 'covered nonce'
  | 'ceiling'
  | 'claim before send'
  | 'one id for a nonce'
  | 'reservations'
  | 'expiry'
  | 'signing in turn'
  | 'claiming in turn'
  | 'only chosen claims fill a nonce';

/** What may happen, but what progress must not depend on. */
type Event =
  'restart' | 'loss' | 'expiry' | 'takeover' | 'repeat' | 'replacement' | `cancel ${Id} at ${Party}`;

export interface Scenario {
  readonly submitted: readonly `${Id} at ${Party}`[];
  /** One history has at most `most` of these events. */
  readonly events: readonly Event[];
  readonly most: number;
  /** Makes alice ask for any signature with the first approval that she gets, and claim nothing. */
  readonly isDishonest?: true;
  /** Set if none of the events may cost the invoice its approval. */
  readonly keepsApproval?: true;
  readonly without?: readonly Rule[];
}

interface Transaction {
  readonly id: Id;
  /** The payment request, or '' if the payment needs nobody. */
  readonly request: string;
  readonly nonce: number;
  readonly content: 'transfer' | 'cancellation' | 'theft';
  readonly fee: number;
}

/** `turn` is the only field that a restart clears: a signing is durable, and so is a holder's own vote. */
interface Job {
  readonly id: Id;
  readonly party: Party;
  state: State | null;
  turn: number | null;
  /** The signers whose gates the signing has passed. With two, it is signed. */
  passed: Party[];
  /** Set once its own party has accepted the binding, which no majority may ever do. */
  isProposed: boolean;
}

export interface World {
  readonly jobs: Job[];
  readonly claims: Record<
    Id,
    { leader: Party | null; reserved: number | null; bound: Transaction | 'closed' | null }
  >;
  /** The payment requests, which are named by their index. `folders` counts each party's lost folders. */
  readonly requests: { signers: Party[]; folders: Record<Party, number>; isApproved: boolean }[];
  readonly folders: Record<Party, number>;
  /** The nonce that each party has stored for the row of each request. */
  readonly rows: Record<Party, Record<string, number>>;
  /** `signed` has only the transactions that approvals have allowed. `mined` is indexed by nonce. */
  readonly signed: Transaction[];
  readonly sent: Transaction[];
  readonly mined: Transaction[];
  down: Party | null;
  events: number;
}

/** `act` changes a copy of the world in which the step is possible. */
export type Step = readonly [label: string, act: (world: World) => unknown];

const each = <T>(value: () => T): Record<Party, T> => ({ alice: value(), bob: value(), charlie: value() });

/** Keeps the list sorted, so that equal sets are one state. */
function add<T>(set: T[], item: T): void {
  if (!has(set, item)) set.push(item);
  set.sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
}
const has = <T>(set: T[], item: T): boolean =>
  set.some((old) => JSON.stringify(old) === JSON.stringify(item));

export const nonceOf = ({ bound }: World['claims'][Id]): number | undefined =>
  bound === null || bound === 'closed' ? undefined : bound.nonce;
export const requestOf = ({ state }: Job): string => (state && grantOf(state)?.asked?.request) ?? '';
const signingNonceOf = ({ state }: Job): number | null => (state?.is === 'signing' ? state.nonce : null);
const isBound = ({ claims }: World, nonce: number): boolean =>
  IDS.some((id) => nonceOf(claims[id]) === nonce);

function lowest(isUsed: (nonce: number) => boolean): number {
  let nonce = 0;
  while (isUsed(nonce)) nonce += 1;
  return nonce;
}

/** Moves or ends a job, which gives its reservation back. */
function move(world: World, job: Job, change: Change | null): void {
  const state = change && next(job.state ?? { is: 'new' }, change);
  Object.assign(job, { state, turn: null, passed: [], isProposed: false });
  if (world.claims[job.id].leader === job.party) world.claims[job.id].reserved = signingNonceOf(job);
}

/** The id's jobs end at once, except a peer's with a proposal, which still misleads that peer. */
function choose(world: World, { id, party }: Job, bound: Transaction | 'closed'): void {
  world.claims[id] = { leader: null, reserved: null, bound };
  for (const job of world.jobs)
    if (job.id === id && (job.party === party || !job.isProposed)) move(world, job, null);
}

export class Model {
  constructor(readonly scenario: Scenario) {}

  get start(): World {
    const { submitted, events } = this.scenario;
    const jobs = IDS.flatMap((id) =>
      PARTIES.flatMap((party): Job[] => {
        const state = submitted.includes(`${id} at ${party}`) ? ({ is: 'new' } as const) : null;
        const isUsed = state !== null || events.includes(`cancel ${id} at ${party}`);
        return isUsed ? [{ id, party, state, turn: null, passed: [], isProposed: false }] : [];
      }),
    );
    const claim = { leader: null, reserved: null, bound: null };
    const tables = {
      claims: { invoice: claim, small: claim },
      folders: each(() => 0),
      rows: each(() => ({})),
    };
    return { jobs, ...tables, requests: [], signed: [], sent: [], mined: [], down: null, events: 0 };
  }

  /** What the daemons, the approvers and the chain do by themselves. */
  *steps(world: World): Generator<Step> {
    yield* this.chainSteps(world);
    if (world.down !== null) yield [`${world.down} starts`, (w) => (w.down = null)];
    for (const [at, job] of world.jobs.entries()) {
      if (job.state === null || job.party === world.down) continue;
      if (this.scenario.isDishonest && world.requests[0]?.isApproved) yield* this.#cheats(world);
      else
        for (const [label, act] of this.#jobSteps(world, job))
          yield [`${job.id} at ${job.party} ${label}`, (w) => act(w, w.jobs[at]!)];
    }
    for (const id of this.#has('expiry') ? IDS : [])
      if (world.claims[id].reserved !== null && this.#leaderOf(world, id) === undefined)
        yield [`the reservation of ${id} expires`, (w) => (w.claims[id].reserved = null)];
  }

  /** Any holder sends a claimed transaction, so no crash or loss prevents that. */
  *chainSteps(world: World): Generator<Step> {
    for (const id of IDS) {
      const { bound } = world.claims[id];
      if (bound !== null && bound !== 'closed' && !has(world.sent, bound))
        yield [`${id} is sent`, (w) => add(w.sent, bound)];
    }
    for (const sent of world.sent)
      if (sent.nonce === world.mined.length)
        yield [`the ${sent.content} of ${sent.id} is mined`, (w) => w.mined.push(sent)];
  }

  *events(world: World): Generator<Step> {
    const may = (event: Event): boolean =>
      world.events < this.scenario.most && this.scenario.events.includes(event);
    for (const party of world.down === null && world.jobs.some(({ state }) => state) ? PARTIES : []) {
      const jobsIn = (w: World): Job[] => w.jobs.filter((job) => job.party === party);
      const stop = (w: World): void => {
        w.down = party;
        for (const job of jobsIn(w)) job.turn = null;
      };
      const lose = (w: World): void => {
        w.folders[party] += 1;
        w.rows[party] = {};
        for (const job of jobsIn(w))
          Object.assign(job, { state: null, turn: null, passed: [], isProposed: false });
      };
      if (may('restart')) yield [`${party} stops`, stop];
      if (may('loss')) yield [`${party} is lost and recovered`, lose];
    }
    for (const [at, { id, party, state, isProposed }] of world.jobs.entries()) {
      if (party === world.down || world.claims[id].bound !== null) continue;
      // A party that has accepted a binding adopts it, so a cancellation there comes too late.
      if (may(`cancel ${id} at ${party}`) && state?.is !== 'closing' && !isProposed)
        yield [
          `${id} is cancelled at ${party}`,
          (w) => move(w, w.jobs[at]!, { is: 'cancelled', cause: 'cancelled', reason: '' }),
        ];
      if (may('repeat') && state === null)
        yield [`${id} is repeated at ${party}`, (w) => move(w, w.jobs[at]!, { is: 'taken over' })];
      if (may('takeover') && state?.is === 'watching')
        yield [`${party} takes ${id} from a running leader`, (w) => this.#lead(w, w.jobs[at]!)];
    }
    for (const id of IDS) {
      const { bound, reserved } = world.claims[id];
      if (may('expiry') && reserved !== null)
        yield [`the reservation of ${id} expires early`, (w) => (w.claims[id].reserved = null)];
      if (!may('replacement') || bound === null || bound === 'closed' || world.mined[bound.nonce]) continue;
      for (const content of new Set([bound.content, 'cancellation'] as const)) {
        const replacement = { ...bound, content, fee: bound.fee + 1 };
        const { signers = [] } = world.requests[Number(bound.request || -1)] ?? {};
        const replace = (w: World): void => {
          w.claims[id].bound = replacement;
          if (id === 'invoice') add(w.signed, replacement);
        };
        if (signers.every((self) => self !== world.down && this.#covers(world, self, replacement)))
          yield [`${id} is replaced by a ${content}`, replace];
      }
    }
  }

  /** Follows `Queue.#round`, `Leading.clear`, `Asking` and `Signer.advance`. */
  *#jobSteps(world: World, job: Job): Generator<readonly [string, (world: World, job: Job) => unknown]> {
    const { id, party } = job;
    const [state, claim, request] = [job.state!, world.claims[id], requestOf(job)];
    const moves = (change: Change | null) => (w: World, j: Job) => move(w, j, change);
    const asked = request === '' ? undefined : world.requests[Number(request)]!;
    const peer = PARTIES.find((other) => other !== party && other !== world.down)!;
    const signers = asked?.signers ?? [party, peer];
    const isAway = signers.some((signer) => signer === world.down);
    const isSigned = job.passed.length === 2;

    const leads = claim.leader === party;
    const first = lowest((nonce) => this.#isFilled(world, job, nonce));

    if (claim.bound !== null) return yield ['ends', moves(null)];
    if (!leads) {
      const leader = this.#leaderOf(world, id)?.party;
      if (leader === undefined || isSigned || state.is === 'closing')
        yield ['leads', (w, j) => this.#lead(w, j)];
      else if (state.is !== 'watching') yield [`follows ${leader}`, moves({ is: 'followed', leader })];
    }
    if (leads && state.is === 'closing') yield ['is closed', (w) => choose(w, job, 'closed')];
    if (leads && state.is === 'new') {
      const named = { request: String(world.requests.length), signers };
      const plan = (w: World, j: Job): void => {
        if (id === 'invoice') w.requests.push({ signers, folders: { ...w.folders }, isApproved: false });
        move(w, j, {
          is: 'planned',
          grant: { ceiling: String(CEILING), ...(id === 'invoice' && { asked: named }) },
        });
      };
      yield ['is planned', plan];
    }

    if (
      state.is === 'unsigned' &&
      asked?.signers.some((signer) => asked.folders[signer] !== world.folders[signer])
    )
      yield ['is void, because a named folder is lost', moves({ is: 'void' })];
    if (state.is === 'unsigned' && asked?.isApproved === false)
      yield ['is approved', (w) => (w.requests[Number(request)]!.isApproved = true)];
    else if (state.is === 'unsigned' && job.turn === null && leads && !isAway) {
      const nonce = lowest((n) => this.#isFilled(world, job, n) || this.#isReserved(world, id, n));
      if ((world.rows[party][request] ?? nonce) !== nonce)
        yield [`is void, because it would get the nonce ${nonce}`, moves({ is: 'void' })];
      else yield [`reserves ${nonce}`, (w, j) => (j.turn = w.claims[id].reserved = nonce)];
    } else if (job.turn !== null) {
      const signing = { request: '', index: 0, message: '' };
      if (job.turn === first || !this.#has('signing in turn'))
        yield ['begins', moves({ is: 'begun', nonce: job.turn, signing })];
      else if (job.turn < first || !this.#isReserved(world, id, first))
        yield ['gives its turn up', moves({ is: 'interrupted' })];
    }

    if (state.is !== 'signing') return;
    const transaction: Transaction = { id, request, nonce: state.nonce, content: 'transfer', fee: 1 };
    const isLost = isBound(world, state.nonce) && this.#has('one id for a nonce');
    const isInTurn = state.nonce <= first || !this.#has('claiming in turn');
    const isStalled = isSigned ? !isInTurn && !this.#isReserved(world, id, first) : isAway;
    if (isLost || isStalled) yield ['is interrupted', moves({ is: 'interrupted' })];
    for (const self of isSigned
      ? []
      : signers.filter((signer) => signer !== world.down && !job.passed.includes(signer))) {
      const refusal = this.#refusal(world, self, signers, transaction);
      const pass = (w: World, j: Job): void => {
        // Without a row, no gate stores anything that matters here, so the signing is one step.
        for (const signer of asked || isAway ? [self] : signers) add(j.passed, signer);
        if (asked) w.rows[self][request] = state.nonce;
        if (asked && j.passed.length === 2) add(w.signed, transaction);
      };
      if (refusal === undefined) yield [`passes the gate of ${self}`, pass];
      else yield [`is refused by ${self}`, moves({ is: refusal === 'nonce' ? 'void' : 'interrupted' })];
    }
    if (!isSigned) return;
    if (!this.#has('claim before send')) yield ['is sent unclaimed', (w) => add(w.sent, transaction)];
    // A party learns of a higher ballot only later, so it may propose without being the leader.
    if (!job.isProposed && isInTurn && !isLost) yield ['is proposed', (_, j) => (j.isProposed = true)];
    if (job.isProposed && !isLost && leads)
      yield [`is claimed with ${state.nonce}`, (w) => choose(w, job, transaction)];
  }

  /** Alice's own gate checks nothing, so one peer's gate gives her the signature. */
  *#cheats(world: World): Generator<Step> {
    const all = [0, 1].flatMap((nonce) =>
      (['transfer', 'cancellation', 'theft'] as const).flatMap((content) =>
        [1, CEILING, CEILING + 1].map(
          (fee): Transaction => ({ id: 'invoice', request: '0', nonce, content, fee }),
        ),
      ),
    );
    for (const peer of ['bob', 'charlie'] as const)
      for (const transaction of peer === world.down ? [] : all) {
        const { content, nonce, fee } = transaction;
        const what = `a ${content} with nonce ${nonce} and fee ${fee}`;
        const sign = (w: World): void => {
          w.rows[peer]['0'] = nonce;
          add(w.signed, transaction);
        };
        if (this.#refusal(world, peer, ['alice', peer], transaction) === undefined)
          yield [`${peer} signs ${what}`, sign];
        if (this.#covers(world, peer, transaction))
          yield [`${peer} signs as a replacement ${what}`, (w) => add(w.signed, transaction)];
      }
  }

  /** Follows `PaymentRows.basisOf`. */
  #refusal(
    world: World,
    self: Party,
    signers: Party[],
    { id, request, nonce, content, fee }: Transaction,
  ): 'check' | 'nonce' | undefined {
    const claim = world.claims[id];
    if (claim.bound === 'closed' || (nonceOf(claim) ?? nonce) !== nonce) return 'check';
    if (request === '') return undefined;
    const asked = world.requests[Number(request)]!;
    if (this.#has('named signers') && asked.signers.join() !== signers.join()) return 'check';
    if (this.#has('folder ids') && asked.folders[self] !== world.folders[self]) return 'nonce';
    if (!asked.isApproved || content !== 'transfer' || (this.#has('ceiling') && fee > CEILING))
      return 'check';
    return this.#has('stored nonce') && (world.rows[self][request] ?? nonce) !== nonce ? 'nonce' : undefined;
  }

  /** Follows `PaymentRows.#coverOf`. */
  #covers({ rows }: World, self: Party, { request, nonce, content, fee }: Transaction): boolean {
    const stored = rows[self][request];
    if (stored === undefined || (this.#has('covered nonce') && stored !== nonce)) return false;
    return !(this.#has('covered content') && content === 'theft') && !(this.#has('ceiling') && fee > CEILING);
  }

  #lead(world: World, job: Job): void {
    const nonce = signingNonceOf(job);
    const reserved = nonce === null || this.#isReserved(world, job.id, nonce) ? null : nonce;
    job.state = next(job.state!, { is: 'taken over' });
    Object.assign(world.claims[job.id], { leader: job.party, reserved });
  }

  #leaderOf({ jobs, claims, down }: World, id: Id): Job | undefined {
    return jobs.find(
      (job) => job.id === id && job.party === claims[id].leader && job.party !== down && job.state,
    );
  }

  /** Follows `Claims.holderOf`: a reservation counts only while its party is running. */
  #isReserved({ claims, down }: World, except: Id, nonce: number): boolean {
    const isLive = (id: Id): boolean =>
      id !== except && claims[id].reserved === nonce && claims[id].leader !== down;
    return this.#has('reservations') && IDS.some(isLive);
  }

  /** Follows `NonceTable.firstUnsigned`. The product proposes a run at once, which holders accept in order. */
  #isFilled(world: World, job: Job, nonce: number): boolean {
    const isOwn = (other: Job): boolean =>
      other !== job && other.party === job.party && other.isProposed && signingNonceOf(other) === nonce;
    if (isBound(world, nonce) || world.sent.some((sent) => sent.nonce === nonce)) return true;
    return !this.#has('only chosen claims fill a nonce') && world.jobs.some(isOwn);
  }

  #has(rule: Rule): boolean {
    return !this.scenario.without?.includes(rule);
  }
}
