/**
 * Records the files of a release, which all later versions must be able to read. These are backups of every
 * kind, and the state folders of three parties after every operation that changes a state folder. The
 * recording is in test/fixtures/release-VERSION.
 */
import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hexToBytes, parseEther, serializeTransaction } from 'viem';
import { fromHex, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { hash } from '#src/core/transcript.js';
import { generateRecipientKey } from '#src/mpc/backup/recipient.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { SETTINGS_FILE } from '#src/signer/config/settings.js';
import { readRecipientText } from '#src/signer/party/backups/recipient-text.js';
import type { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { Authenticator, PAYEE, policyFile } from '../approvals/approvals.js';
import { decideAtProcess, firstUseAtProcess } from '../approvals/people.js';
import type { DaemonProcesses } from '../daemons/daemon-processes.js';
import { allShares } from '../protocol/backups.js';
import { contents, openKeystore, PASSPHRASE } from '../storage/stored-keys.js';
import { RELEASE } from './released-formats.js';
import { saveState } from './state-folders.js';

export const PARTIES = ['alice', 'bob', 'charlie'] as const;
export const TRUSTEES = ['ann', 'ben'];

/**
 * Extra keys, so that every curve is covered. A key for a test network has backups of format 3. bob's backups
 * of these keys are saved as KEY.backup.
 */
const FURTHER_KEYS = {
  edwards: { curve: 'Ed25519', kinds: ['text'] },
  taproot: { curve: 'BIP-340', kinds: ['bitcoin'], network: 'signet' },
  testnet: { curve: 'secp256k1', kinds: ['bitcoin'], network: 'testnet' },
} as const;

const LEFT = ['alice', 'bob'];

const free = (...operations: string[]) =>
  operations.map((operation) => ({ name: operation, operation, approvals: 0 }));
const policy = {
  ...policyFile(),
  rules: [
    {
      ...{
        name: 'payments',
        operation: 'sign',
        kind: 'ethereum',
        chain: 1,
        asset: 'ETH',
        function: 'transfer',
      },
      ...{ to: '@payees', perDay: '1', fee: '0.01', approvals: 2 },
    },
    { name: 'bytes', operation: 'sign', kind: 'bytes', approvals: 0 },
    { name: 'texts', operation: 'sign', kind: 'text', approvals: 0 },
    { name: 'changes of this file', operation: 'approvals', approvals: 2 },
    ...free('keygen', 'import', 'refresh', 'reshare', 'delete'),
  ],
};

const payment = hexToBytes(
  serializeTransaction({
    ...{ type: 'eip1559', chainId: 1, nonce: 0, to: PAYEE, value: parseEther('0.25'), gas: 21_000n },
    maxFeePerGas: 30_000_000_000n,
  }),
);

/**
 * Creates the recovery keys and trustees, and a file `NAME.to` with each party's backup recipient. Returns a
 * function that gives the settings of a party's daemon.
 */
async function makeRecoveryKeys(folder: string, elsewhere: string): Promise<(self: string) => object> {
  const types = { alice: 'rsa-3072', bob: 'p256', ann: 'p256', ben: 'rsa-3072' } as const;
  for (const [name, type] of Object.entries(types)) {
    const { publicPem, privatePem } = await generateRecipientKey(type);
    using pem = privatePem;
    writeFileSync(join(folder, `${name}.to`), publicPem);
    writeFileSync(join(folder, `${name}.key.pem`), pem.bytes);
  }
  const keys = Object.fromEntries(TRUSTEES.map((name) => [name, `${name}.to`]));
  writeFileSync(join(folder, 'charlie.to'), JSON.stringify({ policy: { and: TRUSTEES }, keys }));
  // The settings are backed up, and must not point into the checkout.
  cpSync(folder, elsewhere, { recursive: true });
  return (self) => ({
    ...{ approval: 'policy', presignatures: 0 },
    backup: { to: join(elsewhere, `${self}.to`) },
  });
}

const README = `State folders of three parties and their backups, as version ${RELEASE} wrote them, and what they hold, in NAME.json.
Every later version must read them: never make them anew. The passphrase is "${PASSPHRASE}". It and the recovery
keys protect nothing else.
`;

/** Runs every operation that changes a state folder, and writes the resulting files to `folder`. */
export async function recordRelease(daemons: DaemonProcesses, folder: string): Promise<void> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  writeFileSync(join(folder, 'README.md'), README);
  const settings = await makeRecoveryKeys(folder, join(daemons.cwd, 'recovery-keys'));
  // Write the backup elsewhere and then copy it. A key's file stores the paths of its backups, and they must
  // not point into the checkout.
  const backUp = async (self: string, key: string, name: string): Promise<void> => {
    const backup = { to: readRecipientText(join(folder, `${self}.to`)), file: join(daemons.cwd, name) };
    await daemons.call(self, 'backup', { key, backup });
    cpSync(backup.file, join(folder, name));
  };
  for (const self of PARTIES) daemons.configure(self, settings(self));
  await daemons.startAll();
  for (const self of PARTIES) await daemons.call(self, 'install-approvals', { text: JSON.stringify(policy) });

  await daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] });
  await daemons.request('bob', 'refresh', { key: 'treasury' });
  // Wait, so that the payment is the only open request when the approvers decide.
  await daemons.atRest();
  const items = [{ message: payment }];
  const paid = daemons.request('alice', 'sign', { key: 'treasury', items, quorum: LEFT });
  await decideAtProcess(daemons, 'alice', 'ann');
  await decideAtProcess(daemons, 'bob', 'bea');
  await paid;
  for (const self of PARTIES) await backUp(self, 'treasury', `${self}.backup`);

  const secret = curveByName('P-256').randomScalar(randomBytes);
  using privateKey = Secret.fromBigint(secret, 32);
  await daemons.request('alice', 'import', { privateKey, curve: 'P-256', name: 'wallet' });
  await daemons.request('alice', 'sign', { key: 'wallet', items: [{ message: Buffer.from('hello') }] });

  for (const [name, { kinds, ...attributes }] of Object.entries(FURTHER_KEYS))
    await daemons.request('alice', 'keygen', { name, kinds: [...kinds], ...attributes });
  await daemons.atRest();
  for (const key of ['wallet', ...Object.keys(FURTHER_KEYS)]) await backUp('bob', key, `${key}.backup`);

  await daemons.request('alice', 'keygen', { name: 'moved' });
  await daemons.request('alice', 'reshare', { key: 'moved', policy: { and: LEFT } });
  await daemons.request('alice', 'delete', { key: 'moved', days: 365 });

  await daemons.atRest();
  const { hash: previous } = await daemons.call('alice', 'approval-policy', {});
  const changed = daemons.request('charlie', 'approvals', { text: JSON.stringify({ ...policy, previous }) });
  await decideAtProcess(daemons, 'alice', 'ann');
  await decideAtProcess(daemons, 'bob', 'bea');
  await changed;
  await daemons.call(
    'alice',
    'enrol',
    await firstUseAtProcess(daemons, 'alice', 'dora', new Authenticator()),
  );
  await daemons.call('alice', 'suspend', { person: 'cleo', on: true });
  await daemons.call('alice', 'add-client', { name: 'shop', keys: ['wallet'], may: ['sign'] });
  await daemons.atRest();
  await daemons.stopAll();

  // Copy the automatic backups of a quorum, with their manifests.
  for (const self of LEFT)
    cpSync(join(daemons.cwd, 'backups', self), join(folder, 'backups', self), { recursive: true });
  for (const self of PARTIES) {
    const state = daemons.stateOf(self);
    {
      using keystore = await openKeystore(state, { party: self });
      // Simulate a resharing to other holders that was interrupted.
      const [others] = allShares('P-256', parsePolicy({ and: LEFT }, LEFT), { secret, epoch: 2 });
      if (self === 'charlie') keystore.addSuccessor(others!.subject);
      writeFileSync(join(folder, `${self}.json`), `${JSON.stringify(everythingIn(keystore), null, 2)}\n`);
    }
    saveState(state, join(folder, self), SETTINGS_FILE);
  }
}

/** Returns all key data in a state folder as JSON, including the secrets. */
export function everythingIn(keystore: Keystore): object {
  const keys = keystore
    .keys()
    .map(({ keyId: _keyId, curve: _curve, backups: _backups, sharings, ...facts }) => ({
      ...facts,
      sharings: sharings.map(({ sharing: { history }, confirmation }) => ({
        history,
        certificate: confirmation,
      })),
    }));
  const proved = readdirSync(keystore.folder).flatMap((file) => {
    const found = file.endsWith('.key') && keystore.lastConfirmed(fromHex(file.slice(0, -'.key'.length))!);
    return found ? [{ shid: found.sharing.shid, certificate: found.confirmation }] : [];
  });
  return JSON.parse(JSON.stringify({ contents: contents(keystore), keys, certified: proved }, asText));
}

/** A JSON replacer that writes bytes as hex, and replaces long values with their hashes. */
function asText(_: string, value: unknown): unknown {
  const text = value instanceof Uint8Array ? toHex(value) : value;
  return typeof text === 'string' && text.length > 500 ? toHex(hash('test', [text])) : text;
}
