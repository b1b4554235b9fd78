// The commands of docs/approvals/approvers.md set up a team of three, at three running daemons and with passkeys in browsers. They are counted.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { freePort } from '../network/node.js';
import { Approver } from '../support/approvals/approvers.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { LAUNCHER, withoutMachineCas } from '../support/processes/command.js';
import { NO_BROWSER } from '../support/programs/browser.js';
import { assertShows, blocksOf } from '../support/programs/guide.js';
import { until } from '../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const makeFolder = clusterFolders();
const typed: ChildProcess[] = [];
after(() => {
  for (const child of typed) child.kill();
});

test('docs/approvals/approvers.md leads three people to a signature in five commands', {
  skip: NO_BROWSER,
}, async () => {
  const { next } = await blocksOf('approvals/approvers.md');
  const { cwd } = await makeFolder('team', PARTIES, {
    multiplication: 'ot',
    policy: { threshold: 2, of: PARTIES },
  });
  const ports = await Promise.all(PARTIES.map(freePort));
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    approval: 'manual',
    console: { address: `127.0.0.1:${ports[PARTIES.indexOf(self)]}`, signIn: true },
  }));
  await daemons.startAll();

  /** Types a line of the page on the machine of `party`. */
  const type = (party: string, line: string) => {
    const command = `exec 2>&1; exec ${line.replace('ecdsa-mpc', `'${process.execPath}' '${LAUNCHER}'`)}`;
    const child = spawn('bash', ['-c', command], {
      cwd,
      env: { ...withoutMachineCas(), ECDSA_MPC_SELF: party },
    });
    typed.push(child);
    let text = '';
    child.stdout.setEncoding('utf8').on('data', (part) => {
      text += part;
    });
    const status = new Promise((resolve) => child.once('close', resolve));
    const prints = (pattern: RegExp) =>
      until(
        () => pattern.exec(text) ?? (child.exitCode === null ? undefined : assert.fail(text)),
        `${pattern} at ${party}`,
      );
    const ends = async (answer = ''): Promise<string> => {
      child.stdin.end(answer);
      assert.equal(await status, 0, text);
      return text;
    };
    return { prints, ends, text: () => text };
  };
  const shows = (text: string, block: string): void =>
    assertShows(text, block.replace(/localhost:\d+/g, '…'));

  const alice = type('alice', next('setup ann bea cleo'));
  const follow = next('approvals setup');
  const [bob, charlie] = [type('bob', follow), type('charlie', follow)];

  const faults: string[] = [];
  const people: Approver[] = [];
  for (const [name, second] of [
    ['ann', bob],
    ['bea', charlie],
    ['cleo', bob],
  ] as const) {
    const person = await Approver.arrive(name, faults);
    people.push(person);
    await person.open((await alice.prints(new RegExp(`^${name} makes .*(http\\S+)\n`, 'm')))[1]!);
    await person.makePasskey();
    await person.open((await second.prints(new RegExp(`^${name} has made .*(http\\S+)\n`, 'm')))[1]!);
    await person.confirmPasskey();
  }
  shows(alice.text(), next('ann makes a passkey'));
  shows(bob.text(), next('can confirm it here'));

  const setups = [alice, bob, charlie];
  const compared = await Promise.all(
    setups.map(({ prints }) => prints(/^Ask each approver.*\n(?=Let this policy)/ms)),
  );
  assert.equal(new Set(compared.map(([lines]) => lines)).size, 1);
  shows(bob.text(), next('Type yes or no'));
  assert.doesNotMatch(bob.text(), /warning/);
  for (const { ends } of setups) await ends('yes\n');
  for (const party of PARTIES) {
    assert.ok(compared[0]![0].includes((await daemons.order(party, 'approval-policy', {})).hash!));
    assert.equal((await daemons.status(party)).approval, 'policy');
    assert.match(readFileSync(join(daemons.stateOf(party), 'settings.json'), 'utf8'), /"approval":"policy"/);
  }

  /**
   * ann is at bob's console, and bea at charlie's. A console shows a request for up to a second after its end, so `title` must
   * not fit the request before.
   */
  const approved = async (line: string, title: RegExp): Promise<string> => {
    const asked = type('alice', line);
    for (const person of people.slice(0, 2)) {
      await person.goTo('Requests');
      await person.decide('Approve', title);
    }
    return await asked.ends();
  };
  const [keygen = '', sign = ''] = next('keygen').split('\n');
  await approved(keygen, /make a key/i);
  assert.match(await approved(sign, /first of March/), /Signature: 30/);
  assert.equal(typed.length, 5);

  assert.match(await approved(next('add-payee'), /Acme Ltd|0x7099/), /Acme Ltd.*policy is in force/s);
  assert.deepEqual(faults, []);
  await daemons.stopAll();
  assert.deepEqual((await daemons.verifyLogs()).faults, []);
});
