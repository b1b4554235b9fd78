// Tests which recovery step alice takes for a key, given the reports of its other holders.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock as clock } from '#src/core/clock.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { DEFAULT_ATTRIBUTES, type KeyAttributes, maxRevisionAt } from '#src/policy/key-attributes.js';
import { nextStep, type RecoveryReport, type RecoveryStep } from '#src/signer/daemon/keys/recovery-step.js';
import type { RecoveryStage } from '#src/signer/party/backups/losses.js';
import type { SharingInfo } from '#src/signer/storage/keystore/keystore.js';
import { testKey } from '../../../support/storage/stored-keys.js';

const ALL = ['alice', 'bob', 'charlie', 'dave', 'erin'];
const OWN: KeyAttributes = { ...DEFAULT_ATTRIBUTES, name: 'treasury', kinds: ['text'], number: 3 };
const NEWER = { name: 'vault', number: 4 };
const key = testKey();

function stored(threshold: number, size: number, epoch = 1, more: Partial<SharingInfo> = {}): SharingInfo {
  const parties = ALL.slice(0, size);
  const { sharing } = key.share(epoch, 'alice', parsePolicy({ threshold, of: parties }, parties));
  const date = { madeAt: '2026-01-02T03:04:05.678Z', isDateEstimated: false };
  return { sharing, confirmed: true, confirmation: null, origin: 'backup', ...date, setups: [], ...more };
}
const [twoOfThree, allThree, twoOfFour, twoOfFive] = [stored(2, 3), stored(3, 3), stored(2, 4), stored(2, 5)];
const unconfirmed = (epoch: number, threshold = 2, size = 3): SharingInfo =>
  stored(threshold, size, epoch, { confirmed: false });

/** A report, described by how it differs from the report of a healthy holder. */
type Says = Partial<KeyAttributes> & Partial<RecoveryReport>;
const NONE: Says = { held: 'none', sharings: [] };
const holding = (...all: SharingInfo[]): Says => ({ sharings: all.map(({ sharing }) => sharing.shid) });

function stepOf(
  all: SharingInfo | SharingInfo[],
  said: Record<string, Says>,
  { stage = 'unverified' as RecoveryStage, trusted = [] as string[], terms: attributes = OWN } = {},
): RecoveryStep {
  const sharings = [all].flat();
  const { keyId, curve, shid } = sharings.at(-1)!.sharing;
  const reports = new Map<string, RecoveryReport>();
  for (const [peer, says] of Object.entries(said)) {
    const { held, sharings = [shid], confirmed = null, unverified = false, ...changed } = says;
    reports.set(peer, {
      held: held ?? { terms: { ...OWN, ...changed }, shid, since: '' },
      sharings,
      confirmed,
      unverified,
    });
  }
  const own = { keyId, curve, terms: attributes, sharings, successors: [], backups: [] };
  return nextStep({ self: 'alice', key: own, stage, reports, trusted, clock });
}
const released = (step: RecoveryStep): void => assert.deepEqual(step, { do: 'release' });
const waits = (step: RecoveryStep, reason: RegExp): void =>
  assert.match(step.do === 'wait' ? step.reason : step.do, reason);
const takes = (step: RecoveryStep, changed: Partial<KeyAttributes>, ...parties: string[]): void =>
  assert.deepEqual(step, { do: 'take', terms: { ...OWN, ...changed }, parties });
const uses = (step: RecoveryStep, { sharing }: SharingInfo): void =>
  assert.ok(step.do === 'use' && step.sharing === sharing, step.do);

test('releases a key after reports from all other holders, from a quorum of them, or from the trusted ones', () => {
  waits(stepOf(twoOfThree, { bob: {} }), /no answer from charlie/);
  waits(stepOf(twoOfThree, { bob: {}, dave: {} }, { trusted: ['dave'] }), /no answer from charlie/);
  waits(stepOf(twoOfThree, { bob: {} }, { trusted: ['bob', 'charlie'] }), /no answer from charlie/);
  waits(stepOf(twoOfFour, { bob: {}, charlie: NONE }), /no answer from dave/);
  released(stepOf(allThree, { bob: {}, charlie: {} }));
  released(stepOf(twoOfThree, { bob: {}, charlie: NONE }));
  released(stepOf(twoOfFour, { bob: {}, charlie: {} }));
  released(stepOf(twoOfThree, { bob: {} }, { trusted: ['bob'] }));
});

test('a key that cannot sign yet stays blocked, because the missing holders may report newer state', () => {
  waits(stepOf(twoOfThree, { bob: NONE, charlie: { held: 'removed' } }), /no other holder shares the key/);
  waits(stepOf(allThree, { bob: {}, charlie: NONE }), /too few holders have shares/);
  waits(stepOf(allThree, { bob: {} }, { trusted: ['bob'] }), /no answer from charlie/);
});

test('accepts newer attributes only from holders that satisfy the signing policy, or from the trusted ones', () => {
  waits(
    stepOf(allThree, { bob: NEWER, charlie: NEWER }),
    /bob reports other attributes \(vault, signs text, enabled\)/,
  );
  waits(
    stepOf(allThree, { bob: {}, charlie: { number: 9 } }, { stage: 'unknown', terms: DEFAULT_ATTRIBUTES }),
    /keys confirm/,
  );
  waits(stepOf(twoOfThree, { bob: NEWER, charlie: {} }), /other attributes/);
  waits(stepOf(twoOfThree, { bob: NEWER, charlie: {} }, { trusted: ['bob', 'charlie'] }), /other attributes/);
  takes(stepOf(twoOfThree, { bob: NEWER, charlie: NEWER }), NEWER, 'bob', 'charlie');
  takes(stepOf(allThree, { bob: NEWER }, { trusted: ['bob'] }), NEWER, 'bob');
  takes(stepOf(twoOfThree, { bob: NEWER, charlie: NONE }, { trusted: ['bob', 'charlie'] }), NEWER, 'bob');
  const other = { ...NEWER, name: 'other' };
  waits(stepOf(twoOfFive, { bob: NEWER, charlie: NEWER, dave: other, erin: other }), /other attributes/);
});

test('without a confirmation, the holders must satisfy the signing policy of every recovered sharing', () => {
  const said = { bob: NEWER, charlie: NEWER };
  waits(stepOf([unconfirmed(2), unconfirmed(1, 3)], said), /other attributes/);
  assert.equal(stepOf([unconfirmed(2, 3), twoOfThree], said).do, 'take');
});

test('ignores attributes that are not newer, and all attributes once this party has approved its own', () => {
  const sameNumber = { name: 'vault' };
  released(stepOf(twoOfThree, { bob: sameNumber, charlie: sameNumber }));
  released(stepOf(twoOfThree, { bob: { number: 9 }, charlie: {} }));
  released(stepOf(twoOfThree, { bob: NEWER, charlie: NEWER }, { stage: 'agreed' }));
  const attributes = { ...OWN, name: null };
  takes(stepOf(twoOfThree, { bob: {}, charlie: {} }, { terms: attributes }), {}, 'bob', 'charlie');
  released(stepOf(twoOfThree, { bob: { number: 2 }, charlie: { number: 2 } }, { terms: attributes }));
  released(stepOf(twoOfThree, { bob: attributes, charlie: attributes }, { terms: attributes }));
});

test('takes the lowest attribute number and the latest deletion date, and caps the number by the clock', () => {
  const deleted = { state: 'pending-deletion', deletedAt: '2031-01-01T00:00:00.000Z', number: 4 } as const;
  const hasty = { ...deleted, deletedAt: '2001-01-01T00:00:00.000Z', number: 99 };
  takes(stepOf(twoOfThree, { bob: hasty, charlie: deleted }), deleted, 'bob', 'charlie');
  const step = stepOf(twoOfThree, { bob: { number: 0xffffffff } }, { trusted: ['bob'] });
  assert.ok(step.do === 'take' && step.terms.number <= maxRevisionAt(new Date()));
});

for (const [what, dave, reason] of [
  ['newer attributes', NEWER, /dave reports other attributes/],
  ['newer shares', { confirmed: 2 }, /dave reports newer shares/],
  ['the removal of this party', { held: 'removed' }, /dave reports that alice is not a holder/],
] as const)
  test(`a report of ${what} blocks the key, unless credible holders that are not recovering contradict it`, () => {
    released(stepOf(twoOfFour, { bob: { confirmed: 1 }, charlie: {}, dave }));
    released(stepOf(twoOfFour, { bob: {}, dave }, { trusted: ['bob'] }));
    waits(stepOf(twoOfFour, { bob: {}, dave }, { trusted: ['bob', 'dave'] }), reason);
    for (const charlie of [
      { unverified: true },
      { name: 'older', number: 1 },
      { held: 'lost' as const },
      NONE,
    ])
      waits(stepOf(twoOfFour, { bob: {}, charlie, dave }), reason);
  });

test('does not advise to recover newer shares that the party has recovered already', () => {
  const newer = unconfirmed(2);
  const after = (bob: Says): RecoveryStep => stepOf([newer, twoOfThree], { bob, charlie: NONE });
  waits(after({ confirmed: 2, ...holding(newer) }), /which alice has recovered, but too few .* --trust/);
  waits(after({ confirmed: 3, ...holding(newer) }), /recover the newest backups/);
  waits(after({ confirmed: 2, ...holding() }), /recover the newest backups/);
});

test('without a manifest, a key takes attributes only from a quorum, and not from a trusted peer', () => {
  const lacking = { stage: 'unknown' as RecoveryStage, terms: DEFAULT_ATTRIBUTES };
  const lost: Says = { held: 'lost' };
  waits(stepOf(allThree, { bob: lost, charlie: lost }, lacking), /keys terms KEY --name/);
  waits(stepOf(allThree, { bob: DEFAULT_ATTRIBUTES, charlie: DEFAULT_ATTRIBUTES }, lacking), /keys confirm/);
  waits(stepOf(stored(2, 2), { bob: {} }, { ...lacking, trusted: ['bob'] }), /keys confirm/);
  takes(stepOf(twoOfThree, { bob: {}, charlie: {} }, lacking), {}, 'bob', 'charlie');
  const bytes = { kinds: ['bytes'] };
  waits(stepOf(allThree, { bob: bytes, charlie: bytes }, { terms: DEFAULT_ATTRIBUTES }), /other attributes/);
});

test('a recovered share stays held while the holders that are not recovering use other shares', () => {
  const abandoned = stored(2, 3, 2);
  const other: Says = { held: { terms: OWN, shid: twoOfThree.sharing.shid, since: '' }, sharings: [] };
  const recovering: Says = { unverified: true };
  waits(
    stepOf(abandoned, { bob: recovering, charlie: other }),
    /in use at charlie; if that epoch was abandoned/,
  );
  waits(stepOf(abandoned, { bob: { ...other, ...holding(abandoned) }, charlie: other }), /in use at charlie/);
  released(stepOf(abandoned, { bob: recovering, charlie: other }, { trusted: ['bob'] }));
  released(stepOf(abandoned, { bob: {}, charlie: other }));
  released(stepOf(abandoned, { bob: recovering, charlie: { ...other, ...recovering } }));
  waits(stepOf(twoOfThree, { bob: { ...recovering, confirmed: 2 }, charlie: {} }), /higher epoch; if that/);
});

test('a quorum with mutual trust uses its newest common sharing if it cannot use a confirmed one', () => {
  const all = [unconfirmed(3), unconfirmed(2), unconfirmed(1)] as const;
  const [bob, trusted] = [holding(all[1], all[2]), ['bob']];
  uses(stepOf([...all], { bob }, { trusted }), all[1]);
  uses(stepOf([...all], { bob, charlie: holding(all[2]) }, { trusted: ['bob', 'charlie'] }), all[2]);
  uses(stepOf([...all], { bob, charlie: NONE }, { trusted: ['bob', 'charlie'] }), all[1]);
  released(stepOf([...all], { bob, charlie: bob }));
  released(stepOf([...all], { bob: holding(...all) }, { trusted }));
  waits(stepOf([...all], { bob: { ...bob, confirmed: 2 } }, { trusted }), /newer shares/);

  const added = stored(2, 4, 2, { confirmed: false, origin: 'reshare' });
  released(stepOf([added, twoOfThree], { bob: holding(added, twoOfThree) }, { trusted }));
  uses(stepOf([added, twoOfThree], { dave: holding(added) }, { trusted: ['dave'] }), added);
  uses(stepOf(added, { bob: {} }, { trusted }), added);
  const sibling = unconfirmed(1, 2, 4);
  waits(stepOf([twoOfThree, sibling], { dave: holding(sibling) }, { trusted: ['dave'] }), /no answer/);
});

test('distrusts the number of attributes signed with an old share, and needs a holder to confirm them', () => {
  const forged = { stage: 'outdated' as RecoveryStage, terms: { ...OWN, name: 'petty-cash', number: 99 } };
  takes(stepOf(twoOfThree, { bob: {}, charlie: {} }, forged), {}, 'bob', 'charlie');
  waits(stepOf(allThree, { bob: {}, charlie: {} }, forged), /bob reports other attributes/);
  const lost: Says = { held: 'lost' };
  waits(stepOf(allThree, { bob: lost, charlie: lost }, forged), /too few holders know the attributes/);
  const right = { ...forged, terms: { ...OWN, number: 99 } };
  takes(stepOf(allThree, { bob: {}, charlie: lost }, right), {}, 'bob');
});

test('the attributes of an unconfirmed manifest do not override those of a healthy holder', () => {
  const attributes = { ...OWN, name: 'petty-cash', number: 99 };
  waits(
    stepOf(unconfirmed(1), { bob: {}, charlie: {} }, { terms: attributes }),
    /bob reports other attributes/,
  );
  const recovering = { unverified: true };
  released(stepOf(unconfirmed(1), { bob: recovering, charlie: recovering }, { terms: attributes }));
});

test('ignores the attributes of a trusted holder that has recovered an earlier sharing', () => {
  const proved = stored(2, 3, 1, { confirmation: { sid: new Uint8Array(32), proofs: [] } });
  const bob = { ...NEWER, unverified: true };
  released(stepOf(proved, { bob: { ...bob, confirmed: 0 } }, { trusted: ['bob'] }));
  takes(stepOf(proved, { bob: { ...bob, confirmed: 1 } }, { trusted: ['bob'] }), NEWER, 'bob');
});

test('is not held up by a peer whose backup is from before this party became a holder', () => {
  const proved = stored(3, 4, 1, { confirmation: { sid: new Uint8Array(32), proofs: [] } });
  const withDave = (more: Says): RecoveryStep =>
    stepOf(proved, { bob: {}, charlie: {}, dave: { held: 'removed', sharings: [], ...more } });
  released(withDave({ unverified: true, confirmed: 0 }));
  for (const more of [
    { unverified: true, confirmed: 1 },
    { unverified: true, confirmed: 2 },
    { confirmed: 0 },
  ])
    waits(withDave(more), /dave reports that alice is not a holder/);
});
