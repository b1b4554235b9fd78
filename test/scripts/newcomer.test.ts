// Tests the first steps that the README suggests to a newcomer. The demo and the trial cluster run only in a
// torture run. package.test.ts runs a demo in both normal and torture runs.
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Approver } from '../support/approvals/approvers.js';
import { type Ended, REPOSITORY, start, startCommand } from '../support/processes/command.js';
import { NO_BROWSER } from '../support/programs/browser.js';
import { TORTURE } from '../support/torture.js';
import { assertAsInManual } from './demo-in-manual.js';

/** Runs make, without the environment variables that an outer make has set. */
const make = (...targets: readonly string[]): Promise<Ended> => {
  const { MAKEFLAGS: _flags, MFLAGS: _older, MAKELEVEL: _level, ...env } = process.env;
  return start('make', targets, { cwd: REPOSITORY, env }).ended;
};

test('`make build certs` and the alias make the command available', async () => {
  const page = readFileSync(join(REPOSITORY, 'docs/start/install.md'), 'utf8');
  const [, alias = ''] = /^make build certs\nalias ecdsa-mpc="(.*)"$/m.exec(page)!;
  const { status, stdout, stderr } = await make('build', 'certs');
  assert.deepEqual([status, stderr], [0, '']);
  assert.match(stdout, /^(kept|made) certs\/rootCA\.pem/);
  const { version } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));
  const asked = await start('bash', ['-c', `${alias} --version`], { cwd: REPOSITORY }).ended;
  assert.equal(asked.stdout, `${version}\n`);
});

if (TORTURE)
  test('`make demo` ends with the output that the manual shows', async () => {
    const { status, stdout, stderr } = await make('demo', 'ARGS=--timeout=10m');
    assert.equal(status, 0, stderr);
    assertAsInManual(stdout);
  });

if (TORTURE)
  test('a newcomer creates a passkey, approves a payment, and sees its signature', {
    skip: NO_BROWSER,
  }, async () => {
    const trial = startCommand(['dev', '--people']);
    try {
      await trial.prints(/Your turn:.*#.*#.*\n/s);
      const links = trial.stdout().match(/http:\/\/localhost:\d+\/#[\w-]+/g)!;
      const faults: string[] = [];
      const ann = await Approver.arrive('ann', faults);
      await ann.open(links[0]!);
      await ann.page.getByRole('link', { name: 'Create or confirm a passkey' }).click();
      await ann.page.getByLabel('New passkey for').waitFor();
      await ann.makePasskey();
      await ann.open(links[1]!);
      await ann.confirmPasskey();
      await trial.prints(/A payment waits for you/);
      await ann.decide('Approve', /^A payment of 0.25 ETH/);
      await trial.prints(/Signature: +[0-9a-f]{130}\n.*Ctrl-C stops/s);
      await ann.signIn(/Sign in at (\S+)/.exec(trial.stdout())![1]!);
      await ann.goTo('Approvers and rules');
      await ann.page.getByText('0.15 ETH of 0.5 left').waitFor();
      await ann.goTo('Keys');
      await ann.page.getByRole('link', { name: 'taproot' }).waitFor();
      await ann.goTo('Cluster');
      await ann.page.getByRole('img', { name: 'Chart of signatures: 5 signed, 1 not signed' }).waitFor();
      assert.deepEqual(faults, []);
    } finally {
      trial.child.kill('SIGTERM');
    }
    const { status, stdout, stderr } = await trial.ended;
    assert.equal(status, 0, stderr);
    const [, folder] = /cluster\.json are in (.+)\n/.exec(stdout)!;
    assert.ok(!existsSync(folder!));
  });
