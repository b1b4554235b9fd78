/**
 * Checks the sessions of honest parties. They must never blame another honest party, and never reuse the
 * nonces of Schnorr signatures.
 */
import { toHex } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { hash } from '#src/core/transcript.js';
import type { Commitment } from '#src/mpc/crypto/schnorr/frost.js';
import type { AnyRound, Run } from '#src/mpc/protocol/session/run.js';
import type { Machine } from './machine.js';

export class RoundWatch {
  readonly #liar: PartyName | undefined;
  readonly #faults: string[];
  /** All nonce points that honest parties have sent, in hex. */
  readonly #points = new Set<string>();
  /**
   * The partial signature that each party has sent for each set of nonces, keyed by the party and the nonces'
   * identifier.
   */
  readonly #shares = new Map<string, bigint>();

  constructor(liar: PartyName | undefined, faults: string[]) {
    this.#liar = liar;
    this.#faults = faults;
  }

  watch(machine: Machine): void {
    const { self, distort } = machine;
    machine.distort = (honest) => (options, body) => {
      const session = distort(honest)(options, (run) => body(this.#watchNonces(run)));
      session.catch((error: unknown) => this.#failed(self, error));
      return session;
    };
  }

  /**
   * Reports a `PROTOCOL` error that blames an honest party. It also checks the error's causes, because an
   * `UNDECIDED` error can wrap such an error.
   */
  #failed(self: PartyName, error: unknown): void {
    if (!(error instanceof MpcError)) return;
    const { code, culprits, message, cause } = error;
    if (code !== 'PROTOCOL') this.#failed(self, cause);
    else if (culprits.some((name) => name !== this.#liar))
      this.#faults.push(`${self} blames an honest party: ${message}`);
  }

  #watchNonces(run: Run): Run {
    const [broadcast, exchange, confirm] = [
      run.broadcast.bind(run),
      run.exchange.bind(run),
      run.confirm.bind(run),
    ];
    let nonces: AnyRound | undefined;
    let names = (_b: number): Uint8Array | undefined => undefined;
    const watched: Pick<Run, 'broadcast' | 'exchange' | 'confirm'> = {
      broadcast: (round, message) => {
        if (round.step === 'schnorr') {
          nonces = round;
          this.#shown(run.self, message as readonly Commitment[]);
        }
        return broadcast(round, message);
      },
      confirm: (round, first) => {
        // When stored partial signatures are sent again, only the name of the first nonces is known.
        const echo = nonces && run.echo(nonces);
        names = (b) => (echo ? hash('schnorr nonces', [echo, BigInt(b)]) : b === 0 ? first : undefined);
        return confirm(round, first);
      },
      exchange: (round, messages, from) => {
        const [message] = round.step === 'schnorr' ? messages.values() : [];
        const { z = [] } = (message ?? {}) as { z?: readonly bigint[] };
        for (const [b, share] of z.entries()) this.#sent(run.self, names(b), share);
        return exchange(round, messages, from);
      },
    };
    return Object.assign(run, watched);
  }

  #shown(self: PartyName, commitments: readonly Commitment[]): void {
    for (const point of commitments.flatMap(({ D, E }) => [D, E]).map((each) => toHex(each.toBytes()))) {
      if (this.#points.has(point)) this.#faults.push(`${self} uses a nonce a second time`);
      this.#points.add(point);
    }
  }

  #sent(self: PartyName, name: Uint8Array | undefined, share: bigint): void {
    if (name === undefined) return;
    const nonces = `${self} ${toHex(name)}`;
    if ((this.#shares.get(nonces) ?? share) !== share)
      this.#faults.push(`${self} sends two shares with the same nonces`);
    this.#shares.set(nonces, share);
  }
}
