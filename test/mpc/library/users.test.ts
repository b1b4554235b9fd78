// One party object serves many users, who choose the same session ids. None learns of another's call, or
// blocks it.
import '../../support/protocol/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PeerTable } from '#src/mpc/library/peer-table.js';
import type { Key } from '#src/mpc/library/protocol.js';
import { Setups } from '#src/mpc/library/setups.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { encodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { PairwiseSetup } from '#src/mpc/protocol/setup.js';
import { flipBit, tamper } from '../../support/cheats/tamper.js';
import { discard, errorOf, idle } from '../../support/protocol/library.js';
import { codeOf, FIRST_SHARE, helloOf, SERVER, Server } from '../../support/protocol/library-server.js';
import { beforeSealing } from '../../support/protocol/sealing.js';

const declined = { signal: AbortSignal.abort() };
const damaged = { share: Uint8Array.of(1) };

/** The code of a call that ends without waiting for anything. */
const codeNow = (call: Promise<unknown>): Promise<string> =>
  Promise.race([codeOf(call), idle().then(() => 'waits')]);

/** Sends a hello, and returns the server's answers: the code of an abort, or the kind of another frame. */
async function answersTo(server: Server, user: string, session: string): Promise<string[]> {
  await idle();
  server.takeSent(user);
  server.inject(user, helloOf(user, session));
  await idle();
  return server.takeSent(user).map((frame) => (frame.kind === 'abort' ? frame.code : frame.kind));
}

test('users sign under the same id, at once or in turn, and only its reuse with one user is refused', async () => {
  using server = new Server();
  await Promise.all(['ann', 'ben'].map((user) => server.both('keygen', user, 'key')));
  await Promise.all(['ann', 'ben'].map((user) => server.both('sign', user, 'one')));
  const early = server.call('ben', 'sign', 'ben', 'two');
  await server.both('sign', 'ann', 'two');
  await Promise.all([early, server.call(SERVER, 'sign', 'ben', 'two')]);
  assert.equal(await codeNow(server.call(SERVER, 'sign', 'ben', 'one')), 'USAGE');
});

test("a hello before, during or after another user's call gets no answer, and waits for its own call", async () => {
  using server = new Server();
  server.at('ann');
  for (const end of ['ok', 'INTERRUPTED']) {
    server.inject('before', helloOf('before', end));
    const controller = new AbortController();
    const call = codeOf(server.call(SERVER, 'keygen', 'ann', end, { signal: controller.signal }));
    assert.deepEqual(await answersTo(server, 'during', end), []);
    server.inject('during', Uint8Array.of(1));
    server.inject('text', 'not bytes' as never);
    if (end === 'ok') await server.call('ann', 'keygen', 'ann', end);
    else controller.abort();
    assert.equal(await call, end);
    assert.deepEqual(await answersTo(server, 'after', end), []);
    for (const user of ['before', 'during', 'after']) {
      assert.deepEqual(server.takeSent(user), []);
      void codeOf(server.call(SERVER, 'keygen', user, end));
      await idle();
      const kinds = server.takeSent(user).map(({ kind }) => kind);
      assert.deepEqual(kinds.slice(0, 2), ['hello', 'round'], user);
      server.inject(user, Uint8Array.of(1));
      await idle();
      assert.equal(server.takeSent(user).at(-1)?.kind, 'abort');
    }
  }
});

test('a call that fails before its session tells the holders that it names, and nobody else', async () => {
  using server = new Server();
  await server.both('keygen', 'ann', 'key');
  server.inject('ben', helloOf('ben', 'other'));
  void codeOf(server.call(SERVER, 'refresh', 'ann', 'running'));
  const cases = [
    ['sign', declined, 'INTERRUPTED', ['INTERRUPTED']],
    ['refresh', {}, 'NOT_ALONE', ['NOT_ALONE']],
    ['sign', { signers: [SERVER, 'ann', 'ben'] }, 'USAGE', ['USAGE']],
    ['sign', { signers: [SERVER, 'ben'] }, 'USAGE', []],
    ['sign', { digest: 'bad' }, 'USAGE', ['USAGE']],
    ['sign', { digest: 'bad', signers: [SERVER, 'ben'] }, 'USAGE', []],
    ['sign', { digest: 'bad', ...damaged }, 'USAGE', []],
    ['refresh', { save: 'bad' }, 'USAGE', ['USAGE']],
    ['keygen', { curve: 'bad' }, 'USAGE', ['USAGE']],
    ['keygen', { parties: 'bad' }, 'USAGE', []],
    ['sign', damaged, 'FILE', []],
    ['sign', { ...damaged, ...declined }, 'INTERRUPTED', []],
  ] as const;
  for (const [k, [kind, options, code, told]] of cases.entries()) {
    assert.equal(await codeNow(server.call(SERVER, kind, 'ann', `${k}`, options)), code);
    assert.deepEqual(await answersTo(server, 'ben', `${k}`), []);
    assert.deepEqual(await answersTo(server, 'ann', `${k}`), told);
    assert.equal(await codeNow(server.call(SERVER, 'keygen', 'ben', `${k}`)), 'waits');
  }
});

test('an import or a resharing that fails before its session tells its peers', async () => {
  using server = new Server();
  const [{ share }, { publicKey }] = (await server.both('keygen', 'ann', 'key')) as [Key, Key];
  const options = { parties: [SERVER, 'ann', 'tablet'], publicKey, save: discard, ...FIRST_SHARE };
  server.inject('ben', helloOf('ben', 'other'));
  await errorOf(server.at(SERVER).reshare({ ...options, session: 'one', share }));
  assert.deepEqual(
    [await answersTo(server, 'ann', 'one'), await answersTo(server, 'ben', 'one')],
    [['USAGE'], []],
  );
  await errorOf(
    server.at(SERVER).importKey({
      ...options,
      session: 'two',
      curve: 'P-256',
      importer: SERVER,
      chainCode: 'new',
      privateKey: new Uint8Array(32).fill(1),
    }),
  );
  assert.deepEqual(await answersTo(server, 'ann', 'two'), ['USAGE']);
});

test('a call with bad options disturbs no running call with its id', async () => {
  using server = new Server();
  for (const user of ['ann', 'ben']) server.at(user);
  const running = ['ann', 'ben'].map((user) => server.call(SERVER, 'keygen', user, 'key'));
  for (const bad of [{ curve: 'bad' }, { parties: 'bad' }])
    assert.equal(await codeNow(server.call(SERVER, 'keygen', 'ann', 'key', bad)), 'USAGE');
  await Promise.all([...running, ...['ann', 'ben'].map((user) => server.call(user, 'keygen', user, 'key'))]);
});

test('a damaged share is told to the only peer, and to nobody once a second one is known', async () => {
  for (const second of ['sends', 'is called']) {
    using server = new Server();
    for (const session of ['one', 'two']) await errorOf(server.call(SERVER, 'sign', 'ann', session, damaged));
    assert.deepEqual(await answersTo(server, 'ann', 'one'), ['FILE']);
    assert.equal(await codeNow(server.call(SERVER, 'keygen', 'ann', 'one')), 'USAGE');
    if (second === 'sends') assert.deepEqual(await answersTo(server, 'ben', 'two'), []);
    else await errorOf(server.call(SERVER, 'keygen', 'ben', 'other', declined));
    assert.deepEqual(await answersTo(server, 'ann', 'two'), []);
  }
});

test('an id that was used with one of two peers is refused, and the other one is told', async () => {
  using server = new Server();
  const keygen = (user: string) =>
    server.call(SERVER, 'keygen', user, 'key', { parties: [SERVER, 'backup', user] });
  const first = keygen('ann');
  assert.equal(await codeNow(keygen('ben')), 'USAGE');
  assert.deepEqual(await answersTo(server, 'ben', 'key'), ['USAGE']);
  assert.equal(await codeNow(first), 'waits');
});

test("one user's running calls take no other's place, even with a peer that both have", async () => {
  using server = new Server();
  const controller = new AbortController();
  const keygen = (user: string, id: number | string, signal?: AbortSignal) =>
    server.call(SERVER, 'keygen', user, `${user} ${id}`, { parties: [SERVER, 'backup', user], signal });
  const running = Array.from({ length: 256 }, (_, k) => codeOf(keygen('ann', k, controller.signal)));
  assert.equal(await codeNow(keygen('ann', 'more')), 'USAGE');
  assert.equal(await codeNow(keygen('ben', 'first')), 'waits');
  controller.abort();
  await Promise.all(running);
  assert.equal(await codeNow(keygen('ann', 'later')), 'waits');
});

test("one user's early frames displace only their own", async () => {
  using server = new Server();
  for (const user of ['ben', 'ann']) server.inject(user, helloOf(user, 'first'));
  for (let k = 0; k < 512; k += 1) server.inject('ann', helloOf('ann', `${k}`));
  for (const user of ['ben', 'ann']) await errorOf(server.call(SERVER, 'keygen', user, 'first', declined));
  await errorOf(server.call(SERVER, 'keygen', 'ann', '0', declined));
  await idle();
  const answered = (user: string) =>
    server.takeSent(user).map((frame) => frame.kind === 'abort' && frame.operation);
  assert.deepEqual([answered('ben'), answered('ann')], [['1 first'], ['1 0']]);
});

test('five early frames are kept for a session, and a hello after an abort replaces them', async () => {
  using server = new Server();
  const operation = '1 one';
  for (let k = 0; k < 5; k += 1)
    server.inject('ann', encodeFrame({ kind: 'hello echo', operation, digest: new Uint8Array(32).fill(k) }));
  server.inject('ann', helloOf('ann', 'one'));
  await errorOf(server.call(SERVER, 'keygen', 'ann', 'one', declined));
  await idle();
  assert.deepEqual(server.takeSent('ann'), []);

  server.inject('ben', encodeFrame({ kind: 'abort', operation, code: 'FILE', culprits: [], reason: '' }));
  server.inject('ben', helloOf('ben', 'one'));
  assert.equal(await codeNow(server.call(SERVER, 'keygen', 'ben', 'one')), 'waits');
});

test('a send that hangs holds up no other user, and its queue is given up when it is full', async () => {
  using server = new Server();
  server.pass = (_from, to, deliver) => (to === 'ann' ? new Promise(() => {}) : deliver());
  const stuck = errorOf(server.call(SERVER, 'keygen', 'ann', 'key'));
  await server.both('keygen', 'ben', 'key');
  await errorOf(server.call(SERVER, 'keygen', 'ann', 'declined', declined));
  const hello = helloOf('ann', 'declined');
  for (let k = 0; k < 30_000; k += 1) server.inject('ann', hello);
  const error = await Promise.race([stuck, idle()]);
  assert.deepEqual([error?.code, error?.culprits], ['PEER_LEFT', ['ann']]);
  assert.match(error!.hint!, /send does not end/);
});

test('a cheater ends only its own calls, and a peer of a later one learns nothing of the first', async () => {
  using server = new Server();
  await server.both('keygen', 'ann', 'key');
  const parties = [SERVER, 'ann', 'carl'];
  const [{ share }] = (await Promise.all(
    parties.map((self) => server.call(self, 'keygen', 'carl', 'trio', { parties, threshold: 3 })),
  )) as [Key];
  server.takeSent('carl');
  const other = server.call(SERVER, 'keygen', 'ben', 'one');
  const intercept = beforeSealing(
    tamper({ from: 'ann', round: 'seed open' }, flipBit('direct.seed')).intercept,
  );
  server.pass = (from, to, deliver, bytes) =>
    from === 'ann' ? server.inject(from, intercept(from, to, bytes)?.[0] ?? bytes) : deliver();
  void codeOf(server.call('ann', 'sign', 'ann', 'one'));
  const { code, message } = await errorOf(server.call(SERVER, 'sign', 'ann', 'one'));
  assert.equal(code, 'PROTOCOL');
  assert.equal(await codeNow(other), 'waits');
  assert.equal((await errorOf(server.call(SERVER, 'sign', 'ann', 'two'))).message, message);

  server.inject('carl', helloOf('carl', 'three'));
  assert.ok((await errorOf(server.call(SERVER, 'sign', 'carl', 'three', { share }))).hint!.includes(message));
  await idle();
  const reasons = server.takeSent('carl').map((frame) => frame.kind === 'abort' && frame.reason);
  assert.deepEqual(reasons, ['ann broke the protocol']);
});

test("a table drops a peer's own oldest entries first, and stays within its size", () => {
  const dropped: string[] = [];
  const table = new PeerTable<string>({ each: 3, all: 5 }, (value) => dropped.push(value));
  const set = (peer: string, name: string, size?: number) => table.set(peer, name, `${peer} ${name}`, size);
  set('ben', 'a');
  set('ben', 'b');
  for (const name of 'abcad') set('ann', name);
  set('eve', 'huge', 100);
  assert.deepEqual(dropped.splice(0), ['ann b', 'eve huge']);
  assert.equal(table.take('ann', 'c'), 'ann c');
  set('carl', 'a', 2);
  assert.deepEqual([dropped, table.get('ben', 'a'), table.get('ben', 'b')], [['ben a'], undefined, 'ben b']);
});

test("a user with many keys loses only their own setups, and a refresh drops only its key's", () => {
  const setups = new Setups();
  const wiped: string[] = [];
  const keyOf = (k: number) => Uint8Array.of(k >> 8, k);
  const keep = (user: string, k: number): void => {
    const sharing = { keyId: keyOf(k) } as unknown as Sharing;
    const setup = { [Symbol.dispose]: () => wiped.push(`${user} ${k}`) } as unknown as PairwiseSetup;
    using use = setups.use(sharing, [SERVER, user]);
    use.keep(setup, sharing);
  };
  for (const user of ['ben', 'backup']) keep(user, 5000);
  for (let k = 0; k <= 1024; k += 1) keep('ann', k);
  assert.deepEqual(wiped.splice(0), ['ann 0']);
  setups.drop(keyOf(5000));
  assert.deepEqual(wiped.splice(0), ['ben 5000', 'backup 5000']);
  setups.drop();
  assert.equal(wiped.length, 1024);
});
