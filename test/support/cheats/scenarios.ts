/**
 * One scenario for each protocol, in which a cheater takes part. A scenario lists the parties and the rounds,
 * and checks what must hold for the parties that succeed, whatever the cheater has done to the others.
 */
import assert from 'node:assert/strict';
import { equalBytes, randomBytes, Secret } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { type Curve, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';
import type { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import type { CurveOf } from '#src/mpc/crypto/curve/names.js';
import { suiteOf } from '#src/mpc/crypto/schnorr/suites.js';
import {
  type AgreedSharing,
  agreeOnSharing,
  agreeOnSharingRounds,
} from '#src/mpc/protocol/agree-on-sharing.js';
import { dkg, dkgRounds } from '#src/mpc/protocol/dkg.js';
import { importKey, importRounds } from '#src/mpc/protocol/import.js';
import type { KeyShare, Sharing } from '#src/mpc/protocol/key-share.js';
import type { Multiplication } from '#src/mpc/protocol/multiplication/multiplication.js';
import { completePending, pendingRounds } from '#src/mpc/protocol/pending.js';
import { presignRounds } from '#src/mpc/protocol/presign.js';
import { refresh, refreshRounds, type SharingState, sharingState } from '#src/mpc/protocol/refresh.js';
import { reshare, reshareRounds } from '#src/mpc/protocol/reshare.js';
import { type AnyRound, confirmRound, type HeldSharing } from '#src/mpc/protocol/session/run.js';
import {
  confirmedSetup,
  confirmedSetupRounds,
  type PairwiseSetup,
  setupRounds,
} from '#src/mpc/protocol/setup.js';
import { signRounds } from '#src/mpc/protocol/sign.js';
import { schnorrRounds } from '#src/mpc/protocol/sign-schnorr.js';
import { agreeOnNumber, numberRound, storedRound } from '#src/signer/party/operations/attributes.js';
import { hashedBackup, hashedBackups } from '../protocol/hashed-backups.js';
import { runParties, type TestParty, valueAt, valuesOf } from '../protocol/memory-network.js';
import {
  copyOf,
  keygenAt,
  presignBatchAt,
  quickSetups,
  signItemsAt,
  testMultiplication,
  UNRECORDED,
} from '../protocol/protocols.js';
import { schnorrItem, signSchnorrAt } from '../protocol/schnorr.js';
import { verify } from '../protocol/signatures.js';
import { either, TORTURE } from '../torture.js';

export const CHEAT = 'mallory';
const three = ['alice', CHEAT, 'bob'];
const two = ['alice', CHEAT];
const curve = curveByName('P-256');
const DIGESTS = ['one', 'two'].map((text) => messageDigest(new TextEncoder().encode(text)));
const policyOf = (parties: readonly PartyName[]) => parsePolicy({ and: parties }, parties);

/** The sharings that each party has stored during the protocol, newest first. */
export type Kept = Map<PartyName, HeldSharing[]>;

export interface Scenario<T = unknown> {
  readonly name: string;
  readonly parties: readonly PartyName[];
  /** The rounds of all sessions of the scenario, in order. */
  readonly rounds: readonly AnyRound[];
  /** Steps whose rounds another scenario also has. A test that runs only a sample skips them here. */
  readonly asElsewhere?: readonly string[];
  /** Called before each run. */
  readonly prepare?: () => void;
  /**
   * Runs one party's side of the protocol. Instead of storing a sharing, it records the sharing in `kept`.
   */
  readonly act: (party: TestParty, kept: Kept) => Promise<T>;
  /**
   * Throws unless the honest parties that succeeded agree with each other, and every party has stored what
   * the others depend on.
   */
  readonly settle: (ended: ReadonlyMap<PartyName, T>, kept: Kept) => void | Promise<void>;
}

/** A multiplication protocol, with the parameters of the scenarios that use it. */
interface Kind {
  /** The parties that run the pairwise setup and sign. */
  readonly parties: readonly PartyName[];
  /** The number of presignatures that one session creates. */
  readonly batch: number;
  /**
   * Whether to run a refresh scenario, too. The rounds of the refresh itself are the same for every
   * multiplication.
   */
  readonly refreshes: boolean;
  readonly multiplication: (curve: Curve, index: number) => Multiplication;
  /**
   * Returns a function that provides the pairwise setups for presigning. If a failed check invalidates a
   * setup of this multiplication, that function returns fresh copies on every call.
   */
  readonly setups: (
    curve: Curve,
    parties: readonly PartyName[],
  ) => () => ReadonlyMap<PartyName, PairwiseSetup>;
}

const KINDS: readonly Kind[] = [
  {
    // Paillier is slow. Except in a torture run, only `ot` is tested with a third party, with a batch and
    // with a refresh.
    parties: either(two, three),
    batch: either(1, 2),
    refreshes: TORTURE,
    multiplication: testMultiplication,
    setups: (curve, parties) => {
      const setups = quickSetups(curve, parties);
      return () => setups;
    },
  },
  {
    parties: three,
    batch: 2,
    refreshes: true,
    multiplication: (curve, index) => testMultiplication(curve, index, 'ot'),
    setups: (curve, parties) => {
      const setups = quickSetups(curve, parties, 'ot');
      let current = new Map<PartyName, PairwiseSetup>();
      const restored = (index: number, setup: PairwiseSetup) => {
        using saved = setup.multiplication.save();
        const multiplication = testMultiplication(curve, index, 'ot').restore(saved);
        return { ...setup, multiplication };
      };
      return () => {
        for (const { multiplication } of current.values()) multiplication[Symbol.dispose]();
        current = new Map([...setups].map(([party, setup], index) => [party, restored(index, setup)]));
        return current;
      };
    },
  },
];

const held = ({ epoch, shid }: Sharing): HeldSharing => ({ epoch, shid });

const keep = (kept: Kept, party: PartyName, sharing: Sharing): void => {
  kept.set(party, [held(sharing), ...(kept.get(party) ?? [])]);
};

/**
 * Asserts that all parties that succeeded have the same key and sharing, and that every party has stored this
 * sharing, so that the key is not lost.
 */
async function sameSharing(
  parties: readonly PartyName[],
  ended: ReadonlyMap<PartyName, Sharing>,
  kept: Kept,
): Promise<void> {
  const [first] = ended.values();
  if (!first) return;
  for (const sharing of ended.values()) {
    assert.deepEqual(held(sharing), held(first));
    assert.ok(sharing.publicKey.equals(first.publicKey));
    for (const [party, point] of sharing.publicShares)
      assert.ok(point.equals(first.publicShares.get(party)!));
  }
  for (const party of parties) {
    const own = kept.get(party) ?? [];
    assert.ok(
      own.some(({ shid }) => equalBytes(shid, first.shid)),
      `${party} has not kept the key that ${[...ended.keys()]} would use`,
    );
  }
  // A party that does not know whether the sharing took effect finds out from the hello of the next session.
  const next = await runParties(parties, (party) =>
    party.session({ operation: 'next', sharings: kept.get(party.self)! }, async (run) => run.sharing),
  );
  for (const sharing of valuesOf(next)) assert.deepEqual(sharing, held(first));
}

function keygen(): Scenario<Sharing> {
  const params = { curve, policy: policyOf(three) };
  const rounds = dkgRounds(params);
  return {
    name: 'key generation',
    parties: three,
    rounds,
    act: (party, kept) =>
      party.session({ operation: 'keygen', rounds }, async (run) => {
        using share = await dkg(run, params, async (pending) => keep(kept, party.self, pending.sharing));
        return share.sharing;
      }),
    settle: (ended, kept) => sameSharing(three, ended, kept),
  };
}

/** Key generation with the step for backups. adversary/backups.test.ts forges real backups. */
function backingUp(): Scenario<Sharing> {
  const policy = policyOf(three);
  const paramsOf = (self: PartyName) => ({ curve, policy, backups: hashedBackups(self) });
  const rounds = dkgRounds(paramsOf(CHEAT));
  return {
    name: 'backups of a new key',
    parties: three,
    rounds,
    asElsewhere: ['keygen'],
    act: (party, kept) =>
      party.session({ operation: 'keygen', rounds }, async (run) => {
        using share = await dkg(run, paramsOf(party.self), async ({ sharing }, { announced, ofPeers }) => {
          const senders = run.peers.filter((peer) => announced.has(peer));
          for (const peer of senders)
            assert.deepEqual(ofPeers.get(peer), hashedBackup(sharing, peer, announced.get(peer)!));
          keep(kept, party.self, sharing);
        });
        return share.sharing;
      }),
    settle: (ended, kept) => sameSharing(three, ended, kept),
  };
}

/** Reshares the key among the same parties, with a new signing policy of 2 of 3. */
function resharing(shares: Shares): Scenario<Sharing> {
  const old = shares.get('alice')!.sharing;
  const policy = parsePolicy({ threshold: 2, of: three }, three);
  const succession = { old, policy, holders: three, lost: [] };
  const rounds = reshareRounds(succession);
  return {
    name: 'resharing',
    parties: three,
    rounds,
    act: (party, kept) =>
      party.session({ operation: 'reshare', rounds }, (run) =>
        reshare(run, succession, shares.get(party.self)!, [{ sharing: old, confirmed: true }], {
          beforeDealing: async () => {},
          note: () => {},
          store: async (share) => keep(kept, party.self, share.sharing),
          confirm: () => {},
        }),
      ),
    settle: (ended, kept) => sameSharing(three, ended, kept),
  };
}

/** alice imports a private key. */
function importing(): Scenario<Sharing> {
  const x = curve.randomScalar(randomBytes);
  const publicKey = curve.multiplyBase(x);
  const params = { curve, policy: policyOf(three), importer: 'alice', publicKey, chainCode: null };
  const rounds = importRounds(params);
  return {
    name: 'import of a private key',
    parties: three,
    rounds,
    act: (party, kept) =>
      party.session({ operation: 'import', rounds }, async (run) => {
        using privateKey = party.self === 'alice' ? Secret.fromBigint(x, 32) : undefined;
        using share = await importKey(
          run,
          params,
          { privateKey, epoch: party.self === 'alice' ? 5 : 4 },
          async (pending) => keep(kept, party.self, pending.sharing),
        );
        return share.sharing;
      }),
    settle: async (ended, kept) => {
      for (const sharing of ended.values()) assert.ok(sharing.publicKey.equals(publicKey));
      await sameSharing(three, ended, kept);
    },
  };
}

/**
 * The first step of the ceremony, which consists of a single confirmation round
 * (src/apps/cli/ceremony/ceremony.ts).
 */
function agreement(): Scenario<Uint8Array> {
  const round = confirmRound('agree', 'confirm');
  return {
    name: 'agreement',
    parties: three,
    rounds: [round],
    act: (party) =>
      party.session({ operation: 'agree', rounds: [round] }, async (run) => {
        await run.confirm(round, run.sid);
        return run.sid;
      }),
    settle: sameFinding,
  };
}

/** A change of key attributes (src/signer/party/operations/attributes.ts). */
function changingAttributes(): Scenario<number> {
  const rounds = [numberRound, storedRound];
  return {
    name: 'changing the attributes of a key',
    parties: three,
    rounds,
    act: (party) =>
      party.session({ operation: 'terms', rounds }, async (run) => {
        const number = await agreeOnNumber(run, party.self === 'alice' ? 5 : 4, 1000);
        await run.confirm(storedRound, run.sid);
        return number;
      }),
    settle: sameFinding,
  };
}

const SETUP = new Uint8Array(32).fill(2);

/** Asserts that all parties that succeeded have the same result. */
const sameFinding = (ended: ReadonlyMap<PartyName, unknown>): void => {
  const [first, ...others] = ended.values();
  for (const other of others) assert.deepEqual(other, first);
};

type Shares = ReadonlyMap<PartyName, KeyShare>;

/** Creates a key whose signing policy requires all of `parties`, and returns its shares. */
async function sharesOf(parties: readonly PartyName[]): Promise<Shares> {
  const made = await runParties(parties, (party) => keygenAt(party, curve, policyOf(parties)));
  return new Map(valuesOf(made).map((share) => [share.self, share]));
}

/** The parties agree on a stored sharing, although one of them has not seen its confirmation. */
function settling(shares: Shares): Scenario<Omit<AgreedSharing, 'confirmation'>> {
  const rounds = agreeOnSharingRounds(curve);
  return {
    name: 'settling on a stored sharing',
    parties: three,
    rounds,
    act: (party) => {
      const share = shares.get(party.self)!;
      const stored = {
        ...held(share.sharing),
        parties: three,
        confirmed: party.self !== 'alice',
        pending: false,
        setups: [SETUP],
        loadShare: () => copyOf(share),
      };
      return party.session({ operation: 'settle', rounds, sharings: [stored] }, async (run) => {
        const { confirmation: _confirmation, ...finding } = await agreeOnSharing(run, curve, [stored]);
        return finding;
      });
    },
    settle: sameFinding,
  };
}

function completing(shares: Shares): Scenario<Uint8Array | undefined> {
  const rounds = pendingRounds(curve);
  return {
    name: 'completing a pending key',
    parties: three,
    rounds,
    act: (party) => {
      const share = shares.get(party.self)!;
      const { shid } = share.sharing;
      return party.session({ operation: 'pending', rounds }, async (run) => {
        const completed = await completePending(run, curve, {
          pending: [shid],
          holds: (wanted) => equalBytes(wanted, shid),
          loadShare: () => copyOf(share),
        });
        return completed?.shid;
      });
    },
    settle: sameFinding,
  };
}

async function setUp({ parties, multiplication }: Kind): Promise<Scenario<PairwiseSetup>> {
  const shares = await sharesOf(parties);
  const rounds = confirmedSetupRounds(multiplication(curve, 0));
  const of = ({ self }: TestParty) => multiplication(curve, parties.indexOf(self));
  return {
    name: `pairwise setup (${multiplication(curve, 0).name})`,
    parties,
    rounds,
    act: (party) =>
      party.session({ operation: 'setup', rounds }, (run) =>
        confirmedSetup(run, of(party), shares.get(party.self)!, UNRECORDED),
      ),
    settle: (ended) => {
      for (const [party, { seeds }] of ended)
        for (const [peer, seed] of seeds) {
          const theirs = ended.get(peer)?.seeds.get(party);
          if (theirs) assert.deepEqual(seed.bytes, theirs.bytes, `the seeds of ${party} and ${peer}`);
        }
      for (const setup of ended.values()) setup[Symbol.dispose]();
    },
  };
}

/** Creates a batch of presignatures, and then signs one message with each, all in one signing session. */
async function signing({
  parties,
  batch,
  multiplication,
  setups,
}: Kind): Promise<Scenario<readonly Signature[] | undefined>> {
  const digests = DIGESTS.slice(0, batch);
  const shares = [...(await sharesOf(parties)).values()];
  const { publicKey } = shares[0]!.sharing;
  const fresh = setups(curve, parties);
  let states: ReadonlyMap<PartyName, SharingState>;
  return {
    name: `presigning and signing (${multiplication(curve, 0).name})`,
    parties,
    rounds: [
      ...Object.values(presignRounds(multiplication(curve, 0), batch)),
      // The cheater sends a message in every signing round only to a party that is not a receiver of the
      // signature. Only the third party is such a party.
      ...(parties.length > 2 ? signRounds(curve, batch) : []),
    ],
    prepare: () => {
      const current = fresh();
      states = new Map(shares.map((share) => [share.self, sharingState(share, current.get(share.self)!)]));
    },
    act: async (party) => {
      const state = states.get(party.self)!;
      const own = multiplication(curve, parties.indexOf(party.self));
      const presignatures = await presignBatchAt(party, parties, state, own, 'presign', digests.length);
      const items = digests.map((digest, b) => ({ digest, publicKey, presignature: presignatures[b]! }));
      return await signItemsAt(party, items, { gate: async () => {}, receivers: ['alice', CHEAT] });
    },
    settle: (ended) => {
      for (const [party, signatures] of ended) {
        if (party === 'alice') assert.ok(signatures, 'a receiver ended well without signatures');
        for (const [b, { der }] of (signatures ?? []).entries())
          assert.ok(verify(curve, publicKey, digests[b]!, der));
      }
    },
  };
}

/** Two FROST signatures, one of them with a derived key. */
async function signingBySchnorr(
  name: CurveOf<'schnorr'>,
): Promise<Scenario<readonly Signature[] | undefined>> {
  const group = curveByName(name);
  const made = await runParties(three, (party) => keygenAt(party, group, policyOf(three)));
  const { sharing } = valueAt(made, 'alice');
  const items = [schnorrItem(sharing), schnorrItem(sharing, 5n)];
  return {
    name: `signing (${name})`,
    parties: three,
    rounds: schnorrRounds(group, items.length),
    act: (party) =>
      signSchnorrAt(party, valueAt(made, party.self), items, {
        gate: async () => {},
        receivers: ['alice', CHEAT],
      }),
    settle: (ended) => {
      for (const [party, signatures] of ended) {
        if (party === 'alice') assert.ok(signatures, 'a receiver ended well without signatures');
        for (const [b, { bytes }] of (signatures ?? []).entries())
          assert.ok(suiteOf(group).verify(bytes, items[b]!.M, items[b]!.K));
      }
    },
  };
}

async function refreshing({ multiplication }: Kind): Promise<Scenario<Sharing>> {
  const shares = valuesOf(await runParties(two, (party) => keygenAt(party, curve, policyOf(two))));
  const old = shares[0]!.sharing;
  const rounds = refreshRounds(old, multiplication(curve, 0));
  return {
    name: `refresh (${multiplication(curve, 0).name})`,
    parties: two,
    rounds,
    asElsewhere: setupRounds(multiplication(curve, 0)).map(({ step }) => step),
    act: (party, kept) =>
      party.session({ operation: 'refresh', rounds, sharings: [held(old)] }, async (run) => {
        const index = two.indexOf(party.self);
        keep(kept, party.self, old);
        using state = await refresh(
          run,
          shares[index]!,
          multiplication(curve, index),
          UNRECORDED,
          async ({ share }) => keep(kept, party.self, share.sharing),
        );
        return state.share.sharing;
      }),
    settle: async (ended, kept) => {
      for (const sharing of ended.values()) assert.ok(sharing.publicKey.equals(old.publicKey));
      await sameSharing(two, ended, kept);
    },
  };
}

/**
 * Returns the scenarios of all protocols. Protocols that use a multiplication have one scenario for each
 * multiplication.
 */
export async function allScenarios(): Promise<readonly Scenario[]> {
  const shares = await sharesOf(three);
  const withKinds = await Promise.all(
    KINDS.map(async (kind) => [
      await setUp(kind),
      await signing(kind),
      ...(kind.refreshes ? [await refreshing(kind)] : []),
    ]),
  );
  return [
    agreement(),
    changingAttributes(),
    settling(shares),
    completing(shares),
    keygen(),
    backingUp(),
    importing(),
    resharing(shares),
    ...withKinds.flat(),
    await signingBySchnorr('Ed25519'),
    await signingBySchnorr('BIP-340'),
  ] as unknown as readonly Scenario[];
}
