// Keys, signatures and refreshes through `ecdsa-mpc/protocol`, and what a caller gets for its mistakes.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Secret } from '#src/core/bytes.js';
import * as library from '#src/mpc/library/protocol.js';
import { createParty, memoryTransports, type Transport } from '#src/mpc/library/protocol.js';
import {
  assertValid,
  DIGEST,
  discard,
  errorOf,
  idle,
  sharingsIn,
  Team,
} from '../../support/protocol/library.js';
import { REPOSITORY } from '../../support/repository.js';

test('the entry point exports only what the manual describes', () => {
  const page = readFileSync(join(REPOSITORY, 'docs/develop/library.md'), 'utf8');
  const undescribed = Object.keys(library).filter((name) => !new RegExp(`\\b${name}\\b`).test(page));
  // It only names its upgrade step.
  assert.deepEqual(undescribed, ['createBackup']);
});

for (const name of ['library.md', 'library-recovery.md'])
  test(`the program of ${name} prints what the page shows`, () => {
    const page = readFileSync(join(REPOSITORY, 'docs/develop', name), 'utf8');
    const [, program = '', shown = ''] = /^```js\n(.*?)^```\n\n```console\n.*?\n(.*?)^```/ms.exec(page)!;
    const options = { cwd: REPOSITORY, encoding: 'utf8' } as const;
    const output = execFileSync(process.execPath, ['--input-type=module', '--eval', program], options);
    assert.deepEqual(output.split('\n').sort(), shown.split('\n').sort());
  });

for (const curve of ['secp256k1', 'P-256'] as const)
  test(`${curve}: a key signs before and after a refresh, and no secret stays in memory`, async () => {
    const before = Secret.live;
    {
      using team = new Team();
      team.intercept = (_from, _to, bytes) => void assert.ok(bytes.length < 64_000);
      const publicKey = await team.keygen(curve);
      assert.deepEqual(team.at('bob').publicKey(team.saved('bob')), publicKey);
      const signature = await team.sign();
      assertValid(curve, publicKey, signature);
      assert.deepEqual(structuredClone(signature), signature);
      const old = team.saved('alice');
      assert.deepEqual(await team.refresh(), publicKey);
      assertValid(curve, publicKey, await team.sign(team.names, 'another'), 'another');

      team.disks.set('alice', old);
      for (const error of await Promise.all(team.each((name, call) => errorOf(team.signAt(name, call))))) {
        assert.deepEqual([error.code, error.culprits], ['DISAGREEMENT', []]);
        assert.match(error.message, /no sharing is held by every party/);
        assert.match(error.hint!, /the share that was saved last/);
      }
    }
    assert.equal(Secret.live, before);
  });

test('any two holders of a 2-of-3 key sign, in any order of their names', async () => {
  using team = new Team(['carol', 'alice', 'bob']);
  const publicKey = await team.keygen('P-256', 2);
  assertValid('P-256', publicKey, await team.sign(['carol', 'alice']));
  await team.refresh();
  assertValid('P-256', publicKey, await team.sign(['bob', 'carol']));
  for (const signers of [undefined, team.names, ['alice', 'dave']]) {
    const error = await errorOf(team.signAt('alice', { session: team.newSession(), signers }));
    assert.deepEqual(
      [error.code, error.message],
      ['USAGE', "signers does not name exactly 2 of the key's holders"],
    );
  }
});

test('a bad argument is named, and changes nothing', async () => {
  using team = new Team();
  const publicKey = await team.keygen();
  const session = 'refused';
  const keygen = (options: object) => team.keygenAt('alice', { session, ...options });
  const sign = (options: object) => team.signAt('alice', { session, ...options });
  const cases: readonly (readonly [Promise<unknown>, RegExp])[] = [
    [team.at('alice').sign(undefined as never), /options are not an object/],
    [keygen({ session: undefined }), /session is not/],
    [keygen({ session: 'é' }), /session is not/],
    [keygen({ session: 'x'.repeat(101) }), /session is not/],
    [keygen({ curve: 'Ed25519' }), /curve is unknown/],
    [keygen({ curve: 'constructor' }), /curve is unknown/],
    [keygen({ parties: ['alice'] }), /parties is not a list of 2 to 64/],
    [keygen({ parties: ['alice', 'Bob'] }), /invalid name/],
    [keygen({ parties: ['alice', 'alice'] }), /a name twice/],
    [keygen({ parties: ['bob', 'carol'] }), /leaves out alice/],
    [keygen({ threshold: 1 }), /threshold is not an integer from 2 to 2/],
    [keygen({ threshold: 3 }), /threshold is not/],
    [keygen({ treshold: 2 }), /no option "treshold"/],
    [keygen({ save: undefined }), /save is not a function/],
    [keygen({ signal: new AbortController() }), /not an AbortSignal/],
    [keygen({ timeout: 0 }), /timeout is not/],
    [keygen({ timeout: 2 ** 31 }), /timeout is not/],
    [sign({ digest: DIGEST.subarray(1) }), /digest is not/],
    [sign({ digest: 'a'.repeat(32) }), /digest is not/],
    [sign({ signers: ['bob', 'carol'] }), /signers leaves out alice/],
    [team.refreshAt('alice', { session, save: 5 as never }), /save is not a function/],
  ];
  const errors = await Promise.all(cases.map(([call]) => errorOf(call)));
  for (const [k, error] of errors.entries()) {
    assert.equal(error.code, 'USAGE');
    assert.match(error.message, cases[k]![1]);
  }
  assertValid('P-256', publicKey, await team.sign());

  const { alice: transport } = memoryTransports(['alice', 'bob']);
  assert.throws(() => createParty({ self: 'Alice', transport }), { code: 'USAGE', message: /self is not/ });
  assert.throws(() => createParty({ self: 'a', transport: {} as never }), /transport is not/);
});

test('a digest of 0 is refused without waiting for a peer, because anybody can sign it', async () => {
  using team = new Team();
  await team.keygen();
  const digest = new Uint8Array(32);
  const error = await errorOf(team.signAt('alice', { session: team.newSession(), digest }));
  assert.match(error.message, /digest is 0/);
});

test('parties that make different calls are told how they differ', async () => {
  using team = new Team();
  await team.keygen();
  const other = new Uint8Array(32).fill(7);
  const calls = [
    [(session: string) => team.signAt('bob', { session, digest: other }), /digest: bob has "0707/],
    [(session: string) => team.refreshAt('bob', { session }), /call: bob has "refresh"/],
  ] as const;
  for (const [atBob, message] of calls) {
    const session = team.newSession();
    const [error] = await Promise.all([errorOf(team.signAt('alice', { session })), errorOf(atBob(session))]);
    assert.equal(error.code, 'DISAGREEMENT');
    assert.match(error.message, message);
  }
});

test('arguments are copied, and may come from another realm or a part of a buffer', async () => {
  using team = new Team();
  const publicKey = await team.keygen();
  const foreign = (bytes: Uint8Array): Uint8Array =>
    runInNewContext('Uint8Array.of(9, ...bytes).subarray(1)', { bytes });
  const signing = team.each((name, call) => {
    const [share, digest] = [foreign(team.saved(name)), foreign(DIGEST)];
    const signature = team.signAt(name, { ...call, share, digest });
    for (const bytes of [share, digest]) bytes.fill(0);
    return signature;
  });
  assertValid('P-256', publicKey, (await Promise.all(signing))[0]!);
});

test('a silent peer is named when the time is over, or the signal times out', async () => {
  using team = new Team();
  await team.keygen();
  for (const limit of [{ timeout: 5 }, { signal: AbortSignal.timeout(50) }]) {
    const error = await errorOf(team.signAt('alice', { session: team.newSession(), ...limit }));
    assert.deepEqual([error.code, error.culprits], ['TIMEOUT', ['bob']]);
    assert.match(error.message, /not heard from bob/);
  }
});

test('a call without a timeout ends after a minute', async (t) => {
  using team = new Team();
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const failing = errorOf(team.keygenAt('alice', { session: 'alone' }));
  await idle();
  t.mock.timers.tick(60_000);
  assert.equal((await failing).message, 'no result after 60000 ms: not heard from bob (the hello)');
});

test('a signal ends each kind of call, and a peer learns of it whether it comes first or last', async () => {
  using team = new Team();
  await team.keygen();
  const saved = new Map(team.disks);
  for (const kind of ['keygenAt', 'signAt', 'refreshAt'] as const)
    for (const order of ['peer first', 'peer last', 'aborted later']) {
      const [session, controller, reason] = [team.newSession(), new AbortController(), new Error('no')];
      const atBob = () => errorOf(team[kind]('bob', { session }));
      const early = order === 'peer first' ? atBob() : undefined;
      await idle();
      if (order !== 'aborted later') controller.abort(reason);
      const failing = errorOf(team[kind]('alice', { session, signal: controller.signal }));
      await idle();
      controller.abort(reason);
      const [own, theirs] = [await failing, await (early ?? atBob())];
      assert.deepEqual([own.code, own.cause], ['INTERRUPTED', reason]);
      assert.deepEqual([theirs.code, theirs.culprits], ['PEER_LEFT', ['alice']], `${kind}, ${order}`);
    }
  assert.deepEqual(team.disks, saved);
});

test('closing a party ends its calls at once, and refuses later ones', async () => {
  using team = new Team();
  const failing = errorOf(team.keygenAt('alice', { session: 'one' }));
  team.at('alice').close();
  assert.equal((await failing).code, 'INTERRUPTED');
  assert.equal((await errorOf(team.keygenAt('alice', { session: 'two' }))).message, 'this party is closed');
});

test('a failed call is remembered without the memory of its session', async () => {
  setFlagsFromString('--expose-gc');
  using team = new Team();
  const abort = async (): Promise<WeakRef<object>> => {
    const reason = {};
    await errorOf(team.keygenAt('alice', { session: 'one', signal: AbortSignal.abort(reason) }));
    return new WeakRef(reason);
  };
  const reason = await abort();
  await idle();
  runInNewContext('gc')();
  assert.equal(reason.deref(), undefined);
});

test('a failed save names its cause only to its own party, and no share is lost', async () => {
  using team = new Team();
  const publicKey = await team.keygen();
  for (const failsAt of [1, 2]) {
    let saves = 0;
    const cause = new Error('no room in /secret/folder');
    const save = (share: Uint8Array): void => {
      saves += 1;
      if (saves === failsAt) throw cause;
      team.disks.set('alice', share);
    };
    const session = team.newSession();
    const [own, theirs] = await Promise.all([
      errorOf(team.refreshAt('alice', { session, save })),
      team.refreshAt('bob', { session }).then(
        () => 'done',
        (error: Error) => error.message,
      ),
    ]);
    assert.equal(own.code, failsAt === 1 ? 'FILE' : 'UNDECIDED');
    const failure = failsAt === 1 ? own : (own.cause as Error);
    assert.deepEqual([failure.message, failure.cause], [`save has failed: ${cause.message}`, cause]);
    assert.match(theirs, /alice aborted; it reports FILE: "a file cannot be/);
    assert.ok(!theirs.includes('/secret'));
    assertValid('P-256', publicKey, await team.sign());
  }
  assert.equal(sharingsIn(team.saved('alice'), 'alice').length, 2);
  await team.refresh();
  assert.equal(sharingsIn(team.saved('alice'), 'alice').length, 1);
});

/** Creates a key between two parties whose transports are changed by `wrap`. */
function keygenOver(wrap: (transport: Transport) => Transport): Promise<unknown>[] {
  const parties = ['alice', 'bob'] as const;
  const transports = memoryTransports(parties);
  return parties.map((self) =>
    createParty({ self, transport: wrap(transports[self]) }).keygen({
      session: 'one',
      curve: 'P-256',
      parties,
      recoveryPublicKey: null,
      save: discard,
    }),
  );
}

test('an asynchronous transport gets one message at a time, and all of them before the call ends', async () => {
  let [count, unsent] = [0, 0];
  const calls = keygenOver(({ send, subscribe }) => ({
    subscribe,
    async send(to, message) {
      unsent += 1;
      count += 1;
      // Earlier messages take longer, so that they would be overtaken.
      await new Promise((resolve) => setTimeout(resolve, count % 3 === 0 ? 1 : 8));
      send(to, message);
      unsent -= 1;
    },
  }));
  await Promise.all(calls);
  assert.equal(unsent, 0);

  const { alice, bob } = memoryTransports(['alice', 'bob']);
  let isClosed = false;
  const slow: Transport = {
    subscribe: alice.subscribe,
    send: (to, message) => idle().then(() => isClosed || alice.send(to, message)),
  };
  const options = {
    session: 'one',
    curve: 'P-256',
    parties: ['alice', 'bob'],
    recoveryPublicKey: null,
    save: discard,
  } as const;
  const atBob = createParty({ self: 'bob', transport: bob }).keygen(options);
  await createParty({ self: 'alice', transport: slow }).keygen(options);
  isClosed = true;
  await atBob;
});

test('a transport may transfer what it sends, deliver an ArrayBuffer, and reuse it', async () => {
  await Promise.all(
    keygenOver(({ send, subscribe }) => ({
      send: (to, message) => send(to, structuredClone(message, { transfer: [message.buffer] })),
      subscribe: (receive) =>
        subscribe((from, message) => {
          const copy = new Uint8Array(message);
          receive(from, copy.buffer);
          copy.fill(0);
        }),
    })),
  );
});

test('a transport that fails, or delivers something other than bytes, is named as the cause', async () => {
  const send = (): never => {
    throw new Error('the socket is closed');
  };
  const [failed] = await Promise.all(keygenOver((transport) => ({ ...transport, send })).map(errorOf));
  assert.deepEqual([failed!.code, failed!.culprits], ['PEER_LEFT', ['bob']]);
  assert.match(failed!.hint!, /the socket is closed/);

  const blobs = keygenOver(({ send, subscribe }) => ({
    send,
    subscribe: (receive) => subscribe((from) => receive(from, new Blob([]) as never)),
  }));
  const [wrong] = await Promise.all(blobs.map(errorOf));
  assert.deepEqual([wrong!.code, wrong!.culprits], ['USAGE', []]);
  assert.match(wrong!.message, /from bob that is not bytes/);
});
