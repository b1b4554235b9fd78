// Follows "Restore with setup" in docs/operate/recovery.md in a cluster of two parties with approvers. The new
// machine has only its peer's folder, and no second peer that could vouch for the approval policy.
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Locator } from 'playwright-core';
import { freePort, HOST } from '../signer/network/node.js';
import { Approver } from '../support/approvals/approvers.js';
import { NO_BROWSER } from '../support/programs/browser.js';
import { Operator, type Script } from '../support/programs/operators.js';
import { createRecoveryKeys, newMachine } from '../support/programs/setup-scripts.js';
import { NO_TERMINAL } from '../support/programs/terminal.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';
import { until } from '../support/until.js';

const WAIT_SECONDS = 300;
const { folder: root, remove } = temporaryFolder();
const team: Operator[] = [];
after(async () => {
  await Promise.all([...team].map((operator) => operator.leave()));
  remove();
});

const withApprovers = async (operator: Operator, choice: string): Promise<Script> => ({
  ...(await newMachine(operator, choice)),
  'Names of the approvers': '',
  'Let this policy decide': 'yes',
});

const invitationAt = (operator: Operator, { name }: Approver): Promise<string> =>
  until(() => new RegExp(`^${name} .*(http\\S+)\n`, 'm').exec(operator.text)?.[1], 'a link', WAIT_SECONDS);

/** Has each approver approve the next request at another party's console. */
async function approveNext(approvers: readonly Approver[]): Promise<void> {
  for (const [at, { page, name }] of approvers.entries()) {
    const operator = team[at]!;
    const waiting = async (): Promise<string | undefined> =>
      (await operator.call('requests', {}).catch(() => undefined))?.requests[0]?.id;
    const id = await until(waiting, 'a request', WAIT_SECONDS);
    const { consoles } = await operator.call('approval-policy', {});
    await page.goto('about:blank');
    await page.goto(`${consoles[operator.name]}/#/requests/${id}`);
    const button = (label: string): Locator => page.getByRole('button', { name: label });
    const [signIn, ownName] = [button('Sign in with passkey'), page.getByLabel('Your name')];
    await button('Approve…').or(signIn).waitFor();
    if (await ownName.isVisible()) await ownName.fill(name);
    if (await signIn.isVisible()) await signIn.click();
    await button('Approve…').click();
    await button('Approve with passkey').click();
    await page.getByRole('dialog').waitFor({ state: 'detached' });
  }
}

test("a restored machine takes its only peer's approval policy after a warning, and signs", {
  skip: NO_BROWSER || NO_TERMINAL,
}, async () => {
  createRecoveryKeys(root, ['alice', 'bob', 'next']);
  const bob = new Operator('bob', join(root, 'bob'), team);
  const lost = new Operator('alice', join(root, 'lost'), team);
  const approvers = [await Approver.arrive('ann', []), await Approver.arrive('bea', [])];
  const enrol = async (): Promise<void> => {
    for (const approver of approvers) {
      await approver.accept(await invitationAt(bob, approver), 'Create');
      await approver.accept(await invitationAt(lost, approver), 'Confirm');
    }
    await approveNext(approvers);
  };
  const atAlice = await withApprovers(lost, '2');
  await Promise.all([
    enrol(),
    lost.setup(atAlice),
    bob.setup({
      ...(await withApprovers(bob, '1')),
      'Names of all': 'alice bob',
      'Address of alice': `${HOST}:${await freePort()}`,
      'Address of bob': `${HOST}:${await freePort()}`,
      'How many': '',
      'Names of the approvers': 'ann bea',
      'Address of a payee': '',
      'To create it here': 'treasury',
      'Paste your copy': '',
    }),
  ]);
  assert.doesNotMatch(lost.text, /can vouch/);

  await lost.leave();
  bob.clearScreen();
  const alice = new Operator('alice', join(root, 'alice'), team);
  cpSync(join(root, 'offline/alice.key.pem'), join(alice.folder, 'alice.key.pem'));
  cpSync(join(bob.folder, 'backups/bob'), join(alice.folder, 'from-bob'), { recursive: true });
  await Promise.all([
    bob.setup({ 'Your choice': '2', 'Which parties are lost': 'alice', 'Address of alice': '' }),
    alice.setup({
      ...atAlice,
      'Your choice:': '3',
      'Folder with the backups': 'from-bob',
      'File with the private recovery key': 'alice.key.pem',
      'Paste the public recovery key': '../public/next.pub.pem',
      'Compare these with your own records': 'yes',
      'To do that here': 'refresh',
      'Has every operator': 'yes',
      'If your safe has another copy': 'delete',
    }),
  ]);
  assert.match(alice.text, /warning: only bob can vouch for the approval policy/);
  const signing = alice.type('ecdsa-mpc sign --key treasury --kind text --message back');
  assert.match((await Promise.all([signing, approveNext(approvers)]))[0], /Signed by alice and bob/);
});
