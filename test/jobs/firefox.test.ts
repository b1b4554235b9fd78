// Uses the console in Firefox, whose WebAuthn differs from Chromium's: signs in, approves, and enrols a passkey.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { CONSOLES, PEOPLE, policyFile } from '../support/approvals/approvals.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { StandInNode } from '../support/network/stand-in-node.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { Firefox } from '../support/programs/firefox.js';
import { testOnCopy } from '../support/programs/machine.js';
import { until } from '../support/until.js';

const NAMES = ['alice', 'bob'] as const;
const ACME = `0x${'35'.repeat(20)}`;
const RULES = [
  {
    name: 'pay',
    operation: 'sign',
    chain: 1,
    asset: 'ETH',
    function: 'transfer',
    to: '@payees',
    approvals: 1,
  },
  { name: 'keygen', operation: 'keygen', approvals: 0 },
];
const makeFolder = clusterFolders();

async function useConsole(): Promise<void> {
  using node = await StandInNode.start();
  const { cwd } = await makeFolder('firefox', NAMES, { multiplication: 'ot' });
  const daemons = await DaemonProcesses.prepare(cwd, NAMES, (self) => ({
    approval: 'policy',
    presignatures: 0,
    nodes: [node.address],
    console: { address: `127.0.0.1:${new URL(CONSOLES[self as 'alice']).port}`, signIn: true },
  }));
  await daemons.startAll();
  const lists = { payees: [{ address: ACME, name: 'Acme Ltd' }] };
  const text = JSON.stringify({ ...policyFile(), lists, rules: RULES });
  for (const self of NAMES) await daemons.call(self, 'install-approvals', { text });
  await daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] });

  using firefox = await Firefox.start();
  const authenticatorId = await firefox.command<string>('WebAuthn:AddVirtualAuthenticator', {
    protocol: 'ctap2_1',
    transport: 'internal',
    hasResidentKey: true,
    hasUserVerification: true,
    isUserConsenting: true,
    isUserVerified: true,
  });
  await firefox.command('WebAuthn:AddCredential', {
    authenticatorId,
    credentials: {
      credentialId: PEOPLE.ann.passkey.id,
      privateKey: PEOPLE.ann.privateKey.export({ type: 'pkcs8', format: 'der' }).toString('base64url'),
      rpId: 'localhost',
      isResidentCredential: false,
      signCount: 0,
    },
  });
  await daemons.call('alice', 'pay', { payments: [{ id: 'rent', to: ACME, amount: '0.5', asset: 'ETH' }] });
  await firefox.open(CONSOLES.alice);
  await firefox.type('//input[@autocomplete="username"]', 'ann');
  await firefox.press('Sign in with passkey');
  await firefox.press('Approve…');
  assert.match(await firefox.textAt('//dialog[@open]'), /0\.50\sETH to Acme Ltd/);
  await firefox.press('Approve with passkey');
  await until(() => node.ledger.paid.length === 1, 'the payment');

  const fingerprints: string[] = [];
  for (const [self, step] of [
    ['alice', 'Create'],
    ['bob', 'Confirm'],
  ] as const) {
    const { stdout } = await daemons.run(self, 'console', '--invite', 'dora');
    // A change of the fragment alone would not load the page again.
    await firefox.open('about:blank');
    await firefox.open(/http:\S+/.exec(stdout)![0]);
    await firefox.press(`${step} passkey`);
    fingerprints.push(await firefox.textAt('//*[contains(@class, "address")]'));
  }
  await firefox.textAt('//h2[.="Your passkey is confirmed"]');
  assert.equal(fingerprints[0], fingerprints[1]);
}

test('approvers can use Firefox', ...testOnCopy(fileURLToPath(import.meta.url), 'firefox-esr', useConsole));
