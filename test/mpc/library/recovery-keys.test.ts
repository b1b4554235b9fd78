// Who decides on a holder's recovery key, and what a thief with the phone can do about its backups.
import '../../support/backups/short-proofs.js';
import '../../support/protocol/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import {
  backupOf,
  createRecoveryKey,
  isSettled,
  type MpcError,
  type RecoveryOptions,
  recoverShare,
  recoveryPublicKey,
} from '#src/mpc/library/protocol.js';
import { readShare, writeShare } from '#src/mpc/library/share.js';
import { WalletBackups } from '#src/mpc/library/wallet-backups.js';
import { type KeyShare, makeSharing } from '#src/mpc/protocol/key-share.js';
import { flipBit, setField, tamper } from '../../support/cheats/tamper.js';
import { assertValid, errorOf, fitTogether, idle, Team } from '../../support/protocol/library.js';
import { backedUp } from '../../support/protocol/library-backups.js';
import { DEVICES, dealersIn, type Logged, logging } from '../../support/protocol/library-relay.js';
import { beforeSealing } from '../../support/protocol/sealing.js';

const PAIR = ['phone', 'server'];
const [recoveryKey, otherKey] = [createRecoveryKey(), createRecoveryKey()];
const [owners, other] = [recoveryPublicKey(recoveryKey), recoveryPublicKey(otherKey)];

/** A wallet whose phone has the owner's recovery key. `names` may have devices that come later. */
async function wallet(parties = PAIR, threshold = parties.length, names = parties) {
  const team = new Team(names);
  team.recoveryPublicKeys.set('phone', owners);
  const keys = await Promise.all(
    team.each((name, call) => team.keygenAt(name, { ...call, parties, threshold }), parties),
  );
  return Object.assign(team, { publicKey: keys[0]!.publicKey });
}

type Wallet = Awaited<ReturnType<typeof wallet>>;

/** The calls that renew all shares. With `lost`, the protocol itself would excuse a backup. */
const renewals = (team: Wallet) => {
  const { publicKey } = team;
  return [
    (name: string, options: RecoveryOptions & { session: string }) => team.refreshAt(name, options),
    ...[[], ['tablet']].map(
      (lost) => (name: string, options: RecoveryOptions & { session: string }) =>
        team.reshareAt(name, { ...options, publicKey, lost }),
    ),
  ];
};

/** Asserts that calls fail at all parties before any dealing. Returns their errors. */
async function refused(team: Team, calls: () => Promise<unknown>[]): Promise<MpcError[]> {
  const saved = new Map(team.disks);
  const log: Logged[] = [];
  team.intercept = logging(log);
  const errors = await Promise.all(calls().map(errorOf));
  assert.deepEqual(dealersIn(log), []);
  assert.deepEqual(team.disks, saved);
  return errors;
}

const recoveredFrom = (share: Uint8Array, key = recoveryKey, holder = 'phone') =>
  recoverShare({ backup: backupOf(share, holder), recoveryKey: key });

for (const [parties, threshold] of [
  [PAIR, 2],
  [DEVICES, 2],
  [DEVICES, 3],
] as const)
  test(`one holder alone neither replaces, removes nor adds a recovery key: ${threshold} of ${parties.length}`, async () => {
    using team = await wallet([...parties], threshold);
    const attempts: readonly (readonly [string, RecoveryOptions])[] = [
      ['phone', { recoveryPublicKey: other }],
      ['phone', { recoveryPublicKey: null }],
      ['phone', { recoveryPublicKeys: { server: other } }],
      ['server', { recoveryPublicKeys: { phone: other } }],
    ];
    for (const renew of renewals(team).slice(0, 2))
      for (const [thief, options] of attempts) {
        const errors = await refused(team, () =>
          team.each((name, call) => renew(name, { ...call, ...(name === thief && options) })),
        );
        assert.ok(
          errors.some(({ code, message }) => code === 'DISAGREEMENT' && /recovery key of/.test(message)),
        );
      }
    await team.refresh();
    assert.deepEqual(await recoveredFrom(team.saved('phone')), team.saved('phone'));
  });

test('a recovery key changes or goes if every holder says so, and stays that way', async () => {
  using team = await wallet();
  await team.refresh({ recoveryPublicKeys: { phone: other } });
  await team.refresh();
  assert.deepEqual(await recoveredFrom(team.saved('server'), otherKey), team.saved('phone'));
  await assert.rejects(recoveredFrom(team.saved('server')), {
    code: 'BACKUP',
    message: /wrong recovery key/,
  });
  await team.refresh({ recoveryPublicKeys: { phone: null } });
  await team.refresh();
  assert.throws(() => backupOf(team.saved('server'), 'phone'), { code: 'BACKUP' });
});

test('no backup travels where the others are a quorum, since it would outlive a resharing', async () => {
  using team = await wallet([...DEVICES], 2);
  for (const name of ['laptop', 'server'])
    assert.throws(() => backupOf(team.saved(name), 'phone'), { code: 'BACKUP' });
});

test("a peer cannot choose a new holder's recovery key", async () => {
  const planted = { recoveryPublicKeys: { laptop: other } };
  using team = await wallet(PAIR, 2, [...DEVICES]);
  const { publicKey } = team;
  for (const own of [
    {},
    { recoveryPublicKey: null },
    { recoveryPublicKey: recoveryPublicKey(createRecoveryKey()) },
  ]) {
    const optionsAt = (name: string) => ({
      threshold: 2,
      recoveryPublicKey: undefined,
      ...(name === 'laptop' ? own : planted),
    });
    const calls = [
      () => team.each((name, call) => team.keygenAt(name, { ...call, ...optionsAt(name) })),
      () => team.each((name, call) => team.reshareAt(name, { ...call, publicKey, ...optionsAt(name) })),
    ];
    for (const each of calls)
      assert.ok((await refused(team, each)).some(({ code }) => code === 'DISAGREEMENT'));
  }
  await Promise.all(
    team.each((name, call) =>
      team.reshareAt(name, {
        ...call,
        publicKey,
        threshold: 3,
        ...(name === 'laptop' && { recoveryPublicKey: other }),
      }),
    ),
  );
  assert.deepEqual(await recoveredFrom(team.saved('server'), otherKey, 'laptop').then(isSettled), true);
});

test("a device in a lost one's place keeps its recovery key, and cannot bring another", async () => {
  using team = await wallet([...DEVICES], 2);
  const { publicKey } = team;
  team.lose('phone');
  const [error] = await refused(team, () =>
    team.each((name, call) =>
      team.reshareAt(name, {
        ...call,
        publicKey,
        lost: ['phone'],
        ...(name === 'phone' && { recoveryPublicKey: other }),
      }),
    ),
  );
  assert.match(error!.message, /as the recovery key of phone/);
  await team.reshare(['phone'], publicKey);
  assert.deepEqual(await recoveredFrom(team.saved('phone')), team.saved('phone'));
});

test("a recovery key is refused if it would open the whole key, or is the wallet's own", async () => {
  using team = await wallet();
  const calls = [
    () => team.each((name, call) => team.keygenAt(name, { ...call, recoveryPublicKey: owners })),
    () =>
      team.each((name, call) => team.refreshAt(name, { ...call, recoveryPublicKeys: { server: owners } })),
  ];
  for (const each of calls)
    assert.ok(
      (await refused(team, each)).some(
        ({ code, message }) => code === 'USAGE' && /same recovery key/.test(message),
      ),
    );
  const recoveryPublicKeys = { phone: team.publicKey };
  const [error] = await Promise.all(
    team.each((name, call) => errorOf(team.refreshAt(name, { ...call, recoveryPublicKeys }))),
  );
  assert.deepEqual([error!.code, /the public key of the share itself/.test(error!.message)], ['USAGE', true]);
});

test('a recovery key that is no point is refused in a message too', async () => {
  using team = await wallet();
  const action = setField('broadcast.recoveryKeys.0.key', new Uint8Array(65).fill(4));
  team.intercept = tamper({ from: 'phone', step: 'handshake', round: 'commit' }, action).intercept;
  const [, error] = await Promise.all(team.each((name, call) => errorOf(team.refreshAt(name, call))));
  assert.deepEqual([error!.code, /not a key of P-256/.test(error!.message)], ['PROTOCOL', true]);
});

test('a thief who withholds or fakes the backup is named, and the server saves nothing', async (t) => {
  const before = Secret.live;
  {
    using team = await wallet();
    const saved = new Map(team.disks);
    using held = readShare(team.saved('phone'));
    const backupTo = ({ sharing, self, x }: KeyShare, key: Uint8Array): Uint8Array =>
      backedUp({ sharing, self, x } as KeyShare, [
        { holder: 'phone', key },
        { holder: 'server', key: null },
      ]).recovery![0]!.backup!;
    const sending = (backup: Uint8Array | null) => () => {
      team.intercept = beforeSealing(
        tamper({ from: 'phone', round: 'backup' }, setField('direct', backup)).intercept,
      );
    };
    // Only the phone has a recovery key, so only it creates a backup, and only its announcement is not null.
    const cheats = [
      () => t.mock.method(WalletBackups.prototype, 'create', async () => undefined),
      () => t.mock.method(WalletBackups.prototype, 'announce', () => null),
      () =>
        t.mock.method(WalletBackups.prototype, 'create', async (share: KeyShare) => backupTo(share, other)),
      sending(held.shares[0]!.recovery![0]!.backup),
      sending(Uint8Array.of(1)),
      () => {
        team.intercept = beforeSealing(
          tamper({ from: 'phone', round: 'backup' }, flipBit('direct')).intercept,
        );
      },
    ];
    for (const renew of renewals(team))
      for (const cheat of cheats) {
        cheat();
        const [, error] = await Promise.all(team.each((name, call) => errorOf(renew(name, call))));
        assert.deepEqual([error!.code, error!.culprits], ['PROTOCOL', ['phone']], error!.message);
        assert.match(error!.message, /backup of the new share/);
        assert.equal(team.saved('server'), saved.get('server'));
        t.mock.restoreAll();
        team.intercept = () => undefined;
        team.restart('phone');
        team.disks.set('phone', saved.get('phone')!);
      }
  }
  assert.equal(Secret.live, before);
});

/** Adds a sharing that no peer knows to the phone's share, so many epochs ahead. */
function makeUp(team: Team, ahead: number): void {
  using held = readShare(team.saved('phone'));
  const newest = held.shares[0]!;
  const sharing = makeSharing(
    { ...newest.sharing, epoch: newest.sharing.epoch + ahead },
    newest.sharing.history!,
  );
  team.disks.set('phone', writeShare([{ ...newest, sharing }, ...held.shares]));
}

/** The server saves the new share, and waits in vain for the phone's proof. */
async function cutOff(
  team: Wallet,
  kind: 0 | 1,
  keepsShare: boolean,
  options: RecoveryOptions = {},
): Promise<void> {
  const save = async (share: Uint8Array, previous?: Uint8Array): Promise<void> => {
    if (`${share}` === `${previous}`) return;
    if (keepsShare) team.disks.set('phone', share);
    await idle();
    throw new Error('the thief hangs up');
  };
  const renew = renewals(team)[kind]!;
  const [, error] = await Promise.all(
    team.each((name, call) =>
      errorOf(renew(name, { ...call, ...options, ...(name === 'phone' && { save }) })),
    ),
  );
  assert.equal(error!.code, 'UNDECIDED');
}

test('a new recovery key that was cut off is not dropped by a call that is silent about it', async () => {
  using team = await wallet();
  const recoveryPublicKeys = { phone: other };
  await cutOff(team, 0, false, { recoveryPublicKeys });
  for (const renew of renewals(team).slice(0, 2)) {
    const [, error] = await refused(team, () => team.each(renew));
    assert.deepEqual(
      [error!.code, error!.message],
      ['USAGE', 'a change of the recovery key of phone was cut off'],
    );
  }
  await team.refresh({ recoveryPublicKeys });
  assert.deepEqual(await recoveredFrom(team.saved('server'), otherKey), team.saved('phone'));
});

const THEFTS: Record<string, (team: Wallet) => Promise<unknown>> = {
  'refreshes of its own': (team) => team.refresh().then(() => team.refresh()),
  'calls that it cuts off': async (team) => {
    for (const keepsShare of [false, true, true])
      for (const kind of [0, 1] as const) await cutOff(team, kind, keepsShare);
  },
  'the highest epochs': async (team) => {
    for (const kind of [0, 1, 1, 0] as const) {
      makeUp(team, 1000);
      await cutOff(team, kind, true);
    }
  },
  'a made-up sharing beyond the highest epoch': async (team) => {
    makeUp(team, 1001);
    const [, error] = await Promise.all(team.each((name, call) => errorOf(team.refreshAt(name, call))));
    assert.deepEqual([error!.code, error!.culprits], ['PROTOCOL', ['phone']]);
  },
  'getting the name barred': async (team) => {
    team.intercept = beforeSealing(
      tamper({ from: 'phone', round: 'seed open' }, flipBit('direct.seed')).intercept,
    );
    await Promise.all(team.each((name, call) => errorOf(team.signAt(name, call))));
    assert.match((await errorOf(team.signAt('server', { session: 'barred' }))).hint!, /signs no more/);
  },
  'a message that is not bytes': async (team) => {
    team.inject('phone', 'server', 'text' as never);
    await idle();
    assert.match((await errorOf(team.refreshAt('server', { session: 'text' }))).message, /not bytes/);
  },
};

for (const [what, theft] of Object.entries(THEFTS))
  test(`a thief cannot block the owner's refresh by ${what}`, async () => {
    using team = await wallet();
    const { publicKey } = team;
    await theft(team);
    team.intercept = () => undefined;
    const stolen = team.lose('phone');
    const storage = { load: () => team.disks.get('phone'), save: team.saveAt('phone') };
    await recoverShare({
      backup: backupOf(team.saved('server'), 'phone'),
      recoveryKey,
      publicKey,
      ...storage,
    });
    const atPhone = team.refreshAt('phone', { session: 'revoke' });
    await idle();
    await Promise.all([atPhone, team.refreshAt('server', { session: 'revoke' })]);
    assert.ok(!fitTogether([stolen, team.saved('server')]));
    if (what === 'getting the name barred') team.restart('server');
    assertValid('P-256', publicKey, await team.sign());
  });
