// Follows docs/deploy/production.md on three real terminals, from empty folders to a paid invoice, and then
// replaces a machine as docs/operate/recovery.md says. The approvers have only a browser with a phone's screen
// size. The long form kills `setup` at each question, and after each change of a file. The steps that run as
// root are tested in scripts/package.test.ts. With SCREENSHOTS=FOLDER, docs/start/approval.png is `4-request.png`.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { after, test } from 'node:test';
import type { Page } from 'playwright-core';
import { freePort, HOST } from '../signer/network/node.js';
import { Approver } from '../support/approvals/approvers.js';
import { WEB_DOMAIN, writeWebCertificate } from '../support/network/web-certificate.js';
import { startAnvil } from '../support/programs/anvil.js';
import { seriousViolations } from '../support/programs/axe.js';
import { NO_BROWSER } from '../support/programs/browser.js';
import { Operator, type Script } from '../support/programs/operators.js';
import { blockIn, NO_TERMINAL } from '../support/programs/terminal.js';
import { assertPrinted, Transcript } from '../support/programs/transcript.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';
import { either, TORTURE } from '../support/torture.js';
import { until } from '../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const PAYEE = '0x70997970C51812dc3A010C7d01b50e0d17dc79C8';
const PHONE = { width: 390, height: 664 };
const WAIT_SECONDS = 1_200;
const { folder: root, remove } = temporaryFolder();
const team: Operator[] = [];
const posts: { event: string; party: string; operation: string; link: string }[] = [];
const chat = createServer(async (request, response) => {
  posts.push((await json(request)) as (typeof posts)[number]);
  response.end();
});
after(async () => {
  await Promise.all([...team].map((operator) => operator.leave()));
  chat.close();
  remove();
});

const ports = new Map<string, number>();
for (const name of ['chat', 'new alice', ...PARTIES, ...PARTIES.map((party) => `console of ${party}`)])
  ports.set(name, await freePort());
const addressOf = (name: string): string => `${HOST}:${ports.get(name)}`;

async function look(page: Page, name: string): Promise<void> {
  assert.ok(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), name);
  if (process.env.SCREENSHOTS) await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}.png`) });
  if (TORTURE) assert.deepEqual(await seriousViolations(page), []);
}

/**
 * Checks that the button is visible without scrolling, is below any notice, and is not covered by anything.
 */
async function assertReachable(page: Page, name: string): Promise<void> {
  const { x, y, width, height } = (await page.getByRole('button', { name }).boundingBox())!;
  for (const edge of [y + 1, y + height - 1])
    assert.equal(
      await page.evaluate(`document.elementFromPoint(${x + width / 2}, ${edge})?.textContent`),
      name,
    );
  assert.ok(
    y >=
      (await page.evaluate<number>(
        "document.querySelector('.news:not(:empty)')?.getBoundingClientRect().bottom ?? 0",
      )),
  );
}

async function approve({ page }: Approver, picture: string): Promise<void> {
  for (const name of ['Approve…', 'Reject…']) await assertReachable(page, name);
  await page.getByRole('button', { name: 'Approve…' }).click();
  await assertReachable(page, 'Approve with passkey');
  await look(page, picture);
  await page.getByRole('button', { name: 'Approve with passkey' }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

/**
 * Lets the second approver follow the same link as the first. The page directs them to another party's
 * console, where they approve.
 */
const second = async (approver: Approver, link: string, party: string): Promise<void> => {
  const { page } = approver;
  await approver.signIn(link);
  await page.getByText('1 of 2 approvals. One must come from another console').waitFor();
  await assertReachable(page, 'Approve…');
  await look(page, '7-another-console');
  await page.getByRole('link', { name: `Open on ${party}` }).click();
  await page.getByRole('button', { name: 'Sign in with passkey' }).click();
  await page.getByRole('button', { name: 'Approve…' }).waitFor();
  assert.equal(await page.locator('.progress').textContent(), '1 of 2 approvals. ');
  await page.setViewportSize({ width: 1100, height: 760 });
  await look(page, 'wide');
  await page.setViewportSize(PHONE);
  await approve(approver, '5-dialog');
};

/** The link of the newest request for this operation that the chat has got from `party`. */
const linkTo = (operation: string, party: string): Promise<string> =>
  until(
    () =>
      posts.findLast(
        (post) => post.event === 'waiting' && post.party === party && post.operation === operation,
      )?.link,
    `a notification of ${operation}`,
    WAIT_SECONDS,
  );

/** The answers that the operator of any new machine gives. `printed` is the output of `backup keygen`. */
function newMachine(operator: Operator, printed: string, nodeUrl: string): Script {
  const { name, folder } = operator;
  writeWebCertificate(folder, `${name}.${WEB_DOMAIN}`);
  const port = ports.get(`console of ${name}`);
  return {
    'URL of the console': `https://${name}.${WEB_DOMAIN}:${port}`,
    'File with': '',
    'The console listens on': `${HOST}:${port}`,
    'Paste the public recovery key': blockIn(printed, 'recovery key'),
    'Has `backup keygen` printed': () =>
      printed.includes(operator.fingerprint('Recovery key')!) ? 'yes' : 'no',
    'URL of the node': nodeUrl,
    'URL of the webhook': `http://${addressOf('chat')}/hook`,
    'Names of the approvers': '',
    'Let this policy decide': 'yes',
  };
}

/** Chooses `first` on an empty machine. After a kill, a party that is in service goes on with its steps. */
const choosing = (operator: Operator, first: string) => (): string =>
  existsSync(join(operator.folder, 'cluster.json')) ? '1' : first;

/** Has the approvers enrol with the links that the terminals show. Returns the lines with their fingerprints. */
async function enrol(approvers: readonly Approver[], operators: readonly Operator[]): Promise<string[]> {
  const invitation = (at: number, name: string): Promise<string> =>
    until(
      () => new RegExp(`^${name} .*(https\\S+)\n`, 'm').exec(operators[at]!.text)?.[1],
      `a link for ${name}`,
      WAIT_SECONDS,
    );
  const fingerprints: string[] = [];
  for (const [at, approver] of approvers.entries()) {
    const { page, name } = approver;
    await page.setViewportSize(PHONE);
    await page.goto(await invitation(0, 'ann'));
    await page.getByText(at === 0 ? 'Step 1 of 2' : 'was used in another browser').waitFor();
    assert.equal(await page.locator('.address').count(), 0);
    if (at === 0) await look(page, '1-invitation');
    await approver.accept(await invitation(0, name), 'Create');
    if (at === 0) await look(page, '2-created');
    fingerprints.push(`${await approver.accept(await invitation(1 + (at % 2), name), 'Confirm')} ${name}`);
    if (at === 0) await look(page, '3-confirmed');
  }
  return fingerprints;
}

/** A killed process may have left the key under a temporary name. */
const caKeysAt = ({ folder }: Operator): string[] =>
  readdirSync(join(folder, 'certs')).filter((name) => name.includes('rootCA-key'));

const commandsOfTeam = (): string[] => team.flatMap(({ commands }) => commands.splice(0));

test('`setup` leads from empty folders to a paid invoice in 11 commands, and replaces a machine in 4', {
  skip: NO_BROWSER || NO_TERMINAL,
}, async (context) => {
  const guide = new Transcript('docs/deploy/production.md');
  const anvil = await startAnvil(1);
  context.after(anvil.stop);
  await once(chat.listen(ports.get('chat'), HOST), 'listening');
  const offline = join(root, 'offline');
  mkdirSync(offline);
  const [alice, bob, charlie] = PARTIES.map((name) => new Operator(name, join(root, name), team)) as [
    Operator,
    Operator,
    Operator,
  ];
  const keygen = guide.find('backup keygen');
  const printed = await Promise.all(
    team.map((each) => each.type(keygen.command.replace('alice', each.name), offline)),
  );
  assertPrinted(printed[0]!, keygen.output);

  let caKey = '';
  alice.expectedError = 'a file on this machine may be lost with it';
  const founder: Script = {
    'Your choice': '1',
    'Names of all parties': '',
    ...Object.fromEntries(PARTIES.map((name) => [`Address of ${name}`, addressOf(name)])),
    'How many parties': '',
    'Names of the approvers': 'ann bea cleo',
    'Address of a payee': () =>
      existsSync(join(alice.folder, 'state/alice/approvals-draft.json')) ? '' : PAYEE,
    'Name of this payee': 'Acme Ltd',
    'To create it here': 'treasury',
    // alice first names the key's own file as her copy. Accepting that would delete the only one.
    'Paste your copy': () => {
      if (!alice.text.includes(alice.expectedError)) return 'certs/rootCA-key.pem';
      caKey = readFileSync(join(alice.folder, 'certs/rootCA-key.pem'), 'utf8');
      return caKey;
    },
  };
  // charlie confirms the policy only after alice has named the key. After a kill, she waits for him earlier.
  const waitsForCharlie = either(/Waiting for .*charlie to confirm/, /Waiting for .*policy .*at .*charlie/);
  const late: Script = {
    'Let this policy decide': () => (waitsForCharlie.test(alice.text) ? 'yes' : undefined),
  };
  const founded = Promise.all(
    team.map((each, at) => {
      const own = each === alice ? founder : { 'Your choice': choosing(each, '2') };
      const script = { ...newMachine(each, printed[at]!, anvil.url), ...own, ...(each === charlie && late) };
      return each.setup(script, TORTURE);
    }),
  );
  const faults: string[] = [];
  const approvers: Approver[] = [];
  for (const name of ['ann', 'bea', 'cleo']) approvers.push(await Approver.arrive(name, faults));
  const [ann, bea, cleo] = approvers as [Approver, Approver, Approver];
  const approveKey = async (): Promise<string[]> => {
    const fingerprints = await enrol(approvers, team);
    await ann.page.getByText('Your passkey is ready').waitFor({ timeout: 1_000 * WAIT_SECONDS });
    await ann.signIn(await linkTo('keygen', 'alice'));
    await approve(ann, '5-dialog');
    await second(cleo, await linkTo('keygen', 'alice'), 'bob');
    return fingerprints;
  };
  const [, fingerprints] = await Promise.all([founded, approveKey()]);
  assertPrinted(alice.text, guide.find('ecdsa-mpc setup').output);
  for (const { text } of team) {
    for (const fingerprint of fingerprints) assertPrinted(text, fingerprint);
    assert.match(text, /== Checklist\n(\[x\] .*\n){12}\[-\] Applications/);
    assert.match(text, /belongs in the safe\n- The private recovery key.*backups.*passphrase.*Cluster/s);
    for (const secret of ['/hook', caKey.split('\n')[1]!]) assert.ok(!text.includes(secret));
  }
  assert.match(caKey, /PRIVATE KEY/);
  assert.deepEqual(caKeysAt(alice), []);

  for (const party of PARTIES)
    cpSync(join(root, party, 'backups', party), join(root, 'copies', party), { recursive: true });
  const drill = guide.find('backup verify');
  assertPrinted(await alice.type(drill.command, root), drill.output);

  await anvil.fund(/has the address\s+(0x\w{40})/.exec(alice.text)![1]!, 12n * 10n ** 16n);
  const balance = async (): Promise<bigint> =>
    BigInt(await anvil.call<string>('eth_getBalance', PAYEE, 'latest'));
  const before = await balance();
  const inReadme = new Transcript('README.md').find('ecdsa-mpc pay');
  const pay = guide.find(inReadme.command);
  const payment = alice.type(pay.command);
  await ann.page.goto(await linkTo('sign', 'alice'));
  await ann.page.getByRole('heading', { name: /0\.05 ETH.*Acme Ltd/ }).waitFor();
  await ann.page.getByText('0 of 2 approvals').waitFor();
  await look(ann.page, '4-request');
  await approve(ann, '5-dialog');
  await ann.page.getByText('1 of 2 approvals').waitFor();
  await assertReachable(ann.page, 'Reject…');
  await look(ann.page, '6-approved');
  await second(bea, await linkTo('sign', 'alice'), 'charlie');
  for (const { output } of [pay, inReadme]) assertPrinted(await payment, output.replace(/.*aiting.*\n/g, ''));
  assert.equal((await balance()) - before, 5n * 10n ** 16n);
  await ann.page.getByText(/^Signed by/).waitFor();
  await look(ann.page, '8-signed');
  assert.deepEqual([commandsOfTeam().length, faults], [11, []]);
  assert.match(guide.text, /type 11 commands/);

  // The machine that founded the cluster is lost. Its replacement has another address.
  await alice.leave();
  for (const operator of team) operator.clearScreen();
  const next = new Operator('alice', join(root, 'new'), team);
  const isInstalled = (): boolean => /Installed the bundle of charlie/.test(charlie.text);
  const replaced = Promise.all([
    next.setup(
      {
        ...newMachine(next, printed[0]!, anvil.url),
        'Your choice': choosing(next, '3'),
        'URL of the console': () =>
          /alice\.mpc[^\n]*\]: $/.test(next.text)
            ? ''
            : `https://alice.${WEB_DOMAIN}:${ports.get('console of alice')}`,
      },
      TORTURE,
    ),
    bob.setup(
      {
        'Your choice': '2',
        'Which parties are lost': 'alice',
        'Address of alice': addressOf('new alice'),
        "Paste the CA's key": caKey,
      },
      TORTURE,
    ),
    charlie.setup({ 'Your choice': () => (isInstalled() ? '1' : '5') }, TORTURE),
  ]);
  const approveShares = async (): Promise<void> => {
    const link = await linkTo('reshare-all', 'bob');
    await cleo.page.goto(link);
    const compared = await cleo.page.getByText(/^alice SHA256:/).textContent();
    await until(() => next.text.includes(`  ${compared}\n`), `${compared} on the new machine`, WAIT_SECONDS);
    await approve(cleo, '5-dialog');
    await bea.page.goto(link.replace(/bob(\.[^/]*):\d+/, `charlie$1:${ports.get('console of charlie')}`));
    await bea.page.getByText('1 of 2 approvals').waitFor();
    await approve(bea, '5-dialog');
  };
  await Promise.all([replaced, approveShares()]);
  assert.equal(commandsOfTeam().length, 4);
  assert.match(next.text, /== Checklist\n(\[x\] .*\n){12}\[-\] Applications/);
  // Whatever one side is asked to compare, the other side shows.
  const policyHash = (await next.call('approval-policy', {})).hash!;
  for (const { text } of [bob, charlie]) {
    assert.ok(text.includes(`Approval policy: ${policyHash}`));
    for (const fingerprint of fingerprints) assertPrinted(text, fingerprint);
  }
  assert.match(charlie.text, /It changes the address of alice.*It changes the pin of alice/s);
  assert.deepEqual(caKeysAt(bob), []);
  const [own, peer] = await Promise.all(
    [next, bob].map(async (each) => (await each.call('keys', {})).keys[0]!),
  );
  assert.deepEqual([own!.publicKey, own!.epoch, own!.share], [peer!.publicKey, 1, 'complete']);
  assert.match(await next.type(pay.command), /it is not paid twice/);
  assert.equal((await balance()) - before, 5n * 10n ** 16n);
  context.diagnostic(
    `count: runs of setup that were killed ${[alice, ...team].reduce((sum, { kills }) => sum + kills, 0)}`,
  );
});
