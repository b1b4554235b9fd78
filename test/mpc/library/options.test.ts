// The options that decide on a key's safety have no default, and a call that fails for them tells its peers.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import {
  backupOf,
  type CallOptions,
  createBackup,
  createRecoveryKey,
  exportKey,
  type MpcError,
  recoveryPublicKey,
} from '#src/mpc/library/protocol.js';
import { errorOf, idle, Team } from '../../support/protocol/library.js';
import { RELEASED_BACKUPS } from '../../support/protocol/library-backups.js';
import { DEVICES } from '../../support/protocol/library-relay.js';
import { REPOSITORY } from '../../support/repository.js';

const privateKey = new Uint8Array(32).fill(5);
const imported = { privateKey, publicKey: p256.getPublicKey(privateKey) };
const [key, other] = [recoveryPublicKey(createRecoveryKey()), recoveryPublicKey(createRecoveryKey())];

/**
 * Makes a call at all parties, with `mistake` at the first. Returns its error, once all have failed without
 * waiting and without saving.
 */
async function errorFor(
  team: Team,
  act: (name: string, options: CallOptions) => Promise<unknown>,
  mistake: object,
): Promise<MpcError> {
  const saved = new Map(team.disks);
  const errors = Promise.all(
    team.each((name, call) => errorOf(act(name, { ...call, ...(name === team.names[0] && mistake) }))),
  );
  const [own, ...theirs] = (await Promise.race([errors, idle()])) ?? assert.fail('a peer waits');
  assert.equal(own!.code, 'USAGE');
  for (const { message } of theirs) assert.match(message, /reports USAGE/);
  assert.deepEqual(team.disks, saved);
  return own!;
}

function assertNamesItsStep({ hint }: MpcError): boolean {
  const [, heading, page] = /see "(.+)" in (\S+)$/.exec(hint!) ?? assert.fail(hint);
  assert.ok(readFileSync(join(REPOSITORY, page!), 'utf8').includes(`\n## ${heading}\n`));
  return true;
}

test('each call of 0.7 that no longer works names what it lacks, and its upgrade step', async () => {
  using team = new Team(DEVICES);
  const keygen = (name: string, call: CallOptions) => team.keygenAt(name, call);
  const importKey = (name: string, call: CallOptions) => team.importAt(name, { ...imported, ...call });
  const assertBreak = async (act: typeof keygen, option: string): Promise<void> => {
    const error = await errorFor(team, act, { [option]: undefined });
    assert.match(error.message, new RegExp(`^${option} is `));
    assertNamesItsStep(error);
  };
  for (const option of ['recoveryPublicKey', 'threshold', 'confirm'])
    for (const act of [keygen, importKey]) await assertBreak(act, option);
  await assertBreak(importKey, 'chainCode');
  const publicKey = await team.keygen('P-256', 2);
  team.lose('phone');
  await assertBreak((name, call) => team.reshareAt(name, { publicKey, lost: ['phone'], ...call }), 'confirm');

  const { alice, bob } = RELEASED_BACKUPS[0]!;
  using old = new Team();
  old.disks.set('alice', alice).set('bob', bob);
  const recoveryPublicKeys = { alice: key, bob: null };
  for (const mistake of [undefined, { alice: key }]) {
    const refresh = (name: string, call: CallOptions) => old.refreshAt(name, { recoveryPublicKeys, ...call });
    assertNamesItsStep(await errorFor(old, refresh, { recoveryPublicKeys: mistake }));
  }
  assert.throws(() => backupOf(bob, 'alice'), assertNamesItsStep);
  assert.throws(() => createBackup({} as never), assertNamesItsStep);
});

test('an option is required only where its lack could lose the key', async () => {
  using pair = new Team();
  await Promise.all(
    pair.each((name, call) => pair.keygenAt(name, { ...call, threshold: undefined, confirm: undefined })),
  );
  for (const settle of [true, false]) await pair.refresh({ settle });
  using team = new Team(DEVICES);
  const [key] = await Promise.all(
    team.each((name, call) => team.keygenAt(name, { ...call, threshold: 2, recoveryPublicKey: undefined })),
  );
  await Promise.all(
    team.each((name, call) =>
      team.reshareAt(name, { ...call, publicKey: key!.publicKey, confirm: undefined }),
    ),
  );
  await Promise.all(
    team.each((name, call) => team.importAt(name, { ...call, ...imported, chainCode: 'new' })),
  );
  assert.deepEqual(exportKey([...team.disks.values()]).privateKey, privateKey);
});

test('a bad option is named, and all peers are told at once', async () => {
  using team = new Team(DEVICES);
  const publicKey = await team.keygen();
  const keygen = (name: string, call: CallOptions) => team.keygenAt(name, call);
  const refresh = (name: string, call: CallOptions) => team.refreshAt(name, call);
  const reshare = (name: string, call: CallOptions) => team.reshareAt(name, { publicKey, ...call });
  const sign = (name: string, call: CallOptions) => team.signAt(name, call);
  const load = () => team.saved('laptop');
  const cases = [
    [keygen, { confirm: true }, /confirm is neither/],
    [keygen, { threshold: 2.5 }, /threshold is not/],
    [keygen, { recoveryPublicKeys: new Map([['phone', key]]) }, /not a plain object/],
    [keygen, { recoveryPublicKeys: [key] }, /not a plain object/],
    [keygen, { recoveryPublicKeys: { Phone: key } }, /has an invalid name/],
    [keygen, { recoveryPublicKeys: { fone: key } }, /names fone, which is no holder/],
    [keygen, { recoveryPublicKeys: { phone: undefined } }, /recoveryPublicKeys.phone is not a Uint8Array/],
    [keygen, { recoveryPublicKey: key, recoveryPublicKeys: { laptop: other } }, /differs from/],
    [keygen, { recoveryPublicKey: null, recoveryPublicKeys: { laptop: key } }, /differs from/],
    [refresh, { recoveryPublicKeys: { fone: key } }, /names fone, which is no holder/],
    [refresh, { confirm: null }, /no option "confirm"/],
    [refresh, { share: undefined, load, settle: 1 }, /settle is neither/],
    [reshare, { lost: 'phone' }, /lost is not/],
    [sign, { path: 5 }, /path is not a string/],
    [sign, { signers: 'all' }, /signers is not/],
  ] as const;
  for (const [act, mistake, message] of cases)
    assert.match((await errorFor(team, act, mistake)).message, message);
});
