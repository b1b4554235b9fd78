/**
 * Finds the keys that must be reshared to remove a party (docs/security/protocol.md §9).
 *
 * It is not enough to look at the current holders of each key. A dishonest party can become a holder later,
 * in two ways:
 *
 * - It keeps a share from an unfinished resharing, and completes that resharing later.
 * - It delays an approved resharing that would give it a share, and lets it run later.
 *
 * Below, a party "may hold" a key if it is a holder, or could become one in these ways. The initiator of the
 * removal may not know of all resharings, so it asks its peers too. A peer reports each key by a prefix of
 * the key's id.
 */

import { fromHex, toHex } from '../../../core/bytes.js';
import type { PartyName } from '../../../core/errors.js';
import { leaves, type Policy } from '../../../mpc/crypto/access/policy.js';
import { partiesOf } from '../../config/cluster.js';
import { possibleHolders } from '../../party/operations/reshare.js';
import type { OperationRequest } from '../../party/operations/table.js';
import { inForce } from '../../party/sharings.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import type { DaemonContext } from '../context.js';
import type { ControlBody } from '../control-messages.js';
import type { Epochs } from '../keys/epochs.js';
import type { Initiator } from '../requests/initiator.js';
import type { Participant } from '../requests/participant.js';
import { entriesOf } from '../validate-request.js';
import { Survey } from './survey.js';
import { MAX_HOLDINGS, PREFIX_BYTES, prefixOf } from './survey-messages.js';

export interface PartyRemoval {
  readonly parties: readonly PartyName[];
  /** For each peer: the id prefixes of the keys that the peer reports, but that this party does not hold. */
  readonly foreign: ReadonlyMap<PartyName, readonly string[]>;
  /**
   * Whether the key must be reshared to remove `parties`. That is the case if any holder of the key:
   *
   * - reports that one of `parties` may hold the key,
   * - has not answered, or
   * - has no sharing of the key in common with this party.
   */
  readonly concerns: (key: ListedKey) => boolean;
}

interface HoldingsDependencies {
  readonly epochs: Epochs;
  readonly initiator: Initiator;
  readonly participant: Participant;
}

export class Holdings {
  readonly survey: Survey<ControlBody<'holdings-answer'>>;
  readonly #context: DaemonContext;
  readonly #daemon: HoldingsDependencies;

  constructor(context: DaemonContext, daemon: HoldingsDependencies) {
    this.survey = new Survey(context);
    this.#context = context;
    this.#daemon = daemon;
  }

  /** Finds the keys that `parties` may hold. Asks all connected peers, except for `parties` themselves. */
  async removalOf(parties: readonly PartyName[], signal: AbortSignal): Promise<PartyRemoval> {
    if (parties.length === 0) return { parties, foreign: new Map(), concerns: () => false };
    const { self, cluster, store, post } = this.#context;
    const answers = await this.survey.ask(
      partiesOf(cluster).filter((name) => !parties.includes(name)),
      (peer, id) => post(peer, 'holdings', { id, parties: [...parties] }),
      signal,
    );
    const reports = new Map([[self, new Set(this.#prefixesOfKeysHeldBy(parties))]]);
    for (const [peer, { prefixes }] of answers) reports.set(peer, new Set(split(prefixes)));
    const concerns = (key: ListedKey): boolean => {
      const id = toHex(key.keyId);
      return inForce(key).sharing.parties.some(
        (holder) =>
          (reports.get(holder)?.has(prefixOf(id)) ?? true) || this.#daemon.epochs.differs(holder, id),
      );
    };
    const own = new Set(store.list().map(({ keyId }) => prefixOf(toHex(keyId))));
    const foreign = new Map(
      Array.from(reports, ([peer, keys]) => [peer, [...keys].filter((key) => !own.has(key))]),
    );
    return { parties, foreign, concerns };
  }

  asked(from: PartyName, { id, parties }: ControlBody<'holdings'>): void {
    const held = this.#prefixesOfKeysHeldBy(parties);
    // If the list is too long, send no answer. The asking party then reshares every key that this party
    // holds. A truncated list would make it skip keys that need a resharing.
    if (held.length <= MAX_HOLDINGS)
      this.#context.post(from, 'holdings-answer', { id, prefixes: fromHex(held.join(''))! });
  }

  #prefixesOfKeysHeldBy(parties: readonly PartyName[]): string[] {
    const hasOne = (holders: readonly PartyName[]): boolean => holders.some((name) => parties.includes(name));
    const promised = new Set(this.#keysWithApprovedResharing((policy) => hasOne(leaves(policy))));
    return this.#context.store
      .list()
      .filter((key) => hasOne(possibleHolders(key)) || promised.has(toHex(key.keyId)))
      .map(({ keyId }) => prefixOf(toHex(keyId)));
  }

  /**
   * Yields the ids of the keys with a resharing that this party has approved and that has not ended yet. Only
   * resharings whose new signing policy passes `isWanted` count.
   */
  *#keysWithApprovedResharing(isWanted: (policy: Policy) => boolean): Generator<string> {
    const { initiator, participant } = this.#daemon;
    for (const [id, { request, isApproved, by }] of this.#context.audit.unfinished()) {
      const { operation, key } = request;
      // Skip a `reshare-all` request that was accepted automatically (`by` is `rule`). That acceptance
      // approves no resharing yet, because each key still needs a separate decision.
      if (!isApproved || !(operation === 'reshare' || (operation === 'reshare-all' && by !== 'rule')))
        continue;
      const open = initiator.find(id) ?? participant.find(id);
      if (open !== undefined) yield* resharedBy(open.request.content, isWanted);
      // The request has not ended, but its content is not in memory. After a restart, that is so for a
      // durable request until its initiator reconnects. The new signing policy is then unknown, so assume
      // that it passes `isWanted`.
      else if (key !== undefined) yield key;
    }
  }
}

function resharedBy(content: OperationRequest, isWanted: (policy: Policy) => boolean): string[] {
  const entries =
    content.operation === 'reshare'
      ? [{ key: content.sharing.keyId, resharing: content }]
      : (entriesOf(content) ?? []);
  return entries.flatMap(({ key, resharing }) =>
    resharing && isWanted(resharing.policy) ? [toHex(key)] : [],
  );
}

const split = (prefixes: Uint8Array): string[] =>
  Array.from({ length: prefixes.length / PREFIX_BYTES }, (_, n) =>
    toHex(prefixes.subarray(n * PREFIX_BYTES, (n + 1) * PREFIX_BYTES)),
  );
