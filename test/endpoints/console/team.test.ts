// Tests the console for a team of 200 approvers in a real browser: sign-in, requests, history and
// accessibility. `PICTURES=FOLDER` saves a picture of each screen that is checked for accessibility.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import type { Page } from 'playwright-core';
import { Approver } from '../../support/approvals/approvers.js';
import { Team } from '../../support/approvals/team.js';
import { PAYEE, STRANGER } from '../../support/corpus/ethereum.js';
import { seriousViolations } from '../../support/programs/axe.js';
import { NO_BROWSER, PAGE_TITLES } from '../../support/programs/browser.js';

const BROWSER = { skip: NO_BROWSER };
const faults: string[] = [];
let team: Team;
let ann: Approver;
let ben: Approver;
let pictures = 0;

/**
 * Makes a window stricter than any Safari: a tap allows one prompt, unless the page first has to fetch the
 * challenge, as only a sign-in may. Like some password managers, the window also has no `getPublicKey()`.
 */
const STRICT_BROWSER = `if ('CredentialsContainer' in window) {
  let isTapped = false;
  for (const type of ['click', 'keydown']) addEventListener(type, () => { isTapped = true; }, true);
  addEventListener('close', () => { isTapped = false; }, true);
  const { fetch } = window;
  window.fetch = (path, options) => {
    if (/challenge$/.test(path) && !/sign-in/.test(path)) isTapped = false;
    return fetch(path, options);
  };
  for (const name of ['create', 'get']) {
    const prompt = CredentialsContainer.prototype[name];
    CredentialsContainer.prototype[name] = async function (options) {
      if (!isTapped) throw new DOMException('no gesture', 'NotAllowedError');
      isTapped = false;
      return prompt.call(this, options);
    };
  }
  delete AuthenticatorAttestationResponse.prototype.getPublicKey;
}`;

before(async () => {
  if (NO_BROWSER) return;
  team = await Team.start();
  ann = await Approver.arrive('ann', faults, team.people.get('ann'));
  ben = await Approver.arrive('ben', faults, team.people.get('ben'));
  await ann.page.setViewportSize({ width: 390, height: 800 });
  for (const { page } of [ann, ben]) await page.addInitScript(STRICT_BROWSER);
});

/** Asserts that axe-core finds no serious accessibility problem, and that nothing overflows the window. */
async function assertUsable(page: Page): Promise<void> {
  assert.deepEqual(await seriousViolations(page), []);
  const beyond =
    "[document.documentElement, ...document.querySelectorAll('dialog')].some((each) => each.scrollWidth > each.clientWidth)";
  assert.equal(await page.evaluate(beyond), false);
  const folder = process.env.PICTURES;
  if (folder !== undefined) await page.screenshot({ path: join(folder, `team-${pictures++}.png`) });
}

/** Answers the "Who are you?" dialog, which appears in a session that a sign-in link has opened. */
async function sayName({ page, name }: Approver): Promise<void> {
  await page.getByRole('dialog', { name: 'Who are you?' }).getByLabel('Your name').fill(name);
  await page.keyboard.press('Enter');
}

test('an approver signs in with a name and passkey, and a wrong name shows an error', BROWSER, async () => {
  const { page } = ann;
  await page.goto(team.origins.alice);
  await page.getByLabel('Your name').fill('anne');
  await page.keyboard.press('Enter');
  await page.getByRole('alert').getByText('Check the name').waitFor();
  await assertUsable(page);
  await ann.signIn(team.origins.alice);
  await page.getByText('Signed in as ann').waitFor();
  assert.deepEqual(faults, []);
});

test('where each prompt needs a tap, enrolling asks for a second one', BROWSER, async () => {
  const { page } = await Approver.arrive('dora', faults);
  const tap = (name: string) => page.getByRole('button', { name }).click();
  await page.setViewportSize({ width: 390, height: 800 });
  await page.addInitScript(STRICT_BROWSER);
  await page.goto((await team.daemons.call('alice', 'console', { person: 'dora' })).link);
  await tap('Create passkey');
  await page.getByRole('heading', { name: 'use your new passkey' }).waitFor();
  await assertUsable(page);
  await tap('Continue with passkey');
  await page.getByText('Your fingerprint').waitFor();

  await page.goto((await team.daemons.call('bob', 'console', {})).link);
  await page.getByRole('link', { name: 'Create or confirm a passkey' }).click();
  await page.getByLabel('New passkey for').fill('erik');
  await tap('Create a passkey');
  await tap('Create the passkey');
  await page.getByRole('dialog', { name: 'Use your new passkey' }).waitFor();
  await tap('Continue with passkey');
  await page.getByText('Now confirm the passkey at the console of another party.').waitFor();
  assert.deepEqual(faults, []);

  // The browser of a chat app.
  await page.addInitScript('delete Navigator.prototype.credentials; delete window.PublicKeyCredential');
  const { link } = await team.daemons.call('alice', 'console', { person: 'fay' });
  for (const address of [link, `${team.origins.alice}/#/requests/${'ab'.repeat(32)}`]) {
    await page.goto('about:blank');
    await page.goto(address);
    await page.getByText('Passkeys do not work in this browser').waitFor();
    assert.equal(await page.locator('.link').textContent(), address);
    await assertUsable(page);
  }
  await page.context().close();
});

test('each page has its own URL, which works with reload and the Back button', BROWSER, async () => {
  const { page } = ann;
  await ann.goTo('History');
  await ann.goTo('Keys');
  await page.reload();
  await page.getByRole('heading', { name: 'Keys', level: 1 }).waitFor();
  await page.goBack();
  await page.getByRole('heading', { name: 'History', level: 1 }).waitFor();
  await ann.goTo('Requests');
});

test(
  'a payment is shown readably, and one of 200 approvers approves it through a sign-in link',
  BROWSER,
  async () => {
    const { page } = ann;
    const ended = team.pay(1_250_000_500_000n, PAYEE, '=SUM(A1) für Müller, 12000 €');
    const mine = page.getByRole('region', { name: 'Waiting for me' });
    const title = `A payment of 1,250,000.5 USDC to ${PAYEE} (Acme Ltd) on Ethereum`;
    await mine.getByRole('heading', { name: title }).waitFor();
    await mine.getByText('=SUM(A1) für Müller, 12000 €').waitFor();
    await mine.getByText('12345', { exact: true }).waitFor();
    await mine.getByText('key treasury').waitFor();
    const address = mine.locator('h3 .address');
    assert.equal(await address.locator('span').count(), 11);
    await address.click();
    assert.equal(await page.evaluate('getSelection().toString()'), PAYEE);
    await assertUsable(page);
    await ann.decide('Approve', /1,250,000.5/);
    await page.getByRole('region', { name: 'Waiting for others' }).getByText('ann approved').waitFor();
    const decided = page.getByRole('listitem').filter({ hasText: 'ann approved' });
    assert.deepEqual(await decided.getByRole('button').allTextContents(), ['Reject…']);
    // The status message covers the header until the next touch.
    await page.locator('.news:not(:empty)').waitFor();
    await page.getByRole('heading', { name: 'Requests', level: 1 }).click();
    assert.equal(await page.locator('.news').textContent(), '');

    await ben.open((await team.daemons.call('bob', 'console', {})).link);
    await ben.page.getByRole('button', { name: 'Approve' }).click();
    await ben.page.getByRole('button', { name: 'Approve with passkey' }).click();
    await ben.page.getByLabel('Your name').waitFor();
    await assertUsable(ben.page);
    await sayName(ben);
    assert.equal(await ended, 'done');
    assert.deepEqual(faults, []);
  },
);

test(
  'a rejection can have a reason, and a real letter looks different from its escape sequence',
  BROWSER,
  async () => {
    const ended = [
      team.sign('text', 'Müller'),
      team.sign('text', 'M\\u{fc}ller'),
      team.pay(7_000_000n, STRANGER),
    ];
    const { page } = ann;
    await page.getByText('(not in any list)').waitFor();
    await ann.decide('Reject', /^The text "M\\u\{fc\}ller"$/, 'no \\u{fc}');
    await ann.decide('Approve', /^The text "Müller"$/);
    assert.deepEqual(await Promise.all(ended.slice(0, 2)), ['done', 'REJECTED']);
    await page
      .getByRole('heading', { name: /^The text/ })
      .first()
      .waitFor({ state: 'detached' });
    await page.getByRole('button', { name: 'Reject' }).click();
    await assertUsable(page);
    await page.keyboard.press('Escape');

    const request = ben.page.getByRole('listitem').filter({ hasText: '7 USDC' });
    await request.getByRole('button', { name: 'Reject' }).click();
    await ben.page.getByLabel('Reason').fill('Empfänger unbekannt');
    await ben.page.keyboard.press('Enter');
    await sayName(ben);
    assert.equal(await ended[2], 'REJECTED');
    assert.deepEqual(faults, []);
  },
);

/** Opens the history at this query, and returns the titles of its rows. */
async function found(page: Page, query: Record<string, string>): Promise<string[]> {
  await ann.goTo('Requests');
  await page.goto(`${team.origins.alice}/#/history?${new URLSearchParams(query)}`);
  await page.getByRole('table').or(page.getByText('No request matches')).waitFor();
  const titles = await page.getByRole('table').getByRole('link').allTextContents();
  return titles.map((title) => title.replace(/ to 0x.*/, '')).sort();
}

test('the history can be searched by time, key, approver, recipient, state and text', BROWSER, async () => {
  const [paid, refused] = ['A payment of 1,250,000.5 USDC', 'A payment of 7 USDC'];
  for (const [query, titles] of [
    [{ person: 'ben' }, [paid, refused]],
    [{ payee: STRANGER }, [refused]],
    [{ payee: 'acme' }, [paid]],
    [{ state: 'done', key: 'treasury', since: '2020-01-01' }, [paid, 'Make a key', 'The text "Müller"']],
    [{ until: '2020-01-01' }, []],
    [{ text: 'MÜLLER 1,250,000' }, [paid]],
    [{ text: 'empfänger' }, [refused]],
  ] as const)
    assert.deepEqual(await found(ann.page, query), titles, JSON.stringify(query));
  assert.deepEqual(faults, []);
});

test(
  "the details of an ended request show its requester, its content and each approver's decision",
  BROWSER,
  async () => {
    const { page } = ann;
    const steps = page.getByRole('region', { name: 'What happened' }).getByRole('listitem');
    await page.getByRole('link', { name: '7 USDC' }).click();
    await steps.filter({ hasText: 'ben rejected' }).getByText('Empfänger unbekannt').waitFor();
    await page.goBack();
    assert.equal(await page.getByRole('searchbox').inputValue(), 'empfänger');
    await page.getByRole('searchbox').fill('acme');
    await page.keyboard.press('Enter');
    await page.getByRole('link', { name: 'Acme Ltd' }).click();
    await page.getByRole('region', { name: 'What approvers saw' }).getByText('für Müller').waitFor();
    assert.deepEqual(await steps.locator('p:first-child').allTextContents(), [
      'alice submitted the request',
      'ann approved',
      'ben approved',
      'Allowed by the rule payments',
      'Signed by alice and bob; the signature went to alice',
    ]);
    await assertUsable(page);
    await found(page, { text: 'ller', state: 'rejected' });
    await page.getByRole('table').getByRole('link').click();
    await steps.getByText('no \\u{5c}u{fc}').waitFor();
    assert.deepEqual(faults, []);
  },
);

test('the CSV download of a search equals the output of `history --csv`', BROWSER, async () => {
  const { page } = ann;
  await found(page, { person: 'ben' });
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Download CSV' }).click(),
  ]);
  const csv = readFileSync(await download.path(), 'utf8');
  assert.equal(csv, (await team.daemons.run('alice', 'history', '--csv', '--person', 'ben')).stdout);
  assert.ok(csv.includes(`"'=SUM(A1) für Müller`));
  assert.deepEqual(faults, []);
});

test('a long history is split into pages', BROWSER, async () => {
  const { page } = ann;
  const ended = Promise.all(Array.from({ length: 27 }, (_, at) => team.sign('text', `${at}`, `bulk ${at}`)));
  await ann.goTo('Requests');
  await page.getByText('27 requests are waiting for you.').waitFor();
  for (const { id } of await team.daemons.requests('alice'))
    await team.daemons.call('alice', 'cancel', { id });
  await ended;
  assert.equal((await found(page, { text: 'bulk' })).length, 25);
  await page.getByRole('button', { name: 'Older' }).click();
  await page.getByRole('button', { name: 'Newest' }).waitFor();
  assert.equal(await page.getByRole('table').getByRole('link').count(), 2);
});

test('all pages can be used in a narrow and in a wide window', BROWSER, async () => {
  for (const person of [ann, ben])
    for (const title of PAGE_TITLES) {
      const answered = person.page.waitForResponse(/\/state\?/);
      await person.goTo(title === 'Requests' ? 'History' : 'Requests');
      await person.goTo(title);
      await answered;
      await person.page.locator('main .card').first().waitFor();
      await assertUsable(person.page);
    }
  assert.deepEqual(faults, []);
});

test('one of 200 approvers freezes a key through a sign-in link', BROWSER, async () => {
  await ben.goTo('Keys');
  await ben.page.getByRole('button', { name: 'Freeze treasury' }).click();
  await assertUsable(ben.page);
  await ben.page.getByRole('button', { name: 'Freeze with passkey' }).click();
  await sayName(ben);
  await ben.page.getByText('Frozen: the key treasury').waitFor();
});

test('signing out, or being suspended, clears all data from the screen', BROWSER, async () => {
  const { page } = ann;
  await page.getByRole('button', { name: 'Sign out' }).click();
  await page.getByRole('heading', { name: 'Sign in' }).waitFor();
  await ann.signIn(team.origins.alice);
  await team.daemons.call('bob', 'suspend', { person: 'ann', on: true });
  await page.getByText('You are signed out.').waitFor();
  assert.equal(await page.getByRole('navigation').count(), 0);
  await page.getByLabel('Your name').fill('ann');
  await page.keyboard.press('Enter');
  await page.getByRole('alert').getByText('is suspended').waitFor();
});

test('a suspended approver can freeze a key from the sign-in page', BROWSER, async () => {
  const { page, name } = await Approver.arrive('person9', faults, team.people.get('person9'));
  await team.daemons.call('alice', 'suspend', { person: name, on: true });
  await page.goto(team.origins.alice);
  await page.getByLabel('Your name').fill(name);
  await page.getByRole('button', { name: 'Freeze a key…' }).click();
  await page.getByRole('dialog').waitFor();
  await assertUsable(page);
  await page.getByRole('button', { name: 'Freeze with passkey' }).click();
  await page.getByText('The key treasury is frozen.').waitFor();
  assert.equal(await team.pay(1n, PAYEE), 'REJECTED');
});
