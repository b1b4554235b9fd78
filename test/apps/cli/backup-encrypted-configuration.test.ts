// Tests that only a share opens the configuration of a backup folder, and that a recovery opens each backup
// once. backup-configuration.test.ts tests when a configuration counts, and what is restored from it.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { answerRequest, isTrusteeBackup, requestFromText } from '#src/mpc/backup/opening.js';
import type { Recipient } from '#src/mpc/backup/recipient.js';
import { privateKeyFromPem } from '#src/mpc/backup/recipient.js';
import { recipientFromText } from '#src/mpc/backup/trustees-file.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { loadCluster } from '#src/signer/config/cluster.js';
import { backupStem } from '#src/signer/party/backups/backup-folder.js';
import { unwrapKey, wrapKey } from '#src/signer/party/backups/configuration-cipher.js';
import { ConfigurationCopies } from '#src/signer/party/backups/configuration-copies.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { manifestName, readManifest } from '#src/signer/party/backups/manifest-file.js';
import { manifestsOf } from '#src/signer/party/backups/manifests.js';
import { readRecipientText } from '#src/signer/party/backups/recipient-text.js';
import { freezesOf } from '#src/signer/party/freezes/freezes.js';
import { findConfiguration } from '#src/signer/party/recovery/configuration.js';
import { configurationText } from '#src/signer/party/recovery/configuration-file.js';
import { openConfiguration } from '#src/signer/party/recovery/configuration-opening.js';
import { runDrill } from '#src/signer/party/recovery/drill.js';
import { withEpochs } from '#src/signer/party/recovery/epochs.js';
import { allOf, readBackupFolder } from '#src/signer/party/recovery/folder.js';
import { OpenedShares } from '#src/signer/party/recovery/opened-shares.js';
import { checkRecovery } from '#src/signer/party/recovery/shares.js';
import { sha256Of } from '#src/signer/storage/files/content-hash.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { policyWith } from '../../support/approvals/people.js';
import { openSaved } from '../../support/backups/configurations.js';
import {
  backupFile,
  backupFolders,
  type Known,
  manifestFile,
  newKey,
  PARTIES,
  publicPemOf,
  REAL,
  recoverFolder,
  shareOf,
} from '../../support/backups/folders.js';
import { clusterJson } from '../../support/processes/cluster-folder.js';
import { command, LAUNCHER } from '../../support/processes/command.js';
import { newRecoveryKey } from '../../support/protocol/backups.js';
import { FIXTURES } from '../../support/released/released-formats.js';
import { PASSPHRASE } from '../../support/storage/stored-keys.js';

const folderOf = backupFolders();
const recoveryKey = await newRecoveryKey('hpke-p256');
const { privateKey } = recoveryKey;
const NAME = 'alice.configuration';
const CLUSTER = clusterJson(PARTIES, [1, 2, 3]);
const { signal } = new AbortController();

const read = (...path: string[]): string => fs.readFileSync(join(...path), 'utf8');
const policyOf = (rule: string): string => policyWith({ name: rule, operation: 'refresh', approvals: 0 });

/** Saves a configuration whose approval policy has a rule of this name. Yields after each manifest. */
function saving(store: Keystore, folder: string, rule: string): Generator<void> {
  const files = { cluster: CLUSTER, knownHosts: null, settings: {}, omitted: {}, recoveryKey: null };
  const prohibitions = { freezes: freezesOf(store).content, statements: [] };
  manifestsOf(store).configuration.use(configurationText('alice', files, policyOf(rule), prohibitions));
  return manifestsOf(store).saveConfiguration(folder);
}

/** A key store of alice, and its backup folder. */
class Party {
  readonly store = Keystore.inMemory('alice');
  readonly folder = folderOf();
  readonly #recipient: Recipient;

  constructor(recipient: Recipient = recoveryKey.recipient) {
    this.#recipient = recipient;
  }

  /** Stores and backs up a share, as a key generation or a refresh does. Returns its backup file. */
  async add(known: Known): Promise<string> {
    const { keyId, shid, epoch } = known.sharing;
    const file = join(this.folder, `${backupStem('alice', known.sharing)}.backup`);
    const hasProof = this.#recipient.scheme === 'trustees';
    fs.writeFileSync(file, await backupFile(known, this.#recipient, { hasProof }));
    using share = shareOf(known);
    this.store.addSharing(share, epoch === 0 ? 'keygen' : 'refresh', undefined, { ...REAL, name: null });
    const backup = { label: 'backup', epoch, shid, file, recipient: '00'.repeat(32) };
    this.store.recordBackup(keyId, { ...backup, madeAt: new Date().toISOString() });
    this.store.confirmSharing(keyId, shid, known.confirmation!);
    manifestsOf(this.store).update(keyId);
    return file;
  }

  save(rule: string): void {
    Array.from(saving(this.store, this.folder, rule));
  }
}

/** Returns the name of the rule that a recovery would restore, or else the state of the configuration. */
async function ruleIn(folder: string, epochs = new Map<string, number>(), key = privateKey): Promise<string> {
  const whole = readBackupFolder(folder, 'alice');
  const saved = findConfiguration(folder, 'alice', withEpochs(folder, 'alice', whole, epochs));
  const opened = await openSaved(saved, 'alice', whole, key);
  if (opened.state !== 'opened') return opened.state;
  return JSON.parse(opened.configuration.approvalPolicy ?? '{}').rules?.[0].name ?? 'no policy';
}

test('no file shows the approval policy, and a reader cannot test a guess of it', async () => {
  const [party, guesser] = [new Party(), new Party()];
  const known = newKey()(0);
  for (const each of [party, guesser]) {
    await each.add(known);
    each.save('salaries');
  }
  const { encrypted } = JSON.parse(read(party.folder, NAME));
  const texts = fs.readdirSync(party.folder).map((name) => read(party.folder, name));
  assert.doesNotMatch([...texts, Buffer.from(encrypted, 'base64')].join(), /salaries/);
  assert.notEqual(read(party.folder, NAME), read(guesser.folder, NAME));
  assert.equal(await ruleIn(party.folder), 'salaries');
});

test('a restart finds its file up to date, and still knows the key of a file that it replaces', async () => {
  const party = new Party();
  const known = newKey()(0);
  await party.add(known);
  party.save('first');
  const restarted = new ConfigurationCopies(party.store);
  restarted.learnFrom(readManifest(join(party.folder, manifestName('alice', known.sharing.keyId))));
  using share = shareOf(known);
  assert.equal(restarted.wrapKeys(restarted.hashesFor(party.folder), share).length, 1);

  const file = read(party.folder, NAME);
  party.save('second');
  party.save('first');
  assert.equal(read(party.folder, NAME), file);
});

test('a share that a refresh has replaced opens no later configuration', async () => {
  const [party, sharingAt] = [new Party(), newKey()];
  const old = sharingAt(0);
  await party.add(old);
  party.save('first');
  using stolen = shareOf(old);
  const stolenKeys = (): string[] =>
    readManifest(join(party.folder, manifestName('alice', old.sharing.keyId))).wrappedKeys!.flatMap(
      ({ configuration, wrapped }) => {
        using key = unwrapKey(stolen.x, configuration, wrapped);
        return key ? Buffer.from(key.bytes).toString('hex') : [];
      },
    );
  const [first] = stolenKeys();
  party.save('second');
  assert.notDeepEqual(stolenKeys(), [first]);
  await party.add(sharingAt(1));
  party.save('third');
  assert.deepEqual([stolenKeys(), await ruleIn(party.folder)], [[], 'third']);
});

test('an earlier epoch needs the newest backup only if the configuration has changed since', async () => {
  const [party, sharingAt] = [new Party(), newKey()];
  await party.add(sharingAt(0));
  party.save('first');
  const newest = await party.add(sharingAt(1));
  const epochs = new Map([[printId(sharingAt(0).sharing.keyId), 0]]);
  const withoutNewest = async (): Promise<string> => {
    fs.renameSync(newest, join(party.folder, '..', 'away'));
    const rule = await ruleIn(party.folder, epochs);
    fs.renameSync(join(party.folder, '..', 'away'), newest);
    return rule;
  };
  assert.equal(await withoutNewest(), 'first');
  party.save('second');
  assert.deepEqual([await ruleIn(party.folder, epochs), await withoutNewest()], ['second', 'locked']);
});

test("a wrong key in an invented key's manifest does not hide the right one", async () => {
  const party = new Party();
  const [invented, real] = [newKey()(0), newKey()(0)].sort((a, b) =>
    Buffer.compare(a.sharing.keyId, b.sharing.keyId),
  );
  await party.add(real!);
  party.save('first');
  const configuration = sha256Of(read(party.folder, NAME));
  using share = shareOf(invented!);
  const wrapped = wrapKey(share.x, configuration, share.x);
  const wrappedKeys = [{ configuration, shid: printId(invented!.sharing.shid), wrapped }];
  const manifest = manifestFile(invented!, { configurations: [configuration], wrappedKeys });
  fs.writeFileSync(join(party.folder, 'invented.manifest'), manifest);
  fs.writeFileSync(join(party.folder, 'invented.backup'), await backupFile(invented!, recoveryKey.recipient));
  assert.equal(await ruleIn(party.folder), 'first');
});

test('an HSM is asked once for each backup, also if it fails', async () => {
  const party = new Party();
  for (const known of [newKey()(0), newKey()(0)]) await party.add(known);
  party.save('first');
  for (const failures of [0, 2]) {
    let calls = 0;
    const key = {
      recipient: privateKey.recipient,
      decrypt(info: Uint8Array, ciphertext: Uint8Array) {
        if (++calls <= failures) throw new MpcError('BACKUP', 'wrong PIN');
        return privateKey.decrypt(info, ciphertext);
      },
    };
    const found = readBackupFolder(party.folder, 'alice');
    const saved = findConfiguration(party.folder, 'alice', found);
    assert.ok(saved.state === 'valid');
    using early = new OpenedShares(key, signal);
    const sources = { party: 'alice', shares: early, whole: found, askTrustees: async () => {} };
    const { state } = await openConfiguration(saved, sources);
    const { recovered } = await checkRecovery({ found, key, early, signal, tell() {} });
    assert.deepEqual([state, recovered.length, calls], failures === 0 ? ['opened', 2, 2] : ['locked', 0, 2]);
  }
});

test('trustees are asked once, nothing is stored before "yes", and a repeated recovery needs none', async (t) => {
  const trustees = await Promise.all(['ann', 'ben', 'cleo'].map(() => newRecoveryKey('hpke-p256')));
  const safe = folderOf({
    passphrase: PASSPHRASE,
    ...Object.fromEntries(trustees.map((each, at) => [`${at}.pem`, publicPemOf(each)])),
    'trustees.json': JSON.stringify({
      policy: { threshold: 2, of: ['ann', 'ben', 'cleo'] },
      keys: { ann: '0.pem', ben: '1.pem', cleo: '2.pem' },
    }),
  });
  const party = new Party(recipientFromText(readRecipientText(join(safe, 'trustees.json'))));
  for (const known of [newKey()(0), newKey()(0)]) await party.add(known);
  party.save('first');
  const backups = readBackupFolder(party.folder, 'alice')
    .keys.flatMap(allOf)
    .map(({ backup }) => backup);
  const cwd = folderOf();
  const args = ['backup', 'recover', party.folder, '--self=alice', `--passphrase-file=${safe}/passphrase`];

  const withoutPassphrase = await command(args.slice(0, -1), { cwd, input: '' });
  assert.deepEqual([withoutPassphrase.status, /--request/.test(withoutPassphrase.stderr)], [2, false]);

  const child = spawn(process.execPath, [LAUNCHER, ...args], { cwd, signal: t.signal });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (part) => (output += part));
  const ended = once(child, 'close');
  const asks = async (question: string): Promise<void> => {
    while (!output.includes(question)) {
      assert.equal(child.exitCode, null, output);
      await Promise.race([once(child.stderr, 'data'), ended]);
    }
  };
  await asks('answers: ');
  const [, request] = /--request (\S+)/.exec(output)!;
  // The third trustee's lines are not needed, and must not be taken for the answer to the question.
  for (const trustee of trustees)
    for (const backup of backups.filter(isTrusteeBackup)) {
      const tag = Buffer.from(backup.ciphertext.salt).toString('hex', 0, 6);
      const answer = answerRequest(
        backup,
        requestFromText(backup, request!),
        trustee.privateKey,
        randomBytes,
      );
      child.stdin.write(`${tag}:${answer}\n`);
    }
  await asks('Type "yes"');
  assert.deepEqual(fs.readdirSync(cwd), []);
  child.stdin.end('yes\n');
  assert.deepEqual(await ended, [0, null], output);
  assert.match(output, /Recovered 2 of 2 keys/);
  assert.equal(read(cwd, 'state/alice/approvals.json'), policyOf('first'));

  fs.rmSync(join(cwd, 'state/alice/approvals.json'));
  const again = await command([...args, '--trust=bob'], { cwd, input: '' });
  assert.deepEqual([again.status, /--request/.test(again.stderr)], [0, false]);
  assert.equal(read(cwd, 'state/alice/approvals.json'), policyOf('first'));
});

for (const release of ['0.5.0', '0.6.0', '0.7.0'])
  test(`the unencrypted file of ${release} restores, also at each step of its replacement`, async () => {
    const [fixture, folder] = [join(FIXTURES, `release-${release}`), folderOf()];
    fs.cpSync(join(fixture, 'backups/alice'), folder, { recursive: true });
    const key = privateKeyFromPem(fs.readFileSync(join(fixture, 'alice.key.pem')));
    const isEncrypted = async () =>
      (await runDrill([folder], { isWanted: () => false })).configurations[0]!.encrypted;
    const old = await ruleIn(folder, undefined, key);
    assert.equal(await isEncrypted(), false);

    const store = Keystore.inMemory('alice');
    await recoverFolder(
      store,
      loadCluster(join(folderOf({ 'cluster.json': CLUSTER }), 'cluster.json')),
      folder,
      key,
    );
    recoveryStateOf(store).setSource(folder, false);
    const rules = new Set<string>();
    for (const _ of saving(store, folder, 'upgraded')) rules.add(await ruleIn(folder, undefined, key));
    assert.deepEqual([[...rules], await isEncrypted()], [[old, 'upgraded'], true]);
    assert.ok(!['missing', 'damaged', 'unvouched', 'locked'].includes(old));
  });
