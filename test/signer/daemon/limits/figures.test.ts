// Tests how the figures of the parties add up to the cluster's total, and which of them are contradicted.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { breakdownOf, type Figure, type FolderFigures, totalOf } from '#src/signer/daemon/limits/figures.js';
import { NO_QUORUM } from '#src/signer/daemon/limits/quorum-labels.js';

const figure = (units: number, parts: Record<string, number> = {}): Figure => ({
  units: BigInt(units),
  parts: new Map(Object.entries(parts).map(([digest, part]) => [digest, BigInt(part)])),
});

const folder = (party: string, figures: Record<string, Figure | number>, id = '1'): FolderFigures => ({
  party,
  folder: id,
  via: [],
  figures: new Map(
    Object.entries(figures).map(([label, each]) => [label, typeof each === 'number' ? figure(each) : each]),
  ),
});

const [AB, AC, BC] = ['a:1,b:1', 'a:1,c:1', 'b:1,c:1'];

const seenBy = (self: string, folders: FolderFigures[], unaware: string[] = []) =>
  breakdownOf(folders, self, (party, id) => id === '1' && !unaware.includes(party));

test('the largest figure of each quorum counts, and quorums add up', () => {
  const folders = [folder('a', { [AB]: 1, [AC]: 20 }), folder('b', { [AB]: 3, [BC]: 100 }), folder('c', {})];
  assert.equal(totalOf(folders), 123n);
  assert.equal(totalOf([...folders, folder('a', { 'a:2,b:1': 4000 }, '2')]), 4123n);
});

test('a figure counts only for a quorum of its party and at least one other', () => {
  assert.equal(totalOf([folder('a', { [BC]: 5, 'a:1': 7, 'a:1,a:2': 9, [AB]: 1 })]), 1n);
});

test('of the totals without a quorum, the largest counts', () => {
  const folders = [folder('a', { [NO_QUORUM]: 7, [AB]: 10 }), folder('b', { [NO_QUORUM]: 5, [AB]: 10 })];
  assert.equal(totalOf(folders), 17n);
});

test('messages count once only if the honest members of both quorums name them', () => {
  const total = (atC: Figure): bigint =>
    totalOf([
      folder('a', { [AB]: figure(5, { m: 5 }), [AC]: figure(5, { m: 5 }) }),
      folder('b', { [AB]: figure(5, { m: 5 }) }),
      folder('c', { [AC]: atC }),
    ]);
  assert.deepEqual([figure(5, { m: 5 }), figure(6, { m: 5 }), figure(5)].map(total), [5n, 6n, 10n]);
});

test('a party cannot raise the total by naming messages', () => {
  const named = figure(5, { m: 1000 });
  const honest = [folder('b', { [AB]: 5 }), folder('c', { [AC]: 5 })];
  assert.equal(totalOf([folder('a', { [AB]: named, [AC]: named }), ...honest]), 10n);
});

test('a figure is contradicted by a lower one of the state folder that has signed with it', () => {
  const folders = [folder('a', { [AB]: 9 }), folder('b', { [AB]: 2 }), folder('c', {})];
  assert.deepEqual(seenBy('c', folders), [
    { signers: ['a', 'b'], units: 9n, party: 'a', sources: [], contradiction: { party: 'b', units: 2n } },
  ]);
  assert.equal(seenBy('c', folders, ['b'])[0]!.contradiction, undefined);
  const afterLoss = [folder('a', { 'a:1,b:0': 9 }), folder('b', {})];
  assert.equal(seenBy('b', afterLoss)[0]!.contradiction, undefined);
});

test('of equal figures, a party names its own', () => {
  const folders = [folder('a', { [AB]: 9 }), folder('b', { [AB]: 9 })];
  assert.deepEqual(
    [...'ab'].map((self) => seenBy(self, folders)[0]!.party),
    ['a', 'b'],
  );
});

const PARTIES = [...'abcd'];
const QUORUMS = ['a,b', 'a,c', 'a,d', 'b,c', 'b,d', 'c,d', 'a,b,c', 'b,c,d'];
const DIGESTS = [...'uvwxyz'];

/** The amount of each message, and which quorums have signed it. `namers` name it in their figures. */
const history = fc.tuple(
  ...DIGESTS.map((digest) =>
    fc.record({
      digest: fc.constant(digest),
      amount: fc.nat(50),
      quorums: fc.subarray(QUORUMS, { maxLength: 3 }),
      namers: fc.oneof(fc.constant(PARTIES), fc.subarray(PARTIES)),
    }),
  ),
);
type History = readonly { digest: string; amount: number; quorums: string[]; namers: string[] }[];

const sumOf = (messages: History): number => messages.reduce((sum, { amount }) => sum + amount, 0);
const signedIn = (messages: History): bigint => BigInt(sumOf(messages.filter((each) => each.quorums.length)));

function honestFolder(party: string, messages: History): FolderFigures {
  const figures = QUORUMS.filter((label) => label.includes(party)).map((label) => {
    const signed = messages.filter(({ quorums }) => quorums.includes(label));
    const named = signed.filter(({ namers }) => namers.includes(party));
    return [
      label,
      figure(sumOf(signed), Object.fromEntries(named.map((each) => [each.digest, each.amount]))),
    ];
  });
  return folder(party, Object.fromEntries(figures));
}

test('the total is never below what was signed if each quorum has an honest member', async () => {
  const anyFigure = fc
    .tuple(fc.nat(100), fc.dictionary(fc.constantFrom(...DIGESTS), fc.nat(100)))
    .map(([units, parts]) => figure(units, parts));
  const anyFigures = fc.dictionary(fc.constantFrom(NO_QUORUM, ...QUORUMS), anyFigure);
  const lies = fc.array(fc.tuple(fc.nat(), fc.oneof(fc.constant({}), anyFigures)), { maxLength: 3 });
  const property = fc.property(
    history,
    fc.subarray(PARTIES, { minLength: 1, maxLength: 3 }),
    lies,
    (all, dishonest, told) => {
      const honest = PARTIES.filter((party) => !dishonest.includes(party));
      const messages = all.map((each) => ({
        ...each,
        quorums: each.quorums.filter((label) => honest.some((party) => label.includes(party))),
      }));
      const folders = [
        ...told.map(([at, figures], id) => folder(dishonest[at % dishonest.length]!, figures, `${id}`)),
        ...honest.map((party) => honestFolder(party, messages)),
      ];
      for (const each of [folders, folders.toReversed()]) assert.ok(totalOf(each) >= signedIn(messages));
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 500 });
});

test('with honest parties the total is exact, and nothing is contradicted', async () => {
  const property = fc.property(history, (all) => {
    const messages = all.map((each) => (each.quorums.length > 1 ? { ...each, namers: PARTIES } : each));
    const folders = PARTIES.map((party) => honestFolder(party, messages));
    assert.equal(totalOf(folders), signedIn(messages));
    assert.ok(seenBy('a', folders).every(({ contradiction }) => contradiction === undefined));
  });
  await fc.assert(property, { seed: 1, numRuns: 200 });
});
