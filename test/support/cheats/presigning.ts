/** Runs presigning with alice, optionally bob, and mallory, who deviates from the protocol. */

import type { PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { type Curve, curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { Multiplication, MultiplicationSetup } from '#src/mpc/protocol/multiplication/multiplication.js';
import type { Presignature } from '#src/mpc/protocol/presign.js';
import type { SharingState } from '#src/mpc/protocol/refresh.js';
import { type Outcome, runParties, type TestParty } from '../protocol/memory-network.js';
import {
  type MultiplicationName,
  presignAt,
  quickKey,
  signAt,
  testMultiplication,
} from '../protocol/protocols.js';
import { CHEAT, changed } from './cheating.js';

export interface CheatAtPresigning {
  /** Replaces some of the cheater's jobs or rounds. */
  readonly party?: (party: TestParty) => TestParty;
  /** Replaces methods of the cheater's pairwise setup. */
  readonly setup?: (setup: MultiplicationSetup) => Partial<MultiplicationSetup>;
  /** Replaces the cheater's multiplication, so that it can send messages with different schemas. */
  readonly multiplication?: (multiplication: Multiplication) => Multiplication;
}

type Outcomes<T> = Promise<ReadonlyMap<PartyName, Outcome<T>>>;

export class Presigners {
  private constructor(
    readonly curve: Curve,
    readonly parties: readonly PartyName[],
    readonly states: ReadonlyMap<PartyName, SharingState>,
    readonly by: MultiplicationName,
  ) {}

  /** Creates a key whose signing policy requires all of `parties`. */
  static async of(parties: readonly PartyName[], by: MultiplicationName = 'paillier'): Promise<Presigners> {
    const curve = curveByName('P-256');
    return new Presigners(
      curve,
      parties,
      await quickKey(curve, parsePolicy({ and: parties }, parties), parties, { multiplication: by }),
      by,
    );
  }

  get publicKey() {
    return this.states.get(CHEAT)!.share.sharing.publicKey;
  }

  presign(cheat: CheatAtPresigning): Outcomes<Presignature> {
    return runParties(this.parties, (party) => this.presignAs(party, cheat));
  }

  presignAs(party: TestParty, cheat: CheatAtPresigning = {}): Promise<Presignature> {
    const { curve, parties, states } = this;
    const state = states.get(party.self)!;
    const multiplication = testMultiplication(curve, parties.indexOf(party.self), this.by);
    if (party.self !== CHEAT) return presignAt(party, parties, state, multiplication);
    const { setup } = state;
    const uses = changed(setup.multiplication, cheat.setup?.(setup.multiplication) ?? {});
    return presignAt(
      cheat.party?.(party) ?? party,
      parties,
      changed(state, { setup: changed(setup, { multiplication: uses }) }),
      cheat.multiplication?.(multiplication) ?? multiplication,
    );
  }

  /** Signs with a presignature from {@link presignAs}. */
  signAs(
    party: TestParty,
    presignature: Presignature,
    message: Uint8Array,
    receivers: readonly PartyName[],
  ): Promise<Uint8Array | undefined> {
    return signAt(party, presignature, this.states.get(party.self)!.share, message, receivers);
  }
}
