/**
 * The pairwise setups of a party object, which live in memory only: one for each key and quorum. A signing
 * begins with a short session in which the signers find out whether they all hold the same one.
 */
import { equalBytes } from '../../core/bytes.js';
import { Condition } from '../../core/condition.js';
import { printId, type Sharing } from '../../protocol/key-share.js';
import { confirmRound, DIGEST_BYTES, type Run, toEach } from '../../protocol/session/run.js';
import type { PairwiseSetup } from '../../protocol/setup.js';

/** The setups that were used longest ago are dropped beyond this number. Each takes 6 kB for each peer. */
const MAX_SETUPS = 1024;

const step = 'choose setup';
const rounds = { turn: confirmRound(step, 'turn'), held: confirmRound(step, 'held') };
export const chooseSetupRounds = Object.values(rounds);

const NONE = new Uint8Array(DIGEST_BYTES);

interface Entry {
  readonly setup: PairwiseSetup;
  readonly sharing: Sharing;
  /** The table and the running signings. The last one wipes the setup. */
  holders: number;
}

function release(entry: Entry): void {
  entry.holders -= 1;
  if (entry.holders === 0) entry.setup[Symbol.dispose]();
}

/** One signing's hold on a setup. */
export interface SetupUse extends Disposable {
  /** Returns the setup that all signers hold for `sharing`, if there is one. */
  choose(run: Run, sharing: Sharing): Promise<PairwiseSetup | undefined>;
  /** Takes over a new setup, in place of the quorum's earlier one. */
  keep(setup: PairwiseSetup, sharing: Sharing): PairwiseSetup;
  /** Lets the signings go on that wait for this one's setup. Call it when all signers have kept theirs. */
  endTurn(): void;
}

export class Setups {
  /** In the order of their last use. */
  readonly #entries = new Map<string, Entry>();
  /** The keys and quorums for which a signing is making the first setup. */
  readonly #making = new Set<string>();
  readonly #turns = new Condition();

  use({ keyId }: Sharing, signers: readonly string[]): SetupUse {
    const name = `${printId(keyId)} ${signers}`;
    let held: Entry | undefined;
    let hasTurn = false;
    const current = ({ shid }: Sharing): Entry | undefined => {
      const entry = this.#entries.get(name);
      return entry && equalBytes(entry.sharing.shid, shid) ? entry : undefined;
    };
    const hold = (entry: Entry): void => {
      // One hold is this signing's, and the other is the table's.
      entry.holders += 2;
      if (held) release(held);
      held = entry;
      this.#put(name, entry);
    };
    const endTurn = (): void => {
      if (hasTurn) this.#making.delete(name);
      hasTurn = false;
      this.#turns.changed();
    };
    return {
      choose: async (run, sharing) => {
        // Concurrent signings would each make a setup, which takes as long as 20 signatures. Only the first
        // signer lines them up: two signers could choose different orders, and wait for each other.
        if (run.self === run.parties[0])
          await this.#turns.until(() => {
            if (this.#making.has(name)) return false;
            hasTurn = current(sharing) === undefined;
            if (hasTurn) this.#making.add(name);
            return true;
          }, run.signal);
        await run.confirm(rounds.turn, run.sid);
        const entry = current(sharing);
        if (entry) hold(entry);
        const own = entry?.setup.sid ?? NONE;
        const theirs = await run.exchange(rounds.held, toEach(run.peers, own));
        return [...theirs.values()].every((sid) => equalBytes(sid, own)) ? entry?.setup : undefined;
      },
      keep: (setup, sharing) => {
        hold({ setup, sharing, holders: 0 });
        return setup;
      },
      endTurn,
      [Symbol.dispose]: () => {
        endTurn();
        if (held) release(held);
      },
    };
  }

  /** Drops the setups of one key, or all. */
  drop(keyId?: Uint8Array): void {
    for (const [name, { sharing }] of this.#entries)
      if (keyId === undefined || equalBytes(sharing.keyId, keyId)) this.#remove(name);
  }

  #put(name: string, entry: Entry): void {
    this.#remove(name);
    this.#entries.set(name, entry);
    const [oldest = name] = this.#entries.keys();
    if (this.#entries.size > MAX_SETUPS) this.#remove(oldest);
  }

  #remove(name: string): void {
    const entry = this.#entries.get(name);
    this.#entries.delete(name);
    if (entry) release(entry);
  }
}
