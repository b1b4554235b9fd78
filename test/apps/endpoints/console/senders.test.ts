// Tests what a sender sees under `excludeSender`, in the console and on the command line.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Locator } from 'playwright-core';
import type { Address } from 'viem';
import { Approver } from '../../../support/approvals/approvers.js';
import { Team } from '../../../support/approvals/team.js';
import { Chain } from '../../../support/chain/chain.js';
import { reuseProcesses } from '../../../support/processes/reused-processes.js';
import { NO_BROWSER } from '../../../support/programs/browser.js';
import { look, PHONE } from '../../../support/programs/pictures.js';

reuseProcesses();

test('a sender is told why they cannot approve, and can still reject', { skip: NO_BROWSER }, async (t) => {
  const [team, { node }] = [await Team.start(), await Chain.start(1)];
  t.after(() => node.stop());
  const { ethereum } = await team.daemons.call('alice', 'public-key', { key: 'treasury' });
  await node.fund(ethereum as Address, 10n ** 18n);
  for (const self of ['alice', 'bob']) await team.daemons.run(self, 'nodes', 'add', node.url);
  const rule = { name: 'invoices', operation: 'sign', kind: 'ethereum', approvals: 1, excludeSender: true };
  await team.install({ rules: [{ ...rule, of: 'ann' }] });
  await team.daemons.run('alice', 'console', 'allow-send', 'treasury');
  const pay = ['pay', '0.01', 'ETH', '--to', 'Acme Ltd', '--id', 'own', '--sender', 'ann'];
  const why = /only 0 can be given, because ann sent the payment/;
  const tried = await team.daemons.run('alice', ...pay, '--dry-run');
  assert.equal(tried.status, 4);
  assert.match((tried.stdout + tried.stderr).replace(/\s+/g, ' '), why);
  assert.match((await team.daemons.run('alice', ...pay)).stderr, /--sender needs --dry-run/);

  const ann = await Approver.arrive('ann', [], team.people.get('ann'));
  const { page } = ann;
  const button = (name: string): Locator => page.getByRole('button', { name, exact: true });
  await page.setViewportSize(PHONE);
  await ann.signIn(team.origins.alice);
  await ann.goTo('Payments');
  await button('Send…').click();
  await page.getByLabel(/^Recipient(?!’)/).selectOption({ index: 1 });
  await page.getByLabel('Amount').fill('0.01');
  await page.getByLabel('Asset').selectOption({ label: 'ETH' });
  await page.getByLabel('Invoice number').fill('own');
  await button('Review').click();
  await page.getByRole('alert').getByText(why).waitFor();

  await team.install({ rules: [rule] });
  await button('Review').click();
  await button('Send with passkey').click();
  await page.getByRole('dialog').first().waitFor({ state: 'detached' });
  await ann.goTo('Requests');
  await page.getByText('You sent this, so others must approve it.').waitFor();
  await look(page, 'sender');
  assert.deepEqual([await button('Approve…').count(), await button('Reject…').count()], [0, 1]);
  await ann.decide('Reject', /0\.01 ETH to Acme/);
});
