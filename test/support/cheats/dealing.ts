/**
 * A dishonest dealer for a key generation, an import or a refresh. It deals values that the test chooses, and
 * commits to them correctly.
 */

import { decodeAs } from '#src/core/codec.js';
import type { PartyName } from '#src/core/errors.js';
import { type HashField, hash } from '#src/core/transcript.js';
import type { Point } from '#src/mpc/crypto/curve/curve.js';
import type * as dlog from '#src/mpc/crypto/zk/dlog.js';
import { type DealingParams, dealingRounds } from '#src/mpc/protocol/dealing.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import { peerMap, type Run } from '#src/mpc/protocol/session/run.js';
import type { Intercept } from '../protocol/memory-network.js';

/** The dealer's broadcast in round 2. */
export interface Opening {
  readonly F: readonly Point[];
  readonly proof: readonly dlog.Proof[];
  readonly rid: Uint8Array;
  readonly blind: Uint8Array;
}

export interface Dealing extends Opening {
  readonly shareOf: (peer: PartyName) => bigint | null;
}

/** Computes the commitment H("dkg commit"; …) of `dealer` in the session `sid`. */
export function commitmentTo(
  { F, proof, rid, blind }: Opening,
  { sid, step, dealer }: { readonly sid: Uint8Array; readonly step: string; readonly dealer: PartyName },
): Uint8Array {
  const proofs: HashField[] = proof.flatMap(({ A, z }) => [A.toBytes(), z]);
  return hash('dkg commit', [sid, step, dealer, F.map((point) => point.toBytes()), proofs, rid, blind]);
}

export interface Dealer {
  /** Creates the dealing. It is called after the session has opened. */
  readonly dealing: (run: Run) => Dealing | Promise<Dealing>;
  /** The commitment to send. The default is the correct commitment to the dealing. */
  readonly V?: (run: Run) => Uint8Array | Promise<Uint8Array>;
  /** The values to send in the opening round. The default is the dealing. */
  readonly opening?: (run: Run) => Dealing | Promise<Dealing>;
}

/** For use with `withRun`. Replaces the party's dealing with that of the given {@link Dealer}. */
export const dealingAs =
  ({ dealing, V, opening }: Dealer) =>
  (run: Run): Partial<Run> => {
    const isDealing = (step: string) => ['keygen', 'import', 'refresh'].includes(step);
    let made: Promise<Dealing> | undefined;
    const own = () => {
      made ??= (async () => dealing(run))();
      return made;
    };
    return {
      broadcast: async (round, message) => {
        if (!isDealing(round.step) || round.name !== 'commit') return run.broadcast(round, message);
        const at = { sid: run.sid, step: round.step, dealer: run.self };
        return run.broadcast(round, { V: (await V?.(run)) ?? commitmentTo(await own(), at) } as never);
      },
      broadcastAndExchange: async (round, message, direct) => {
        if (!isDealing(round.step)) return run.broadcastAndExchange(round, message, direct);
        const { shareOf, ...rest } = (await opening?.(run)) ?? (await own());
        const shares = peerMap(run.peers, (peer) => ({ share: shareOf(peer) }));
        return run.broadcastAndExchange(round, rest as never, shares as never);
      },
    };
  };

/**
 * Reveals the commitment and the opening of `victim` as soon as each is sent. A cheater can wait for them
 * before it chooses its own values.
 */
export function spyOn(victim: PartyName, params: DealingParams) {
  const rounds = dealingRounds(params);
  const committed = deferred<Uint8Array>();
  const opened = deferred<Opening>();
  const intercept: Intercept = (from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (from !== victim || frame.kind !== 'round' || frame.step !== params.step) return undefined;
    if (frame.round === 'commit')
      committed.resolve(decodeAs(rounds.commit.broadcast!, frame.broadcast!, 1 << 12).V);
    if (frame.round === 'open') opened.resolve(decodeAs(rounds.open.broadcast!, frame.broadcast!, 1 << 16));
    return undefined;
  };
  return { intercept, committed: committed.promise, opened: opened.promise };
}

function deferred<T>() {
  let resolve!: (value: T) => void;
  const promise = new Promise<T>((settle) => {
    resolve = settle;
  });
  return { promise, resolve };
}
