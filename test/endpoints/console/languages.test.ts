// An end-to-end test of names, titles, notes and reasons in other languages, with real daemons, commands and
// a browser.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Approver } from '../../support/approvals/approvers.js';
import { Team } from '../../support/approvals/team.js';
import { PAYEE } from '../../support/corpus/ethereum.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { NO_BROWSER } from '../../support/programs/browser.js';

reuseProcesses();

const [NAME, RULE, NOTE, REASON] = [
  'شركة النور 24',
  'Zahlungen über 5 €',
  'Bob’s サーバー代 👩‍💻',
  'Неверная сумма 🤷‍♀️',
];

test('non-English names, titles, notes and reasons appear the same in the console and in commands', {
  skip: NO_BROWSER,
}, async () => {
  const team = await Team.start();
  const { daemons } = team;
  await team.install({
    lists: { payees: [{ address: PAYEE, name: NAME }] },
    rules: [
      { name: RULE, operation: 'sign', kind: 'ethereum', approvals: 1 },
      { name: 'Änderungen', operation: 'approvals', approvals: 1 },
    ],
  });
  const assertPrints = async (texts: readonly string[], ...command: string[]): Promise<void> => {
    const { stdout, stderr } = await daemons.run('bob', ...command);
    const printed = (stdout + stderr).replace(/\n +> /g, '');
    for (const text of texts) assert.ok(printed.includes(text), `${text} in ${printed}`);
  };
  const faults: string[] = [];
  const ann = await Approver.arrive('ann', faults, team.people.get('ann'));
  await ann.signIn(team.origins.alice);
  const ended = [team.pay(7_000_000n, PAYEE, `${NOTE} P\u0430y\u202e`), team.pay(8_000_000n, PAYEE)];
  const note = `${NOTE} P\\u{430}y\\u{202e}`;
  await ann.page.getByRole('blockquote').filter({ hasText: note }).waitFor();
  assert.equal(await ann.page.getByRole('heading', { name: '7 USDC' }).locator('bdi').textContent(), NAME);
  await assertPrints([note, 'النور'], 'requests');
  await ann.decide('Reject', /7 USDC/, REASON);
  await ann.decide('Approve', /8 USDC/);
  assert.deepEqual(await Promise.all(ended), ['REJECTED', 'done']);

  await assertPrints([`closest rule "${RULE}"`], 'sign', '--kind', 'text', '--message', 'hello');
  const added = assertPrints(
    ['(Müller GmbH)'],
    'approvals',
    'add-payee',
    `0x${'12'.repeat(20)}`,
    'Müller GmbH',
  );
  await ann.decide('Approve', /payees/);
  await added;
  await assertPrints(['"Müller GmbH"', NAME], 'approvals', 'show');
  for (const command of [['history'], ['history', '--csv'], ['audit', 'show']])
    await assertPrints([note, RULE, REASON], ...command);
  const verified = await daemons.run('bob', 'audit', 'verify');
  assert.equal(verified.status, 0, verified.stdout + verified.stderr);
  await ann.page.goto(`${team.origins.alice}/#/history?text=СУММА`);
  await ann.page.getByRole('link', { name: NAME }).click();
  await ann.page.getByText(REASON).first().waitFor();
  assert.deepEqual(faults, []);
});
