// A server passes the messages between a laptop and a phone. It learns no secret, and cannot take a part.
import '../../support/protocol/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { bytesToBigint, Secret } from '#src/core/bytes.js';
import { decode } from '#src/core/codec.js';
import { type CallOptions, type Confirm, exportKey, type Key } from '#src/mpc/library/protocol.js';
import { readShare } from '#src/mpc/library/share.js';
import { decodeFrame, encodeFrame } from '#src/mpc/protocol/session/frames.js';
import { MESSAGE_LIMIT } from '../../support/cheats/cheat.js';
import { at, leafPaths } from '../../support/cheats/plain.js';
import { errorOf, idle, Team } from '../../support/protocol/library.js';
import {
  DEVICES,
  dealersIn,
  dealtIn,
  inTheMiddle,
  type Logged,
  logging,
} from '../../support/protocol/library-relay.js';
import { beforeSealing, openWith, sendingKey } from '../../support/protocol/sealing.js';

const privateKey = new Uint8Array(32).fill(5);
const imported = { threshold: 2, privateKey, publicKey: p256.getPublicKey(privateKey) };
const SCREENS = ['laptop', 'phone'];

type Act = (name: string, options: CallOptions & { readonly confirm?: Confirm | null }) => Promise<unknown>;

interface Call {
  /** Who takes part. */
  readonly names?: readonly string[];
  /** Gives the team the shares with which the call begins. */
  readonly prepare: (team: Team) => Promise<Act>;
}

async function pairsKey(team: Team): Promise<Uint8Array> {
  const parties = ['phone', 'server'];
  const calls = team.each((name, call) => team.keygenAt(name, { ...call, parties }), parties);
  return ((await Promise.all(calls))[0] as Key).publicKey;
}

const CALLS = {
  keygen: { prepare: async (team) => (name, call) => team.keygenAt(name, { ...call, threshold: 2 }) },
  import: { prepare: async (team) => (name, call) => team.importAt(name, { ...call, ...imported }) },
  refresh: {
    async prepare(team) {
      await team.keygen('P-256', 2);
      return (name, call) => team.refreshAt(name, call);
    },
  },
  replacement: {
    async prepare(team) {
      const publicKey = await team.keygen('P-256', 2);
      team.lose('phone');
      return (name, call) => team.reshareAt(name, { ...call, publicKey, lost: ['phone'] });
    },
  },
  growth: {
    async prepare(team) {
      const publicKey = await pairsKey(team);
      return (name, call) => team.reshareAt(name, { ...call, publicKey, threshold: 2 });
    },
  },
  'first signature': {
    names: SCREENS,
    async prepare(team) {
      await team.keygen('P-256', 2);
      return (name, call) => team.signAt(name, { ...call, signers: SCREENS });
    },
  },
  'later signature of three': {
    async prepare(team) {
      await team.keygen();
      await team.sign();
      return (name, call) => team.signAt(name, call);
    },
  },
} satisfies Record<string, Call>;

const keyOf = (team: Team): bigint =>
  bytesToBigint(exportKey(SCREENS.map((name) => team.saved(name))).privateKey);

/** The values of 32 bytes or more that one party has meant for a single other, cut to that length. */
const privateValuesIn = (log: readonly Logged[]): Buffer[] =>
  log
    .filter(({ frame }) => frame.direct && !frame.step.startsWith('choose') && frame.round !== 'confirm')
    .flatMap(({ frame }) => {
      const part = decode(frame.direct!, MESSAGE_LIMIT);
      return leafPaths(part).map((path) => at(part, path));
    })
    .flatMap((leaf) =>
      leaf instanceof Uint8Array && leaf.length >= 32 ? [Buffer.from(leaf.subarray(0, 32))] : [],
    );

for (const [what, { names = DEVICES, prepare }] of Object.entries<Call>(CALLS))
  test(`the log of a relay has no secret of the call: ${what}`, async () => {
    using team = new Team(DEVICES);
    const act = await prepare(team);
    const wire: Uint8Array[] = [];
    const plain: Logged[] = [];
    const inside = beforeSealing(logging(plain));
    team.intercept = (from, to, bytes) => {
      wire.push(bytes);
      return inside(from, to, bytes);
    };
    await Promise.all(team.each(act, names));

    const secrets = privateValuesIn(plain);
    const foundIn = (log: readonly Uint8Array[]): number => {
      const all = Buffer.concat(log);
      return secrets.filter((secret) => all.includes(secret)).length;
    };
    assert.ok(secrets.length >= 6);
    assert.equal(foundIn(wire), 0);
    // Without the encryption, the same search finds them all, and they give the key.
    assert.equal(foundIn(plain.map(({ frame }) => encodeFrame(frame))), secrets.length);
    if (!what.includes('signature')) assert.equal(dealtIn(plain), what === 'refresh' ? 0n : keyOf(team));
    for (const share of team.disks.values()) {
      using held = readShare(share);
      assert.ok(!Buffer.concat(wire).includes(Buffer.from(held.shares[0]!.x.bytes)));
    }
  });

test('the keys of a relay that is itself a holder open nothing between the other two', async () => {
  using team = new Team(DEVICES);
  const log: Logged[] = [];
  team.intercept = logging(log);
  await team.keygen('P-256', 2);
  const dealings = log.filter(({ frame }) => frame.round === 'open');
  const { sid } = dealings[0]!.frame;
  const keys = SCREENS.flatMap((name) => [
    sendingKey(sid, name, 'server')!,
    sendingKey(sid, 'server', name)!,
  ]);
  assert.equal(dealings.length, 6);
  for (const { from, to, frame } of dealings) {
    const opening = keys.filter((key) => {
      try {
        return openWith(key, frame);
      } catch {
        return false;
      }
    });
    assert.equal(opening.length, [from, to].includes('server') ? 1 : 0);
  }
});

for (const what of [
  'refresh',
  'replacement',
  'growth',
  'first signature',
  'later signature of three',
] as const)
  test(`a relay that replaces the ephemeral keys fails before any secret is sent: ${what}`, async () => {
    const before = Secret.live;
    {
      using team = new Team(DEVICES);
      const { names = DEVICES, prepare }: Call = CALLS[what];
      const act = await prepare(team);
      const saved = new Map(team.disks);
      const read: Logged[] = [];
      const relay = inTheMiddle(names, read);
      // Each party must notice it alone.
      team.intercept = (from, to, bytes) =>
        decodeFrame(bytes).kind === 'abort' ? [] : relay(from, to, bytes);
      for (const { code, message } of await Promise.all(team.each(act, names).map(errorOf))) {
        assert.equal(code, names.length === 2 ? 'PROTOCOL' : 'EQUIVOCATION');
        assert.match(message, /the share of \w+ is not proved/);
      }
      assert.deepEqual(new Set(read.map(({ frame }) => frame.round)), new Set(['proof']));
      assert.deepEqual(team.disks, saved);
    }
    assert.equal(Secret.live, before);
  });

/** A user who waits until both screens show a code, and compares them. The server has no screen. */
function user() {
  const codes = new Map<string, string>();
  const confirmAt = (name: string): Confirm | null =>
    name === 'server'
      ? null
      : async (code) => {
          codes.set(name, code);
          await idle();
          return SCREENS.every((screen) => codes.get(screen) === code);
        };
  return { codes, confirmAt };
}

for (const what of ['keygen', 'import'] as const) {
  test(`a relay that replaces the ephemeral keys makes the codes differ, and nothing is dealt: ${what}`, async () => {
    using team = new Team(DEVICES);
    const act: Act = await CALLS[what].prepare(team);
    const read: Logged[] = [];
    const { codes, confirmAt } = user();
    team.intercept = inTheMiddle(DEVICES, read);
    const errors = await Promise.all(
      team.each((name, call) => errorOf(act(name, { ...call, confirm: confirmAt(name) }))),
    );
    assert.equal(new Set(codes.values()).size, 2);
    assert.equal(errors[0]!.code, 'REJECTED');
    assert.deepEqual([dealersIn(read), team.disks.size], [[], 0]);

    const second = user();
    team.intercept = () => undefined;
    await Promise.all(team.each((name, call) => act(name, { ...call, confirm: second.confirmAt(name) })));
  });
}

test('that relay gets the key from a user who confirms without looking, so its attack is real', async () => {
  using team = new Team(DEVICES);
  const read: Logged[] = [];
  team.intercept = inTheMiddle(DEVICES, read);
  await team.keygen('P-256', 2);
  assert.equal(dealtIn(read), keyOf(team));
});

test('a server that plays the phone to the laptop, and the laptop to the phone, is dealt nothing', async () => {
  const { codes, confirmAt } = user();
  const log: Logged[] = [];
  const worlds = SCREENS.map(async (real) => {
    using world = new Team(DEVICES);
    world.intercept = (from, to, bytes) => (from === real ? logging(log)(from, to, bytes) : undefined);
    const confirmOf = (name: string): Confirm | null => (name === real ? confirmAt(name) : null);
    const calls = world.each((name, call) =>
      world.keygenAt(name, { ...call, threshold: 2, confirm: confirmOf(name) }),
    );
    return (await Promise.all(calls.map(errorOf)))[DEVICES.indexOf(real)]!.code;
  });
  assert.deepEqual(await Promise.all(worlds), ['REJECTED', 'REJECTED']);
  assert.deepEqual([new Set(codes.values()).size, dealersIn(log)], [2, []]);
});

for (const [what, newcomer] of [
  ['growth', 'laptop'],
  ['replacement', 'phone'],
] as const)
  test(`a relay that plays the new device is dealt nothing, also by the server: ${what}`, async () => {
    using team = new Team(DEVICES);
    const act: Act = await CALLS[what].prepare(team);
    const saved = new Map(team.disks);
    const log: Logged[] = [];
    team.intercept = logging(log);
    const { confirmAt } = user();
    // The real device hears nothing, and so shows no code.
    const calls = team.each((name, call) =>
      act(name, { ...call, confirm: name === newcomer ? null : confirmAt(name) }),
    );
    const codes = (await Promise.all(calls.map(errorOf))).map(({ code }) => code);
    assert.deepEqual(codes.toSorted(), ['PEER_ABORTED', 'PEER_ABORTED', 'REJECTED']);
    assert.deepEqual(dealersIn(log), []);
    assert.deepEqual(team.disks, saved);
  });
