/**
 * Our side of peers.ts: the operations of a 2-of-3 key with `ot`, with all parties in this thread. The
 * network and the session routers last, as in a daemon. Jobs run directly, as in the library.
 */
import { randomBytes, toHex } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { type Policy, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import type { Curve } from '#src/mpc/crypto/curve/curve.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';
import { targetOf } from '#src/mpc/crypto/schnorr/target.js';
import { dkg, dkgRounds } from '#src/mpc/protocol/dkg.js';
import type { KeyShare } from '#src/mpc/protocol/key-share.js';
import { otMultiplication } from '#src/mpc/protocol/multiplication/ot.js';
import { presignAndSign, presignAndSignRounds } from '#src/mpc/protocol/presign-and-sign.js';
import { refreshRounds, refreshWithoutSetup } from '#src/mpc/protocol/refresh.js';
import type { Compute, Run } from '#src/mpc/protocol/session/run.js';
import { type SessionOptions, withSession } from '#src/mpc/protocol/session/session.js';
import { SessionRouter } from '#src/mpc/protocol/session/session-router.js';
import { confirmedSetup, confirmedSetupRounds, type PairwiseSetup } from '#src/mpc/protocol/setup.js';
import { digestsDescriptor } from '#src/mpc/protocol/sign.js';
import { schnorrDescriptor, schnorrRounds, signSchnorr } from '#src/mpc/protocol/sign-schnorr.js';
import { MemoryCluster } from '#test/support/protocol/memory-network.js';
import { UNRECORDED } from '#test/support/protocol/protocols.js';
import { bareRuns } from './bare-run.js';
import { MESSAGE } from './crates.js';

const PARTIES: readonly PartyName[] = ['alice', 'bob', 'charlie'];
const SIGNERS = PARTIES.slice(0, 2);
const POLICY: Policy = parsePolicy({ threshold: SIGNERS.length, of: PARTIES }, PARTIES);
const BYTES = new TextEncoder().encode(MESSAGE);

/** One party receives each signature, and verifies it as a part of the protocol. */
const DELIVERY = { receivers: SIGNERS.slice(0, 1), gate: async (): Promise<void> => {} };

const compute: Compute = async (job, input) => job.run(input, { random: randomBytes, aborted: () => false });

type Plan = Pick<SessionOptions, 'parties' | 'descriptor' | 'sharings' | 'rounds'>;

/** Runs `body` at each party of a plan, and returns their results in the same order. */
export type Among = <T>(plan: Plan, body: (run: Run, index: number) => Promise<T>) => Promise<T[]>;

/** Connects the parties. Each plan then runs in a session of its own. */
export function inSessions(): Among {
  const cluster = new MemoryCluster(PARTIES);
  const routers = PARTIES.map((self) => new SessionRouter(cluster.network(self)));
  let sessions = 0;
  return ({ parties, descriptor, sharings = [], rounds }, body) => {
    sessions += 1;
    const operation = `operation ${sessions}`;
    return Promise.all(
      parties.map((_, i) => {
        const { signal } = new AbortController();
        const options = {
          operation,
          parties,
          descriptor,
          sharings,
          rounds,
          signal,
          random: randomBytes,
          compute,
        };
        return withSession(routers[i]!, options, (run) => body(run, i));
      }),
    );
  };
}

/** Runs a plan without a session, and without encoding. */
export const bare: Among = ({ parties }, body) => Promise.all(bareRuns(parties, compute).map(body));

/** The shares of all parties. The signers make their pairwise setup when they first need it. */
export class OurKey implements Disposable {
  readonly #shares: readonly KeyShare[];
  #setups: readonly PairwiseSetup[] | undefined;

  private constructor(shares: readonly KeyShare[]) {
    this.#shares = shares;
  }

  static async generate(among: Among, curve: Curve): Promise<OurKey> {
    const params = { curve, policy: POLICY };
    const descriptor = { operation: 'keygen', curve: curve.name };
    return new OurKey(
      await among({ parties: PARTIES, descriptor, rounds: dkgRounds(params) }, (run) => dkg(run, params)),
    );
  }

  /** Returns the key with new shares, and without a setup. */
  async refreshed(among: Among): Promise<OurKey> {
    const plan = this.#plan('refresh', PARTIES, refreshRounds(this.#shares[0]!.sharing));
    return new OurKey(await among(plan, (run, i) => refreshWithoutSetup(run, this.#shares[i]!)));
  }

  /** Makes `count` signatures in one session. No presignature is ready. */
  async sign(among: Among, count = 1): Promise<void> {
    const isSchnorr = this.#shares[0]!.sharing.curve.name === 'Ed25519';
    const [signatures] = await (isSchnorr ? this.#signSchnorr(among, count) : this.#signEcdsa(among, count));
    if (signatures?.length !== count) throw new Error('the receiver lacks a signature');
  }

  [Symbol.dispose](): void {
    for (const each of [...this.#shares, ...(this.#setups ?? [])]) each[Symbol.dispose]();
  }

  async #signEcdsa(among: Among, count: number): Promise<(readonly unknown[] | undefined)[]> {
    const { curve, publicKey } = this.#shares[0]!.sharing;
    const multiplication = otMultiplication(curve);
    this.#setups ??= await among(
      this.#plan('setup', SIGNERS, confirmedSetupRounds(multiplication)),
      (run, i) => confirmedSetup(run, multiplication, this.#shares[i]!, UNRECORDED),
    );
    const items = Array.from({ length: count }, () => ({ digest: messageDigest(BYTES), publicKey }));
    const plan = this.#plan(
      'sign',
      SIGNERS,
      presignAndSignRounds(multiplication, count),
      digestsDescriptor(items),
    );
    return await among(plan, (run, i) =>
      presignAndSign(
        run,
        { share: this.#shares[i]!, setup: this.#setups![i]!, multiplication },
        items,
        () => DELIVERY,
      ),
    );
  }

  #signSchnorr(among: Among, count: number): Promise<(readonly unknown[] | undefined)[]> {
    const { curve, publicKey } = this.#shares[0]!.sharing;
    const items = Array.from({ length: count }, () =>
      Object.assign({ digest: messageDigest(BYTES), M: BYTES }, targetOf(publicKey, 0n)),
    );
    const plan = this.#plan('sign', SIGNERS, schnorrRounds(curve, count), schnorrDescriptor(items));
    return among(plan, (run, i) => signSchnorr(run, this.#shares[i]!, items, () => DELIVERY));
  }

  #plan(
    operation: string,
    parties: Plan['parties'],
    rounds: Plan['rounds'],
    terms: Plan['descriptor'] = {},
  ): Plan {
    const { sharing } = this.#shares[0]!;
    const descriptor = Object.assign({ operation, key: toHex(sharing.keyId) }, terms);
    return { parties, descriptor, sharings: [sharing], rounds };
  }
}
