import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bytesToBigint, Secret } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import type { Backup, BackupSubject } from '#src/mpc/backup/backup-file.js';
import { quorumOf, rebuildKey } from '#src/mpc/backup/whole-key.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { allShares, PARTIES, type Shared } from '../../support/protocol/backups.js';

const THREE = parsePolicy({ threshold: 3, of: PARTIES }, PARTIES);
const PAIRS = parsePolicy({ and: [{ or: ['alice', 'bob'] }, { or: ['charlie', 'dave'] }] }, PARTIES);

/** Backups of these subjects; `quorumOf` reads nothing else. */
const backupsOf = (...subjects: readonly BackupSubject[]): Backup[] =>
  subjects.map((subject) => ({ subject }) as Backup);

const subjectsOf = (shares: readonly Shared[]) => shares.map(({ subject }) => subject) as Four<BackupSubject>;
type Four<T> = [T, T, T, T];

function refuses(subjects: readonly BackupSubject[], message: RegExp, hint = /./): void {
  assert.throws(
    () => quorumOf(backupsOf(...subjects)),
    (error: unknown) => {
      assert.ok(error instanceof MpcError);
      assert.equal(error.code, 'BACKUP');
      assert.match(error.message, message);
      assert.match(error.hint!, hint);
      return true;
    },
  );
}

test('any quorum of backups gives the key, and those that are too few are told what is missing', () => {
  const shares = allShares('secp256k1', THREE);
  const [alice, bob, charlie, dave] = subjectsOf(shares);
  assert.deepEqual(quorumOf(backupsOf(dave, alice, charlie)), ['alice', 'charlie', 'dave']);
  assert.deepEqual(quorumOf(backupsOf(alice, bob, charlie, dave)), ['alice', 'bob', 'charlie']);
  refuses([alice, bob], /needs 3 of 4 \(alice, .* only of alice, bob$/, /the backups of charlie, of epoch 1/);
  refuses([alice, alice, alice], /only of alice$/, /the backups of bob and charlie,/);
  const [, ben, , dan] = subjectsOf(allShares('P-256', PAIRS));
  refuses([ben], /needs 2 of 2 .* only of bob$/, /the backups of charlie,/);
  assert.deepEqual(quorumOf(backupsOf(ben, dan)), ['bob', 'dave']);
});

test('backups of different keys, sharings or public shares do not belong together', () => {
  const secret = 12345n;
  const [alice, bob] = subjectsOf(allShares('P-256', THREE, { secret }));
  const [, , charlie] = subjectsOf(allShares('P-256', THREE, { secret, epoch: 2 }));
  refuses([alice, bob, charlie], /alice's of epoch 1 \(.*charlie's of epoch 2 \(/, /the same refresh/);
  const [, , stranger] = subjectsOf(allShares('P-256', THREE));
  refuses([alice, bob, stranger], /alice's of the key .{8}, bob's of/, /one key/);

  // A maker of a file of version 1 can write any shid into it.
  const publicShares = new Map(alice.publicShares).set('dave', alice.publicKey);
  refuses([alice, bob, { ...charlie, shid: alice.shid, publicShares }], /do not belong together/);
  refuses([alice, { ...bob, policy: PAIRS }], /do not belong together/);
});

test('the shares of a quorum give the private key, and others do not', () => {
  const secret = 0x1234567890n;
  const shares = allShares('P-256', THREE, { secret });
  const { subject } = shares[0]!;
  const live = Secret.live;
  const secrets = new Map(
    shares.slice(1).map((each) => [each.subject.party, Secret.own(Uint8Array.from(each.x))]),
  );
  using x = rebuildKey(subject, secrets);
  assert.equal(bytesToBigint(x.bytes), secret);
  secrets.get('bob')!.bytes[31]! ^= 1;
  assert.throws(() => rebuildKey(subject, secrets), /do not add up to their public key/);
  for (const each of secrets.values()) each.dispose();
  assert.equal(Secret.live, live + 1);
});
