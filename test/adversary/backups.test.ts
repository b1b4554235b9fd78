// A holder that the others cannot do without sends them a wrong backup. It is named, and nothing is stored.
import '../support/shortcuts.js';
import '../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, type TestContext, test } from 'node:test';
import { equalBytes, fromHex, randomBytes } from '#src/core/bytes.js';
import { encode } from '#src/core/codec.js';
import { announcementOf } from '#src/mpc/backup/announcement.js';
import { encodeBackup, parseBackup } from '#src/mpc/backup/backup-file.js';
import { type Recipient, recipientFromPem } from '#src/mpc/backup/recipient.js';
import { type Announcement, MAX_BACKUP_BYTES } from '#src/mpc/protocol/backup-step.js';
import type { KeyShare, Sharing } from '#src/mpc/protocol/key-share.js';
import { encodeFrame } from '#src/mpc/protocol/session/frames.js';
import { NewShareBackups } from '#src/signer/party/backups/new-share.js';
import { BackedUp, DEALINGS, type Dealing, newPublicKey } from '../support/daemons/backed-up.js';
import { assertAgreement } from '../support/daemons/daemons.js';
import { backupOf } from '../support/protocol/backups.js';
import { TORTURE } from '../support/torture.js';

const HONEST = ['alice', 'bob'];
const cluster = await BackedUp.start([...HONEST, 'mallory']);
after(() => cluster[Symbol.dispose]());

const otherKey = await cluster.done('keygen');
const earlier = await cluster.done('keygen');
const key = await cluster.done('refresh', earlier);

const own = cluster.at('mallory').context.backups.auto!.recipient;
const stranger = recipientFromPem(newPublicKey());

/** Returns mallory's own backup of a sharing. */
function keptBackupOf({ shid }: Sharing): Uint8Array {
  const files = cluster.filesOf('mallory').map((file) => fromHex(readFileSync(file, 'utf8').trim())!);
  return files.find((bytes) => {
    const { subject } = parseBackup(bytes);
    return subject.party === 'mallory' && equalBytes(subject.shid, shid);
  })!;
}

const backupTo = (recipient: Recipient, { sharing, self, x }: KeyShare, more: object = {}): Uint8Array =>
  backupOf({ subject: { ...sharing, party: self, label: 'backup', ...more }, x: x.bytes }, recipient);

/** Returns what mallory sends. `others` has the backup that alice has made in the same session. */
type Forgery = (
  honest: Uint8Array,
  share: KeyShare,
  others: Promise<Uint8Array>,
) => Uint8Array | undefined | Promise<Uint8Array>;

const FORGERIES: Readonly<Record<string, Forgery>> = {
  'no backup': () => undefined,
  'a damaged backup': (honest) => honest.subarray(0, -1),
  'a backup with a wrong proof': (honest) => {
    const { subject, recipient, ciphertext } = parseBackup(honest);
    return encodeBackup(subject, recipient, { ...ciphertext, salt: randomBytes(ciphertext.salt.length) });
  },
  'its backup of an earlier sharing': () => keptBackupOf(earlier),
  'its backup of the sharing in force': () => keptBackupOf(key),
  'its backup of another key': () => keptBackupOf(otherKey),
  'its new share with another chain code': (_, share) => {
    const history = { ...share.sharing.history!, chainCode: randomBytes(32) };
    return backupTo(own, share, { history });
  },
  'a backup to another recovery key than it has announced': (_, share) => backupTo(stranger, share),
};

function sendInstead({ mock }: TestContext, forge: Forgery): void {
  const { create } = NewShareBackups.prototype;
  let publish: (bytes: Uint8Array) => void = () => {};
  const ofAlice = new Promise<Uint8Array>((resolve) => {
    publish = resolve;
  });
  mock.method(
    NewShareBackups.prototype,
    'create',
    async function (this: NewShareBackups, share: KeyShare, isRequired: boolean) {
      const honest = (await create.call(this, share, isRequired))!;
      if (share.self === 'alice') publish(honest);
      return share.self === 'mallory' ? await forge(honest, share, ofAlice) : honest;
    },
  );
}

function announceInstead({ mock }: TestContext, forge: (honest: Announcement) => Announcement): void {
  const { announce } = NewShareBackups.prototype;
  mock.method(NewShareBackups.prototype, 'announce', function (this: NewShareBackups, isRequired: boolean) {
    const honest = announce.call(this, isRequired)!;
    return equalBytes(honest.recipient, announcementOf(own).recipient) ? forge(honest) : honest;
  });
}

/** Replaces a part of mallory's messages of one round to `receivers`, for the rest of the test. */
function replace(t: TestContext, round: string, receivers: readonly string[], part: object): void {
  cluster.rule = (from, to, frame) =>
    from === 'mallory' && receivers.includes(to) && frame.round === round
      ? [encodeFrame({ ...frame, ...part })]
      : undefined;
  t.after(() => {
    cluster.rule = () => undefined;
  });
}

async function assertCaught(operation: Dealing, code: string, culprits: readonly string[]): Promise<void> {
  const stored = (): string[] =>
    HONEST.flatMap((self) => [...cluster.sharingsAt(self), ...cluster.filesOf(self)]);
  const before = stored();
  const { error } = await cluster.run(operation, key);
  // Whichever honest party finds out first stops the other one, and tells it whom it names.
  if (error?.code === 'PEER_ABORTED') assert.match(error.message, new RegExp(`${code}( of ${culprits})?:`));
  else assert.deepEqual([error?.code, error?.culprits], [code, culprits]);
  assert.deepEqual(stored(), before);
}

const assertNamed = (operation: Dealing): Promise<void> => assertCaught(operation, 'PROTOCOL', ['mallory']);

for (const operation of DEALINGS) {
  const isWhole = TORTURE || operation === 'refresh';
  for (const [what, forge] of Object.entries(FORGERIES))
    if (isWhole || what.includes('wrong proof'))
      test(`${operation}: a holder that sends ${what} is named`, async (t) => {
        sendInstead(t, forge);
        await assertNamed(operation);
      });

  test(`${operation}: a holder that announces different recovery keys to its peers is caught`, async (t) => {
    replace(t, 'announce', ['alice'], { broadcast: encode(announcementOf(stranger) as never) });
    await assertCaught(operation, 'EQUIVOCATION', []);
  });

  if (!isWhole) continue;

  test(`${operation}: a holder that sends another party's backup is named`, async (t) => {
    const ofAlice = announcementOf(cluster.at('alice').context.backups.auto!.recipient);
    announceInstead(t, () => ofAlice);
    sendInstead(t, (_honest, _share, others) => others);
    await assertNamed(operation);
  });

  test(`${operation}: a holder that hides who opens its backup is named`, async (t) => {
    announceInstead(t, (honest) => ({ ...honest, openers: [] }));
    await assertNamed(operation);
  });

  test(`${operation}: a holder that announces another recipient with the true openers is named`, async (t) => {
    announceInstead(t, (honest) => ({ ...honest, recipient: announcementOf(stranger).recipient }));
    await assertNamed(operation);
  });

  test(`${operation}: a holder that sends an oversized backup is named`, async (t) => {
    replace(t, 'backup', HONEST, { direct: encode(new Uint8Array(MAX_BACKUP_BYTES + 8)) });
    await assertNamed(operation);
  });
}

test('a wrong backup does not stop the removal of a holder, and is not stored', async (t) => {
  sendInstead(t, FORGERIES['a backup with a wrong proof']!);
  const shared = await cluster.done('reshare', otherKey, { policy: { and: ['alice', 'mallory'] } });
  assert.deepEqual(cluster.ownersAt('alice', shared), ['alice']);
  const warnings = cluster.at('alice').events.filter((event) => event.event === 'backup-warning');
  assert.deepEqual(
    warnings.map(({ reason }) => reason),
    ['mallory has sent no valid backup of its new share'],
  );
});

test('after all that, the key can be refreshed, and the audit logs agree', async () => {
  assert.deepEqual(cluster.ownersAt('bob', await cluster.done('refresh', key)), cluster.parties);
  await assertAgreement(cluster.daemons);
});
