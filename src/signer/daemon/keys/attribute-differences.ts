/**
 * Detects holders that disagree about the attributes of a key: its name, message types and state. That can
 * happen when a change of the attributes is interrupted.
 *
 * The holders send each other a hash of their attributes, which this file calls a claim. A claim cannot be
 * verified, so a difference is only shown to the operator and changes nothing.
 */
import { equalBytes, fromHex } from '../../../core/bytes.js';
import type { PartyName } from '../../../core/errors.js';
import { hash } from '../../../core/transcript.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { nameOf } from '../../../policy/key-attributes.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { inForce } from '../../party/sharings.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import type { DaemonContext } from '../context.js';
import { type ControlBody, MAX_EPOCHS } from '../control-messages.js';
import { PeerStates } from '../peer-states.js';

type AttributeDifferencesContext = Pick<DaemonContext, 'self' | 'store' | 'isUp' | 'post'>;
type AttributeClaim = ControlBody<'attributes'>['keys'][number];

export interface AttributeDifference {
  readonly key: string;
  readonly parties: PartyName[];
  readonly message: string;
  readonly hint: string;
}

const holdersOf = (key: ListedKey): readonly PartyName[] => inForce(key).sharing.parties;

const claimOf = ({ keyId, terms: { name, kinds, state, number } }: ListedKey): AttributeClaim => ({
  key: keyId,
  number,
  hash: hash('key attributes', [name ?? '', kinds.toSorted(), state]),
});

const differs = (key: ListedKey, peer: PartyName, claim: AttributeClaim): boolean =>
  holdersOf(key).includes(peer) && !equalBytes(claimOf(key).hash, claim.hash);

export class AttributeDifferences {
  readonly #context: AttributeDifferencesContext;
  /**
   * The peers' claims, by key id and then by peer. A claim is stored only if it differed from this party's
   * attributes when it arrived.
   */
  readonly #claims = new Map<string, Map<PartyName, AttributeClaim>>();
  readonly #peers: PeerStates<'attributes'>;

  constructor(context: AttributeDifferencesContext) {
    this.#context = context;
    this.#peers = new PeerStates(context, 'attributes');
  }

  linkUp(peer: PartyName): void {
    for (const claims of this.#claims.values()) claims.delete(peer);
    const keys = this.#context.store
      .list()
      .filter((key) => holdersOf(key).includes(peer) && this.#isKnown(key));
    this.#peers.sendList(peer, keys.map(claimOf), MAX_EPOCHS, (keys) => ({ isAnswer: false, keys }));
  }

  changed(keyId: Uint8Array): void {
    const [key] = this.#context.store.list([keyId]);
    if (
      key !== undefined &&
      this.#isKnown(key) &&
      this.#peers.update(printId(keyId), [key.terms, holdersOf(key)])
    )
      this.#peers.broadcast(holdersOf(key), { isAnswer: false, keys: [claimOf(key)] });
  }

  /**
   * Handles an `attributes` message. If a claim differs from this party's attributes, replies with this
   * party's own claim, so that both holders report the difference.
   */
  received(peer: PartyName, { isAnswer, keys }: ControlBody<'attributes'>): void {
    const { store, post } = this.#context;
    const answers = keys.flatMap((claim) => {
      const [key] = store.list([claim.key]);
      const id = printId(claim.key);
      this.#claims.get(id)?.delete(peer);
      if (key === undefined || !differs(key, peer, claim)) return [];
      this.#claims.set(id, (this.#claims.get(id) ?? new Map()).set(peer, claim));
      return this.#isKnown(key) ? [claimOf(key)] : [];
    });
    if (!isAnswer && answers.length > 0) post(peer, 'attributes', { isAnswer: true, keys: answers });
  }

  /** The placeholders of a recovered key are no difference. The recovery says what to do about them. */
  #isKnown({ keyId }: ListedKey): boolean {
    return !recoveryStateOf(this.#context.store).lacksAttributes(printId(keyId));
  }

  list(): AttributeDifference[] {
    const { self, store } = this.#context;
    return [...this.#claims].flatMap(([id, claims]) => {
      const [key] = store.list([fromHex(id)!]);
      const others = [...claims].filter(([peer, claim]) => key !== undefined && differs(key, peer, claim));
      if (key === undefined || others.length === 0 || !this.#isKnown(key)) return [];
      const parties = others.map(([peer]) => peer).toSorted();
      const newer = others.find(([, { number }]) => number > key.terms.number)?.[0];
      // Suggest a command that changes nothing at this party, such as `keys enable` for a key that is already
      // enabled. Running it copies all of this party's attributes to the other holders.
      const command = {
        enabled: 'enable',
        disabled: 'disable',
        archived: 'archive',
        'pending-deletion': 'delete',
      }[key.terms.state];
      const hint =
        newer === undefined
          ? `to give all holders those of ${self}, run at ${self}: ecdsa-mpc keys ${command} ${id}`
          : `${newer} has newer ones; for the command that gives them to all holders, run at ${newer}: ecdsa-mpc status`;
      const message = `the name, message types or state of the key ${nameOf(key)} differ at ${parties.join(', ')}`;
      return [{ key: id, parties, message, hint }];
    });
  }
}
