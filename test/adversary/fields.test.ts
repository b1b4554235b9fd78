// The table of attacks on messages. It changes every field of every message of every protocol in every way,
// and drops, repeats, delays, reorders and replaces every message. A party that detects the attack aborts and
// names the cheat, or nobody where docs/security/protocol.md §11 says so. The parties that succeed have the
// same result, and no key is lost.
//
// The table is derived from the schemas of the rounds, so it covers new fields automatically. A normal run
// takes a sample that contains every field. Set TORTURE in the environment to run the whole table.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import type { AnyRound } from '#src/mpc/protocol/session/run.js';
import {
  assertRefused,
  counts,
  Delivery,
  each,
  play,
  printReport,
  sample,
} from '../support/cheats/attacks.js';
import { keyOf, type RoundAddress } from '../support/cheats/cheat.js';
import { libraryScenarios } from '../support/cheats/library-scenarios.js';
import { allScenarios, CHEAT, type Scenario } from '../support/cheats/scenarios.js';
import {
  type Field,
  fieldsOfRound,
  printField,
  type Row,
  Table,
  type WholeRow,
  wireRounds,
} from '../support/cheats/table.js';
import { TORTURE } from '../support/torture.js';

async function falsify(scenario: Scenario, row: Row): Promise<void> {
  const cheat = row.cheat();
  const failed = await play(scenario, cheat);
  assert.equal(cheat.hits, row.messages, 'the cheat did not come to act');
  counts.altered += cheat.hits;
  if (row.codes.length > 0) assertRefused(failed, row.receivers, row.codes);
  else
    for (const { code, culprits } of failed.values())
      assert.deepEqual([code, culprits], ['TIMEOUT', [CHEAT]]);
  if (row.kind !== 'undecodable') return;
  for (const { code, message } of failed.values())
    if (code === 'PROTOCOL') assert.match(message, /undecodable|at most|without the parts/);
}

async function deliver(scenario: Scenario, place: RoundAddress, { deed, expect }: WholeRow): Promise<void> {
  const attack = new Delivery((frame) => frame.kind === 'round' && keyOf(frame) === keyOf(place), deed);
  const failed = await play(scenario, attack);
  assert.equal(attack.hits, 1, 'the cheat did not come to act');
  counts.altered += 1;
  expect(failed);
}

/** One decoder reads all fields of a round, so a sample needs an undecodable value in only one of them. */
function preferDecodable(rows: readonly Row[]): readonly Row[] {
  const decodable = rows.filter(({ kind }) => kind !== 'undecodable');
  return decodable.length > 0 ? decodable : rows;
}

/**
 * The fields to falsify. Which fields the cheat sends can depend on its role. The step's own scenario must
 * give it every role, but one that repeats the step need not.
 */
function fieldsIn(scenario: Scenario, table: Table, round: AnyRound): readonly Field[] {
  const fields = fieldsOfRound(round);
  if (!scenario.asElsewhere?.includes(round.step)) return fields;
  const sent = table.sentFields({ step: round.step, round: round.name });
  return fields.filter((field) => sent.some((name) => name.startsWith(printField(field))));
}

const scenarios = [...(await allScenarios()), ...(await libraryScenarios())];

for (const scenario of scenarios) {
  describe(scenario.name, async () => {
    const table = await Table.of(scenario);
    const covered = new Set<string>();
    const rounds = wireRounds(scenario.rounds).filter(
      ({ step }) => TORTURE || !scenario.asElsewhere?.includes(step),
    );

    for (const round of rounds) {
      for (const [index, field] of fieldsIn(scenario, table, round).entries()) {
        const name = printField(field);
        test(name, async () => {
          const rows = table.rows(field);
          assert.notEqual(rows.length, 0, 'a field of the schema without a row');
          const some = sample(name, [...rows, ...table.committedRows(field)], ({ kind }) => kind, 1);
          await each(TORTURE || index === 0 ? some : preferDecodable(some), (row) => falsify(scenario, row));
          covered.add(name);
        });
      }
      const place = { step: round.step, round: round.name };
      test(`${keyOf(place)}, the whole message`, async () => {
        const rows = sample(`${keyOf(place)}`, table.wholeRows(place), () => 'all', 1);
        await each(rows, (row) => deliver(scenario, place, row));
      });
    }

    test('every field that an honest run sends is in a schema, and has been falsified', () => {
      const sent = rounds.flatMap(({ step, name }) => table.sentFields({ step, round: name }));
      assert.notEqual(sent.length, 0);
      assert.deepEqual(
        sent.filter((name) => !covered.has(name)),
        [],
      );
    });
  });
}

test('every file that declares rounds has its place in the table', () => {
  // Compiled tests run from dist/test/adversary.
  const src = join(dirname(fileURLToPath(import.meta.url)), '..', '..', '..', 'src');
  const declaring = readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !name.startsWith('mpc/protocol/session'))
    .filter((name) =>
      /\b(broadcast|direct|mixed|confirm)Round\(/.test(readFileSync(join(src, name), 'utf8')),
    );
  const expected = [
    'apps/cli/ceremony/ceremony.ts',
    // Its round `held` has only a party's own word: test/adversary/library.test.ts falsifies it.
    'mpc/library/setups.ts',
    'mpc/library/dealings.ts',
    // test/mpc/library/handshake.test.ts falsifies its rounds.
    'mpc/library/handshake.ts',
    // test/mpc/library/derived.test.ts falsifies its proof.
    'mpc/library/import-proof.ts',
    // Its rounds have only a party's own word and public records: test/mpc/library/reshare.test.ts
    // falsifies them.
    'mpc/library/old-sharing.ts',
    // Its round has no secret and no proof: test/signer/daemon/freezes/resharing.test.ts falsifies it.
    'signer/party/freezes/carry.ts',
    // Its round has only a party's own word on its keys:
    // test/signer/daemon/batch-operations/processes.test.ts runs it.
    'signer/party/batch-operations/one-shot.ts',
    // Only daemons run its rounds: test/signer/daemon/approvals/gate-records.test.ts falsifies them.
    'signer/party/operations/majority.ts',
    'signer/party/operations/attributes.ts',
    'mpc/protocol/agree-on-sharing.ts',
    'mpc/protocol/backup-step.ts',
    'mpc/protocol/dealing.ts',
    'mpc/protocol/deliver-partials.ts',
    'mpc/protocol/import.ts',
    'mpc/protocol/multiplication/ot-setup.ts',
    'mpc/protocol/multiplication/paillier.ts',
    'mpc/protocol/pending.ts',
    'mpc/protocol/presign.ts',
    'mpc/protocol/reshare.ts',
    'mpc/protocol/setup.ts',
    'mpc/protocol/share-proof.ts',
    'mpc/protocol/sign-schnorr.ts',
    'mpc/protocol/sign.ts',
  ];
  assert.deepEqual(declaring.toSorted(), expected.toSorted());
});

after(printReport);
