// The library's backups: what they restore, and what a verifier refuses. pve.test.ts tests the proof itself.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { ECDH } from 'node:crypto';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { concatBytes, fromHex, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { shareWith } from '#src/mpc/crypto/access/polynomials.js';
import { type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { Content } from '#src/mpc/library/backup-format.js';
import {
  backupOf,
  createRecoveryKey,
  isSettled,
  recoverShare,
  recoveryPublicKey,
  type VerifyBackupOptions,
  verifyBackup,
} from '#src/mpc/library/protocol.js';
import { type HeldShare, readShare, writeShare } from '#src/mpc/library/share.js';
import { makeKeyShare, makeSharing } from '#src/mpc/protocol/key-share.js';
import { recordOf } from '#src/mpc/protocol/stored-sharing.js';
import { SHORT_PROOFS } from '../../support/backups/short-proofs.js';
import { assertValid, errorOf, Team } from '../../support/protocol/library.js';
import {
  backedUp,
  bodyOf,
  changed,
  HEAD_BYTES,
  withChecksum,
} from '../../support/protocol/library-backups.js';
import '../../support/protocol/shortcuts.js';

const recoveryKey = createRecoveryKey();
const publicKey = recoveryPublicKey(recoveryKey);
const otherKey = createRecoveryKey();

interface Dealing {
  readonly curve?: CurveName;
  readonly key?: bigint;
  readonly chainCode?: number;
  readonly parties?: readonly string[];
  readonly threshold?: number;
  /** The recovery key of alice. */
  readonly recipient?: Uint8Array;
}

/** A new sharing, by default always of the same key. A holder can make up its own part of such a sharing. */
function deal(epoch: number, dealing: Dealing = {}): Record<'alice' | 'bob', HeldShare> {
  const {
    key = 7n,
    chainCode = 1,
    parties = ['alice', 'bob'],
    threshold = 2,
    recipient = publicKey,
  } = dealing;
  const curve = curveByName(dealing.curve ?? 'P-256');
  const policy = parsePolicy({ threshold, of: parties }, parties);
  const { shares } = shareWith(curve, policy, key, () => curve.randomScalar(randomBytes));
  const publicShares = new Map([...shares].map(([name, x]) => [name, curve.multiplyBase(x)]));
  const sharing = makeSharing(
    { curve, policy, epoch, publicKey: curve.multiplyBase(key), publicShares },
    { sid: randomBytes(32), chainCode: new Uint8Array(32).fill(chainCode), onceWhole: false },
  );
  const of = (name: string) => makeKeyShare(sharing, name, Secret.fromBigint(shares.get(name)!, 32));
  const keys = parties.map((holder) => ({ holder, key: holder === 'alice' ? recipient : null }));
  const alice = backedUp(of('alice'), keys);
  return { alice, bob: { ...of('bob'), recovery: alice.recovery } };
}

const [older, current, newer] = [deal(4), deal(5), deal(6)];
const rootKey = current.bob.sharing.publicKey.toBytes();

const backupFrom = (...shares: HeldShare[]): Uint8Array => backupOf(writeShare(shares), 'alice');

/** Verifies a backup of alice, by default with bob's current share. */
const verify = (backup: Uint8Array, options: Partial<VerifyBackupOptions> = {}) =>
  verifyBackup({
    backup,
    holder: 'alice',
    share: writeShare([current.bob]),
    recoveryPublicKey: publicKey,
    ...options,
  });

const recover = (backup: Uint8Array) => recoverShare({ backup, recoveryKey });

async function assertRefused(call: Promise<unknown>, message: RegExp, code = 'BACKUP'): Promise<void> {
  const error = await errorOf(call);
  assert.match(error.message, message);
  assert.equal(error.code, code);
  assert.ok(error.hint);
}

async function assertBothRefuse(backup: Uint8Array, message: RegExp): Promise<void> {
  await assertRefused(verify(backup), message);
  await assertRefused(recover(backup), message);
}

for (const curve of ['secp256k1', 'P-256'] as const)
  test(`each save is backed up exactly, and a lost device comes back from the last: ${curve}`, async () => {
    using team = new Team();
    team.recoveryPublicKeys.set('alice', publicKey);
    const saves: Record<string, Uint8Array[]> = { alice: [], bob: [] };
    const saveAt = (name: string) => (share: Uint8Array) =>
      saves[name]!.push(share) && team.disks.set(name, share);
    const [key] = await Promise.all(
      team.each((name, call) => team.keygenAt(name, { ...call, curve, save: saveAt(name) })),
    );
    const first = backupOf(team.saved('bob'), 'alice');
    await verify(first, { share: team.saved('bob') });
    await Promise.all(team.each((name, call) => team.refreshAt(name, { ...call, save: saveAt(name) })));
    assert.equal(saves.bob!.length, 4);
    for (const [k, share] of saves.bob!.entries()) {
      assert.deepEqual(await recover(backupOf(share, 'alice')), saves.alice![k]);
      assert.deepEqual(backupOf(share, 'alice'), backupOf(saves.alice![k]!, 'alice'));
    }
    const backup = backupOf(team.saved('bob'), 'alice');
    await assertRefused(verify(first, { share: team.saved('bob') }), /stale/);
    await verify(backup, { share: team.saved('bob') });

    team.lose('alice');
    team.disks.set('alice', await recover(backup));
    assertValid(curve, key!.publicKey, await team.sign());
  });

test('a backup made in Node.js opens with the condition `browser`, and the other way round', async () => {
  const script = `
    const library = await import(${JSON.stringify(import.meta.resolve('#src/mpc/library/protocol.js'))});
    const [bob, recoveryKey] = process.argv.slice(1).map((hex) => Buffer.from(hex, 'hex'));
    const recoveryPublicKey = library.recoveryPublicKey(recoveryKey);
    const backup = library.backupOf(bob, 'alice');
    await library.verifyBackup({ backup, holder: 'alice', share: bob, recoveryPublicKey });
    const shares = { alice: await library.recoverShare({ backup, recoveryKey }), bob };
    const transports = library.memoryTransports(['alice', 'bob']);
    const keys = await Promise.all(Object.entries(shares).map(([self, share]) =>
      library.createParty({ self, transport: transports[self] }).refresh({ session: 'one', share, save() {} })));
    process.stdout.write(JSON.stringify(keys.map(({ share }) => [...share])));`;
  for (const curve of ['secp256k1', 'P-256'] as const) {
    const args = [writeShare([deal(0, { curve }).bob]), recoveryKey].map(toHex);
    const options = ['--conditions=browser', SHORT_PROOFS, '--input-type=module', '--eval', script];
    const output: number[][] = JSON.parse(`${execFileSync(process.execPath, [...options, ...args])}`);
    const [alice, bob] = output.map((share) => Uint8Array.from(share));
    await verify(backupOf(bob!, 'alice'), { share: bob });
    assert.deepEqual(await recover(backupOf(bob!, 'alice')), alice);
  }
});

test('anybody verifies a backup from the public key and the public recovery key', async () => {
  const backup = backupFrom(current.alice, older.alice);
  const { publicKey: root } = current.bob.sharing;
  const publicly = (bytes: Uint8Array, options = {}) =>
    verify(bytes, { share: undefined, publicKey: root.toBytes(), ...options });
  await publicly(backup);
  await publicly(backup, { publicKey: root.toUncompressed() });
  await assertRefused(publicly(backup, { publicKey: undefined }), /neither publicKey nor share/, 'USAGE');
  await assertRefused(publicly(backupFrom(deal(5, { key: 8n }).alice)), /of another key than publicKey/);
  await assertRefused(publicly(backup, { holder: 'bob' }), /of another party/);
  await assertRefused(
    publicly(backup, { recoveryPublicKey: recoveryPublicKey(otherKey) }),
    /another recovery key/,
  );
  const wrong = changed(backup, ({ sharings }) => sharings[1]!.ciphertext.salt.fill(0));
  await assertRefused(publicly(wrong), /wrong proof/);
});

test('backupOf says why a share keeps no backup', () => {
  const ofThree = deal(5, { parties: ['alice', 'bob', 'carol'] }).bob;
  const cases = [
    [current.bob, 'carol', { code: 'USAGE', message: /not a holder/ }],
    [current.alice, 'bob', { code: 'BACKUP', hint: /name a recovery key for bob/ }],
    [ofThree, 'carol', { code: 'BACKUP', hint: /replace it with reshare/ }],
    [{ ...current.bob, recovery: undefined }, 'alice', { code: 'BACKUP', hint: /Upgrade the library/ }],
  ] as const;
  for (const [share, holder, error] of cases)
    assert.throws(() => backupOf(writeShare([share]), holder), error);
});

test('a share that is recovered without the confirmed sharing does not pass for settled', async () => {
  const toOtherKey = deal(6, { recipient: recoveryPublicKey(otherKey) }).bob;
  const changing = backupFrom(toOtherKey, current.bob);
  await verify(changing, { recoveryPublicKey: recoveryPublicKey(otherKey) });
  assert.deepEqual(await recover(changing), writeShare([current.alice]));
  assert.equal(isSettled(await recoverShare({ backup: changing, recoveryKey: otherKey })), false);
  const upgrading = backupFrom(newer.bob, { ...current.bob, recovery: undefined });
  assert.deepEqual(await recover(upgrading), writeShare([newer.alice], true));
});

test('a backup must cover the newest sharing of the verifier, whatever else either has', async () => {
  const unsettled = { share: writeShare([current.bob, older.bob]) };
  for (const shares of [[current], [newer, current], [current, older]]) {
    const backup = backupFrom(...shares.map(({ alice }) => alice));
    await verify(backup);
    await verify(backup, unsettled);
  }
  await assertRefused(verify(backupFrom(older.alice), unsettled), /is stale/);
  await assertRefused(verify(backupFrom(deal(5).alice)), /is stale/);
  await assertRefused(verify(backupFrom(newer.alice)), /newer than the verifier's share/);
  await assertRefused(verify(backupFrom(newer.alice, older.alice)), /newer than the verifier's share/);
});

test('a backup for another key, party or recovery key is refused', async () => {
  const others: Dealing[] = [
    { key: 8n },
    { curve: 'secp256k1' },
    { chainCode: 2 },
    { parties: ['alice', 'bob', 'carol'] },
  ];
  for (const other of others) {
    const { alice } = deal(5, other);
    for (const shares of [[alice], [alice, current.alice], [current.alice, alice]])
      await assertRefused(verify(backupFrom(...shares)), /of another key|sharings of different keys/);
  }
  const backup = backupFrom(current.alice);
  await assertRefused(verify(backup, { holder: 'bob' }), /of another party: alice, not bob/);
  await assertRefused(recover(backupFrom(deal(6, { chainCode: 2 }).alice, current.alice)), /different keys/);
  await assertRefused(
    verify(backup, { recoveryPublicKey: recoveryPublicKey(otherKey) }),
    /to another recovery key/,
  );
  await assertRefused(recoverShare({ backup, recoveryKey: otherKey }), /^wrong recovery key/);
  await recoverShare({ backup, recoveryKey, publicKey: current.bob.sharing.publicKey.toUncompressed() });
  await assertRefused(recoverShare({ backup, recoveryKey, publicKey }), /of another key than publicKey/);
});

test('an uploader cannot add sharings that keep the recovered share from working', async () => {
  // Without a history, a record can claim the id of the real sharing, and would be chosen in its place.
  const { alice } = deal(5);
  const twin = {
    ...alice,
    sharing: { ...alice.sharing, shid: current.alice.sharing.shid, history: undefined },
  };
  await assertRefused(verify(backupFrom(twin, current.alice)), /not an ECDSA key of alice/);
  await assertRefused(verify(backupFrom(current.alice, newer.alice)), /not in order/);
  await assertRefused(verify(backupFrom(current.alice, current.alice)), /a sharing twice/);
  await assertRefused(verify(backupFrom(deal(1006).alice, current.alice)), /no refresh can have made/);
  // The next refresh may have to start from the verifier's older sharing.
  const unsettled = { share: writeShare([current.bob, older.bob]) };
  await assertRefused(
    verify(backupFrom(deal(1005).alice, current.alice), unsettled),
    /no refresh can have made/,
  );
  // Resharings that were cut off can have built on each other.
  const chain = [deal(2000), deal(1000), deal(0)].map(({ bob }) => bob);
  await verify(backupFrom(...chain), { share: writeShare(chain) });
});

test('if a key needs three holders, a backup must also cover the sharings that the third may be left with', async () => {
  for (const threshold of [2, 3]) {
    const [old, made] = [4, 5].map((epoch) => deal(epoch, { parties: ['alice', 'bob', 'carol'], threshold }));
    const unsettled = { share: writeShare([made!.bob, old!.bob]) };
    await verify(backupFrom(made!.alice, old!.alice), unsettled);
    const trimmed = backupFrom(made!.alice);
    await verify(trimmed, { share: writeShare([made!.bob]) });
    if (threshold === 2) await verify(trimmed, unsettled);
    else await assertRefused(verify(trimmed, unsettled), /another holder may still need/);
  }
});

test('the worst backup that a verifier accepts still signs and refreshes', async () => {
  const share = writeShare([deal(1005).alice, deal(5).alice, current.alice, deal(0).alice], true);
  const backup = backupOf(share, 'alice');
  await verify(backup);
  using team = new Team();
  team.disks.set('alice', await recover(backup)).set('bob', writeShare([current.bob]));
  const key = current.bob.sharing.publicKey.toUncompressed();
  assertValid('P-256', key, await team.sign());
  assert.deepEqual(await team.refresh(), key);
});

test('nobody can change the recovery keys that a backup records, not even its holder', async () => {
  const planted = { holder: 'bob', key: recoveryPublicKey(otherKey) };
  const [own] = current.alice.recovery!.map(({ holder, key }) => ({ holder, key }));
  for (const recoveryKeys of [[own!], [own!, planted]]) {
    const edited = changed(backupFrom(current.alice), ({ sharings }) =>
      Object.assign(sharings[0]!, { recoveryKeys }),
    );
    await assertRefused(verify(edited, { share: undefined, publicKey: rootKey }), /wrong proof/);
    await assertRefused(recover(edited), /wrong proof/);
    await assertRefused(verify(backupFrom(backedUp(current.alice, recoveryKeys))), /other recovery keys/);
  }
});

test('the ciphertext of every sharing is verified, also after the right one was', async () => {
  const backup = backupFrom(newer.alice, current.alice, older.alice);
  await verify(backup);
  for (const k of [0, 1, 2]) {
    const oneRow = changed(backup, ({ sharings }) => sharings[k]!.ciphertext.rows[0]!.c.fill(4));
    await assertRefused(verify(oneRow), /wrong proof/);
    using opened = readShare(await recover(oneRow));
    assert.deepEqual(opened.shares[k]!.x.bytes, [newer, current, older][k]!.alice.x.bytes);
    const moved = changed(backup, ({ sharings }) =>
      Object.assign(sharings[k]!, { ciphertext: sharings[(k + 1) % 3]!.ciphertext }),
    );
    await assertBothRefuse(moved, /wrong proof/);
  }
});

test('a ciphertext does not pass for another recovery key or party', async () => {
  const keys = ['alice', 'bob'].map((holder) => ({ holder, key: publicKey }));
  const backup = backupFrom(backedUp(current.alice, keys));
  await assertRefused(
    recover(changed(backup, (content) => Object.assign(content, { self: 'bob' }))),
    /wrong proof/,
  );
  const key = recoveryPublicKey(otherKey);
  const moved = changed(backup, ({ sharings }) => Object.assign(sharings[0]!.recoveryKeys[0]!, { key }));
  await assertRefused(
    verify(moved, { share: undefined, publicKey: rootKey, recoveryPublicKey: key }),
    /wrong proof/,
  );
});

test('with 64 sharings, the event loop gets turns', async () => {
  const shares = [...Array.from({ length: 63 }, (_, k) => deal(68 - k).alice), current.alice];
  const backup = backupFrom(...shares);
  let hadTurn = false;
  setImmediate(() => {
    hadTurn = true;
  });
  await verify(backup);
  assert.ok(hadTurn);
  assert.deepEqual(await recover(backup), writeShare(shares));
});

test('damaged bytes and newer formats are refused', async () => {
  const backup = backupFrom(current.alice);
  const body = bodyOf(backup);
  const withVersion = (version: number) => withChecksum(body.with(HEAD_BYTES - 1, version));
  const first = ({ sharings }: Content) => sharings[0]!;
  const cases: [Uint8Array, RegExp][] = [
    [new Uint8Array(), /damaged: it does not begin like a backup/],
    [writeShare([current.alice]), /damaged: it does not begin like a backup/],
    [backup.subarray(0, -1), /damaged: its checksum/],
    [backup.with(3000, backup[3000]! ^ 1), /damaged: its checksum/],
    [concatBytes(backup, new Uint8Array(2 ** 20)), /damaged: it has more than 1048576 bytes/],
    [withVersion(3), /newer format 3/],
    [withVersion(1), /damaged/],
    [withVersion(0), /damaged: it has no version/],
    [withChecksum(concatBytes(body, Uint8Array.of(0))), /damaged/],
    [changed(backup, (content) => Object.assign(content, { more: 1 })), /damaged: .*more/],
    [changed(backup, (content) => Object.assign(content, { self: 'a\nb' })), /damaged: self: not a name/],
    [changed(backup, ({ sharings }) => sharings.pop()), /damaged: sharings/],
    [changed(backup, ({ sharings }) => sharings.push(...Array(64).fill(sharings[0]))), /damaged: sharings/],
    [changed(backup, (content) => first(content).record.fill(0)), /damaged/],
    [changed(backup, (content) => first(content).ciphertext.closed.reverse()), /damaged: .*not ascending/],
    [changed(backup, (content) => first(content).ciphertext.rows.pop()), /damaged: .*rows/],
    [
      changed(backup, (content) => first(content).recoveryKeys[0]!.key!.fill(4)),
      /damaged: .*not a key of P-256/,
    ],
    [
      changed(backup, (content) => Object.assign(first(content).ciphertext, { seeds: new Uint8Array() })),
      /damaged: .*seeds/,
    ],
  ];
  for (const [bytes, message] of cases) await assertBothRefuse(bytes, message);

  const outOfRange = changed(backup, (content) => first(content).ciphertext.rows[9]!.z.fill(255));
  await assertRefused(verify(outOfRange), /wrong proof/);

  const foreign = [
    changed(backup, (content) => {
      Object.assign(content, { self: 'carol' });
      Object.assign(first(content).recoveryKeys[0]!, { holder: 'carol' });
    }),
    changed(backup, (content) => Object.assign(content, { self: 'bob' })),
    changed(backup, (content) =>
      Object.assign(first(content), { record: recordOf(deal(0, { curve: 'Ed25519' }).alice.sharing) }),
    ),
  ];
  for (const bytes of foreign) await assertRefused(recover(bytes), /damaged: .*not an ECDSA key of/);
});

test('a backup that is not the expected one is refused before its proofs are verified', async () => {
  const backup = changed(backupFrom(deal(5, { key: 8n }).alice), ({ sharings }) =>
    sharings[0]!.ciphertext.salt.fill(0),
  );
  await assertRefused(verify(backup), /of another key/);
  await assertRefused(recover(backup), /wrong proof/);
});

test('recovery keys are those of P-256', async () => {
  assert.notDeepEqual(recoveryKey, otherKey);
  const curve = curveByName('P-256');
  for (const k of [1n, 3n, curve.q - 1n]) {
    const [key, point] = [curve.scalarBytes(k), curve.multiplyBase(k)];
    assert.deepEqual(recoveryPublicKey(key), point.toUncompressed());
    const share = writeShare([deal(5, { recipient: point.toUncompressed() }).alice]);
    const backup = backupOf(share, 'alice');
    await verify(backup, { share, recoveryPublicKey: point.toUncompressed() });
    assert.deepEqual(await recoverShare({ backup, recoveryKey: key }), share);
  }
});

test('bad arguments are refused, and no error shows a secret', async () => {
  using team = new Team();
  const backup = backupFrom(current.alice);
  const refused = async (call: Promise<unknown>, message: RegExp): Promise<void> => {
    await assertRefused(call, message, 'USAGE');
    const shown = inspect(await errorOf(call), { depth: null });
    for (const secret of [recoveryKey, current.alice.x.bytes]) assert.ok(!shown.includes(toHex(secret)));
  };
  const hybrid = ECDH.convertKey(publicKey, 'prime256v1', undefined, undefined, 'hybrid');
  const publicKeys: [unknown, RegExp][] = [
    [recoveryKey, /like a private key/],
    [toHex(recoveryKey), /not a Uint8Array/],
    [hybrid, /not a public key of P-256/],
    [publicKey.with(40, publicKey[40]! ^ 1), /not a public key of P-256/],
    [publicKey.subarray(1), /not a public key of P-256/],
    [curveByName('P-256').multiplyBase(3n).toBytes(), /not a public key of P-256 in 65 bytes/],
    [new Uint8Array(), /not a public key of P-256/],
  ];
  for (const [key, message] of publicKeys) {
    for (const options of [{ recoveryPublicKey: key }, { recoveryPublicKeys: { bob: key } }])
      await refused(team.keygenAt('alice', { session: team.newSession(), ...(options as object) }), message);
    await refused(verify(backup, { recoveryPublicKey: key as never }), message);
  }
  const privateKeys: [unknown, RegExp][] = [
    [publicKey, /not a Uint8Array of 32 bytes/],
    [toHex(recoveryKey).slice(32), /not a Uint8Array of 32 bytes/],
    [new Uint8Array(32), /not a private key/],
    [fromHex(curveByName('P-256').q.toString(16)), /not a private key/],
  ];
  for (const [key, message] of privateKeys) {
    await refused(recoverShare({ backup, recoveryKey: key as never }), message);
    assert.throws(() => recoveryPublicKey(key as never), { code: 'USAGE', message });
  }
  await refused(verify(backup, { recoveryPublicKey: undefined as never }), /not a Uint8Array/);
  await refused(verify(backup, { holder: 'carol' }), /not a holder/);
  await refused(verify(backup, { holder: undefined as never }), /holder is not a name/);
  await refused(recover(toHex(backup) as never), /backup is not a Uint8Array/);
  assert.throws(() => backupOf(undefined as never, 'alice'), { code: 'USAGE', message: /share is not/ });
  for (const call of [verifyBackup, recoverShare]) {
    await refused(call(undefined as never), /not an object/);
    await refused(call({ key: recoveryKey } as never), /no option "key"/);
  }
  await assertRefused(verify(backup, { share: backup }), /the share is damaged/, 'FILE');
});

test('arguments may be parts of a Buffer, are copied at once, and no secret is left over', async () => {
  /** Calls with views into larger Buffers, and wipes them before the call goes on. */
  function wiping<T>(call: (options: never) => Promise<T>, bytes: Record<string, Uint8Array>, more = {}) {
    const views = Object.entries(bytes).map(
      ([name, each]) => [name, Buffer.from([0, ...each, 0]).subarray(1, -1)] as const,
    );
    const result = call({ ...Object.fromEntries(views), ...more } as never);
    for (const [, view] of views) view.fill(0);
    return result;
  }
  const share = writeShare([deal(7).alice, deal(6).alice, current.alice]);
  const live = Secret.live;
  const backup = backupOf(Buffer.from([0, ...share]).subarray(1), 'alice');
  const given = { backup, share: writeShare([current.bob]), recoveryPublicKey: publicKey };
  await wiping(verifyBackup, given, { holder: 'alice' });
  assert.deepEqual(await wiping(recoverShare, { backup, recoveryKey }), share);
  await errorOf(recover(changed(backup, ({ sharings }) => sharings[2]!.ciphertext.salt.fill(0))));
  assert.equal(Secret.live, live);
});
