// Derived keys, import and export of `ecdsa-mpc/protocol`, against @scure/bip32 and the vectors of SLIP-0010.
import '../../support/protocol/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { HDKey } from '@scure/bip32';
import { fromHex, Secret, toHex } from '#src/core/bytes.js';
import {
  type CallOptions,
  exportKey,
  type ImportOptions,
  type Key,
  type Save,
  xpub,
} from '#src/mpc/library/protocol.js';
import { flipBit, setField, tamper } from '../../support/cheats/tamper.js';
import { assertValid, errorOf, Team } from '../../support/protocol/library.js';
import { beforeSealing } from '../../support/protocol/sealing.js';

const uncompressed = ({ publicKey }: HDKey): Uint8Array =>
  secp256k1.Point.fromBytes(publicKey!).toBytes(false);

const signWith = async (team: Team, path: string) =>
  (await Promise.all(team.each((name, call) => team.signAt(name, { ...call, path }))))[0]!;

const importInto = (team: Team, key: Partial<ImportOptions> & Pick<ImportOptions, 'publicKey'>) =>
  Promise.all(team.each((name, call) => team.importAt(name, { ...call, ...key })));

test('derived keys are those that @scure/bip32 finds below the xpub, also after a refresh', async () => {
  using team = new Team();
  const publicKey = await team.keygen('secp256k1');
  const root = HDKey.fromExtendedKey(xpub(team.saved('alice')));
  assert.deepEqual(uncompressed(root), publicKey);
  await team.refresh();
  const share = team.saved('bob');
  for (const path of ['m', 'm/0/5', '1/2147483647', '0/1/2/3/4/5/6/7/8/9']) {
    const child = root.derive(path.startsWith('m') ? path : `m/${path}`);
    assert.deepEqual(team.at('bob').publicKey(share, path), uncompressed(child));
    assert.equal(xpub(share, path), child.publicExtendedKey);
    assertValid('secp256k1', uncompressed(child), await signWith(team, path));
  }
  assert.throws(() => team.at('bob').publicKey(share, 0 as never), { code: 'USAGE' });
  assert.throws(() => xpub(share, 0 as never), { code: 'USAGE' });
});

test('signers must agree on the path, but not on how it is written', async () => {
  using team = new Team();
  await team.keygen();
  const signing = (paths: readonly (string | undefined)[]) =>
    team.each((name, call) => team.signAt(name, { ...call, path: paths[team.names.indexOf(name)] }));
  await Promise.all(signing(['m/0/5', '0/5']));
  await Promise.all(signing(['m', undefined]));
  const [error] = await Promise.all(signing(['0/5', '0/6']).map(errorOf));
  assert.deepEqual([error!.code, error!.culprits], ['DISAGREEMENT', []]);
  assert.match(error!.message, /path: bob has "0\/6"/);
});

test('a bad path is refused with its cause, and P-256 has no xpub', async () => {
  using team = new Team();
  await team.keygen();
  const share = team.saved('alice');
  const paths = [
    ...["m/44'/60'/0'/0/0", '0h/1'].map((path) => [path, /hardened/] as const),
    ...['', 'm/', '0/', '-1', '01', '2147483648', '0/'.repeat(10).concat('0')].map(
      (path) => [path, /not the path/] as const,
    ),
    ...[5, [0, 5], null].map((path) => [path as never, /path is not a string/] as const),
  ];
  const { publicKey } = team.at('alice');
  for (const [path, message] of paths) {
    assert.throws(() => team.at('alice').publicKey(share, path), { code: 'USAGE', message });
    assert.throws(() => publicKey(share, path), { code: 'USAGE', message });
    assert.throws(() => publicKey.call(share, share, path), { code: 'USAGE', message });
    await assert.rejects(team.signAt('alice', { session: 'unused', path }), { code: 'USAGE', message });
  }
  assert.throws(() => [share].map(publicKey as never), { code: 'USAGE' });
  assert.throws(() => xpub(share), { code: 'USAGE', message: 'a key on P-256 has no xpub' });
});

test('an imported account keeps its addresses, and is exported as it came', async () => {
  const before = Secret.live;
  {
    using team = new Team(['alice', 'bob', 'carol']);
    const account = HDKey.fromMasterSeed(new Uint8Array(32).fill(1)).derive("m/44'/60'/0'");
    const [privateKey, chainCode] = [account.privateKey!, account.chainCode!];
    const key = { curve: 'secp256k1', threshold: 2, publicKey: account.publicKey!, chainCode } as const;
    const keys = await importInto(team, { ...key, privateKey: Buffer.from(privateKey) });
    for (const { publicKey } of keys) assert.deepEqual(publicKey, uncompressed(account));
    await team.refresh();
    const signers = ['bob', 'carol'];
    const [signature] = await Promise.all(
      team.each((name, call) => team.signAt(name, { ...call, signers, path: '0/3' }), signers),
    );
    assertValid('secp256k1', uncompressed(account.derive('m/0/3')), signature!);
    for (const names of [signers, ['carol', 'alice'], team.names])
      assert.deepEqual(exportKey(names.map((name) => team.saved(name))), { privateKey, chainCode });

    // The epochs of the same key begin anew, although these party objects have saved later ones.
    await importInto(team, { ...key, privateKey });
    await team.refresh();
  }
  assert.equal(Secret.live, before);
});

test('P-256 derives as in test vector 1 of SLIP-0010, from m/0H to m/0H/1', async () => {
  using team = new Team();
  const privateKey = fromHex('6939694369114c67917a182c59ddb8cafc3004e63ca5d3b84403ba8613debc0c')!;
  const chainCode = fromHex('3460cea53e6a6bb5fb391eeef3237ffd8724bf0a40e94943c98b83825342ee11')!;
  await importInto(team, { privateKey, chainCode, publicKey: p256.getPublicKey(privateKey, false) });
  const child = team.at('bob').publicKey(team.saved('bob'), '1');
  assert.equal(
    toHex(p256.Point.fromBytes(child).toBytes(true)),
    '03526c63f8d0b4bbbf9c80df553fe66742df4676b241dabefdef67733e070f6844',
  );
  assertValid('P-256', child, await signWith(team, '1'));
});

test('an import with a bad argument is refused with its cause, and saves nothing', async () => {
  using team = new Team();
  const [privateKey, other] = [p256.utils.randomSecretKey(), p256.utils.randomSecretKey()];
  const publicKey = p256.getPublicKey(privateKey);
  const cases: readonly (readonly [Partial<ImportOptions>, RegExp])[] = [
    [{ importer: 'carol' }, /importer is not one of parties/],
    [{ importer: 'bob' }, /privateKey is given, but the importer is bob/],
    [{ privateKey: undefined }, /privateKey is not a Uint8Array of 32 bytes/],
    [{ privateKey: toHex(privateKey) as never }, /privateKey is not a Uint8Array of 32 bytes/],
    [{ privateKey: other }, /privateKey does not belong to publicKey/],
    [{ privateKey: new Uint8Array(32) }, /privateKey does not belong to publicKey/],
    [{ publicKey: privateKey }, /publicKey is not a public key/],
    [{ publicKey: publicKey.with(0, 4) }, /publicKey is not a public key/],
    [{ publicKey: new Uint8Array(33).fill(255).with(0, 2) }, /publicKey is not a point of P-256/],
    [{ chainCode: publicKey }, /chainCode is neither/],
  ];
  for (const [options, message] of cases) {
    const call = { session: team.newSession(), publicKey, privateKey, timeout: 1000, ...options };
    const error = await errorOf(team.importAt('alice', call));
    assert.equal(error.code, 'USAGE');
    assert.match(error.message, message);
    assert.ok(!`${error.message} ${error.hint}`.includes(toHex(privateKey)));
  }
  for (const atBob of [{ chainCode: other }, { publicKey: p256.getPublicKey(other) }]) {
    const calls = team.each((name, call) =>
      errorOf(team.importAt(name, { ...call, publicKey, privateKey, ...(name === 'bob' && atBob) })),
    );
    for (const { code } of await Promise.all(calls)) assert.equal(code, 'DISAGREEMENT');
  }
  assert.equal(team.disks.size, 0);
});

test('an importer that does not prove its key is named, and nobody saves a share', async () => {
  using team = new Team();
  const privateKey = p256.utils.randomSecretKey();
  const key = { privateKey, publicKey: p256.getPublicKey(privateKey) };
  for (const action of [setField('direct.proof', null), flipBit('direct.proof.z')]) {
    team.intercept = beforeSealing(tamper({ from: 'alice', step: 'importer' }, action).intercept);
    const [, error] = await Promise.all(
      team.each((name, call) => errorOf(team.importAt(name, { ...call, ...key }))),
    );
    assert.deepEqual([error!.code, error!.culprits, team.disks.size], ['PROTOCOL', ['alice'], 0]);
  }
});

test('two users who have imported one key into one server refresh independently', async () => {
  using team = new Team(['ann', 'ben', 'server']);
  const privateKey = p256.utils.randomSecretKey();
  const shares = new Map<string, Uint8Array>();
  const withServer = (
    user: string,
    act: (name: string, options: CallOptions & { save: Save }) => Promise<Key>,
  ) =>
    Promise.all(
      team.each(
        (name, call) => act(name, { ...call, save: (share, _previous) => shares.set(user + name, share) }),
        [user, 'server'],
      ),
    );
  for (const importer of ['ann', 'ben']) {
    const key = {
      curve: 'P-256',
      parties: [importer, 'server'],
      importer,
      chainCode: 'new',
      recoveryPublicKey: null,
      publicKey: p256.getPublicKey(privateKey),
    } as const;
    await withServer(importer, (name, call) =>
      team.at(name).importKey({ ...call, ...key, privateKey: name === importer ? privateKey : undefined }),
    );
  }
  const refresh = (user: string) =>
    withServer(user, (name, call) => team.at(name).refresh({ ...call, share: shares.get(user + name)! }));
  await refresh('ben');
  await Promise.all([refresh('ann'), refresh('ben')]);
});

test('an export says what is wrong with its shares', async () => {
  const before = Secret.live;
  using team = new Team(['alice', 'bob', 'carol']);
  await team.keygen('P-256', 2);
  const otherKey = team.saved('bob');
  await team.keygen('P-256', 2);
  const old = team.saved('bob');
  await team.refresh();
  const alice = team.saved('alice');
  const cases = [
    [alice, 'USAGE', /not a list of shares/],
    [[], 'USAGE', /not a list of shares/],
    [[alice, alice], 'USAGE', /needs the shares of 2 holders, and these are only of alice/],
    [[alice, otherKey], 'USAGE', /different keys/],
    [[alice, old.subarray(1)], 'FILE', /damaged/],
    [[alice, old], 'DISAGREEMENT', /from before a refresh/],
  ] as const;
  for (const [shares, code, message] of cases)
    assert.throws(() => exportKey(shares as never), { code, message });
  assert.deepEqual(exportKey([old, alice, team.saved('carol')]), exportKey([alice, team.saved('bob')]));
  assert.equal(Secret.live, before);
});
