// Each rule about which sharing of a key may follow which, and about its confirmation, refuses what breaks
// it.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { MpcError } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { isConsistent } from '#src/mpc/crypto/access/sharing.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { type Confirmation, type KeyShare, makeSharing } from '#src/mpc/protocol/key-share.js';
import { type ReshareSteps, reshare, reshareRounds } from '#src/mpc/protocol/reshare.js';
import { verifyConfirmation } from '#src/mpc/protocol/share-proof.js';
import { isSameSharing, recordOf, sharingOfRecord } from '#src/mpc/protocol/stored-sharing.js';
import { checkSuccession, type KnownSharing, nextEpoch } from '#src/mpc/protocol/succession.js';
import {
  errorAt,
  outcomeOf,
  runParties,
  type TestParty,
  valueAt,
  valuesOf,
} from '../../support/protocol/memory-network.js';
import { keygenAt } from '../../support/protocol/protocols.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const curve = curveByName('P-256');
const policy = parsePolicy({ threshold: 2, of: PARTIES }, PARTIES);

const shares = valuesOf(await runParties(PARTIES, (party) => keygenAt(party, curve, policy)));
const others = valuesOf(await runParties(PARTIES, (party) => keygenAt(party, curve, policy)));
after(() => {
  for (const share of [...shares, ...others]) share[Symbol.dispose]();
});
const old = shares[0]!.sharing;
const succession = { old, policy, holders: PARTIES, lost: [] };

/** Two of the parties give the key to all three; `known` is what each tells. */
const reshareAt = (
  known: (party: TestParty) => readonly KnownSharing[],
  held = (party: TestParty): KeyShare | undefined => shareOf(party, shares),
) =>
  runParties(PARTIES, (party) =>
    outcomeOf(
      party.session({ operation: 'reshare', rounds: reshareRounds(succession) }, async (run) => {
        let confirmation: Confirmation | undefined;
        const sharing = await reshare(run, succession, held(party), known(party), {
          beforeDealing: async () => {},
          note: () => {},
          store: async () => {},
          confirm: (_sharing, made) => {
            confirmation = made;
          },
        });
        return { sharing, confirmation: confirmation! };
      }),
    ),
  );

const shareOf = ({ self }: TestParty, all: readonly KeyShare[]): KeyShare =>
  all.find((share) => share.self === self)!;

test('a confirmation holds for its sharing only, with the proofs of all parties', async () => {
  const made = valueAt(await reshareAt(() => [{ sharing: old, confirmed: true }]), 'alice');
  assert.ok('value' in made);
  const { sharing, confirmation } = made.value;
  assert.ok(verifyConfirmation(sharing, confirmation));
  const { sid, proofs } = confirmation;
  for (const [altered, of] of [
    [confirmation, old],
    [{ sid: sid.with(0, sid[0]! ^ 1), proofs }, sharing],
    [{ sid, proofs: proofs.slice(1) }, sharing],
    [{ sid, proofs: proofs.toReversed() }, sharing],
  ] as const)
    assert.equal(verifyConfirmation(of, altered), false);
});

test('a party that tells of sharings of another key is named', async () => {
  const foreign = { sharing: others[0]!.sharing, confirmed: true };
  const told = await reshareAt(({ self }) => [self === 'bob' ? foreign : { sharing: old, confirmed: true }]);
  const alice = valueAt(told, 'alice');
  assert.ok('error' in alice);
  assert.deepEqual([alice.error.code, alice.error.culprits], ['PROTOCOL', ['bob']]);
});

/** Why alice ends a resharing. */
function refusalIn(outcomes: Awaited<ReturnType<typeof reshareAt>>): MpcError {
  const alice = valueAt(outcomes, 'alice');
  assert.ok('error' in alice);
  return alice.error;
}

test('a holder that does not prove its share is named before anybody deals', async () => {
  const { message, culprits } = refusalIn(
    await reshareAt(
      () => [{ sharing: old, confirmed: true }],
      (party) => (party.self === 'bob' ? undefined : shareOf(party, shares)),
    ),
  );
  assert.match(message, /the check of proof of the share fails/);
  assert.deepEqual(culprits, ['bob']);
});

test('a resharing ends when a participant knows of a newer sharing', async () => {
  const newer = makeSharing({ ...old, epoch: 3 }, old.history!);
  const outcomes = await reshareAt(({ self }) => [
    { sharing: self === 'bob' ? newer : old, confirmed: true },
  ]);
  assert.match(refusalIn(outcomes).message, /it has a newer sharing, of epoch 3/);
});

test('a resharing keeps the chain code and the history of a key', async () => {
  const whole = makeSharing(old, { ...old.history!, onceWhole: true });
  const from = { ...succession, old: whole };
  const steps = { beforeDealing: async () => {}, note() {}, async store() {}, confirm() {} };
  const made = await runParties(PARTIES, (party) =>
    party.session({ operation: 'reshare', rounds: reshareRounds(from) }, (run) =>
      reshare(
        run,
        from,
        { ...shareOf(party, shares), sharing: whole },
        [{ sharing: whole, confirmed: true }],
        steps,
      ),
    ),
  );
  const { chainCode, onceWhole } = valueAt(made, 'alice').history!;
  assert.deepEqual([chainCode, onceWhole], [whole.history!.chainCode, true]);
});

test('a resharing to a lower threshold gives shares of that threshold, for the same key', async () => {
  const all = parsePolicy({ threshold: 3, of: PARTIES }, PARTIES);
  const made = await runParties(PARTIES, async (party) => {
    using held = await keygenAt(party, curve, all);
    const from = { ...succession, old: held.sharing };
    const steps = { beforeDealing: async () => {}, note() {}, async store() {}, confirm() {} };
    const after = await party.session({ operation: 'reshare', rounds: reshareRounds(from) }, (run) =>
      reshare(run, from, held, [{ sharing: held.sharing, confirmed: true }], steps),
    );
    return { before: held.sharing, after };
  });
  for (const { before, after } of valuesOf(made)) {
    assert.equal(isConsistent(curve, policy, before.publicKey, before.publicShares), false);
    assert.equal(isConsistent(curve, policy, before.publicKey, after.publicShares), true);
  }
});

test('no share is stored before all have noted the sharing, and a party leaves only when all have the confirmation', async () => {
  const two = parsePolicy({ and: ['alice', 'bob'] }, PARTIES, true);
  const to = { ...succession, policy: two };
  /** What alice and charlie have done when bob fails in this step. */
  const doneBefore = async (failing: keyof ReshareSteps): Promise<string[]> => {
    const done: string[] = [];
    await runParties(PARTIES, (party) => {
      const step = (name: keyof ReshareSteps) => (): void => {
        if (party.self !== 'bob') done.push(`${party.self} ${name}`);
        else if (name === failing) throw new Error('the disk is full');
      };
      const steps = {
        beforeDealing: async () => {},
        note: step('note'),
        store: async () => step('store')(),
        confirm: step('confirm'),
      };
      const known = [{ sharing: old, confirmed: true }];
      return outcomeOf(
        party.session({ operation: 'reshare', rounds: reshareRounds(to) }, (run) =>
          reshare(run, to, shareOf(party, shares), known, steps),
        ),
      );
    });
    return done.filter((each) => !each.endsWith('note'));
  };
  assert.deepEqual(await doneBefore('note'), []);
  assert.ok(!(await doneBefore('confirm')).includes('charlie confirm'));
});

test('a record is refused unless its shid and its public shares fit the other fields', () => {
  assert.ok(isSameSharing(sharingOfRecord(recordOf(old)), old));
  assert.throws(() => sharingOfRecord(recordOf({ ...old, epoch: 1 })), /history: not that of the sharing/);
  const { publicShares } = others[0]!.sharing;
  const unsound = makeSharing({ ...old, publicShares }, old.history!);
  assert.throws(() => sharingOfRecord(recordOf(unsound)), /do not add up to the public key/);
});

test('a party that tells of an epoch which nobody can have reached is named', async () => {
  const epochs = new Map([
    ['alice', 4],
    ['bob', 1_005],
    ['charlie', 1_004],
  ]);
  const reached = new Map([...epochs, ['bob', 1_004]]);
  const next = (known: ReadonlyMap<string, number>) =>
    runParties(PARTIES, (party) =>
      party.session({ operation: 'epoch', rounds: [] }, (run) => nextEpoch(run, 4, known)),
    );
  const alice = (await next(epochs)).get('alice')!;
  assert.ok('error' in alice);
  assert.deepEqual([alice.error.code, alice.error.culprits], ['PROTOCOL', ['bob']]);
  // Nobody who follows the rule gets so far ahead that others would name them.
  assert.deepEqual(valuesOf(await next(reached)), [1_004, 1_004, 1_004]);
});

test('a peer cannot use the epochs up, and no party makes an epoch below one that it knows', async () => {
  const next = (epoch: number, ...known: number[]) =>
    runParties(PARTIES, (party) =>
      party.session({ operation: 'epoch', rounds: [] }, (run) =>
        nextEpoch(run, epoch, new Map(PARTIES.map((name, at) => [name, known[at] ?? epoch]))),
      ),
    );
  const half = 2 ** 31;
  assert.equal(valueAt(await next(half, half + 1), 'bob'), half + 1);
  assert.deepEqual(errorAt(await next(half, half + 2), 'bob').culprits, ['alice']);
  assert.match(errorAt(await next(4, 1_005), 'alice').message, /alice knows of a later epoch than 1004/);
});

test('only the newest confirmed sharing is followed, and only if the absent cannot use it', () => {
  const confirmed = { sharing: old, confirmed: true };
  const newer = { sharing: { ...old, epoch: 3, shid: new Uint8Array(32) }, confirmed: false };
  const check = (known: readonly KnownSharing[], more: object = {}, participants = PARTIES): void =>
    checkSuccession({ ...succession, ...more }, participants, known);
  const refused = (act: () => void, message: RegExp): void =>
    assert.throws(act, (error: MpcError) => error.code === 'DISAGREEMENT' && message.test(error.message));
  check([confirmed, newer]);
  refused(() => check([{ ...confirmed, confirmed: false }]), /no participant has seen epoch 0 confirmed/);
  refused(() => check([confirmed, { ...newer, confirmed: true }]), /it has a newer sharing, of epoch 3/);
  refused(() => check([confirmed], { holders: ['alice'] }), /bob, charlie are not here, .* epoch 0/);
  refused(() => check([confirmed, newer], {}, ['alice']), /bob, charlie are not here, .* epoch 3/);
  check([confirmed], { holders: ['alice'], lost: ['bob'] });
});
