// Tests how each daemon learns from its peers which parties have a backup of their current shares.
import '../../../support/shortcuts.js';
import '../../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { createPublicKey } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { DEFAULT_ATTRIBUTES } from '#src/policy/key-attributes.js';
import {
  type ControlBody,
  decodeControl,
  encodeControl,
  MAX_BACKED_UP,
} from '#src/signer/daemon/control-messages.js';
import { BackupCoverage } from '#src/signer/daemon/keys/backup-coverage.js';
import type { ShareReport } from '#src/signer/daemon/keys/backup-inventory.js';
import { createBackup } from '#src/signer/service/backups/create-backup.js';
import type { ListedKey } from '#src/signer/storage/keystore/keystore.js';
import { type Daemons, DaemonsWithKey, nobody, refreshContent } from '../../../support/daemons/daemons.js';
import { newRecoveryKey } from '../../../support/protocol/backups.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const folder = mkdtempSync(join(tmpdir(), 'mpc-backup-coverage-'));
after(() => rmSync(folder, { recursive: true }));

const to = join(folder, 'recovery.pub.pem');
const { recipient } = await newRecoveryKey('hpke-p256');
const publicKey = createPublicKey({ key: Buffer.from(recipient.encoded), format: 'der', type: 'spki' });
writeFileSync(to, publicKey.export({ type: 'spki', format: 'pem' }));

let files = 0;
async function backUp(daemons: Daemons, self: PartyName): Promise<void> {
  const { context, daemon, keystore } = daemons.at(self);
  const params = { backup: { to: readFileSync(to, 'utf8'), file: join(folder, `${self}-${files++}`) } };
  await createBackup(params, context);
  daemon.keyChanged(keystore.list()[0]!.keyId);
}

/** Waits until the daemon of `self` reports that exactly these parties lack a backup. */
const missingAt = (daemons: Daemons, self: PartyName, ...parties: readonly PartyName[]) =>
  until(
    () => {
      const { daemon, keystore } = daemons.at(self);
      const missing = daemon.coverage.missing(keystore.list());
      return missing.flatMap((each) => each.parties).join() === parties.join();
    },
    `${self} misses backups of ${parties.join() || 'nobody'}`,
  );

test("each daemon learns of all parties' backups, and that a refresh has superseded them", async () => {
  using shared = new DaemonsWithKey(PARTIES, 2);
  const { daemons, sharing } = await shared.make();
  for (const self of PARTIES) await daemons.start(self);
  for (const self of PARTIES) await missingAt(daemons, self, ...PARTIES);
  await backUp(daemons, 'alice');
  await missingAt(daemons, 'bob', 'bob', 'charlie');
  for (const self of ['bob', 'charlie']) await backUp(daemons, self);
  for (const self of PARTIES) await missingAt(daemons, self);

  // A party's backups still count while it is offline. When it reconnects, it and its peers exchange their
  // full lists again.
  daemons.kill('bob');
  await missingAt(daemons, 'alice');
  await daemons.start('bob', { backup: { to, folder } });
  for (const self of PARTIES) await missingAt(daemons, self);

  await daemons.at('alice').daemon.ask(refreshContent(sharing), nobody());
  for (const self of PARTIES) await missingAt(daemons, self, 'alice', 'charlie');
});

/** Creates the listing of a key that any two of these parties can use. */
function keyOf(parties: readonly PartyName[], keyId = randomBytes(16)): ListedKey {
  const policy = parsePolicy({ threshold: 2, of: [...parties] }, parties);
  const info = { sharing: { shid: randomBytes(32), epoch: 0, parties, policy }, confirmed: true };
  return { keyId, terms: DEFAULT_ATTRIBUTES, sharings: [info] } as unknown as ListedKey;
}

const shareOf = ({ keyId, sharings }: ListedKey): ShareReport => ({
  key: keyId,
  shid: sharings[0]!.sharing.shid,
  own: 'present',
  openers: [],
  copies: [],
});
const DECLINED = { folder: 'declined', recoveryKey: null } as const;

/** Creates alice's `BackupCoverage` for `keys`, and records the messages that it sends. */
function coverageOf(keys: readonly ListedKey[], reportOn = shareOf) {
  const posted: [to: PartyName, body: ControlBody<'backed-up'>][] = [];
  const list = (ids?: readonly Uint8Array[]) => keys.filter(({ keyId }) => ids?.includes(keyId) ?? true);
  const post = (to: PartyName, _: string, body: unknown) => void posted.push([to, body as never]);
  const context = { self: 'alice', store: { list }, backups: { isDeclined: true }, isUp: () => true, post };
  return { coverage: new BackupCoverage(context as never, { reportOn }), posted };
}

test('sends a peer only the backups of keys that the peer also holds, in messages of limited size', () => {
  const shared = Array.from({ length: MAX_BACKED_UP + 1 }, () => keyOf(['alice', 'bob']));
  const { coverage, posted } = coverageOf([...shared, keyOf(['alice', 'charlie'])]);
  coverage.linkUp('bob');
  assert.deepEqual(posted, [
    ['bob', { anew: true, ...DECLINED, shares: shared.slice(0, -1).map(shareOf) }],
    ['bob', { anew: false, ...DECLINED, shares: shared.slice(-1).map(shareOf) }],
  ]);
  posted.length = 0;
  coverage.linkUp('dave');
  assert.deepEqual(posted, [['dave', { anew: true, ...DECLINED, shares: [] }]]);
});

test('a peer can decode the reports on many keys with many copies', () => {
  const keys = Array.from({ length: MAX_BACKED_UP }, () => keyOf(['alice', 'bob']));
  for (const length of [1, 3, 63]) {
    const copies = Array.from({ length }, () => ({ party: 'bob', recipient: randomBytes(32) }));
    const { coverage, posted } = coverageOf(keys, (key) => ({ ...shareOf(key), copies }));
    coverage.linkUp('bob');
    const [, body] = posted[0]!;
    assert.deepEqual(decodeControl('backed-up', encodeControl('backed-up', body)).body, body);
  }
});

test('accepts a claim only for a known share of its sender, and a new full list replaces earlier claims', () => {
  const [own, foreign] = [keyOf(PARTIES), keyOf(['alice', 'charlie', 'dave'])];
  const { coverage } = coverageOf([own, foreign]);
  const missing = () => coverage.missing([own, foreign]).map(({ parties }) => parties.join());
  const none = ['bob,charlie', 'charlie,dave'];
  assert.deepEqual(missing(), none);
  const share = shareOf(own);
  const claims = [{ ...share, shid: randomBytes(32) }, shareOf(foreign), shareOf(keyOf(PARTIES))];
  coverage.received('bob', { anew: true, ...DECLINED, shares: claims });
  assert.deepEqual(missing(), none);
  coverage.received('bob', { anew: false, ...DECLINED, shares: [share] });
  assert.deepEqual(missing(), ['charlie', 'charlie,dave']);
  coverage.received('bob', { anew: true, ...DECLINED, shares: [] });
  assert.deepEqual(missing(), none);
});
