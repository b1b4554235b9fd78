/**
 * Creates keys, pairwise setups and signatures among in-memory parties. Paillier keys use the stored test
 * primes. The "quick" setups are built directly, without proofs or base transfers, so they are only for tests
 * of the protocols that follow the setup.
 */

import { bigintToBytes, randomBytes, Secret } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import type { Policy } from '#src/mpc/crypto/access/policy.js';
import type { Curve } from '#src/mpc/crypto/curve/curve.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';
import type { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { securityLevel } from '#src/mpc/crypto/math/params.js';
import type { Delivery } from '#src/mpc/protocol/deliver-partials.js';
import { dkg, dkgRounds } from '#src/mpc/protocol/dkg.js';
import { type KeyShare, makeKeyShare } from '#src/mpc/protocol/key-share.js';
import type {
  Multiplication,
  MultiplicationSetup,
  OnFailedCheck,
} from '#src/mpc/protocol/multiplication/multiplication.js';
import { otMultiplication } from '#src/mpc/protocol/multiplication/ot.js';
import {
  PaillierSetup,
  type PrimeSource,
  paillierMultiplication,
} from '#src/mpc/protocol/multiplication/paillier.js';
import { type Presignature, presign, presignRounds } from '#src/mpc/protocol/presign.js';
import { presignAndSign, presignAndSignRounds } from '#src/mpc/protocol/presign-and-sign.js';
import type { SharingState } from '#src/mpc/protocol/refresh.js';
import { sharingState } from '#src/mpc/protocol/refresh.js';
import { type PairwiseSetup, setup, setupRounds } from '#src/mpc/protocol/setup.js';
import {
  type DigestItem,
  digestsDescriptor,
  type EcdsaPartial,
  reserveItems,
  type SignInput,
  type SigningItem,
  sign,
  signRounds,
} from '#src/mpc/protocol/sign.js';
import { runParties, type TestOptions, type TestParty, valuesOf } from './memory-network.js';
import { otSetups } from './ot.js';
import { testRingPedersen, testSafePrimes } from './primes.js';

/** Takes the failed checks of a setup where no audit log does. */
export const UNRECORDED: OnFailedCheck = () => {};

const LEVEL = securityLevel(112);

/** The stored primes of the i-th test key. */
export const storedPrimes =
  (i: number): PrimeSource =>
  async () => {
    const prime = (k: number) => Secret.own(bigintToBytes(testSafePrimes[1024][k]!, 128));
    return [prime(2 * i), prime(2 * i + 1)];
  };

export type MultiplicationName = Multiplication['name'];

/** The multiplication of the party at `index`. */
export const testMultiplication = (
  curve: Curve,
  index: number,
  name: MultiplicationName = 'paillier',
): Multiplication =>
  name === 'ot' ? otMultiplication(curve) : paillierMultiplication(curve, LEVEL, storedPrimes(index));

/** Returns the multiplication's part of each party's pairwise setup. */
function quickMultiplications(
  curve: Curve,
  parties: readonly PartyName[],
  name: MultiplicationName,
): ReadonlyMap<PartyName, MultiplicationSetup> {
  if (name === 'ot') return otSetups(curve, parties).setups;
  const owners = parties.map((_, i) => testRingPedersen(i));
  return new Map(
    parties.map((self, i) => {
      const ownKey = Secret.own(owners[i]!.toBytes());
      const peers = parties.filter((peer) => peer !== self);
      const parameters = peers.map((peer) => {
        const { N, s, t } = owners[parties.indexOf(peer)]!;
        return [peer, { N, s, t }] as const;
      });
      return [self, new PaillierSetup(curve, LEVEL, ownKey, new Map(parameters))];
    }),
  );
}

/**
 * Returns a pairwise setup for each party, equivalent to the result of an honest run of the setup protocol.
 */
export function quickSetups(
  curve: Curve,
  parties: readonly PartyName[],
  name: MultiplicationName = 'paillier',
): ReadonlyMap<PartyName, PairwiseSetup> {
  const multiplications = quickMultiplications(curve, parties, name);
  const sid = randomBytes(32);
  const seedOf = new Map<string, Uint8Array>();
  const seed = (a: PartyName, b: PartyName): Secret => {
    const pair = [a, b].sort().join();
    const bytes = seedOf.get(pair) ?? randomBytes(32);
    seedOf.set(pair, bytes);
    return Secret.own(Uint8Array.from(bytes));
  };
  return new Map(
    parties.map((self) => {
      const peers = parties.filter((peer) => peer !== self);
      const multiplication = multiplications.get(self)!;
      const seeds = new Map(peers.map((peer) => [peer, seed(self, peer)]));
      const dispose = () => {
        for (const secret of seeds.values()) secret.dispose();
        multiplication[Symbol.dispose]();
      };
      return [self, { sid, parties, seeds, multiplication, [Symbol.dispose]: dispose }];
    }),
  );
}

export const keygenAt = (party: TestParty, curve: Curve, policy: Policy): Promise<KeyShare> =>
  party.session({ operation: 'keygen', rounds: dkgRounds({ curve, policy }) }, (run) =>
    dkg(run, { curve, policy }),
  );

/** Returns a copy of a share, as the keystore would. The caller must dispose of it. */
export const copyOf = ({ sharing, self, x }: KeyShare): KeyShare => makeKeyShare(sharing, self, x.clone());

export const setUpAt = (party: TestParty, multiplication: Multiplication): Promise<PairwiseSetup> =>
  party.session({ operation: 'setup', rounds: setupRounds(multiplication) }, (run) =>
    setup(run, multiplication, UNRECORDED),
  );

export const presignAt = async (...args: Parameters<typeof presignBatchAt>): Promise<Presignature> =>
  (await presignBatchAt(...args))[0]!;

/** Creates `count` presignatures in one session. */
export const presignBatchAt = (
  party: TestParty,
  quorum: readonly PartyName[],
  state: SharingState,
  multiplication: Multiplication,
  operation = 'presign',
  count = 1,
): Promise<Presignature[]> => {
  const rounds = Object.values(presignRounds(multiplication, count));
  return party.session({ operation, parties: quorum, rounds }, (run) =>
    presign(run, { ...state, multiplication }, count),
  );
};

/** Signs `items`, all of one key and quorum, in one session. */
export const signItemsAt = async (
  party: TestParty,
  items: readonly SigningItem[],
  input: Omit<SignInput, 'reserved'>,
  operation = 'sign',
): Promise<readonly Signature[] | undefined> => {
  using reserved = reserveItems(items);
  const { curve, binding } = reserved.items[0]!.presignature;
  const { descriptor } = reserved;
  const rounds = signRounds(curve, items.length);
  const options = { operation, parties: binding.quorum, descriptor, rounds };
  return await party.session(options, (run) => sign(run, { ...input, reserved }));
};

/** Signs one message. Returns the signature in DER to receivers. */
export const signAt = async (
  party: TestParty,
  presignature: Presignature,
  share: KeyShare,
  message: Uint8Array,
  receivers: readonly PartyName[],
  operation = 'sign',
): Promise<Uint8Array | undefined> => {
  const { publicKey } = share.sharing;
  const item = { presignature, publicKey, digest: messageDigest(message) };
  const signatures = await signItemsAt(party, [item], { gate: async () => {}, receivers }, operation);
  return signatures?.[0]?.der;
};

/** Presigns and signs `items` in one session of `quorum`. */
export const presignAndSignAt = (
  party: TestParty,
  quorum: readonly PartyName[],
  { share, setup }: SharingState,
  multiplication: Multiplication,
  items: readonly DigestItem[],
  delivery: Delivery<EcdsaPartial>,
): Promise<readonly Signature[] | undefined> => {
  const rounds = presignAndSignRounds(multiplication, items.length);
  return party.session(
    { operation: 'sign', parties: quorum, descriptor: digestsDescriptor(items), rounds },
    (run) => presignAndSign(run, { share, setup, multiplication }, items, () => delivery),
  );
};

/** Generates a key among all parties of the policy, and adds setups from {@link quickSetups}. */
export async function quickKey(
  curve: Curve,
  policy: Policy,
  parties: readonly PartyName[],
  options: TestOptions & { readonly multiplication?: MultiplicationName } = {},
): Promise<ReadonlyMap<PartyName, SharingState>> {
  const setups = quickSetups(curve, parties, options.multiplication);
  const shares = await runParties(parties, (party) => keygenAt(party, curve, policy), options);
  return new Map(valuesOf(shares).map((share) => [share.self, sharingState(share, setups.get(share.self)!)]));
}
