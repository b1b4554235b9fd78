// Takes the tour of `dev --people` in a browser, and pastes the commands that it prints. On the same cluster,
// follows the quickstart and the pages on payments and the ledger, and compares their output.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { Approver } from '../../support/approvals/approvers.js';
import { TestNode } from '../../support/network/chain-node.js';
import { LAUNCHER, type Running, start } from '../../support/processes/command.js';
import { startAnvil } from '../../support/programs/anvil.js';
import { NO_BROWSER } from '../../support/programs/browser.js';
import { Shell } from '../../support/programs/guide.js';
import { foundryProgram } from '../../support/programs/installed.js';
import { assertPrinted, type Step, Transcript } from '../../support/programs/transcript.js';
import { REPOSITORY } from '../../support/repository.js';
import { TORTURE } from '../../support/torture.js';
import { until } from '../../support/until.js';

const root = fs.mkdtempSync("/tmp/ann's tour ");
const started: Running[] = [];
after(async () => {
  for (const { child } of started) child.kill();
  await Promise.all(started.map(({ ended }) => ended));
  fs.rmSync(root, { recursive: true });
});

/** The path of another terminal, on which neither ecdsa-mpc nor anvil is installed. */
const PATH = process.env
  .PATH!.split(delimiter)
  .filter((folder) => !['ecdsa-mpc', 'anvil'].some((name) => fs.existsSync(join(folder, name))))
  .join(delimiter);

/** Starts the tour. `anvil` is the script of that name on the path, which first records its process id. */
function startTour(
  anvil: string | undefined,
  flags: readonly string[] = [],
  command = [LAUNCHER, 'dev', '--people'],
) {
  const [bin, TMPDIR] = [fs.mkdtempSync(join(root, 'b')), fs.mkdtempSync(join(root, 't'))];
  if (anvil !== undefined)
    fs.writeFileSync(join(bin, 'anvil'), `#!/bin/sh\necho $$ >"$0.pid"\n${anvil}\n`, { mode: 0o755 });
  const { MAKEFLAGS: _flags, MFLAGS: _older, MAKELEVEL: _level, ...inherited } = process.env;
  const env = { ...inherited, TMPDIR, PATH: `${bin}${delimiter}${PATH}`, REAL: foundryProgram('anvil') };
  const tour = start(command[0]!, [...command.slice(1), ...flags], { cwd: root, env, detached: true });
  started.push(tour);
  return { ...tour, TMPDIR, pidFile: join(bin, 'anvil.pid') };
}

const REAL_ANVIL = 'exec "$REAL" "$@"';

/** Installs the package as npm does, in a project or globally, and returns the link that is its command. */
function install(): string {
  const folder = join(root, 'node_modules/ecdsa-mpc');
  for (const path of ['package.json', 'scripts/ecdsa-mpc.js', 'dist'])
    fs.cpSync(join(REPOSITORY, path), join(folder, path), {
      recursive: true,
      filter: (source) => !/\/dist\/(test|bench)$|\.(map|d\.ts)$/.test(source),
    });
  fs.symlinkSync(join(REPOSITORY, 'node_modules'), join(folder, 'node_modules'));
  const link = join(root, 'node_modules/.bin/ecdsa-mpc');
  fs.mkdirSync(dirname(link));
  fs.symlinkSync('../ecdsa-mpc/scripts/ecdsa-mpc.js', link);
  return link;
}

/** Takes the steps that make the user an approver. */
async function enrol(tour: Running, faults: string[]): Promise<Approver> {
  await tour.prints(/Your turn:.*#.*#.*\n/s);
  const [alice = '', bob = ''] = tour.stdout().match(/http:\/\/localhost:\S+/g)!;
  const ann = await Approver.arrive('ann', faults);
  await ann.accept(alice, 'Create');
  await assertCalm(ann, /second invitation/);
  // The tour adds the passkey at once, so this page may never show the fingerprint that `accept` waits for.
  await ann.page.goto(bob);
  await ann.page.getByRole('button', { name: 'Confirm passkey' }).click();
  await assertCalm(ann, /Your passkey is ready/);
  await tour.prints(/A payment waits for you/);
  await ann.signIn(/Sign in at (\S+)/.exec(tour.stdout())![1]!);
  return ann;
}

/** Waits until the page shows all the texts, and checks that it has no warning. */
async function assertCalm({ page }: Approver, ...texts: readonly RegExp[]): Promise<void> {
  const isShown = (shown: string): boolean => texts.every((text) => text.test(shown));
  await until(async () => isShown(await page.locator('body').innerText()), texts.join(' and '));
  const warnings = await page
    .locator('.notice.caution, .notice.bad, .badge.bad, .warning, #warnings')
    .allInnerTexts();
  // Dialogues have an empty place for their errors.
  assert.deepEqual(warnings.filter(Boolean), []);
}

async function approve(ann: Approver, ...texts: readonly RegExp[]): Promise<void> {
  await assertCalm(ann, ...texts);
  await ann.page.getByRole('button', { name: /^Approve(?! with)/ }).click();
  const confirm = ann.page.getByRole('button', { name: 'Approve with passkey' });
  await confirm.waitFor();
  await assertCalm(ann, ...texts);
  await confirm.click();
  await ann.page.getByRole('dialog').waitFor({ state: 'detached' });
}

const paste = (commands: readonly string[]): Running =>
  start('sh', ['-ec', commands.join('\n')], { cwd: root, env: { ...process.env, PATH } });

/** Returns the blocks of commands, which are indented and follow a colon and an empty line. */
const blocksOf = (tour: Running): string[][] =>
  Array.from(tour.stdout().matchAll(/:\n\n((?: {2}.*\n)+)/g), ([, block]) => block!.trimEnd().split('\n'));

const isRefused = (url: string): Promise<boolean> =>
  fetch(url).then(
    () => false,
    () => true,
  );

/** Follows the pages from where the quickstart opens a second terminal. */
async function followManual(
  quickstart: Transcript,
  tour: Running,
  ann: Approver,
  shell: Shell,
): Promise<void> {
  const run = async ({ command, output }: Step): Promise<void> =>
    assertPrinted(await shell.run(command), output);
  const runRefused = async ({ command, output }: Step): Promise<void> =>
    assertPrinted(await shell.type(command), output);
  /** Approves only when the command has said that it waits, or it might never say so. */
  const runApproved = (step: Step, title: RegExp): Promise<unknown> =>
    Promise.all([
      run(step),
      shell.prints(/waits for approval|approvers get/).then(() => ann.decide('Approve', title)),
    ]);

  const [, folder = ''] = /cluster\.json are in (.*)/.exec(tour.stdout())!;
  await shell.run('shopt -s expand_aliases');
  for (const words of ['alias', 'export', 'cd'])
    await shell.run(quickstart.next(words).command.replace('FOLDER', `"${folder}"`));
  await runApproved(quickstart.next('pay'), /0\.30\sETH/);
  await runRefused(quickstart.next('too-much'));

  const payments = new Transcript('docs/develop/payments.md');
  await run(payments.next('--dry-run'));
  await runApproved(payments.next('pay'), /0\.50\sETH/);
  await until(
    async () => /" paid/.test(await shell.type('ecdsa-mpc payments acme-2041 --self bob')),
    'the payment at bob',
  );
  await run(payments.next('--self bob'));
  await runRefused(payments.next('INV-02041'));
  await run(payments.next('payments'));
  const payroll = payments.blocks('csv')[0]!;
  fs.writeFileSync(join(folder, 'payroll.csv'), payroll);
  await run(payments.next('--file'));
  fs.writeFileSync(join(folder, 'payroll.csv'), payroll.replace('0.15', '0.12'));
  await runRefused(payments.next('--file'));
  const showsOnlyReplacement = async (): Promise<boolean> => {
    const shown = await ann.page.getByRole('listitem').filter({ hasText: 'payroll.csv' }).allInnerTexts();
    return shown.length === 1 && /0\.32\sETH/.test(shown[0]!);
  };
  await Promise.all([
    run(payments.next('--replace')),
    until(showsOnlyReplacement, 'the second request').then(() => ann.decide('Approve', /payroll\.csv/)),
  ]);
  for (const words of ['--detach', 'cancel', '--retry']) await run(payments.next(words));
  const script = [...tour.stdout().match(/^ {2}export .*/gm)!, 'node --input-type=module'].join('\n');
  const sdk = await start('sh', ['-c', script], { cwd: REPOSITORY, input: payments.blocks('js')[0]! }).ended;
  assert.match(sdk.stdout, /^0x[0-9a-f]{64}\n$/, sdk.stderr);

  const ledger = new Transcript('docs/operate/ledger.md');
  await run(ledger.next('--csv'));
  assert.deepEqual([...quickstart.steps, ...payments.steps, ...ledger.steps], []);
}

test("the tour ends with a paid payment and no warning, and its commands and the manual's can be pasted", {
  skip: NO_BROWSER,
}, async (context) => {
  const faults: string[] = [];
  const quickstart = new Transcript('docs/start/quickstart.md');
  // An installed copy of this build stands in for the clone. test/scripts has the tests of a first build.
  quickstart.next('git clone');
  const trial = quickstart.next('make trial');
  const flags = [`--file=${join(REPOSITORY, 'Makefile')}`, '--old-file=build', `PROGRAM="${install()}"`];
  const tour = startTour(REAL_ANVIL, flags, trial.command.split(' '));
  const ann = await enrol(tour, faults);
  await approve(ann, /Acme Ltd/, /0\.25\sETH/);
  await tour.prints(/Paid, in the transaction 0x[0-9a-f]{64}\n.*Ctrl-C stops/s);
  assertPrinted(tour.stdout(), trial.output + quickstart.next().output);
  await ann.goTo('Payments');
  await assertCalm(ann, /Acme Ltd/, /0\.250\sETH/, /99\.\d+/);
  const states = ann.page
    .getByText(/^paid$/i)
    .and(ann.page.locator(':not(option)'))
    .filter({ visible: true });
  await until(async () => (await states.count()) >= 5, 'five paid payments');
  await ann.goTo('Approvers and rules');
  await assertCalm(ann, /Large payments/, /bea/);
  await ann.goTo('Keys');
  await assertCalm(ann, /6 of 6/, /taproot/);
  await ann.goTo('Cluster');
  await assertCalm(ann, /3 of 3/);

  const [signing, paying, ...others] = blocksOf(tour);
  assert.deepEqual(others, []);
  const signed = paste(signing!);
  await ann.goTo('Requests');
  await approve(ann, /hello/);
  assert.equal(JSON.parse((await signed.ended).stdout).signatures.length, 1);
  const paid = await paste(paying!).ended;
  assert.equal(paid.status, 0, paid.stderr);
  assert.doesNotMatch(paid.stdout + paid.stderr, /warning/i);

  const shell = new Shell(root);
  context.after(() => shell.end());
  await followManual(quickstart, tour, ann, shell);

  const [, node = ''] = /test coins on .*, at (\S+)\. Pay/.exec(tour.stdout())!;
  const call = {
    jsonrpc: '2.0',
    id: 1,
    method: 'eth_getBalance',
    params: [`0x${'35'.repeat(20)}`, 'latest'],
  };
  const headers = { 'content-type': 'application/json' };
  const answer = await fetch(node, { method: 'POST', headers, body: JSON.stringify(call) });
  // Acme gets 0.455 ETH in the tour, 0.3 in the quickstart, and 0.72 on the page on payments.
  assert.equal(BigInt(((await answer.json()) as { result: string }).result), 1475n * 10n ** 15n);

  assert.deepEqual(faults, []);
  process.kill(-tour.child.pid!, 'SIGINT');
  const { stdout, stderr } = await tour.ended;
  assert.deepEqual([stderr, fs.readdirSync(tour.TMPDIR)], ['', []]);
  assert.doesNotMatch(stdout, /warning|getfoundry/i);
  await until(() => isRefused(node), 'the end of anvil');
});

test('without anvil, the tour ends with a signature, and says how to get anvil', {
  skip: (!TORTURE && 'only in the long form') || NO_BROWSER,
}, async () => {
  const tour = startTour(undefined);
  const ann = await enrol(tour, []);
  await approve(ann, /Acme Ltd/, /0\.25\sETH/);
  await tour.prints(/getfoundry\.sh.*Signature: +[0-9a-f]{130}\n.*Ctrl-C stops/s);
  assert.equal(blocksOf(tour).length, 1);
  await ann.goTo('Approvers and rules');
  await ann.page.getByText('0.15 ETH of 0.50 left').waitFor();
  await ann.goTo('Cluster');
  await ann.page.getByRole('img', { name: 'Chart of signatures: 5 signed, 1 not signed' }).waitFor();
  process.kill(-tour.child.pid!, 'SIGINT');
  assert.equal((await tour.ended).status, 0);
});

test('the tour sends nothing to a node that creates no test coins, and starts no anvil', async (context) => {
  const node = await TestNode.start(1);
  context.after(() => node.stop());
  const tour = startTour(REAL_ANVIL, ['--json', '--node', node.url]);
  await tour.prints(/\n/);
  assert.deepEqual([node.taken, fs.existsSync(tour.pidFile)], [[], false]);
  assert.ok(!node.calls.some(({ method }) => method === 'eth_estimateGas'));
  tour.child.kill();
});

test('anvil ends with a start that is cut short, also if the command is killed', async () => {
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    const tour = startTour(`${REAL_ANVIL} >"$0.log"`);
    const log = join(dirname(tour.pidFile), 'anvil.log');
    const address = await until(
      () => fs.existsSync(log) && /Listening on (\S+)\n/.exec(fs.readFileSync(log, 'utf8'))?.[1],
      'anvil',
    );
    tour.child.kill(signal);
    await until(() => isRefused(`http://${address}`), 'the end of anvil');
  }
});

if (TORTURE) {
  test('the tour runs without an anvil that does not start', async () => {
    const tour = startTour('exit 1');
    await tour.prints(/no working anvil.*Your turn/s);
    tour.child.kill();
  });

  test('the end of anvil ends the tour', async () => {
    const tour = startTour(REAL_ANVIL, ['--json']);
    await tour.prints(/"anvil":"http:.*\n/);
    process.kill(Number(fs.readFileSync(tour.pidFile, 'utf8')), 'SIGKILL');
    assert.match((await tour.ended).stderr, /anvil has exited/);
  });

  test("the tour pays on the user's own development node", async (context) => {
    const anvil = await startAnvil(10);
    context.after(() => anvil.stop());
    const tour = startTour(undefined, ['--node', anvil.url]);
    await tour.prints(/Your turn/);
    assert.equal(
      BigInt(await anvil.call<string>('eth_getBalance', `0x${'42'.repeat(20)}`, 'latest')),
      195n * 10n ** 15n,
    );
    tour.child.kill();
  });
}
