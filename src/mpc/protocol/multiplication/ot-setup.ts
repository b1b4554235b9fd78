/**
 * The rounds of the pairwise setup of `ot` (docs/security/protocol.md §7). Each pair runs base transfers in
 * one direction (ot-base.ts), and gets those of the other direction from an extension (ot-reversal.ts).
 *
 * The check of that extension depends on Δ, like that of a use (ot.ts). A peer that could try again unnoticed
 * would guess some bits of each new Δ, until a guess passes and it has a setup whose Δ it partly knows. So a
 * failure is reported as soon as it is known, whatever becomes of the session, and before the peer hears of
 * it.
 */
import { z } from 'zod';
import { concatBytes, Secret } from '../../../core/bytes.js';
import { bytesField } from '../../../core/codec.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { type Curve, POINT_BYTES } from '../../crypto/curve/curve.js';
import type { AnyRound, PeerMap, Run } from '../session/run.js';
import { directRound, ofPeer, peerMap, peerMapAsync, progressOf } from '../session/run.js';
import { type OnFailedCheck, sessionSecret } from './multiplication.js';
import { BASE_TRANSFERS, CHOICE_POINTS_BYTES, type OtContext } from './ot-base.js';
import { columnsBytes, type Extension, SUM_BITS_BYTES, SUMS_BYTES } from './ot-extension.js';
import * as jobs from './ot-jobs.js';

export const extensionField = (transfers: number): z.ZodType<Extension> =>
  z.strictObject({
    u: bytesField(columnsBytes(transfers)),
    x: bytesField(SUM_BITS_BYTES),
    t: bytesField(SUMS_BYTES),
  });

const step = 'ot';

/** S sends all p_{i,0}, p_{i,1}, and R sends A. */
const baseMessage = z.union([
  z.strictObject({ p: bytesField(CHOICE_POINTS_BYTES) }),
  z.strictObject({ A: bytesField(POINT_BYTES) }),
]);
type BaseMessage = z.output<typeof baseMessage>;

const rounds = {
  base: directRound({
    step,
    name: 'base transfers',
    direct: baseMessage,
    maxBytes: CHOICE_POINTS_BYTES + 32,
  }),
  // S sends null, so that R does not get two rounds ahead of it.
  reversal: directRound({
    step,
    name: 'reversal',
    direct: extensionField(BASE_TRANSFERS).nullable(),
    maxBytes: columnsBytes(BASE_TRANSFERS) + SUM_BITS_BYTES + SUMS_BYTES + 32,
  }),
};

export const otSetupRounds: readonly AnyRound[] = Object.values(rounds);

/** This party's side of the setup with one peer. Each step gives undefined if the peer is to blame. */
interface Side {
  readonly first: BaseMessage;
  second(message: BaseMessage): Promise<LastStep | undefined>;
}

interface LastStep {
  readonly reversal: Extension | null;
  /** This party's state as receiver, and its state as sender. */
  finish(reversal: Extension | null): Promise<readonly [Secret, Secret] | undefined>;
}

/** What the two sides work with. `hold` keeps a secret until the setup ends. */
interface Pair {
  readonly run: Run;
  readonly context: OtContext;
  readonly hold: (bytes: Uint8Array) => Secret;
}

async function asReceiver({ run, context, hold }: Pair): Promise<Side> {
  const { A, secret } = await run.compute(jobs.offer, { context });
  const a = hold(secret.a);
  return {
    first: { A },
    async second(message) {
      if (!('p' in message)) return undefined;
      const made = await run.compute(jobs.transfer, {
        context,
        points: message.p,
        A,
        secret: { a: a.bytes },
      });
      if (made === undefined) return undefined;
      const bothKeys = hold(made.secret.kept);
      const reversed = await run.compute(jobs.reverse, { context, secret: { kept: bothKeys.bytes } });
      const chosenKeys = hold(reversed.secret.kept);
      return {
        reversal: reversed.extension,
        finish: async (nothing) => (nothing === null ? [bothKeys, chosenKeys] : undefined),
      };
    },
  };
}

/**
 * Reports a failed check. If that fails too, the session ends as it otherwise would, and only the hint for
 * this party's user differs: a cheating peer must not learn that it could try again.
 */
function report(run: Run, onFailedCheck: OnFailedCheck, peer: PartyName): void {
  try {
    onFailedCheck(peer);
  } catch (cause) {
    const hint = `find out what happened at ${peer}, and repair the disk, since recording its failed check failed: ${asMpcError(cause).message}`;
    run.onFailure(({ code, message, culprits }) => new MpcError(code, message, { culprits, hint, cause }));
  }
}

async function asSender({ run, context, hold }: Pair, onFailedCheck: OnFailedCheck): Promise<Side> {
  const { points, secret } = await run.compute(jobs.choose, { context });
  const delta = hold(secret.delta);
  const b = hold(secret.b);

  async function accept(
    chosenKeys: Secret,
    extension: Extension,
  ): Promise<readonly [Secret, Secret] | undefined> {
    const input = { context, extension, secret: { kept: chosenKeys.bytes } };
    const accepted = await run.compute(jobs.acceptReversal, input, { toTheEnd: true });
    if (accepted !== undefined) return [hold(accepted.secret.kept), chosenKeys];
    report(run, onFailedCheck, context.receiver);
    return undefined;
  }

  return {
    first: { p: points },
    async second(message) {
      if (!('A' in message)) return undefined;
      const input = { context, points, A: message.A, secret: { delta: delta.bytes, b: b.bytes } };
      const made = await run.compute(jobs.receive, input);
      if (made === undefined) return undefined;
      const chosenKeys = hold(made.secret.kept);
      return {
        reversal: null,
        finish: async (extension) => (extension === null ? undefined : await accept(chosenKeys, extension)),
      };
    },
  };
}

/** R computes about twice as much as S. So every party is S in about half of its pairs. */
function isSender({ parties, self }: Run, peer: PartyName): boolean {
  const isOdd = (parties.indexOf(self) + parties.indexOf(peer)) % 2 === 1;
  return self < peer === isOdd;
}

/** Returns for each peer this party's state as receiver, followed by its state as sender. */
export async function runOtSetup(
  run: Run,
  curve: Curve,
  onFailedCheck: OnFailedCheck,
): Promise<PeerMap<Secret>> {
  const held: Secret[] = [];
  const hold = (bytes: Uint8Array): Secret => {
    const secret = sessionSecret(run, bytes);
    held.push(secret);
    return secret;
  };
  const pair = (receiver: PartyName, sender: PartyName): Pair => ({
    run,
    context: { sid: run.sid, step, curve: curve.name, receiver, sender },
    hold,
  });
  const tick = progressOf(run, 'base oblivious transfers', 2 * run.peers.length);
  try {
    // Round 1: the base transfers of the first direction
    const sides = await peerMapAsync(run.peers, (peer) =>
      (isSender(run, peer)
        ? asSender(pair(peer, run.self), onFailedCheck)
        : asReceiver(pair(run.self, peer))
      ).finally(tick),
    );
    const transferring = run.onArrival(rounds.base, (peer, message) =>
      ofPeer(sides, peer).second(message).finally(tick),
    );
    await run.exchange(
      rounds.base,
      peerMap(run.peers, (peer) => ofPeer(sides, peer).first),
    );
    const transferred = await peerMapAsync(run.peers, transferring);
    await run.check('base transfer points', (peer) => transferred.get(peer) !== undefined);

    // Round 2: those of the second direction
    const lastStep = (peer: PartyName): LastStep => ofPeer(transferred, peer)!;
    const finishing = run.onArrival(rounds.reversal, (peer, message) => lastStep(peer).finish(message));
    await run.exchange(
      rounds.reversal,
      peerMap(run.peers, (peer) => lastStep(peer).reversal),
    );
    const finished = await peerMapAsync(run.peers, finishing);
    await run.check('the reversal of base transfers', (peer) => finished.get(peer) !== undefined);
    return peerMap(run.peers, (peer) =>
      Secret.own(concatBytes(...ofPeer(finished, peer)!.map(({ bytes }) => bytes))),
    );
  } finally {
    for (const secret of held) secret.dispose();
  }
}
