/**
 * Runs the protocol steps of one key with all parties in one process, over an in-memory network, and measures
 * the cost of each step.
 */

import type { PartyName } from '#src/core/errors.js';
import { allOf } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { KeyShare } from '#src/mpc/protocol/key-share.js';
import type { Multiplication } from '#src/mpc/protocol/multiplication/multiplication.js';
import type { Presignature } from '#src/mpc/protocol/presign.js';
import {
  refresh,
  refreshRounds,
  refreshWithoutSetup,
  type SharingState,
  sharingState,
} from '#src/mpc/protocol/refresh.js';
import type { Compute } from '#src/mpc/protocol/session/run.js';
import { MemoryCluster, type TestParty, testParty } from '#test/support/protocol/memory-network.js';
import { keygenAt, presignAt, setUpAt, signAt, UNRECORDED } from '#test/support/protocol/protocols.js';

export const NAMES: readonly PartyName[] = [
  ...['alice', 'bob', 'charlie', 'dave', 'erin', 'frank', 'grace', 'heidi'],
  ...['ivan', 'judy', 'kim', 'leo', 'mia', 'nina', 'oscar', 'peggy'],
];

export const CURVE = curveByName('P-256');

const MESSAGE = new TextEncoder().encode('Hello, MPC World!');

/** The average cost of one step for one party. */
export interface Cost {
  /** The CPU time of all threads, in milliseconds. */
  readonly cpu: number;
  /** The bytes sent. The average number of bytes received is the same, because every message arrives. */
  readonly bytes: number;
}

/** A network that counts the bytes that go over it. */
export class CountingCluster extends MemoryCluster {
  bytes = 0;

  override deliver(from: PartyName, to: PartyName, ...frames: readonly Uint8Array[]): void {
    for (const frame of frames) this.bytes += frame.length;
    super.deliver(from, to, ...frames);
  }

  /**
   * Waits until all parties have finished a step, and returns their results. A subclass can control the
   * delivery of messages meanwhile.
   */
  during<T>(all: Promise<T>): Promise<T> {
    return all;
  }
}

export interface MemoryKeyOptions {
  readonly cluster?: CountingCluster;
  /** Runs the jobs. By default they run in the current thread. */
  readonly compute?: Compute;
}

/**
 * The protocol steps of one key. Run them in the order of their declaration. Presigning, signing and
 * refreshing can be repeated.
 */
export class MemoryKey implements Disposable {
  readonly #names: readonly PartyName[];
  readonly #cluster: CountingCluster;
  readonly #parties: readonly TestParty[];
  readonly #multiplicationOf: (party: PartyName) => Multiplication;
  #shares: readonly KeyShare[] = [];
  #states: readonly SharingState[] = [];
  #presignatures: readonly Presignature[] = [];
  #operations = 0;

  constructor(
    names: readonly PartyName[],
    multiplicationOf: (index: number) => Multiplication,
    options: MemoryKeyOptions = {},
  ) {
    const { cluster = new CountingCluster(names), compute } = options;
    this.#names = names;
    this.#cluster = cluster;
    this.#parties = names.map((name) => testParty(cluster, name, compute === undefined ? {} : { compute }));
    const multiplications = new Map(names.map((name, i) => [name, multiplicationOf(i)]));
    this.#multiplicationOf = (party) => multiplications.get(party)!;
  }

  keygen = (): Promise<Cost> =>
    this.#measured(
      (party) => keygenAt(party, CURVE, allOf(this.#names)),
      (shares) => {
        this.#shares = shares;
      },
    );

  setUp = (): Promise<Cost> =>
    this.#measured(
      (party) => setUpAt(party, this.#multiplicationOf(party.self)),
      (setups) => {
        this.#states = setups.map((setup, i) => sharingState(this.#shares[i]!, setup));
      },
    );

  presign = (): Promise<Cost> => {
    const operation = this.#newOperation('presign');
    return this.#measured(
      (party) =>
        presignAt(party, this.#names, this.#stateOf(party), this.#multiplicationOf(party.self), operation),
      (presignatures) => {
        this.#presignatures = presignatures;
      },
    );
  };

  /** Signs with the most recent presignature. Every party receives the signature and verifies it. */
  sign = (): Promise<Cost> => {
    const operation = this.#newOperation('sign');
    return this.#measured((party) => {
      const presignature = this.#presignatures[this.#indexOf(party)]!;
      return signAt(party, presignature, this.#stateOf(party).share, MESSAGE, this.#names, operation);
    });
  };

  /** Refreshes the shares without a new setup. The new shares are discarded, since they could not sign. */
  refreshShares = (): Promise<Cost> => {
    const operation = this.#newOperation('refresh');
    return this.#measured((party) => {
      const { share } = this.#stateOf(party);
      const rounds = refreshRounds(share.sharing);
      return party.session({ operation, rounds }, (run) => refreshWithoutSetup(run, share));
    });
  };

  /** Refreshes the shares and the setup in one session. */
  refresh = (): Promise<Cost> => {
    const operation = this.#newOperation('refresh');
    return this.#measured(
      (party) => {
        const { share } = this.#stateOf(party);
        const multiplication = this.#multiplicationOf(party.self);
        const rounds = refreshRounds(share.sharing, multiplication);
        return party.session({ operation, rounds }, (run) => refresh(run, share, multiplication, UNRECORDED));
      },
      (states) => {
        this[Symbol.dispose]();
        this.#states = states;
      },
    );
  };

  [Symbol.dispose](): void {
    for (const state of this.#states) state[Symbol.dispose]();
  }

  #indexOf = ({ self }: TestParty): number => this.#names.indexOf(self);

  #stateOf = (party: TestParty): SharingState => this.#states[this.#indexOf(party)]!;

  #newOperation(name: string): string {
    this.#operations += 1;
    return `${name} ${this.#operations}`;
  }

  async #measured<T>(act: (party: TestParty) => Promise<T>, keep?: (results: T[]) => void): Promise<Cost> {
    const bytesBefore = this.#cluster.bytes;
    const before = process.cpuUsage();
    const results = await this.#cluster.during(Promise.all(this.#parties.map(act)));
    const { user, system } = process.cpuUsage(before);
    keep?.(results);
    const count = this.#names.length;
    return { cpu: (user + system) / 1000 / count, bytes: (this.#cluster.bytes - bytesBefore) / count };
  }
}
