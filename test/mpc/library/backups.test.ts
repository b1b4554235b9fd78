// The library's backups: what they restore, and what a verifier refuses. pve.test.ts tests the proof itself.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { ECDH } from 'node:crypto';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { concatBytes, fromHex, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { decode, encode } from '#src/core/codec.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { shareWith } from '#src/mpc/crypto/access/polynomials.js';
import { type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { type Content, readBackup } from '#src/mpc/library/backup-format.js';
import { cached } from '#src/mpc/library/backup-proofs.js';
import {
  createBackup,
  createRecoveryKey,
  recoverShare,
  recoveryPublicKey,
  type VerifyBackupOptions,
  verifyBackup,
} from '#src/mpc/library/protocol.js';
import { writeShare } from '#src/mpc/library/share.js';
import { type KeyShare, makeKeyShare, makeSharing } from '#src/mpc/protocol/key-share.js';
import { recordOf } from '#src/mpc/protocol/stored-sharing.js';
import { SHORT_PROOFS } from '../../support/backups/short-proofs.js';
import { assertValid, errorOf, idle, Team } from '../../support/protocol/library.js';
import { bodyOf, HEAD_BYTES, withChecksum } from '../../support/protocol/library-backups.js';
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
}

/** A new sharing, by default always of the same key. A holder can make up its own part of such a sharing. */
function deal(epoch: number, dealing: Dealing = {}): Record<'alice' | 'bob', KeyShare> {
  const { key = 7n, chainCode = 1, parties = ['alice', 'bob'], threshold = 2 } = dealing;
  const curve = curveByName(dealing.curve ?? 'P-256');
  const policy = parsePolicy({ threshold, of: parties }, parties);
  const { shares } = shareWith(curve, policy, key, () => curve.randomScalar(randomBytes));
  const publicShares = new Map([...shares].map(([name, x]) => [name, curve.multiplyBase(x)]));
  const sharing = makeSharing(
    { curve, policy, epoch, publicKey: curve.multiplyBase(key), publicShares },
    { sid: randomBytes(32), chainCode: new Uint8Array(32).fill(chainCode), onceWhole: false },
  );
  const of = (name: string) => makeKeyShare(sharing, name, Secret.fromBigint(shares.get(name)!, 32));
  return { alice: of('alice'), bob: of('bob') };
}

const [older, current, newer] = [deal(4), deal(5), deal(6)];

const backupOf = (...shares: KeyShare[]) =>
  createBackup({ share: writeShare(shares), recoveryPublicKey: publicKey });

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

/** Changes the content of a backup, and makes the checksum fit. */
function changed(backup: Uint8Array, change: (content: Content) => unknown): Uint8Array {
  const content = readBackup(backup);
  change(content);
  return withChecksum(concatBytes(backup.subarray(0, HEAD_BYTES), encode(content)));
}

async function assertBothRefuse(backup: Uint8Array, message: RegExp): Promise<void> {
  await assertRefused(verify(backup), message);
  await assertRefused(recover(backup), message);
}

for (const curve of ['secp256k1', 'P-256'] as const)
  test(`each save is backed up exactly, and a lost device comes back from the last: ${curve}`, async () => {
    using team = new Team();
    let backup: Uint8Array = new Uint8Array();
    let saves = 0;
    const save = async (share: Uint8Array): Promise<void> => {
      backup = await createBackup({ share, recoveryPublicKey: publicKey });
      assert.deepEqual(await recover(backup), share);
      team.disks.set('alice', share);
      saves += 1;
    };
    const saveAt = (name: string) => (name === 'alice' ? save : team.saveAt(name));
    const [key] = await Promise.all(
      team.each((name, call) => team.keygenAt(name, { ...call, curve, save: saveAt(name) })),
    );
    const first = backup;
    await verify(first, { share: team.saved('bob') });
    await Promise.all(team.each((name, call) => team.refreshAt(name, { ...call, save: saveAt(name) })));
    assert.equal(saves, 4);
    await assertRefused(verify(first, { share: team.saved('bob') }), /stale/);
    await verify(backup, { share: team.saved('bob') });

    team.restart('alice');
    team.disks.set('alice', await recover(backup));
    assertValid(curve, key!.publicKey, await team.sign());
  });

test('the order of the manual keeps the key while the store of backups is down, with the device lost after', async () => {
  using team = new Team();
  const key = await team.keygen();
  let backup = await createBackup({ share: team.saved('alice'), recoveryPublicKey: publicKey });
  let isDown = true;
  const save = async (share: Uint8Array, previous?: Uint8Array): Promise<void> => {
    if (`${share}` !== `${previous}`) {
      await idle();
      assert.ok(!isDown);
      backup = await createBackup({ share, recoveryPublicKey: publicKey });
    }
    team.disks.set('alice', share);
  };
  const refresh = () =>
    team.each((name, call) =>
      team.refreshAt(name, { ...call, settle: true, ...(name === 'alice' && { save }) }),
    );
  for (let attempt = 0; attempt < 2; attempt += 1) await Promise.all(refresh().map(errorOf));

  team.lose('alice');
  team.disks.set('alice', await recover(backup));
  isDown = false;
  await Promise.all(refresh());
  assertValid('P-256', key, await team.sign());
});

test('a backup made in Node.js opens with the condition `browser`, and the other way round', async () => {
  const script = `
    const library = await import(${JSON.stringify(import.meta.resolve('#src/mpc/library/protocol.js'))});
    const [backup, share, recoveryKey] = process.argv.slice(1).map((hex) => Buffer.from(hex, 'hex'));
    const recoveryPublicKey = library.recoveryPublicKey(recoveryKey);
    await library.verifyBackup({ backup, holder: 'alice', share, recoveryPublicKey });
    const recovered = await library.recoverShare({ backup, recoveryKey });
    const made = await library.createBackup({ share: recovered, recoveryPublicKey });
    process.stdout.write(made);`;
  for (const curve of ['secp256k1', 'P-256'] as const) {
    const { alice, bob } = deal(0, { curve });
    const share = writeShare([bob]);
    const args = [await backupOf(alice), share, recoveryKey].map(toHex);
    const options = ['--conditions=browser', SHORT_PROOFS, '--input-type=module', '--eval', script];
    const backup = execFileSync(process.execPath, [...options, ...args]);
    await verify(backup, { share });
    assert.deepEqual(await recover(backup), writeShare([alice]));
  }
});

test('a backup must cover the newest sharing of the verifier, whatever else either has', async () => {
  const unsettled = { share: writeShare([current.bob, older.bob]) };
  for (const shares of [[current], [newer, current], [current, older]]) {
    const backup = await backupOf(...shares.map(({ alice }) => alice));
    await verify(backup);
    await verify(backup, unsettled);
  }
  await assertRefused(verify(await backupOf(older.alice), unsettled), /is stale/);
  await assertRefused(verify(await backupOf(deal(5).alice)), /is stale/);
  await assertRefused(verify(await backupOf(newer.alice)), /newer than the verifier's share/);
  await assertRefused(verify(await backupOf(newer.alice, older.alice)), /newer than the verifier's share/);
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
      await assertRefused(verify(await backupOf(...shares)), /of another key/);
  }
  await assertRefused(verify(await backupOf(current.bob)), /of another party: bob, not alice/);
  const backup = await backupOf(current.alice);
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
  await assertRefused(verify(await backupOf(twin, current.alice)), /of another key/);
  await assertRefused(verify(await backupOf(current.alice, newer.alice)), /not in order/);
  await assertRefused(verify(await backupOf(current.alice, current.alice)), /a sharing twice/);
  await assertRefused(verify(await backupOf(deal(1006).alice, current.alice)), /no refresh can have made/);
});

test('if a key needs three holders, a backup must also cover the sharings that the third may be left with', async () => {
  for (const threshold of [2, 3]) {
    const [old, made] = [4, 5].map((epoch) => deal(epoch, { parties: ['alice', 'bob', 'carol'], threshold }));
    const unsettled = { share: writeShare([made!.bob, old!.bob]) };
    await verify(await backupOf(made!.alice, old!.alice), unsettled);
    const trimmed = await backupOf(made!.alice);
    await verify(trimmed, { share: writeShare([made!.bob]) });
    if (threshold === 2) await verify(trimmed, unsettled);
    else await assertRefused(verify(trimmed, unsettled), /another holder may still need/);
  }
});

test('the worst backup that a verifier accepts still signs and refreshes', async () => {
  const share = writeShare([deal(1005).alice, deal(5).alice, current.alice, deal(0).alice], true);
  const backup = await createBackup({ share, recoveryPublicKey: publicKey });
  await verify(backup);
  using team = new Team();
  team.disks.set('alice', await recover(backup)).set('bob', writeShare([current.bob]));
  const key = current.bob.sharing.publicKey.toUncompressed();
  assertValid('P-256', key, await team.sign());
  assert.deepEqual(await team.refresh(), key);
});

test('nobody without the shares can flag, drop, add or reorder anything', async () => {
  const backup = await backupOf(deal(5).alice, current.alice);
  const [madeUp] = readBackup(await backupOf(newer.alice, current.alice)).sharings;
  const changes: ((content: Content) => unknown)[] = [
    (content) => Object.assign(content, { pending: true }),
    ({ sharings }) => sharings.shift(),
    ({ sharings }) => sharings.reverse(),
    // The signature of the added sharing is right.
    ({ sharings }) => sharings.splice(0, 1, madeUp!),
    ({ sharings }) => sharings[1]!.signature.A.fill(0),
  ];
  for (const change of changes) await assertBothRefuse(changed(backup, change), /wrong proof/);
});

test('the ciphertext of every sharing is verified, also after the right one was', async () => {
  const backup = await backupOf(newer.alice, current.alice, older.alice);
  await verify(backup);
  for (const k of [0, 1, 2]) {
    const oneRow = changed(backup, ({ sharings }) => sharings[k]!.ciphertext.rows[0]!.c.fill(4));
    await assertRefused(verify(oneRow), /wrong proof/);
    assert.deepEqual(await recover(oneRow), await recover(backup));
    const moved = changed(backup, ({ sharings }) =>
      Object.assign(sharings[k]!, { ciphertext: sharings[(k + 1) % 3]!.ciphertext }),
    );
    await assertBothRefuse(moved, /wrong proof/);
  }
});

test('a ciphertext is not reused for another recovery key or party', async () => {
  const { alice, bob } = deal(5);
  await backupOf(alice);
  assert.deepEqual(await recover(await backupOf(bob)), writeShare([bob]));
  const share = writeShare([alice]);
  const backup = await createBackup({ share, recoveryPublicKey: recoveryPublicKey(otherKey) });
  assert.deepEqual(await recoverShare({ backup, recoveryKey: otherKey }), share);
});

test('with 64 sharings, the event loop gets turns, and the next backup makes only the new proof', async () => {
  const shares = Array.from({ length: 63 }, (_, k) => deal(68 - k).alice);
  let hadTurn = false;
  setImmediate(() => {
    hadTurn = true;
  });
  const first = await backupOf(...shares, current.alice);
  assert.ok(hadTurn);
  const next = [deal(69).alice, ...shares.slice(0, -1), current.alice];
  const second = await backupOf(...next);
  const [before, after] = [first, second].map((backup) =>
    readBackup(backup).sharings.map(({ ciphertext }) => toHex(ciphertext.salt)),
  );
  assert.equal(after!.filter((salt) => !before!.includes(salt)).length, 1);
  await verify(second);
  assert.deepEqual(await recover(second), writeShare(next));
});

test('a cache keeps the 256 entries that were used last', () => {
  const cache = new Map<string, number>();
  for (let k = 0; k < 300; k += 1) {
    cached(cache, `${k}`, () => k);
    assert.equal(
      cached(cache, '0', () => -1),
      0,
    );
  }
  assert.equal(cache.size, 256);
});

test('damaged bytes and newer formats are refused', async () => {
  const backup = await backupOf(current.alice);
  const body = bodyOf(backup);
  const withVersion = (version: number) => withChecksum(body.with(HEAD_BYTES - 1, version));
  const first = ({ sharings }: Content) => sharings[0]!;
  const cases: [Uint8Array, RegExp][] = [
    [new Uint8Array(), /damaged: it does not begin like a backup/],
    [writeShare([current.alice]), /damaged: it does not begin like a backup/],
    [backup.subarray(0, -1), /damaged: its checksum/],
    [backup.with(3000, backup[3000]! ^ 1), /damaged: its checksum/],
    [concatBytes(backup, new Uint8Array(2 ** 20)), /damaged: it has more than 1048576 bytes/],
    [withVersion(2), /newer format 2/],
    [withVersion(0), /damaged: it has no version/],
    [withChecksum(concatBytes(body, Uint8Array.of(0))), /damaged/],
    [changed(backup, (content) => Object.assign(content, { more: 1 })), /damaged: .*more/],
    [changed(backup, (content) => Object.assign(content, { self: 'a\nb' })), /damaged: self: not a name/],
    [changed(backup, ({ sharings }) => sharings.pop()), /damaged: sharings/],
    [changed(backup, ({ sharings }) => sharings.push(...Array(64).fill(sharings[0]))), /damaged: sharings/],
    [changed(backup, (content) => first(content).record.fill(0)), /damaged/],
    [changed(backup, (content) => first(content).ciphertext.closed.reverse()), /damaged: .*not ascending/],
    [changed(backup, (content) => first(content).ciphertext.rows.pop()), /damaged: .*rows/],
    [changed(backup, (content) => first(content).ciphertext.rows[9]!.z.fill(255)), /damaged: .*out of range/],
    [
      changed(backup, (content) => Object.assign(first(content).ciphertext, { seeds: new Uint8Array() })),
      /damaged: .*seeds/,
    ],
  ];
  for (const [bytes, message] of cases) await assertBothRefuse(bytes, message);

  const foreign = [
    changed(backup, (content) => Object.assign(content, { self: 'carol' })),
    changed(backup, (content) =>
      Object.assign(first(content), { record: recordOf(deal(0, { curve: 'Ed25519' }).alice.sharing) }),
    ),
  ];
  for (const bytes of foreign) await assertRefused(recover(bytes), /damaged: .*not an ECDSA key of/);
});

test('the claims are compared before any point of the backup is decoded', async () => {
  const backup = changed(await backupOf(current.alice), ({ sharings: [entry] }) => {
    const record = decode(entry!.record, 1000) as object;
    Object.assign(entry!, { record: encode({ ...record, publicKey: new Uint8Array(33) }) });
  });
  await assertRefused(verify(backup), /of another key/);
  await assertRefused(recover(backup), /damaged: not a point/);
});

test('recovery keys are those of P-256', async () => {
  assert.notDeepEqual(recoveryKey, otherKey);
  const curve = curveByName('P-256');
  for (const k of [1n, 3n, curve.q - 1n]) {
    const [key, point] = [curve.scalarBytes(k), curve.multiplyBase(k)];
    assert.deepEqual(recoveryPublicKey(key), point.toUncompressed());
    const share = writeShare([current.alice]);
    const backup = await createBackup({ share, recoveryPublicKey: point.toUncompressed() });
    await verify(backup, { recoveryPublicKey: point.toUncompressed() });
    assert.deepEqual(await recoverShare({ backup, recoveryKey: key }), share);
  }
});

test('bad arguments are refused, and no error shows a secret', async () => {
  const share = writeShare([current.alice]);
  const backup = await backupOf(current.alice);
  const refused = async (call: Promise<unknown>, message: RegExp): Promise<void> => {
    await assertRefused(call, message, 'USAGE');
    const shown = inspect(await errorOf(call), { depth: null });
    for (const secret of [recoveryKey, current.alice.x.bytes]) assert.ok(!shown.includes(toHex(secret)));
  };
  const hybrid = ECDH.convertKey(publicKey, 'prime256v1', undefined, undefined, 'hybrid');
  const publicKeys: [unknown, RegExp][] = [
    [recoveryKey, /like a private key/],
    [toHex(recoveryKey), /not a Uint8Array/],
    [undefined, /not a Uint8Array/],
    [hybrid, /not a public key of P-256/],
    [publicKey.with(40, publicKey[40]! ^ 1), /not a public key of P-256/],
    [publicKey.subarray(1), /not a public key of P-256/],
    [curveByName('P-256').multiplyBase(3n).toBytes(), /not a public key of P-256 in 65 bytes/],
    [new Uint8Array(), /not a public key of P-256/],
    [current.alice.sharing.publicKey.toUncompressed(), /the public key of the share itself/],
  ];
  for (const [key, message] of publicKeys) {
    await refused(createBackup({ share, recoveryPublicKey: key as never }), message);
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
  for (const holder of ['carol', undefined])
    await refused(verify(backup, { holder } as never), /not a holder/);
  await refused(recover(toHex(backup) as never), /backup is not a Uint8Array/);
  await refused(createBackup({ recoveryPublicKey: publicKey } as never), /share is not a Uint8Array/);
  for (const call of [createBackup, verifyBackup, recoverShare]) {
    await refused(call(undefined as never), /not an object/);
    await refused(call({ save: recoveryKey } as never), /no option "save"/);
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
  const backup = await wiping(createBackup, { share, recoveryPublicKey: publicKey });
  const given = { backup, share: writeShare([current.bob]), recoveryPublicKey: publicKey };
  await wiping(verifyBackup, given, { holder: 'alice' });
  assert.deepEqual(await wiping(recoverShare, { backup, recoveryKey }), share);
  await errorOf(recover(changed(backup, ({ sharings }) => sharings[2]!.ciphertext.salt.fill(0))));
  assert.equal(Secret.live, live);
});
