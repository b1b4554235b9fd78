/** Key generation, signing and refresh of one party object (docs/security/protocol.md §9, the library). */
import { equalBytes, toHex } from '../../core/bytes.js';
import type { MpcError, PartyName } from '../../core/errors.js';
import { parsePolicy } from '../../crypto/access/policy.js';
import { type Curve, curveByName } from '../../crypto/curve/curve.js';
import { dkg, dkgRounds } from '../../protocol/dkg.js';
import { type KeyShare, printId, type Sharing } from '../../protocol/key-share.js';
import { otMultiplication } from '../../protocol/multiplication/ot.js';
import { presign, presignRounds } from '../../protocol/presign.js';
import { refreshRounds, refreshWithoutSetup } from '../../protocol/refresh.js';
import { brokeProtocol } from '../../protocol/session/blame.js';
import { MAX_SHARINGS } from '../../protocol/session/frames.js';
import type { AnyRound, Run } from '../../protocol/session/run.js';
import { setup, setupRounds } from '../../protocol/setup.js';
import { confirmShare, shareProofRound } from '../../protocol/share-proof.js';
import { reserveItems, sign, signRounds } from '../../protocol/sign.js';
import { checkArgument } from '../arguments.js';
import type { Call } from './calls.js';
import { Saving } from './saving.js';
import { chooseSetupRounds, Setups } from './setups.js';
import { type HeldShares, readShare, writeShare } from './share.js';
import type { Key, KeygenOptions, RefreshOptions, Signature, SignOptions } from './types.js';

export const oldShareRound = (curve: Curve): ReturnType<typeof shareProofRound> =>
  shareProofRound(curve, 'old sharing');

export const signingRounds = (curve: Curve, withSetup: boolean): readonly AnyRound[] => [
  ...(withSetup ? setupRounds(otMultiplication(curve)) : []),
  ...Object.values(presignRounds(otMultiplication(curve), 1)),
  ...signRounds(curve, 1),
];

export class Operations {
  readonly #self: PartyName;
  readonly #setups = new Setups();
  /** For each key, the newest epoch that a refresh has saved. */
  readonly #savedEpochs = new Map<string, number>();

  constructor(self: PartyName) {
    this.#self = self;
  }

  async keygen(call: Call, options: KeygenOptions & { readonly threshold: number }): Promise<Key> {
    const { parties, threshold, save } = options;
    const params = {
      curve: curveByName(options.curve),
      policy: parsePolicy({ threshold, of: parties }, parties),
    };
    const descriptor = { call: 'keygen', curve: options.curve, threshold };
    using saving = new Saving(save);
    using share = await call.session({ parties, descriptor, rounds: dkgRounds(params) }, (run) =>
      dkg(run, params, (made) => {
        saving.lock(made);
        return saving.unconfirmed(run, writeShare([made], true));
      }),
    );
    return await saving.confirmed(share);
  }

  async sign(call: Call, options: SignOptions): Promise<Signature> {
    const { digest } = options;
    using held = readShare(options.share, this.#self);
    const { curve, keyId, publicKey } = held.sharing;
    const parties = signersOf(held.sharing, options.signers);
    using setups = this.#setups.use(held.sharing, parties);

    const agreed = { call: 'sign', key: printId(keyId), digest: toHex(digest) };
    const { share, found } = await call.session(
      { parties, descriptor: agreed, sharings: sharingsOf(held), rounds: chooseSetupRounds },
      async (run) => {
        const share = chosenShare(run, held);
        return { share, found: await setups.choose(run, share.sharing) };
      },
    );

    const multiplication = otMultiplication(curve);
    const descriptor = { ...agreed, setup: found ? toHex(found.sid) : 'new' };
    const rounds = signingRounds(curve, !found);
    const signing = call.session({ parties, descriptor, sharings: [share.sharing], rounds }, async (run) => {
      const pairwise = found ?? setups.keep(await setup(run, multiplication), share.sharing);
      // This check can outlive its session, and nobody may learn its result before the peer is barred.
      pairwise.multiplication.beforeVoid = (peer) =>
        call.bar(brokeProtocol([peer], 'the check of its oblivious transfers fails'));
      using presignature = (await presign(run, { share, setup: pairwise, multiplication }))[0]!;
      setups.endTurn();
      using reserved = reserveItems([{ presignature, digest, publicKey }]);
      return await sign(run, { reserved, receivers: parties, gate: async () => {} });
    });
    // Only this session uses secrets that a cheater could learn by trying again: those of the setup.
    signing.catch((error: MpcError) => call.bar(error));
    const { der, compact, r, s, recovery } = (await signing)![0]!;
    return { der: der.slice(), compact: compact.slice(), r, s, recovery };
  }

  async refresh(call: Call, { share, save }: RefreshOptions): Promise<Key> {
    using held = readShare(share, this.#self);
    const { curve, keyId, parties, epoch } = held.sharing;
    const id = printId(keyId);
    using saving = new Saving(save, share);
    saving.lock(held.shares[0]!);
    checkArgument(
      epoch >= (this.#savedEpochs.get(id) ?? 0),
      'the share is out of date: a refresh has saved a newer one, which this call would overwrite',
      'give the bytes that save has stored last, also after a refresh that has failed',
    );
    const descriptor = { call: 'refresh', key: id };
    const rounds = [oldShareRound(curve), ...refreshRounds(held.sharing)];
    using refreshed = await call.session(
      { parties, descriptor, sharings: sharingsOf(held), rounds },
      async (run) => {
        const old = chosenShare(run, held);
        // Its save may have failed and still be readable, as from a database whose standby lacks it.
        if (held.pending || old !== held.shares.at(-1)) await saving.again();
        // These proofs complete a key generation or a refresh that was cut off.
        await confirmShare(run, oldShareRound(curve), 'holding', old);
        return await refreshWithoutSetup(run, old, async (made) => {
          // The unconfirmed shares stay too, in case a peer has completed their refresh.
          const unconfirmed = [made, ...held.shares.slice(0, held.shares.indexOf(old))];
          await saving.unconfirmed(run, writeShare([...unconfirmed.slice(0, MAX_SHARINGS - 1), old]));
          this.#savedEpochs.set(id, made.sharing.epoch);
        });
      },
    );
    this.#setups.drop(keyId);
    return await saving.confirmed(refreshed);
  }

  close(): void {
    this.#setups.drop();
  }
}

const sharingsOf = ({ shares }: HeldShares): Sharing[] => shares.map(({ sharing }) => sharing);

/** The share of the newest sharing that all participants hold. */
const chosenShare = (run: Run, { shares }: HeldShares): KeyShare =>
  shares.find(({ sharing }) => equalBytes(sharing.shid, run.sharing!.shid))!;

function signersOf(
  { parties, policy }: Sharing,
  signers: readonly PartyName[] = parties,
): readonly PartyName[] {
  checkArgument(
    signers.length === policy.threshold && signers.every((signer) => parties.includes(signer)),
    `signers does not name exactly ${policy.threshold} of the key's holders`,
    `choose them from ${parties.join(', ')}`,
  );
  return signers;
}
