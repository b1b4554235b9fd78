// Follows a bookkeeper from the invitation to the removal, in a browser, with real daemons and a real node.
// `PICTURES=FOLDER` saves a picture of each step, of which the manual has `invitation.png`.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Address } from 'viem';
import { Approver } from '../../support/approvals/approvers.js';
import { Team } from '../../support/approvals/team.js';
import { Chain } from '../../support/chain/chain.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { seriousViolations } from '../../support/programs/axe.js';
import { NO_BROWSER } from '../../support/programs/browser.js';

reuseProcesses();

test('a bookkeeper joins as a viewer, sends as a clerk, and is shut out', { skip: NO_BROWSER }, async (t) => {
  const [team, chain] = [await Team.start(), await Chain.start(1)];
  t.after(() => chain.node.stop());
  const run = async (self: string, ...args: string[]): Promise<string> => {
    const { status, stdout, stderr } = await team.daemons.run(self, ...args);
    assert.equal(status, 0, stderr);
    return stdout + stderr;
  };
  for (const name of team.people.keys()) if (name.startsWith('person')) team.people.delete(name);
  await team.install({
    rules: [
      { name: 'invoices', operation: 'sign', kind: 'ethereum', approvals: 1 },
      { name: 'tokens', operation: 'sign', kind: 'text', approvals: 0 },
      { name: 'changes', operation: 'approvals', approvals: 1 },
    ],
  });
  const { ethereum } = await team.daemons.call('alice', 'public-key', { key: 'treasury' });
  await chain.node.fund(ethereum as Address, 10n ** 19n);
  for (const self of ['alice', 'bob']) await run(self, 'nodes', 'add', chain.node.url);
  await run('alice', 'console', 'allow-send', 'treasury');

  const faults: string[] = [];
  const [ann, vic] = [
    await Approver.arrive('ann', faults, team.people.get('ann')),
    await Approver.arrive('vic', faults),
  ];
  const tap = ({ page }: Approver, name: string) => page.getByRole('button', { name, exact: true }).click();
  const look = async ({ page }: Approver, step: string): Promise<void> => {
    assert.deepEqual(await seriousViolations(page), []);
    if (process.env.PICTURES) await page.screenshot({ path: join(process.env.PICTURES, `${step}.png`) });
  };
  const invite = async (party: string) => (await team.daemons.call(party, 'console', { person: 'vic' })).link;
  await vic.page.setViewportSize({ width: 390, height: 844 });
  const invitation = await invite('alice');
  await vic.page.goto(invitation);
  await vic.page.getByRole('button', { name: 'Create passkey' }).waitFor();
  await look(vic, 'invitation');
  await vic.accept(invitation, 'Create');
  await vic.accept(await invite('bob'), 'Confirm');
  await ann.signIn(team.origins.alice);
  await ann.goTo('Approvers and rules');
  const propose = async (role: string, title: RegExp): Promise<void> => {
    await ann.page.getByRole('dialog').getByLabel(/^Role/).selectOption(role);
    await look(ann, `form-${role}`);
    await tap(ann, 'Preview change');
    await tap(ann, 'Propose');
    await ann.page.getByRole('heading', { name: 'Requests', level: 1 }).waitFor();
    await ann.decide('Approve', title);
    await ann.goTo('Approvers and rules');
    await ann.page.locator('#person-vic').getByText(role, { exact: true }).waitFor();
  };
  await tap(ann, 'Add vic…');
  await propose('viewer', /adds the viewer vic/i);

  const { page } = vic;
  const offered = () =>
    page.getByRole('button', { name: /^(Approve|Reject|Freeze|Suspend|Add|Remove|Create|Send)/ });
  await vic.signIn(team.origins.alice);
  await page.getByRole('banner').getByText('viewer').waitFor();
  for (const [title, text] of [
    ['Keys', 'treasury'],
    ['Approvers and rules', 'Viewers and clerks'],
    ['Payments', 'is a viewer, and cannot send'],
  ] as const) {
    await vic.goTo(title);
    await page.getByText(text).first().waitFor();
    assert.equal(await offered().count(), 0, title);
  }

  const signed = await run('alice', 'sign', '--key', 'treasury', '--kind', 'text', '--message', 'a token');
  const [signature] = /\b30[0-9a-f]{130,}/.exec(signed)!;
  const historyOf = async (person: Approver): Promise<string> => {
    await person.goTo('History');
    const [download] = await Promise.all([person.page.waitForEvent('download'), tap(person, 'Download CSV')]);
    return readFileSync(await download.path(), 'utf8');
  };
  const history = await historyOf(ann);
  assert.ok(history.includes(signature));
  assert.equal(await historyOf(vic), history.replace(signature, ''));
  await vic.goTo('Payments');
  await ann.goTo('Approvers and rules');

  await ann.page.locator('#person-vic summary').click();
  await look(ann, 'people');
  await tap(ann, 'Change role of vic');
  await propose('clerk', /makes the viewer vic a clerk/i);
  await tap(vic, 'Send…');
  await page.getByLabel(/^Recipient(?!’)/).selectOption({ index: 1 });
  await page.getByLabel('Amount').fill('1');
  await page.getByLabel('Asset').selectOption({ label: 'ETH' });
  await tap(vic, 'Review');
  await tap(vic, 'Send with passkey');
  await page.getByRole('dialog').first().waitFor({ state: 'detached' });
  await vic.goTo('Requests');
  await page.getByText('1 request is waiting for a decision.').waitFor();
  await page.getByText('0 of 1 approval').waitFor();
  assert.equal(await offered().count(), 0);
  assert.doesNotMatch(await page.title(), /^\(/);
  await look(vic, 'requests');
  assert.deepEqual(faults, []);

  const edit = (...args: string[]) => run('bob', 'approvals', ...args, '--dry-run');
  assert.match(await edit('add-person', 'vic', '--role', 'viewer'), /makes the clerk vic a viewer/);
  assert.match(await edit('remove-person', 'vic'), /removes the clerk vic/);
  assert.match(await run('bob', 'approvals', 'suspend', 'vic'), /^the clerk vic can no longer sign in/);
  await page.getByText('You are signed out.').waitFor();
  assert.match(await run('bob', 'approvals', 'show'), /passkeys of vic.*vic is a clerk.*suspended: vic/s);
});
