/**
 * Handles the freezes that approvers issue, and the completed `unfreeze` requests that lift them. Both are
 * stored in the file `freezes`.
 */

import {
  type ApproverFreeze,
  approvalsOf,
  checkFreeze,
  requestIdOf,
  textOfName,
} from '../../approvals/freeze.js';
import { genuineRecords, isCommittedByMajority } from '../../approvals/gate-records.js';
import { evaluatePolicy } from '../../approvals/rules.js';
import { partiesOf } from '../../config/cluster.js';
import { fromHex } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { type Freezes, freezesOf } from '../../party/freezes/freezes.js';
import { inForce } from '../../party/sharings.js';
import { creationTimeOf } from '../../storage/audit/request-id.js';
import { holdersOfKey, policyOf, type StatementsContext } from './context.js';
import type { StatementOf, StatementRules } from './statement.js';

/** Returns the peers that have sent this statement and whose copy is still deferred. */
type SendersOf = (statement: StatementOf<'unfreeze'>) => readonly PartyName[];

export class ApproverFreezes {
  readonly #context: StatementsContext;
  readonly #freezes: Freezes;
  readonly #sendersOf: SendersOf;

  /** Throws `FILE` if the file `freezes` cannot be read. */
  constructor(context: StatementsContext, sendersOf: SendersOf) {
    this.#sendersOf = sendersOf;
    this.#context = context;
    this.#freezes = freezesOf(context.store);
  }

  /**
   * Freezes and unfreezes are also relayed back to their sender, so that the sender can show at which parties
   * the key is frozen.
   */
  readonly freeze: StatementRules<StatementOf<'freeze'>> = {
    subject: ({ freeze }) => freeze.key,
    slot: ({ freeze }) => textOfName(freeze),
    take: ({ freeze }, sender) => this.#take(freeze, sender),
    audience: ({ freeze }) => holdersOfKey(this.#context, freeze.key),
  };

  readonly unfreeze: StatementRules<StatementOf<'unfreeze'>> = {
    subject: ({ lifting }) => lifting.key,
    slot: ({ lifting }) => requestIdOf(lifting),
    take: (statement, sender) => this.#lift(statement, sender),
    audience: () => partiesOf(this.#context.cluster),
  };

  /**
   * Returns all stored freezes and unfreezes, or only those of one key. Freezes come first. Otherwise, if a
   * key has an old lifted freeze and a new freeze, the receiver would briefly treat the key as unfrozen.
   */
  held(key?: string): StatementOf<'freeze' | 'unfreeze'>[] {
    const active = (key === undefined ? this.#freezes.keys : [key]).flatMap((each) =>
      this.#freezes.byApprovers(each),
    );
    const proofs = this.#freezes.proofs.filter((lifting) => lifting.key === (key ?? lifting.key));
    return [
      ...active.map(({ freeze }) => ({ type: 'freeze', freeze }) as const),
      ...proofs.map((lifting) => ({ type: 'unfreeze', lifting }) as const),
    ];
  }

  /**
   * Verifies and applies a completed `unfreeze`. Its approvals may have become invalid since. That is
   * acceptable, because the gate records prove that they were valid at the time.
   */
  #lift(statement: StatementOf<'unfreeze'>, sender: PartyName): boolean {
    const { identity, keys } = this.#context;
    const { lifting } = statement;
    this.#freezes.setHeldBy(sender, lifting, false);
    if (this.#freezes.isLifted(lifting)) return false;
    const [policy, id, { from, client }] = [policyOf(this.#context), requestIdOf(lifting), lifting];
    const request = { from, client: client ?? undefined, operation: 'unfreeze', messages: [] };
    const approvals = approvalsOf(policy, lifting);
    const isApproved = (now: Date): boolean =>
      evaluatePolicy(policy, request, approvals, { now, spent: () => '0' }).decision === 'approved';
    // Try both the time of the request and the current time, because the rule's `hours` may have started
    // after the request was made.
    if (![new Date(creationTimeOf(lifting.nonce)), this.#context.clock.now()].some(isApproved))
      throw new MpcError('FORBIDDEN', 'the unfreeze is not approved');
    const gateRecords = genuineRecords(identity, id, lifting.gateRecords ?? []);
    const senders = new Set([...this.#sendersOf(statement), sender]);
    if (!isCommittedByMajority(this.#context, { id, from }, gateRecords, senders))
      throw new MpcError(
        'FORBIDDEN',
        'the unfreeze lacks the gate records of a majority that includes its initiator',
      );
    statement.lifting = { ...lifting, gateRecords };
    keys.freezer.lift(statement.lifting, [...senders].toSorted());
    return true;
  }

  #take(freeze: ApproverFreeze, sender: PartyName): boolean {
    const { self, store, policyApprovals, keys, clock } = this.#context;
    const freezes = this.#freezes;
    const { policy } = policyApprovals.file;
    const uncounted = (
      why: string,
      hint = 'ask an operator to freeze the key: ecdsa-mpc keys freeze KEY',
    ): MpcError =>
      new MpcError('FORBIDDEN', `the freeze of ${freeze.person} does not count: ${why}`, { hint });
    const [listed] = store.list([fromHex(freeze.key)!]);
    if (listed === undefined) throw uncounted(`${self} has no such key`);
    if (sender !== self) freezes.setHeldBy(sender, freeze, true);
    else if (freezes.isLifted(freeze)) throw uncounted('it was lifted', 'try again');
    if (freezes.isActive(freeze) || freezes.isLifted(freeze)) return false;
    const { parties } = inForce(listed).sharing;
    let witnesses: readonly PartyName[] | undefined;
    try {
      if (policy === undefined) throw uncounted(`${self} has no approval policy`);
      checkFreeze(policy, freeze);
    } catch (error) {
      // The freeze cannot be verified, perhaps because its approver has since been removed. Accept it anyway
      // if enough other holders have it, or if a trusted peer has it during a recovery. One peer is normally
      // not enough, because a removed passkey could then keep freezing the key through that peer.
      witnesses = parties.filter((peer) => freezes.isHeldBy(peer, freeze));
      const enough = Math.min(parties.length - 1, Math.floor(parties.length / 2) + 1);
      const losses = recoveryStateOf(store);
      const isTrusted = losses.isHeld(freeze.key) && witnesses.some((peer) => losses.trusted.includes(peer));
      if (!isTrusted && witnesses.length < Math.max(1, enough)) throw error;
    }
    if (sender === self && freeze.policy !== policy?.hash)
      throw uncounted('it names another approval policy', 'try again');
    const full = freezes.limitReachedBy(freeze);
    if (full !== undefined) throw uncounted(full);
    keys.freezer.take(freeze, clock.now(), witnesses);
    return true;
  }
}
