/**
 * Replaces lost devices by a resharing under the same policy (docs/security/protocol.md §9, the library). The
 * *survivors* are the holders that are not lost. A first session finds the sharing from which they deal, and
 * shows it to the new devices.
 */
import { z } from 'zod';
import { checkArgument } from '../../core/arguments.js';
import { equalBytes, toHex } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isSatisfied } from '../crypto/access/policy.js';
import { isEcdsa } from '../crypto/curve/names.js';
import {
  acceptUnproven,
  isProven,
  type KeyShare,
  makeKeyShare,
  type Sharing,
} from '../protocol/key-share.js';
import { reshare, reshareRounds } from '../protocol/reshare.js';
import { MAX_SHARINGS } from '../protocol/session/frames.js';
import { broadcastRound, ofPeer, type Run } from '../protocol/session/run.js';
import { isSameSharing, RECORD_MAX_BYTES, recordField } from '../protocol/stored-sharing.js';
import type { Call } from './calls.js';
import { type HeldShares, writeShare } from './share.js';
import type { Key, ReshareOptions } from './types.js';

/** The checked options, in which `publicKey` is compressed. */
type Replacement = Pick<ReshareOptions, 'parties' | 'lost' | 'publicKey'>;

const step = 'choose sharing';
const rounds = {
  held: broadcastRound({
    step,
    name: 'held',
    broadcast: z.strictObject({ shids: z.array(bytesField(32)).max(MAX_SHARINGS) }),
    maxBytes: 64 + 40 * MAX_SHARINGS,
  }),
  record: broadcastRound({
    step,
    name: 'record',
    broadcast: z.strictObject({ sharing: recordField.nullable() }),
    maxBytes: 64 + RECORD_MAX_BYTES,
  }),
};
export const chooseSharingRounds = Object.values(rounds);

const survivorsOf = ({ parties, lost }: Replacement): PartyName[] =>
  parties.filter((party) => !lost.includes(party));

const descriptorOf = ({ lost, publicKey }: Replacement) => ({
  call: 'reshare',
  publicKey: toHex(publicKey),
  lost: lost.join(', '),
});

/** Throws `USAGE` unless the sharing is that of the call, and the survivors can sign with it. */
export function checkReplaceable(sharing: Sharing, replacement: Replacement): void {
  const { parties, policy, publicKey } = sharing;
  checkArgument(
    equalBytes(publicKey.toBytes(), replacement.publicKey),
    'the share belongs to another key than publicKey',
    'give the root key, not a derived one, and never a share of another key, which the call would overwrite',
  );
  checkArgument(
    parties.join() === replacement.parties.join(),
    "parties does not name exactly the key's holders",
    `give ${parties.join(', ')}: a new device takes the name of the lost one`,
  );
  checkArgument(
    isSatisfied(policy, new Set(survivorsOf(replacement))),
    `fewer than ${policy.threshold} holders are left, so they cannot replace the others`,
    'recover a lost share from its backup',
  );
}

/**
 * Returns the newest sharing that all survivors hold. It need not be confirmed, since its confirmation may
 * have been lost with the device. It is never older than one that a survivor has seen confirmed, because that
 * survivor has dropped the older ones.
 */
export async function chooseOldSharing(
  call: Call,
  replacement: Replacement,
  held: HeldShares | undefined,
): Promise<Sharing> {
  const survivors = survivorsOf(replacement);
  const session = { parties: replacement.parties, descriptor: descriptorOf(replacement) };
  return await call.session({ ...session, rounds: chooseSharingRounds }, async (run) => {
    const own = survivors.includes(run.self) ? held!.shares.map(({ sharing }) => sharing) : [];
    const listed = { shids: own.map(({ shid }) => shid) };
    const told = await run.broadcast(rounds.held, listed);
    const lists = survivors.map((party) => (told.get(party) ?? listed).shids.map(toHex));
    const chosen = lists[0]!.find((shid) => lists.every((list) => list.includes(shid)));
    if (chosen === undefined)
      throw new MpcError('DISAGREEMENT', `no sharing is held by all of ${survivors.join(', ')}`);

    const isChosen = ({ shid }: Sharing): boolean => toHex(shid) === chosen;
    const shown = { sharing: own.find(isChosen) ?? null };
    const records = await run.broadcast(rounds.record, shown);
    await run.check('record of the sharing', (peer) => {
      const { sharing } = ofPeer(records, peer);
      return (
        !survivors.includes(peer) ||
        (sharing !== null && isProven(sharing) && isChosen(sharing) && isEcdsa(sharing.curve.name))
      );
    });
    // This is either this party's own record, or one that the check above has found proven.
    const old = acceptUnproven((records.get(survivors[0]!) ?? shown).sharing!);
    checkReplaceable(old, replacement);
    return old;
  });
}

export interface ReplacementSaves {
  /** Saves `bytes`, whose newest sharing is `made`, before this party confirms that. */
  unconfirmed(run: Run, bytes: Key['share'], made: Sharing): Promise<void>;
  /** Saves only the new share. The peers learn that it is done. */
  settle(made: KeyShare): Promise<void>;
}

/** Has the survivors share the key anew. The caller disposes the result. */
export async function replaceLost(
  call: Call,
  replacement: Replacement,
  old: Sharing,
  held: HeldShares | undefined,
  saves: ReplacementSaves,
): Promise<KeyShare> {
  const { parties, lost } = replacement;
  const succession = { old, policy: old.policy, holders: survivorsOf(replacement), lost };
  const descriptor = { ...descriptorOf(replacement), sharing: toHex(old.shid) };
  const shares = held?.shares ?? [];
  const oldShare = shares.find(({ sharing }) => isSameSharing(sharing, old));
  // The survivors prove their shares of `old` before they deal, which is all the confirmation that it needs.
  // The newest sharing is reported so that the new one gets a higher epoch.
  const known = [
    { sharing: old, confirmed: true },
    ...(held ? [{ sharing: held.sharing, confirmed: false }] : []),
  ];
  let made: KeyShare | undefined;
  try {
    await call.session({ parties, descriptor, rounds: reshareRounds(succession) }, (run) =>
      reshare(run, succession, lost.includes(run.self) ? undefined : oldShare, known, {
        beforeDealing: async () => {},
        note: () => {},
        store: ({ sharing, self, x }) => {
          made = makeKeyShare(sharing, self, x.clone());
          const bytes = writeShare([made, ...keptOf(shares, oldShare)], held?.pending ?? true);
          return saves.unconfirmed(run, bytes, sharing);
        },
        confirm: () => saves.settle(made!),
      }),
    );
    return made!;
  } catch (error) {
    made?.[Symbol.dispose]();
    throw error;
  }
}

/**
 * Returns the shares that stay beside the new one until that is confirmed: all, if they fit. Otherwise those
 * go first that are neither the survivors' common one, nor the confirmed one, nor recent.
 */
function keptOf(shares: readonly KeyShare[], common: KeyShare | undefined): KeyShare[] {
  return shares.filter((share, at) => at < MAX_SHARINGS - 3 || share === common || at === shares.length - 1);
}
