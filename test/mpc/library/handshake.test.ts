// A broken handshake fails the call, and nothing is dealt before every user has confirmed the code.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromHex, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { encode, encodeAs } from '#src/core/codec.js';
import { hash } from '#src/core/transcript.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { proofContext } from '#src/mpc/crypto/zk/context.js';
import * as dlog from '#src/mpc/crypto/zk/dlog.js';
import { dealingHandshakeRounds, shakeHandsToDeal } from '#src/mpc/library/handshake.js';
import { partyWith } from '#src/mpc/library/party.js';
import {
  type Confirm,
  createRecoveryKey,
  type KeygenOptions,
  type MpcError,
  memoryTransports,
  recoveryPublicKey,
} from '#src/mpc/library/protocol.js';
import { readShare } from '#src/mpc/library/share.js';
import { decodeFrame, encodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import type { AnyRound, Cipher, Run } from '#src/mpc/protocol/session/run.js';
import { seededRandom } from '../../support/cheats/rehearsed.js';
import { type Action, drop, flipBit, setField, tamper } from '../../support/cheats/tamper.js';
import { discard, errorOf, idle, Team } from '../../support/protocol/library.js';
import { DEVICES, dealersIn, type Logged, logging } from '../../support/protocol/library-relay.js';
import { beforeSealing, unsealed } from '../../support/protocol/sealing.js';

const curve = curveByName('P-256');
const toLaptop = (step: string, round: string) => ({ from: 'phone', to: 'laptop', step, round });

/** Changes a frame as it is, without decoding its parts. */
const changing =
  (change: (frame: RoundFrame) => Partial<RoundFrame>): Action =>
  (bytes) => {
    const frame = decodeFrame(bytes) as RoundFrame;
    return [encodeFrame({ ...frame, ...change(frame) })];
  };

const flipped = (bytes: Uint8Array | null): Uint8Array => bytes!.with(0, bytes![0]! ^ 1);

/** A key of three holders that has been refreshed once. `log` has all messages, as `seen` shows them. */
async function refreshedTeam(seen: typeof beforeSealing = (intercept) => intercept) {
  const team = new Team(DEVICES);
  await team.keygen('P-256', 2);
  const log: Logged[] = [];
  team.intercept = seen(logging(log));
  await team.refresh();
  const last = (from: string, to: string, round: string): RoundFrame =>
    log.findLast((each) => each.from === from && each.to === to && each.frame.round === round)!.frame;

  /** Asserts that the laptop refuses a refresh in which `action` changes one message from the phone. */
  async function assertRefused(target: ReturnType<typeof toLaptop>, action: Action, message: RegExp) {
    const saved = team.saved('laptop');
    const start = log.length;
    const attack = tamper(target, action);
    team.intercept = seen(logging(log, attack.intercept));
    const [error] = await Promise.all(team.each((name, call) => errorOf(team.refreshAt(name, call))));
    assert.deepEqual([error!.code, error!.culprits, attack.hits], ['EQUIVOCATION', [], 1], error!.message);
    assert.match(error!.message, message);
    assert.equal(team.saved('laptop'), saved);
    if (target.step === 'handshake') assert.ok(!dealersIn(log.slice(start)).includes('laptop'));
  }
  return { team, log, last, assertRefused, [Symbol.dispose]: () => team[Symbol.dispose]() };
}

test('a wrong commitment, ephemeral key or echo fails the call, and names nobody', async () => {
  using world = await refreshedTeam();
  const { assertRefused } = world;
  const uncommitted = /the ephemeral key of phone is not the one that was committed/;
  await assertRefused(toLaptop('handshake', 'key'), setField('broadcast.E', curve.G.toBytes()), uncommitted);
  await assertRefused(toLaptop('handshake', 'key'), flipBit('echo'), /view of handshake round commit/);
  for (const action of [flipBit('broadcast.V'), setField('broadcast.recoveryKeys', [])])
    await assertRefused(toLaptop('handshake', 'commit'), action, /view of handshake round commit/);
});

test('a ciphertext that is changed, replayed, reflected or moved fails the call, and leaves no secret', async () => {
  const before = Secret.live;
  {
    using world = await refreshedTeam();
    const { last, assertRefused } = world;
    const earlier = last('phone', 'laptop', 'proof');
    const attacks: readonly (readonly [string, string, Action])[] = [
      ['handshake', 'proof', changing(({ direct }) => ({ direct: flipped(direct) }))],
      ['handshake', 'proof', changing(({ direct }) => ({ direct: direct!.subarray(0, 3) }))],
      ['handshake', 'proof', changing(({ echo }) => ({ echo: flipped(echo) }))],
      ['handshake', 'proof', changing(() => ({ direct: earlier.direct }))],
      ['handshake', 'proof', (bytes) => [unsealed('phone', 'laptop', bytes)]],
      ['refresh', 'commit', changing(() => ({ broadcast: last('phone', 'laptop', 'confirmed').direct }))],
      ['refresh', 'open', changing(({ broadcast }) => ({ broadcast: flipped(broadcast) }))],
      ['refresh', 'open', changing(({ broadcast, direct }) => ({ broadcast: direct, direct: broadcast }))],
      ['refresh', 'open', changing(({ echo }) => ({ echo: flipped(echo) }))],
    ];
    for (const [step, round, action] of attacks)
      await assertRefused(toLaptop(step, round), action, /from phone does not decrypt/);
  }
  assert.equal(Secret.live, before);
});

test('the same plaintext from another direction or channel does not decrypt', async () => {
  // Everybody sends the same value in this round, so only the key tells the messages apart.
  for (const [from, to] of [
    ['laptop', 'phone'],
    ['server', 'laptop'],
    ['phone', 'server'],
  ] as const) {
    using team = new Team(DEVICES);
    const log: Logged[] = [];
    const sent = (sender: string, receiver: string): RoundFrame =>
      log.find((each) => each.from === sender && each.to === receiver && each.frame.round === 'confirmed')!
        .frame;
    team.intercept = logging(log, tamper(toLaptop('handshake', 'confirmed'), drop).intercept);
    const calls = team.each((name, call) => errorOf(team.keygenAt(name, call)));
    await idle();
    team.inject('phone', 'laptop', encodeFrame(sent(from, to)));
    assert.match((await Promise.all(calls))[0]!.message, /from phone does not decrypt/);
  }
});

test('a proof that is missing, from another channel, or for another share or prover fails the call', async () => {
  using world = await refreshedTeam(beforeSealing);
  const { team, log, last, assertRefused } = world;
  const earlier = last('phone', 'laptop', 'proof');
  const schema = dealingHandshakeRounds(curve).find(({ name }) => name === 'proof')!.direct!;
  /** A proof for this channel, under the name `prover`, with the share of `owner`. */
  const proofBy = (prover: string, owner: string, shid?: Uint8Array): Action =>
    changing(({ echo }) => {
      using held = readShare(team.saved(owner));
      const { sharing, x } = held.shares[0]!;
      const earlierEchoes = ['commit', 'key'].map((round) => last('phone', 'laptop', round).echo!);
      const sid = hash('handshake', [...earlierEchoes, echo!]);
      const context = proofContext({ sid }, { step: 'handshake', curve }, prover, '*', shid ?? sharing.shid);
      const proof = dlog.prove(
        context,
        { X: sharing.publicShares.get(owner)! },
        { x: x.toBigint() },
        randomBytes,
      );
      return { direct: encodeAs(schema, { proof }) };
    });
  const target = toLaptop('handshake', 'proof');
  const actions = [
    setField('direct.proof', null),
    flipBit('direct.proof.z'),
    changing(() => ({ direct: earlier.direct })),
    proofBy('phone', 'server'),
    proofBy('server', 'server'),
    proofBy('server', 'phone'),
    proofBy('phone', 'phone', new Uint8Array(32)),
  ];
  for (const action of actions) await assertRefused(target, action, /the share of phone is not proved/);
  await assertRefused(target, flipBit('echo'), /view of handshake round key/);
  const wrongBinding = changing(() => ({ direct: encode(new Uint8Array(32)) }));
  await assertRefused(toLaptop('handshake', 'confirmed'), wrongBinding, /view of handshake round confirmed/);

  // A proof that is made in the same way, but for the right share, passes.
  team.intercept = beforeSealing(logging(log, tamper(target, proofBy('phone', 'phone')).intercept));
  await team.refresh();
});

test('the code covers the options, the recovery keys and every ephemeral key', async () => {
  /** The nonces of the hellos are always the same, and so is each ephemeral key but that of `redrawn`. */
  async function codeOf(options: Partial<KeygenOptions> = {}, redrawn?: string): Promise<string> {
    const transports = memoryTransports(DEVICES);
    const codes: string[] = [];
    const confirm = (code: string) => codes.push(code) > 0 && idle().then(() => false);
    const calls = DEVICES.map((self) => {
      const sources = [seededRandom(`nonce ${self}`), seededRandom(`${self} ${self === redrawn}`)];
      let draws = 0;
      const random = (length: number) => sources[Math.min(draws++, 1)]!(length);
      const party = partyWith(
        { random, compute: () => assert.fail() },
        { self, transport: transports[self]! },
      );
      const given = {
        session: 'one',
        curve: 'P-256',
        parties: DEVICES,
        threshold: 2,
        confirm,
        save: discard,
      } as const;
      return errorOf(party.keygen({ ...given, ...options }));
    });
    await Promise.all(calls);
    assert.deepEqual(codes, Array(3).fill(codes[0]));
    assert.match(codes[0]!, /^\d{4} \d{4}$/);
    return codes[0]!;
  }
  const named = () => ({ recoveryPublicKeys: { phone: recoveryPublicKey(createRecoveryKey()) } });
  assert.equal(await codeOf(), await codeOf());
  const codes = await Promise.all([
    codeOf(),
    codeOf({ recoveryPublicKey: null, threshold: 3 }),
    codeOf({ curve: 'secp256k1' }),
    codeOf(named()),
    codeOf(named()),
    ...DEVICES.map((name) => codeOf({}, name)),
  ]);
  assert.equal(new Set(codes).size, codes.length);
});

/** Starts a key generation in which only the phone has `confirm`. */
function keygenWith(team: Team, confirm: Confirm, more: Partial<KeygenOptions> = {}) {
  const log: Logged[] = [];
  team.intercept = logging(log);
  const calls = team.each((name, call) =>
    team.keygenAt(name, { ...call, confirm: name === 'phone' ? confirm : null, ...more }),
  );
  return { log, calls };
}

for (const names of [DEVICES, ['phone', 'server']])
  test(`none of ${names.length} parties deals before the last user has confirmed`, async () => {
    using team = new Team(names);
    let answer = (_isSame: boolean): void => assert.fail('no code was shown');
    const { log, calls } = keygenWith(team, () => new Promise((resolve) => (answer = resolve)));
    await idle();
    assert.deepEqual(dealersIn(log), []);
    answer(true);
    await Promise.all(calls);
    assert.deepEqual(dealersIn(log).toSorted(), names);
  });

test('only true confirms a code', async () => {
  using team = new Team(DEVICES);
  const cause = new Error('no screen in /secret/folder');
  const throwing = (): never => {
    throw cause;
  };
  const cases = [
    [() => false, 'REJECTED', undefined],
    [throwing, 'REJECTED', cause],
    [async () => throwing(), 'REJECTED', cause],
    ...[undefined, null, 1, 'false', {}].map((answer) => [async () => answer, 'USAGE', undefined] as const),
  ] as const;
  for (const [confirm, code, expectedCause] of cases) {
    const { log, calls } = keygenWith(team, confirm as Confirm);
    const [atLaptop, atPhone] = (await Promise.all(calls.map(errorOf))) as [MpcError, MpcError];
    assert.deepEqual([atPhone.code, atPhone.cause, atLaptop.code], [code, expectedCause, 'PEER_ABORTED']);
    assert.ok(!atLaptop.message.includes('/secret'));
    assert.equal(/the code was not confirmed/.test(atLaptop.message), code === 'REJECTED' && !expectedCause);
    assert.deepEqual([dealersIn(log), team.disks.size], [[], 0]);
  }
});

test('a confirm that hangs is told when the call ends, and its late answer deals nothing', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const before = Secret.live;
  for (const end of ['time', 'peer']) {
    using team = new Team(DEVICES);
    let told: AbortSignal | undefined;
    let answer = (_isSame: boolean): void => {};
    const { log, calls } = keygenWith(team, (_code, signal) => {
      told = signal;
      return new Promise((resolve) => (answer = resolve));
    });
    const errors = Promise.all(calls.map(errorOf));
    await idle();
    t.mock.timers.tick(299_999);
    await idle();
    assert.equal(told!.aborted, false);
    if (end === 'time') t.mock.timers.tick(1);
    else team.at('server').close();
    assert.equal((await errors)[1]!.code, end === 'time' ? 'TIMEOUT' : 'PEER_LEFT');
    assert.ok(told!.aborted);
    answer(true);
    await idle();
    assert.deepEqual(dealersIn(log), []);
  }
  assert.equal(Secret.live, before);
});

// The values were computed in Python from docs/security/protocol.md. The ephemeral secrets are 3 and 5.
test('the handshake gives the known commitment, binding, keys and code', async (t) => {
  t.mock.method(curve, 'randomScalar', () => 3n);
  const filled = (byte: number): Uint8Array => new Uint8Array(32).fill(byte);
  const fromBob = (message: unknown) => new Map([['bob', message]]);
  const V = fromHex('98b16cf97366ed13a384fbbc3f49ab59de14e3b1534b0076071f6dfbe74618ed');
  const seen: Record<string, string> = {};
  let cipher: Cipher | undefined;
  const ended = new AbortController();
  const run = {
    self: 'alice',
    peers: ['bob'],
    parties: ['alice', 'bob'],
    sid: filled(1),
    hellos: filled(4),
    signal: ended.signal,
    echo: ({ name }: AnyRound) => filled(name === 'commit' ? 2 : 3),
    broadcast({ name }: AnyRound, message: { V: Uint8Array }) {
      if (name === 'commit') seen.commitment = toHex(message.V);
      return fromBob({ V, recoveryKeys: [], E: curve.multiplyBase(5n) });
    },
    exchange: () => fromBob({ proof: null }),
    encrypt: (given: Cipher) => (cipher = given),
    confirm: (_round: AnyRound, binding: Uint8Array) => (seen.binding = toHex(binding)),
  };
  const confirm = (code: string): boolean => Boolean(Object.assign(seen, { code }));
  await shakeHandsToDeal(run as unknown as Run, { curve, recoveryKeys: [], onRecoveryKeys() {}, confirm });
  assert.deepEqual(seen, {
    commitment: 'f778b407cbe3b320c5851c5ddf15b72f648e4ba50788468a8822bd328b13c7e4',
    binding: '2cd1499cf56f03665c5ba36e54d123f7e9b1d442558b5814262cf13f672def7c',
    code: '4825 3565',
  });
  const place = ['bob', 'keygen round open direct', Uint8Array.of(4)] as const;
  assert.equal(toHex(cipher!.seal(...place, Uint8Array.of(5, 6))), '201143445f2ebc862c135e6a7edc2271ed1b');
  assert.deepEqual(
    cipher!.open(...place, fromHex('c2d57b0e92d04c7dc81fb93edc4753a79081')!),
    Uint8Array.of(5, 6),
  );
  ended.abort();
});
