// Tests `--policy` of the ceremony, in a cluster of four parties whose file has no policy.
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { errorOf, startParty } from '../../support/processes/ceremonies.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { command } from '../../support/processes/command.js';

const TWO_OF_THREE = '--policy={"threshold":2,"of":["alice","bob","charlie"]}';
const { cwd } = await clusterFolders()('policy', ['alice', 'bob', 'charlie', 'dave'], {
  multiplication: 'ot',
});
const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
writeFileSync(join(cwd, 'safe.pem'), publicKey.export({ type: 'spki', format: 'pem' }));
const CHEAP = ['--backup-key=safe.pem', '--arithmetic=openssl', '--threads=1', '--timeout=10m'];
const NEXT_STEP = /For a key that lasts, run `ecdsa-mpc setup`[^\n]*\n$/;

test('demo runs only the parties of the policy, and its last line leads on', async () => {
  const { status, stdout, stderr } = await command(['demo', TWO_OF_THREE, '--quorum=bob,charlie', ...CHEAP], {
    cwd,
  });
  assert.equal(status, 0, stderr);
  assert.match(stdout, /^All 3 parties have finished\n {2}Policy: +Threshold\(2, Leaf\(alice\), /m);
  assert.match(stdout, /^ {2}Signature: +30\w+ \(bob, epoch 1\)$/m);
  assert.doesNotMatch(stdout, /dave/);
  assert.match(stdout, NEXT_STEP);
});

test('the last line of a single party leads on', async () => {
  const run = (self: string) =>
    command([`--self=${self}`, '--policy={"and":["bob","dave"]}', ...CHEAP], { cwd });
  for (const { status, stdout, stderr } of await Promise.all([run('bob'), run('dave')])) {
    assert.equal(status, 0, stderr);
    assert.match(stdout, NEXT_STEP);
  }
});

test('parties with different policies name the difference, although one waits for an absent party', async () => {
  const parties = [
    startParty(cwd, 'alice', [TWO_OF_THREE, ...CHEAP]),
    startParty(cwd, 'bob', [TWO_OF_THREE, ...CHEAP]),
    startParty(cwd, 'charlie', CHEAP),
  ];
  for (const { ended } of parties) {
    const { code, message } = errorOf(await ended);
    // Alice or bob may hear of the difference from the other, before charlie has connected.
    assert.match(`${code} ${message}`, /^(DISAGREEMENT|PEER_ABORTED .* reports DISAGREEMENT)/);
    assert.match(message, /policy: /);
  }
});

test('an invalid policy, or one without this party, is refused before any connection', async () => {
  for (const [self, policy, code] of [
    ['dave', TWO_OF_THREE, 'USAGE'],
    ['alice', '--policy=2 of 3', 'USAGE'],
    ['alice', '--policy={"and":["alice","erin"]}', 'CONFIG'],
  ] as const) {
    const ended = await startParty(cwd, self, [policy]).ended;
    assert.equal(errorOf(ended).code, code);
    assert.doesNotMatch(ended.stdout, /listening/);
  }
});
