/** The call `sign` (docs/security/protocol.md §9, the library). */
import { checkArgument } from '../../core/arguments.js';
import { toHex } from '../../core/bytes.js';
import type { MpcError, PartyName } from '../../core/errors.js';
import type { Curve } from '../crypto/curve/curve.js';
import { printId, type Sharing } from '../protocol/key-share.js';
import type { OnFailedCheck } from '../protocol/multiplication/multiplication.js';
import { otMultiplication } from '../protocol/multiplication/ot.js';
import { presignAndSign, presignAndSignRounds } from '../protocol/presign-and-sign.js';
import { brokeProtocol } from '../protocol/session/blame.js';
import type { AnyRound } from '../protocol/session/run.js';
import { setup, setupRounds } from '../protocol/setup.js';
import { digestNumbers } from '../protocol/sign.js';
import type { Call } from './calls.js';
import { shakeHandsToSign, signingHandshakeRounds, TAG_BYTES } from './handshake.js';
import type { CheckedSign } from './options.js';
import { chooseSetupRounds, type Setups } from './setups.js';
import { chosenShare, holdersAmong, keyAt, readShare, sharingsOf } from './share.js';
import type { Signature } from './types.js';

/**
 * A pairwise setup has secrets that a relay must not see. Without one, a relay between two signers sees only
 * what each of them sees. With more signers, it would see what two of them hide from a third.
 */
const isEncrypted = (withSetup: boolean, signers: number): boolean => withSetup || signers > 2;

export const signingRounds = (curve: Curve, withSetup: boolean, signers: number): readonly AnyRound[] => [
  ...(isEncrypted(withSetup, signers) ? signingHandshakeRounds(curve) : []),
  ...(withSetup ? setupRounds(otMultiplication(curve)) : []),
  ...presignAndSignRounds(otMultiplication(curve), 1),
];

export async function sign(
  call: Call,
  self: PartyName,
  setups: Setups,
  options: CheckedSign,
): Promise<Signature> {
  const { digest, path } = options;
  using held = readShare(options.share, self);
  // Until a change of holders has resolved, the application goes by the earlier ones.
  const { sharing: earliest } = held.shares.at(-1)!;
  const parties = options.signers ?? earliest.parties;
  call.join(holdersAmong(held, parties));
  const { curve, keyId } = held.sharing;
  const { publicKey, offset } = keyAt(held.sharing, path);
  const items = [{ digest, publicKey, offset }];
  // Refuses a digest of 0 before any message is sent.
  digestNumbers(items);
  const sharings = sharingsOf(held).filter((sharing) => isQuorum(sharing, parties));
  checkArgument(
    sharings.length > 0,
    `signers does not name exactly ${earliest.policy.threshold} of the key's holders`,
    `choose them from ${earliest.parties.join(', ')}`,
  );
  using use = setups.use(held.sharing, parties);

  const derived = path.length > 0 && { path: path.join('/') };
  const agreed = { call: 'sign', key: printId(keyId), digest: toHex(digest), ...derived };
  const { share, found } = await call.session(
    { parties, descriptor: agreed, sharings, rounds: chooseSetupRounds },
    async (run) => {
      const share = chosenShare(run, held);
      return { share, found: await use.choose(run, share.sharing) };
    },
  );

  const { sharing, x } = share;
  const multiplication = otMultiplication(curve);
  const withHandshake = isEncrypted(!found, parties.length);
  const session = {
    parties,
    descriptor: { ...agreed, setup: found ? toHex(found.sid) : 'new' },
    sharings: [sharing],
    rounds: signingRounds(curve, !found, parties.length),
    tagBytes: withHandshake ? TAG_BYTES : 0,
  };
  let usesSetup = false;
  const signing = call.session(session, async (run) => {
    if (withHandshake) await shakeHandsToSign(run, { sharing, provers: parties, x });
    usesSetup = true;
    // Such a check can outlive its session, and nobody may learn its result before the peer is barred.
    const bar: OnFailedCheck = (peer) =>
      call.bar(brokeProtocol([peer], 'the check of its oblivious transfers fails'));
    const pairwise = found ?? use.keep(await setup(run, multiplication, bar), sharing);
    pairwise.multiplication.beforeVoid = bar;
    return await presignAndSign(run, { share, setup: pairwise, multiplication }, items, () => {
      use.endTurn();
      return { receivers: parties, gate: async () => {} };
    });
  });
  // Only a setup has secrets that a cheater could learn by trying again. Before it, the peer may be anybody.
  signing.catch((error: MpcError) => usesSetup && call.bar(error));
  const { der, compact, r, s, recovery } = (await signing)![0]!;
  return { der: der.slice(), compact: compact.slice(), r, s, recovery };
}

const isQuorum = ({ parties, policy }: Sharing, signers: readonly PartyName[]): boolean =>
  signers.length === policy.threshold && signers.every((signer) => parties.includes(signer));
