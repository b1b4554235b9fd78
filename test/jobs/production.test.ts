// Follows docs/deploy/production.md, compares the output, and counts the commands. Each machine is a folder,
// and the approvers have only a browser with a phone's screen size. The steps that run as root are tested in
// scripts/package.test.ts. With SCREENSHOTS=FOLDER, docs/start/approval.png is `4-request.png`.
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { after, test } from 'node:test';
import type { Page } from 'playwright-core';
import { freePort } from '../network/node.js';
import { Approver } from '../support/approvals/approvers.js';
import { WEB_DOMAIN, writeWebCertificate } from '../support/network/web-certificate.js';
import { LAUNCHER, withoutMachineCas } from '../support/processes/command.js';
import { OPEN_TRANSFERS } from '../support/processes/open-transfers-env.js';
import { startAnvil } from '../support/programs/anvil.js';
import { seriousViolations } from '../support/programs/axe.js';
import { NO_BROWSER } from '../support/programs/browser.js';
import { assertPrinted, type Step, Transcript } from '../support/programs/transcript.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';
import { TORTURE } from '../support/torture.js';
import { until } from '../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const PHONE = { width: 390, height: 664 };
const { folder: root, remove } = temporaryFolder();
const typed: { child: ChildProcess; closed: Promise<unknown> }[] = [];
const posts: { event: string; party: string; operation: string; link: string }[] = [];
const chat = createServer(async (request, response) => {
  posts.push((await json(request)) as (typeof posts)[number]);
  response.end();
});
after(async () => {
  for (const { child } of typed) child.kill();
  await Promise.all(typed.map(({ closed }) => closed));
  chat.close();
  remove();
});

const ports = new Map<string, number>();
for (const party of PARTIES) for (const port of [8001, 9443]) ports.set(`${party}${port}`, await freePort());
const here = (text: string): string =>
  text
    .replace(
      /(\w+)\.mpc\.example\.org:(\d+)/g,
      (_, party, port) =>
        `${port === '8001' ? '127.0.0.1' : `${party}.${WEB_DOMAIN}`}:${ports.get(party + port)}`,
    )
    .replace('mpc.example.org', WEB_DOMAIN);

/** Starts one command on the machine of `party`. When it ends, it must have printed `output`. */
function type(party: string, { command, output }: Step) {
  const env = { ...withoutMachineCas(), ...OPEN_TRANSFERS, PATH: `${root}:${process.env.PATH}` };
  const child = spawn('bash', ['-c', `exec 2>&1; exec ${here(command)}`], { cwd: join(root, party), env });
  const closed = once(child, 'close');
  typed.push({ child, closed });
  let text = '';
  child.stdout.setEncoding('utf8').on('data', (part) => (text += part));
  return {
    prints: (pattern: RegExp) =>
      until(
        () => pattern.exec(text)?.at(-1) ?? (child.exitCode === null ? undefined : assert.fail(text)),
        `${pattern} at ${party}`,
      ),
    async ends(answer = ''): Promise<string> {
      child.stdin.end(answer);
      assert.equal((await closed)[0], 0, text);
      assertPrinted(text, here(output));
      return text;
    },
  };
}

/** Starts a step that the guide shows for alice on each machine. */
const atEach = ({ command, output }: Step, more = (_party: string): string => '') =>
  PARTIES.map((party) =>
    type(party, {
      command: command.replace(/(?<!--parties.*)alice/g, party) + more(party),
      output: output.replaceAll('alice', party),
    }),
  );
const ended = (commands: ReturnType<typeof atEach>, answer = ''): Promise<string[]> =>
  Promise.all(commands.map(({ ends }) => ends(answer)));
const copy = (from: string, to: string): void =>
  cpSync(join(root, from), join(root, to), { recursive: true });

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

test('the production guide leads to a payment approved on phones, with 28 commands and no file edits', {
  skip: NO_BROWSER,
}, async (context) => {
  const guide = new Transcript('docs/deploy/production.md');
  const next = (words: string): Step => guide.next(words);

  for (const words of ['sudo npm install', 'sudo useradd', 'sudo -iu']) next(words);
  symlinkSync(LAUNCHER, join(root, 'ecdsa-mpc'));
  for (const party of PARTIES) {
    mkdirSync(join(root, party));
    writeWebCertificate(join(root, party), `${party}.${WEB_DOMAIN}`);
  }
  await ended(atEach(next('backup keygen')));
  await ended(atEach(next('init'), (party) => ` --console-listen 127.0.0.1:${ports.get(`${party}9443`)}`));
  for (const party of PARTIES.slice(1)) copy(`${party}/certs/${party}.csr`, `alice/certs/${party}.csr`);
  for (const words of ['certs ca', 'certs sign']) await type('alice', next(words)).ends();
  for (const party of PARTIES.slice(1)) copy(`alice/${party}.bundle`, `${party}/${party}.bundle`);
  await ended(atEach(next('certs install')));
  next('service.sh');
  const serve = { command: /`(ecdsa-mpc serve .*?)`/.exec(guide.text)![1]!, output: '' };
  for (const { prints } of atEach(serve)) await prints(/Serving/);

  const payee = next('add-payee');
  await type('alice', payee).ends();
  const [lead, follow] = [next('approvals setup ann'), next('approvals setup')];
  const setups = [type('alice', lead), type('bob', follow), type('charlie', { ...follow, output: '' })];
  const faults: string[] = [];
  const approvers: Approver[] = [];
  const fingerprints: string[] = [];
  const invitation = (at: number, name: string) =>
    setups[at]!.prints(new RegExp(`^${name} .*(https\\S+)\n`, 'm'));
  for (const [at, name] of ['ann', 'bea', 'cleo'].entries()) {
    const approver = await Approver.arrive(name, faults);
    const { page } = approver;
    approvers.push(approver);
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
  for (const { prints } of setups) await prints(/Type yes or no/);
  const outputs = await ended(setups, 'yes\n');
  for (const output of outputs) {
    for (const fingerprint of fingerprints) assertPrinted(output, fingerprint);
    assert.doesNotMatch(output, /warning/);
  }
  const [ann, bea, cleo] = approvers as [Approver, Approver, Approver];
  await ann.page.getByText('Your passkey is ready').waitFor();

  const port = await freePort();
  await once(chat.listen(port, '127.0.0.1'), 'listening');
  await ended(atEach(next('notifications setup')), `http://127.0.0.1:${port}/hook\n`);
  const linkTo = (operation: string): Promise<string> =>
    until(
      () =>
        posts.find(
          (post) => post.event === 'waiting' && post.party === 'alice' && post.operation === operation,
        )?.link,
      'a notification',
    );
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

  const keygen = type('alice', next('keygen'));
  await keygen.prints(/waits for 2 more/);
  await ann.signIn(await linkTo('keygen'));
  await approve(ann, '5-dialog');
  await second(cleo, await linkTo('keygen'), 'bob');
  await keygen.ends();
  for (const party of PARTIES) copy(`${party}/backups/${party}`, `copies/${party}`);
  await type('.', next('backup verify')).ends();

  const anvil = await startAnvil(1);
  context.after(anvil.stop);
  const node = next('nodes add');
  const atAnvil = (text: string): string => text.replace('https://node.example.com', anvil.url);
  await ended(atEach({ command: atAnvil(node.command), output: atAnvil(node.output) }));
  const [address] = /0x\w{40}/.exec(await type('alice', next('balances')).ends())!;
  await anvil.fund(address, 6n * 10n ** 16n);
  const balance = async (): Promise<bigint> =>
    BigInt(await anvil.call<string>('eth_getBalance', /0x\w{40}/.exec(payee.command)![0], 'latest'));
  const before = await balance();

  const inReadme = new Transcript('README.md').find('ecdsa-mpc pay');
  const payment = type('alice', next(inReadme.command));
  await ann.page.goto(await linkTo('sign'));
  await ann.page.getByRole('heading', { name: /0\.05 ETH.*Acme Ltd/ }).waitFor();
  await ann.page.getByText('0 of 2 approvals').waitFor();
  await look(ann.page, '4-request');
  await payment.prints(/waits for approval/);
  await payment.prints(/Waiting for approvers/);
  await approve(ann, '5-dialog');
  await ann.page.getByText('1 of 2 approvals').waitFor();
  await assertReachable(ann.page, 'Reject…');
  await look(ann.page, '6-approved');
  await second(bea, await linkTo('sign'), 'charlie');
  assertPrinted(await payment.ends(), inReadme.output);
  assert.equal((await balance()) - before, 5n * 10n ** 16n);
  await ann.page.getByText(/^Signed by/).waitFor();
  await look(ann.page, '8-signed');

  assert.deepEqual([guide.steps, faults, typed.length], [[], [], 28]);
});
