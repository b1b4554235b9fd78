/** The calls of one party object (docs/security/protocol.md §9, the library). */

import { checkArgument } from '../../core/arguments.js';
import { disposeOnFailure, equalBytes, Secret, toHex } from '../../core/bytes.js';
import type { MpcError, PartyName } from '../../core/errors.js';
import { parsePolicy } from '../crypto/access/policy.js';
import { type Curve, curveByName } from '../crypto/curve/curve.js';
import { dkg, dkgRounds } from '../protocol/dkg.js';
import { importKey, importRounds } from '../protocol/import.js';
import { type KeyShare, printId, type Sharing } from '../protocol/key-share.js';
import type { OnFailedCheck } from '../protocol/multiplication/multiplication.js';
import { otMultiplication } from '../protocol/multiplication/ot.js';
import { presignAndSign, presignAndSignRounds } from '../protocol/presign-and-sign.js';
import { refreshRounds, refreshWithoutSetup } from '../protocol/refresh.js';
import { brokeProtocol } from '../protocol/session/blame.js';
import { MAX_SHARINGS } from '../protocol/session/frames.js';
import { type AnyRound, confirmRound, type Run } from '../protocol/session/run.js';
import { setup, setupRounds } from '../protocol/setup.js';
import { isShareOf } from '../protocol/share-check.js';
import { confirmShare, shareProofRound } from '../protocol/share-proof.js';
import { digestNumbers } from '../protocol/sign.js';
import type { Call } from './calls.js';
import { importerRound, proveImporter } from './import-proof.js';
import type { CheckedKeygen, CheckedReshare, CheckedSign } from './options.js';
import { checkReplaceable, chooseOldSharing, replaceLost } from './replacement.js';
import { keyOf, Saving, walletOf } from './saving.js';
import { chooseSetupRounds, Setups } from './setups.js';
import { type HeldShares, keyAt, readShare, writeShare } from './share.js';
import type { ImportOptions, Key, RefreshOptions, Signature } from './types.js';

export const oldShareRound = (curve: Curve): ReturnType<typeof shareProofRound> =>
  shareProofRound(curve, 'old sharing');

export const settledRound = confirmRound('refresh', 'settled');

export const signingRounds = (curve: Curve, withSetup: boolean): readonly AnyRound[] => [
  ...(withSetup ? setupRounds(otMultiplication(curve)) : []),
  ...presignAndSignRounds(otMultiplication(curve), 1),
];

export class Operations {
  readonly #self: PartyName;
  readonly #setups = new Setups();
  /** For each wallet, the newest epoch that a refresh or resharing has saved. */
  readonly #savedEpochs = new Map<string, number>();

  constructor(self: PartyName) {
    this.#self = self;
  }

  async keygen(call: Call, options: CheckedKeygen): Promise<Key> {
    const { parties, threshold, save } = options;
    const params = paramsOf(options);
    const descriptor = { call: 'keygen', curve: options.curve, threshold };
    using saving = new Saving(save, 'refresh');
    using share = await call.session({ parties, descriptor, rounds: dkgRounds(params) }, (run) =>
      dkg(run, params, (made) => this.#saveFirst(run, saving, made)),
    );
    return await saving.confirmed(share);
  }

  async importKey(call: Call, options: ImportOptions & CheckedKeygen): Promise<Key> {
    const { parties, threshold, importer, chainCode = null, save } = options;
    call.join(parties);
    using privateKey = options.privateKey && Secret.own(Uint8Array.from(options.privateKey));
    const { curve, policy } = paramsOf(options);
    const publicKey = curve.point(options.publicKey);
    const hint = 'check the curve, and give the public key of the private key that is imported';
    checkArgument(publicKey !== undefined, `publicKey is not a point of ${curve.name}`, hint);
    checkArgument(
      privateKey === undefined || isShareOf(publicKey, privateKey),
      'privateKey does not belong to publicKey',
      hint,
    );
    const params = { curve, policy, importer, publicKey, chainCode };
    const descriptor = {
      call: 'importKey',
      curve: curve.name,
      threshold,
      importer,
      publicKey: toHex(options.publicKey),
      chainCode: chainCode ? toHex(chainCode) : 'new',
    };
    using saving = new Saving(save, 'refresh');
    const rounds = [importerRound(curve), ...importRounds(params)];
    using share = await call.session({ parties, descriptor, rounds }, async (run) => {
      await proveImporter(run, params, privateKey);
      return await importKey(run, params, { privateKey, epoch: 0 }, (made) =>
        this.#saveFirst(run, saving, made),
      );
    });
    return await saving.confirmed(share);
  }

  async sign(call: Call, options: CheckedSign): Promise<Signature> {
    const { digest, path } = options;
    using held = readShare(options.share, this.#self);
    call.join(holdersAmong(held.sharing, options.signers));
    const { curve, keyId } = held.sharing;
    const { publicKey, offset } = keyAt(held.sharing, path);
    const items = [{ digest, publicKey, offset }];
    // Refuses a digest of 0 before any message is sent.
    digestNumbers(items);
    const parties = signersOf(held.sharing, options.signers);
    using setups = this.#setups.use(held.sharing, parties);

    const derived = path.length > 0 && { path: path.join('/') };
    const agreed = { call: 'sign', key: printId(keyId), digest: toHex(digest), ...derived };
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
      // Such a check can outlive its session, and nobody may learn its result before the peer is barred.
      const bar: OnFailedCheck = (peer) =>
        call.bar(brokeProtocol([peer], 'the check of its oblivious transfers fails'));
      const pairwise = found ?? setups.keep(await setup(run, multiplication, bar), share.sharing);
      pairwise.multiplication.beforeVoid = bar;
      return await presignAndSign(run, { share, setup: pairwise, multiplication }, items, () => {
        setups.endTurn();
        return { receivers: parties, gate: async () => {} };
      });
    });
    // Only this session uses secrets that a cheater could learn by trying again: those of the setup.
    signing.catch((error: MpcError) => call.bar(error));
    const { der, compact, r, s, recovery } = (await signing)![0]!;
    return { der: der.slice(), compact: compact.slice(), r, s, recovery };
  }

  async refresh(call: Call, { share, save, settle }: RefreshOptions): Promise<Key> {
    using held = readShare(share, this.#self);
    const { curve, keyId, parties } = held.sharing;
    call.join(parties);
    using saving = new Saving(save, settle ? 'settle' : 'refresh', share);
    saving.lock(this.#self, held.sharing);
    this.#checkLatest(held.sharing);
    const descriptor = { call: 'refresh', key: printId(keyId), ...(settle && { settle: 'true' }) };
    const rounds = [oldShareRound(curve), ...refreshRounds(held.sharing), ...(settle ? [settledRound] : [])];
    using refreshed = await call.session(
      { parties, descriptor, sharings: sharingsOf(held), rounds },
      async (run) => {
        const old = chosenShare(run, held);
        // Its save may have failed and still be readable, as from a database whose standby lacks it.
        if (held.pending || old !== held.shares.at(-1)) await saving.again();
        // These proofs complete a key generation or a refresh that was cut off.
        await confirmShare(run, oldShareRound(curve), 'holding', old);
        const share = await refreshWithoutSetup(run, old, async (made) => {
          // The unconfirmed shares stay too, in case a peer has completed their refresh.
          const unconfirmed = [made, ...held.shares.slice(0, held.shares.indexOf(old))];
          await saving.unconfirmed(run, writeShare([...unconfirmed.slice(0, MAX_SHARINGS - 1), old]));
          this.#noteSaved(made.sharing);
        });
        this.#setups.drop(keyId);
        // A stolen copy of one old share signs for as long as the other holders have theirs.
        if (settle)
          await disposeOnFailure(share, async () => {
            await saving.settle(share);
            await run.confirm(settledRound, share.sharing.shid);
          });
        return share;
      },
    );
    return settle ? keyOf(refreshed) : await saving.confirmed(refreshed);
  }

  async reshare(call: Call, options: CheckedReshare): Promise<Key> {
    using held = options.share === undefined ? undefined : readShare(options.share, this.#self);
    using saving = new Saving(options.save, 'reshare', options.share);
    if (held) {
      call.join(holdersAmong(held.sharing, options.parties));
      checkReplaceable(held.sharing, options);
      saving.lock(this.#self, held.sharing);
      this.#checkLatest(held.sharing);
    }
    const old = await chooseOldSharing(call, options, held);
    if (!held) saving.lock(this.#self, old);
    using share = await replaceLost(call, options, old, held, {
      unconfirmed: async (run, bytes, sharing) => {
        await saving.unconfirmed(run, bytes);
        this.#noteSaved(sharing);
      },
      settle: (made) => {
        this.#setups.drop(old.keyId);
        return saving.settle(made);
      },
    });
    return keyOf(share);
  }

  close(): void {
    this.#setups.drop();
  }

  /** Saves the first share of a key, as pending. */
  async #saveFirst(run: Run, saving: Saving, made: KeyShare): Promise<void> {
    saving.lock(made.self, made.sharing);
    await saving.unconfirmed(run, writeShare([made], true));
    // An imported key may have had shares here before, and its epochs begin anew.
    this.#savedEpochs.delete(walletOf(made.sharing));
  }

  #noteSaved(sharing: Sharing): void {
    this.#savedEpochs.set(walletOf(sharing), sharing.epoch);
  }

  #checkLatest(sharing: Sharing): void {
    checkArgument(
      sharing.epoch >= (this.#savedEpochs.get(walletOf(sharing)) ?? 0),
      'the share is out of date: a refresh has saved a newer one, which this call would overwrite',
      'give the bytes that save has stored last, also after a refresh that has failed',
    );
  }
}

const paramsOf = ({ curve, parties, threshold }: CheckedKeygen): Pick<Sharing, 'curve' | 'policy'> => ({
  curve: curveByName(curve),
  policy: parsePolicy({ threshold, of: parties }, parties),
});

const sharingsOf = ({ shares }: HeldShares): Sharing[] => shares.map(({ sharing }) => sharing);

/** The share of the newest sharing that all participants hold. */
const chosenShare = (run: Run, { shares }: HeldShares): KeyShare =>
  shares.find(({ sharing }) => equalBytes(sharing.shid, run.sharing!.shid))!;

/** A server may have the names from a user, who must not be able to use up another user's session ids. */
const holdersAmong = ({ parties }: Sharing, names: readonly PartyName[] = parties): PartyName[] =>
  names.filter((name) => parties.includes(name));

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
