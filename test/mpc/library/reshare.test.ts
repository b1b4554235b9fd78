// `reshare` replaces, adds and removes holders, and changes the threshold.
import '../../support/protocol/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomBytes, Secret, toHex } from '#src/core/bytes.js';
import type { Point } from '#src/mpc/crypto/curve/curve.js';
import { Calls } from '#src/mpc/library/calls.js';
import { dealingHandshakeRounds, shakeHandsToDeal, TAG_BYTES } from '#src/mpc/library/handshake.js';
import { chooseSharingRounds, type Outline, recordRound } from '#src/mpc/library/old-sharing.js';
import {
  createParty,
  isSettled,
  type Key,
  type MpcError,
  memoryTransports,
  type ReshareOptions,
  xpub,
} from '#src/mpc/library/protocol.js';
import { readShare } from '#src/mpc/library/share.js';
import { makeSharing, type Sharing } from '#src/mpc/protocol/key-share.js';
import type { Round } from '#src/mpc/protocol/session/run.js';
import {
  assertValid,
  errorOf,
  fitTogether,
  idle,
  noBackups,
  sharingsIn,
  Team,
} from '../../support/protocol/library.js';

const NAMES = ['backup', 'phone', 'server'];
const lost = ['phone'];

/** A `save` that writes, and then fails unless its party is one of `succeeding`. */
const failingSave =
  (team: Team, name: string, ...succeeding: readonly string[]) =>
  async (share: Uint8Array): Promise<void> => {
    team.disks.set(name, share);
    await idle();
    if (!succeeding.includes(name)) throw new Error('the disk has failed');
  };

test('a new phone signs with each survivor under the same keys, and the lost one with none', async () => {
  const before = Secret.live;
  {
    using team = new Team(NAMES);
    const publicKey = await team.keygen('secp256k1', 2);
    await team.sign(['phone', 'server']);
    const stolen = team.lose('phone');
    assert.deepEqual(await team.reshare(lost, publicKey), publicKey);
    assert.equal(xpub(team.saved('phone')), xpub(stolen));
    for (const survivor of ['backup', 'server']) {
      const signers = ['phone', survivor];
      assertValid('secp256k1', publicKey, await team.sign(signers));
      const shareOf = (name: string): Uint8Array => (name === 'phone' ? stolen : team.saved(name));
      const calls = team.each(
        (name, call) => errorOf(team.signAt(name, { ...call, signers, share: shareOf(name) })),
        signers,
      );
      for (const { code } of await Promise.all(calls)) assert.equal(code, 'DISAGREEMENT');
    }
    await team.refresh();
  }
  assert.equal(Secret.live, before);
});

test('two of five devices are replaced at once, and the threshold stays', async () => {
  using team = new Team(['a', 'b', 'c', 'd', 'e']);
  const publicKey = await team.keygen('P-256', 2);
  for (const name of ['a', 'd']) team.lose(name);
  await team.reshare(['d', 'a'], publicKey);
  assertValid('P-256', publicKey, await team.sign(['a', 'd']));
});

test('a bad argument is named at once, and changes no share', async () => {
  using team = new Team(NAMES);
  const otherKey = await team.keygen('P-256');
  const allNeeded = team.saved('server');
  const publicKey = await team.keygen('P-256', 2);
  const saved = new Map(team.disks);
  const cases: readonly (readonly [Partial<ReshareOptions>, RegExp])[] = [
    ...[null, 'phone', ['Tablet'], ['phone', 'phone'], Array.from({ length: 65 }, (_, k) => `p${k}`)].map(
      (names) => [{ lost: names as never }, /lost is not a list of names/] as const,
    ),
    [{ parties: ['backup', 'phone'] }, /parties leaves out server/],
    [{ threshold: 4 }, /threshold is not an integer from 2 to 3/],
    [{ recoveryPublicKeys: { tablet: null } }, /names tablet, which is no holder/],
    [{ share: 'text' as never }, /share is not a Uint8Array/],
    [{ parties: ['phone', 'server'] }, /fewer than two holders are left/],
    [{ share: saved.get('backup') }, /belongs to backup, not to server/],
    [{ publicKey: otherKey }, /share belongs to another key/],
    [{ lost: ['server'], share: allNeeded }, /share belongs to another key/],
    [{ publicKey: undefined as never }, /publicKey is not a public key/],
  ];
  for (const [options, message] of cases) {
    const call = { session: team.newSession(), lost, publicKey, timeout: 1000, ...options };
    await assert.rejects(team.reshareAt('server', call), { code: 'USAGE', message });
  }
  assert.deepEqual(team.disks, saved);
});

test('a change that does not fit the key fails at every party, and changes no share', async () => {
  using team = new Team([...NAMES, 'tablet']);
  const keygen = async (threshold: number): Promise<Uint8Array> =>
    (
      await Promise.all(
        team.each((name, call) => team.keygenAt(name, { ...call, parties: NAMES, threshold }), NAMES),
      )
    )[0]!.publicKey;
  const refused = async (options: Partial<ReshareOptions>, code: string, message: RegExp, atServer = {}) => {
    const saved = new Map(team.disks);
    const { parties = NAMES } = options;
    const errors = await Promise.all(
      team.each(
        (name, call) =>
          errorOf(
            team.reshareAt(name, {
              ...call,
              parties,
              publicKey,
              ...options,
              ...(name === 'server' && atServer),
            }),
          ),
        parties,
      ),
    );
    assert.ok(
      errors.some((error) => error.code === code && message.test(error.message)),
      `${errors}`,
    );
    assert.deepEqual(team.disks, saved);
  };
  let publicKey = await keygen(3);
  await refused({ lost }, 'USAGE', /fewer than 3 holders are left/);
  publicKey = await keygen(2);
  await refused({ parties: ['phone', 'server'] }, 'USAGE', /parties leaves out backup/);
  await refused({ parties: team.names }, 'USAGE', /threshold is missing/);
  await refused({ threshold: 3 }, 'USAGE', /records no recovery key for backup, phone, server/);
  await refused({}, 'DISAGREEMENT', /threshold/, { threshold: 3, recoveryPublicKeys: noBackups(NAMES) });
  await refused({ lost }, 'DISAGREEMENT', /server must pass the share that was saved last/, { share: null });
  const all = { parties: team.names, threshold: 4, recoveryPublicKeys: noBackups(NAMES) };
  await refused(all, 'USAGE', /recoveryPublicKey is missing/);
  await refused({ share: null }, 'DISAGREEMENT', /no sharing is held by all the holders that are not lost$/);
});

test('a key grows, changes its threshold and shrinks, and each time only the new shares sign', async () => {
  const before = Secret.live;
  {
    using team = new Team(NAMES);
    const pair = ['phone', 'server'];
    const [{ publicKey }] = (await Promise.all(
      team.each((name, call) => team.keygenAt(name, { ...call, parties: pair }), pair),
    )) as [Key];
    const changes: readonly (readonly [Partial<ReshareOptions>, signers: readonly string[]])[] = [
      [{ parties: NAMES, threshold: 2 }, ['backup', 'phone']],
      [{ parties: NAMES, threshold: 3, recoveryPublicKeys: noBackups(NAMES) }, NAMES],
      [{ parties: NAMES, threshold: 2 }, ['backup', 'server']],
      [{ parties: pair, lost: ['backup'], recoveryPublicKeys: noBackups(pair) }, pair],
    ];
    for (const [change, signers] of changes) {
      const old = team.saved('phone');
      await Promise.all(
        team.each((name, call) => team.reshareAt(name, { ...call, publicKey, ...change }), change.parties),
      );
      assertValid('P-256', publicKey, await team.sign(signers));
      for (const name of change.parties!) assert.ok(!fitTogether([old, team.saved(name)]));
    }
    assert.ok(!fitTogether([team.saved('backup'), team.saved('server')]));
  }
  assert.equal(Secret.live, before);
});

test('after a change of the threshold was cut off, a refresh is refused, and the repeated change works', async () => {
  using team = new Team(NAMES);
  const publicKey = await team.keygen('P-256', 3);
  const change = { publicKey, threshold: 2 };
  await Promise.all(
    team.each((name, call) =>
      errorOf(team.reshareAt(name, { ...call, ...change, save: failingSave(team, name) })),
    ),
  );
  await assert.rejects(team.refresh(), { code: 'USAGE', hint: /repeat that reshare/ });
  await idle();
  await Promise.all(team.each((name, call) => team.reshareAt(name, { ...call, ...change })));
  await team.refresh();
});

test('after a replacement was cut off, the lost share takes part in no call without a code', async () => {
  using team = new Team(NAMES);
  const publicKey = await team.keygen('P-256', 2);
  const stolen = team.lose('phone');
  using thief = new Team(NAMES);
  // The second call replaces nobody, and must not make the survivors forget the first.
  for (const change of [{ lost }, {}]) {
    await Promise.all(
      team.each((name, call) =>
        errorOf(team.reshareAt(name, { ...call, ...change, publicKey, save: failingSave(team, name) })),
      ),
    );
    for (const name of NAMES) thief.disks.set(name, name === 'phone' ? stolen : team.saved(name));
    const refreshes = await Promise.all(thief.each((name, call) => errorOf(thief.refreshAt(name, call))));
    assert.match(refreshes[2]!.message, /a refresh could undo it/);
    const reshares = await Promise.all(
      thief.each((name, call) => errorOf(thief.reshareAt(name, { ...call, publicKey, confirm: undefined }))),
    );
    assert.match(reshares[2]!.message, /confirm is missing/);
  }
  await team.reshare(lost, publicKey);
  await team.refresh();
  assert.ok(!fitTogether([stolen, team.saved('server')]));
});

test('a share that is out of date is refused, and so is a second call on the key', async () => {
  using team = new Team(NAMES);
  const publicKey = await team.keygen('P-256', 2);
  const old = team.saved('server');
  team.lose('phone');
  await team.reshare(lost, publicKey);
  const call = { lost, publicKey, timeout: 1000 };
  await assert.rejects(team.reshareAt('server', { ...call, session: 'stale', share: old }), /out of date/);

  team.restart('server');
  const saved = new Map(team.disks);
  const stale = team.each((name, { session }) =>
    errorOf(team.reshareAt(name, { lost, publicKey, session, ...(name === 'server' && { share: old }) })),
  );
  assert.equal(
    (await errorOf(team.refreshAt('backup', { session: 'second', timeout: 1000 }))).code,
    'NOT_ALONE',
  );
  for (const { message } of await Promise.all(stale))
    assert.match(message, /no sharing is held by all the holders that are not lost/);
  assert.deepEqual(team.disks, saved);
});

test('a new device refreshes nothing while its first save runs', async () => {
  using team = new Team(NAMES);
  const publicKey = await team.keygen('P-256', 2);
  team.lose('phone');
  const codes: string[] = [];
  const save = async (share: Uint8Array): Promise<void> => {
    codes.push(
      (await errorOf(team.refreshAt('phone', { session: team.newSession(), share, timeout: 1000 }))).code,
    );
  };
  await Promise.all(
    team.each((name, call) =>
      team.reshareAt(name, { ...call, lost, publicKey, ...(name === 'phone' && { save }) }),
    ),
  );
  assert.deepEqual(codes, ['NOT_ALONE', 'NOT_ALONE']);
});

/**
 * Returns the error of a new phone that expects `publicKey`. Both survivors claim that key, and list
 * `listed`. The backup outlines `atBackup`, and the server `atServer`. Then the server shows the record
 * `listed`, and the backup `shown`.
 */
async function errorAtNewPhone(
  publicKey: Point,
  listed: Sharing,
  shown: Sharing | null,
  [atBackup, atServer]: readonly (Sharing | null)[] = [listed, listed],
  change: Partial<Outline> = {},
): Promise<MpcError> {
  const transports = memoryTransports(NAMES);
  const descriptor = { call: 'reshare', publicKey: toHex(publicKey.toBytes()), lost: 'phone' };
  const [held, outline] = chooseSharingRounds as Round<unknown, never>[];
  const outlineOf = ({ shid }: Sharing): Outline => ({
    shid,
    curve: 'P-256',
    parties: NAMES,
    threshold: 2,
    ...change,
  });
  const options = { session: 'one', timeout: 5000, parties: NAMES };
  const work = { random: randomBytes, compute: () => assert.fail('nothing is computed') };
  const { curve } = listed;
  const dealing = {
    parties: NAMES,
    descriptor: { ...descriptor, threshold: 2, sharing: toHex(listed.shid) },
    rounds: [...dealingHandshakeRounds(curve), recordRound],
    tagBytes: TAG_BYTES,
  };
  const survivors = ['backup', 'server'].map((self) =>
    new Calls(self, transports[self]!, work).run('dealing', options, async (call) => {
      await call.session({ parties: NAMES, descriptor, rounds: chooseSharingRounds }, async (run) => {
        const own = self === 'backup' ? atBackup : atServer;
        await run.broadcast(held!, { shids: [listed.shid] });
        await run.broadcast(outline!, { sharing: own && outlineOf(own) });
      });
      await call.session(dealing, async (run) => {
        await shakeHandsToDeal(run, { curve, recoveryKeys: [], onRecoveryKeys() {} });
        await run.broadcast(recordRound, { sharing: self === 'backup' ? shown : listed });
        await idle();
      });
    }),
  );
  const phone = createParty({ self: 'phone', transport: transports.phone! });
  const save = (): never => assert.fail('a share was saved');
  const failing = errorOf(
    phone.reshare({
      ...options,
      lost,
      threshold: 2,
      publicKey: publicKey.toBytes(),
      load: () => null,
      save,
      confirm: null,
    }),
  );
  await Promise.allSettled(survivors);
  return await failing;
}

test('a new device takes no share of another key, and names a survivor that shows another record', async () => {
  using team = new Team(NAMES);
  const newSharing = async (): Promise<Sharing> => {
    await team.keygen('P-256', 2);
    using held = readShare(team.saved('backup'));
    return held.sharing;
  };
  const [sharing, other] = [await newSharing(), await newSharing()];
  const { publicKey } = sharing;
  const ofOtherKey = await errorAtNewPhone(publicKey, other, other);
  assert.deepEqual([ofOtherKey.code, ofOtherKey.culprits], ['PROTOCOL', ['backup', 'server']]);
  const later = makeSharing({ ...sharing, epoch: 1 }, sharing.history!);
  for (const shown of [other, later, null, { ...sharing, history: undefined }]) {
    const { code, culprits } = await errorAtNewPhone(publicKey, sharing, shown);
    assert.deepEqual([code, culprits], ['PROTOCOL', ['backup']]);
  }
  // By this outline the phone would be a new holder, and not take the place of a lost one.
  const misled = await errorAtNewPhone(publicKey, sharing, sharing, undefined, {
    parties: ['backup', 'server'],
  });
  assert.match(misled.message, /the check of record of the sharing fails/);
  // Either of two sharings of the key may be the right one, so nobody is named.
  const cases = [
    [later, sharing, /would deal from different sharings/],
    [later, later, /backup, server must pass the share/],
    [null, null, /no sharing is held by all the holders that are not lost$/],
  ] as const;
  for (const [atBackup, atServer, message] of cases) {
    const error = await errorAtNewPhone(publicKey, sharing, sharing, [atBackup, atServer]);
    assert.deepEqual([error.code, error.culprits], ['DISAGREEMENT', []]);
    assert.match(error.message, message);
  }
});

test('the parties must agree on the key and on who is lost', async () => {
  using team = new Team(NAMES);
  const other = await team.keygen('P-256', 2);
  const publicKey = await team.keygen('P-256', 2);
  for (const [atPhone, field] of [
    [{ publicKey: other, share: undefined }, 'publicKey'],
    [{ lost: ['backup'] }, 'lost'],
  ] as const) {
    const calls = team.each((name, call) =>
      errorOf(team.reshareAt(name, { ...call, lost, publicKey, ...(name === 'phone' && atPhone) })),
    );
    assert.match((await Promise.all(calls))[1]!.message, new RegExp(`disagree: ${field}: `));
  }
});

test('a second device is replaced although nobody has seen the first replacement confirmed', async () => {
  using team = new Team(NAMES);
  const publicKey = await team.keygen('P-256', 2);
  team.lose('phone');
  const cut = team.each((name, call) =>
    errorOf(team.reshareAt(name, { ...call, lost, publicKey, save: failingSave(team, name, 'phone') })),
  );
  const { code, hint } = (await Promise.all(cut))[1]!;
  assert.equal(code, 'UNDECIDED');
  assert.match(hint!, /repeat the reshare/);
  assert.throws(() => team.at('phone').publicKey(team.saved('phone')), { code: 'UNDECIDED' });
  assert.deepEqual(
    NAMES.map((name) => isSettled(team.saved(name))),
    [false, false, false],
  );
  team.lose('backup');
  await team.reshare(['backup'], publicKey);
  assertValid('P-256', publicKey, await team.sign(['backup', 'phone']));
});

test('resharings that fail again and again fill no share, and keep the sharing that the survivors have in common', async () => {
  using team = new Team(NAMES);
  const publicKey = await team.keygen('P-256', 2);
  // Only the server's last save of this refresh is lost, so the common sharing is not its oldest.
  let saves = 0;
  const save = (share: Uint8Array) => (saves++ === 0 ? team.disks.set('server', share) : assert.fail('full'));
  await Promise.allSettled(
    team.each((name, call) => team.refreshAt(name, { ...call, ...(name === 'server' && { save }) })),
  );
  team.lose('phone');
  const fail = (): Promise<never> => idle().then(() => assert.fail('the disk is full'));
  for (let k = 0; k < 64; k += 1)
    await Promise.all(
      team.each((name, call) =>
        errorOf(team.reshareAt(name, { ...call, lost, publicKey, ...(name !== 'server' && { save: fail }) })),
      ),
    );
  const epochs = sharingsIn(team.saved('server')).map(({ epoch }) => epoch);
  assert.deepEqual([epochs.length, epochs[0], ...epochs.slice(-2)], [64, 65, 1, 0]);
  assert.ok(fitTogether([team.saved('server'), team.saved('backup')]));
  assert.deepEqual(await team.reshare(lost, publicKey), publicKey);
});
