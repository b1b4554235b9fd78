/**
 * What daemons tell each other about freezes (docs/protocol.md §12): which keys are frozen at the sender, and which freezes of people
 * were lifted. A daemon tells all of it on each new link, and each change at once.
 *
 * An operator's freeze is the sender's word, and concerns only the sender. A person's freeze and its lifting prove themselves.
 */
import {
  approvalsOf,
  type CheckedGiven,
  checkFreeze,
  type Lifting,
  type PersonalFreeze,
  requestIdOf,
  textOfName,
  unlessForbidden,
} from '../../approvals/freeze.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { judge } from '../../approvals/rules.js';
import { partiesOf } from '../../config/cluster.js';
import { fromHex } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { lossesOf } from '../../party/backups/losses.js';
import {
  type Freezes,
  freezesOf,
  latestOf,
  MAX_TOLD,
  MOST,
  type ToldFreezes,
} from '../../party/freezes/freezes.js';
import { inForce } from '../../party/sharings.js';
import { printId } from '../../protocol/key-share.js';
import { madeOf } from '../../storage/audit/request-id.js';
import type { DaemonContext } from '../context.js';
import { type ControlBody, MAX_FROZEN } from '../control-messages.js';

type FreezeContext = Pick<
  DaemonContext,
  'self' | 'cluster' | 'store' | 'keys' | 'policyApprovals' | 'audit' | 'isUp' | 'post' | 'clock'
>;

export class FreezeExchange {
  readonly #context: FreezeContext;
  readonly #freezes: Freezes;
  /** The keys of which peers may believe that they are frozen here. */
  readonly #announced: Set<string>;
  /** How many freezes of people each peer has told of. */
  readonly #counts = new Map<PartyName, number>();
  /** The liftings that each peer has told of, and that do not count yet. */
  readonly #liftings = new Map<PartyName, readonly Lifting[]>();

  /** Throws `FILE` when the file of freezes cannot be read. */
  constructor(context: FreezeContext) {
    this.#context = context;
    this.#freezes = freezesOf(context.store);
    this.#announced = new Set(this.#freezes.keys);
    context.policyApprovals.review = () => this.#review();
  }

  /** Takes a freeze that a person has signed at this party's console. Throws `FORBIDDEN` when it does not count. */
  give(freeze: PersonalFreeze): void {
    const { self, policyApprovals, keys, clock } = this.#context;
    const { policy } = policyApprovals.file;
    const { person } = freeze;
    const uncounted = (why: string, hint: string): MpcError =>
      new MpcError('FORBIDDEN', `the freeze of ${person} does not count: ${why}`, { hint });
    const askOperator = 'ask an operator to freeze the key: ecdsa-mpc keys freeze KEY';
    if (policy === undefined) throw uncounted(`${self} has no approval policy`, askOperator);
    checkFreeze(policy, freeze);
    if (freeze.policy !== policy.hash) throw uncounted('it names another approval policy', 'try again');
    if (policyApprovals.people.suspended.has(person)) throw uncounted(`${person} is suspended`, askOperator);
    if (this.#freezes.isLifted(freeze)) throw uncounted('it was lifted', 'try again');
    if (this.#freezes.stands(freeze)) return;
    const full = this.#freezes.whyFull(freeze);
    if (full !== undefined) throw uncounted(full, askOperator);
    keys.freezer.take(freeze, clock.now());
  }

  /** Tells `peer` of all freezes, and then of the liftings: a key with an old and a new freeze must not be free in between. */
  linkUp(peer: PartyName): void {
    const { post } = this.#context;
    const keys = this.#freezes.keys.map((key) => this.#stateOf(key));
    let at = 0;
    do {
      post(peer, 'frozen', { anew: at === 0, keys: keys.slice(at, at + MAX_FROZEN) });
      at += MAX_FROZEN;
    } while (at < keys.length);
    for (const lifting of this.#freezes.proofs) post(peer, 'unfrozen', lifting);
  }

  /** The key has other freezes, or may have other holders: tells all peers. */
  changed(keyId: Uint8Array): void {
    const { self, cluster, isUp, post } = this.#context;
    const key = printId(keyId);
    // A lifting makes room for a freeze that had none.
    this.#reviewFreezes(key);
    const proofs = this.#freezes.proofs.filter((lifting) => lifting.key === key);
    const wasFrozen = this.#announced.delete(key);
    if (this.#freezes.isFrozen(key)) this.#announced.add(key);
    else if (!wasFrozen && proofs.length === 0) return;
    for (const peer of partiesOf(cluster)) {
      if (peer === self || !isUp(peer)) continue;
      post(peer, 'frozen', { anew: false, keys: [this.#stateOf(key)] });
      for (const lifting of proofs) post(peer, 'unfrozen', lifting);
    }
  }

  /** `peer` tells which keys are frozen there. Only keys that are stored here count. */
  toldFrozen(peer: PartyName, { anew, keys }: ControlBody<'frozen'>): void {
    const told = (anew ? undefined : this.#freezes.told.get(peer)) ?? new Map<string, ToldFreezes>();
    this.#freezes.told.set(peer, told);
    if (anew) this.#counts.delete(peer);
    for (const { key, operator, freezes: all } of keys) {
      if (this.#holdersOf(key) === undefined) continue;
      const others = (this.#counts.get(peer) ?? 0) - (told.get(key)?.freezes.length ?? 0);
      const freezes = all.filter((freeze) => freeze.key === key).slice(0, MOST.inAll - others);
      this.#counts.set(peer, others + freezes.length);
      if (operator || freezes.length > 0) told.set(key, { operator, freezes });
      else told.delete(key);
      for (const freeze of freezes) this.#reviewFreeze(freeze);
    }
  }

  /** `peer` tells that a freeze was lifted there. */
  toldLifted(peer: PartyName, lifting: Lifting): void {
    if (this.#freezes.isLifted(lifting)) return;
    const others = (this.#liftings.get(peer) ?? []).filter(
      (each) => textOfName(each) !== textOfName(lifting) && !this.#freezes.isLifted(each),
    );
    this.#liftings.set(peer, latestOf([...others, lifting]));
    this.#reviewLifting(lifting);
  }

  /** Another approval policy is in force, or other people are suspended: what peers have told may count now. */
  #review(): void {
    const keys = [...this.#freezes.told.values()].flatMap((told) => [...told.keys()]);
    for (const key of new Set(keys)) this.#reviewFreezes(key);
    for (const lifting of [...this.#liftings.values()].flat()) this.#reviewLifting(lifting);
  }

  #stateOf(key: string): ControlBody<'frozen'>['keys'][number] {
    const freezes = this.#freezes.byPeople(key).map(({ freeze }) => freeze);
    return {
      key,
      operator: this.#freezes.byOperator(key) !== undefined,
      freezes: freezes.slice(0, MAX_TOLD),
    };
  }

  #holdersOf(key: string): readonly PartyName[] | undefined {
    const [listed] = this.#context.store.list([fromHex(key)!]);
    return listed && inForce(listed).sharing.parties;
  }

  #reviewFreezes(key: string): void {
    for (const told of this.#freezes.told.values())
      for (const freeze of told.get(key)?.freezes ?? []) this.#reviewFreeze(freeze);
  }

  /**
   * Takes a freeze that a peer has told of, if its person may freeze here. That person may have been removed or suspended since.
   * Then most holders must have the freeze: with a single peer, a stolen passkey could go on freezing for ever. During a
   * recovery a valid signature is enough, since a peer may have made the suspension up.
   */
  #reviewFreeze(freeze: PersonalFreeze): void {
    const { keys, clock } = this.#context;
    const freezes = this.#freezes;
    if (freezes.stands(freeze) || freezes.isLifted(freeze) || freezes.whyFull(freeze) !== undefined) return;
    const holders = this.#holdersOf(freeze.key);
    if (holders === undefined) return;
    if (!this.#context.policyApprovals.people.suspended.has(freeze.person) && this.#isSigned(freeze)) {
      keys.freezer.take(freeze, clock.now());
      return;
    }
    const isThis = (each: PersonalFreeze): boolean => textOfName(each) === textOfName(freeze);
    const tellers = holders.filter((name) => freezes.told.get(name)?.get(freeze.key)?.freezes.some(isThis));
    const enough = Math.min(holders.length - 1, Math.floor(holders.length / 2) + 1);
    const losses = lossesOf(this.#context.store);
    const isFromBackup = inForce(this.#context.store.list([fromHex(freeze.key)!])[0]!).origin === 'backup';
    const isRecovered = tellers.some(
      (peer) => losses.isHeld(freeze.key) || (isFromBackup && losses.isUnheard(peer)),
    );
    if ((isRecovered && this.#isSigned(freeze)) || tellers.length >= Math.max(1, enough))
      keys.freezer.take(freeze, clock.now(), tellers);
  }

  #isSigned(freeze: PersonalFreeze): boolean {
    const { policy } = this.#context.policyApprovals.file;
    if (policy === undefined) return false;
    return (
      unlessForbidden(() => {
        checkFreeze(policy, freeze);
        return true;
      }) ?? false
    );
  }

  /**
   * Takes a lifting in which this party has taken no part. People must have approved it, and more than half of all parties must
   * have made it: a single peer could bring up what was approved once and never done. This party counts itself where it would approve
   * the request now.
   */
  #reviewLifting(lifting: Lifting): void {
    const { cluster, policyApprovals, keys } = this.#context;
    const { policy } = policyApprovals.file;
    if (policy === undefined || this.#freezes.isLifted(lifting)) return;
    const given = approvalsOf(policy, lifting);
    if (!isApproved(policy, lifting, given, new Date(madeOf(lifting.nonce)))) return;
    const isThis = (each: Lifting): boolean => textOfName(each) === textOfName(lifting);
    const tellers = [...this.#liftings].flatMap(([peer, told]) => (told.some(isThis) ? [peer] : []));
    const agreeing = tellers.length + Number(this.#wouldApprove(policy, lifting, given, tellers));
    if (2 * agreeing > partiesOf(cluster).length) keys.freezer.lift(lifting, tellers);
  }

  #wouldApprove(
    policy: ApprovalPolicy,
    lifting: Lifting,
    given: readonly CheckedGiven[],
    tellers: readonly PartyName[],
  ): boolean {
    const { audit, clock, policyApprovals } = this.#context;
    const now = clock.now();
    if (audit.begun(lifting.from).has(requestIdOf(lifting))) return false;
    const counting = given.filter((each) => each.policy === policy.hash && each.until > now.getTime());
    const mayAsk = (from: PartyName): boolean => {
      const asker = from === lifting.from ? lifting : { from, client: null };
      return isApproved(policy, asker, counting, now, policyApprovals.people.suspended);
    };
    // Only the link says who asks. A rule for one party must not serve another one that names it.
    return mayAsk(lifting.from) && tellers.some(mayAsk);
  }
}

function isApproved(
  policy: ApprovalPolicy,
  { from, client }: Pick<Lifting, 'from' | 'client'>,
  given: readonly CheckedGiven[],
  now: Date,
  suspended?: ReadonlySet<string>,
): boolean {
  const request = { from, client: client ?? undefined, operation: 'unfreeze', messages: [] };
  return judge(policy, request, given, { now, suspended, spent: () => '0' }).decision === 'approved';
}
