// A server passes the messages between a laptop and a phone. It learns no secret, and cannot take a part.
import '../../support/protocol/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { bytesToBigint, Secret, toHex } from '#src/core/bytes.js';
import { decode, encode } from '#src/core/codec.js';
import { hash } from '#src/core/transcript.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { type CallOptions, type Confirm, exportKey, type Key } from '#src/mpc/library/protocol.js';
import { readShare } from '#src/mpc/library/share.js';
import { decodeFrame, encodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import { helloDigest } from '#src/mpc/protocol/session/hello.js';
import { MESSAGE_LIMIT } from '../../support/cheats/cheat.js';
import { at, leafPaths } from '../../support/cheats/plain.js';
import { assertValid, errorOf, idle, Team } from '../../support/protocol/library.js';
import { DEVICES, dealersIn, dealtIn, type Logged, logging } from '../../support/protocol/library-relay.js';
import type { Intercept } from '../../support/protocol/memory-network.js';
import {
  beforeSealing,
  isSealed,
  openWith,
  roundIn,
  sealWith,
  sendingKey,
} from '../../support/protocol/sealing.js';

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
  test(`the log of a relay has no secret of the call, and no chain code: ${what}`, async () => {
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
      for (const secret of [held.shares[0]!.x.bytes, held.sharing.history!.chainCode])
        for (const form of [Buffer.from(secret), toHex(secret)])
          assert.ok(!Buffer.concat(wire).includes(form));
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

/**
 * Shows each of `parties` its own ephemeral key in place of everybody else's, with commitments and echoes
 * that fit. It opens each later message, adds it to `read`, and seals it anew. It follows
 * docs/security/protocol.md, and knows no secret of any party.
 */
function inTheMiddle(parties: readonly string[], read: Logged[]): Intercept {
  const curve = curveByName('P-256');
  const e = 7n;
  const E = curve.multiplyBase(e).toBytes();
  /** The broadcasts by round and sender, as they were sent and as they were passed on. */
  const sent = new Map<string, Uint8Array>();
  const shown = new Map<string, Uint8Array>();
  /** The hello echo, which rides on the first round. */
  let hellos: Uint8Array | undefined;

  const echoAt = (party: string, sid: Uint8Array, round: string): Uint8Array[] => {
    if (!sent.has(`${round} ${party}`)) return [];
    const parts = parties.map((each) => (each === party ? sent : shown).get(`${round} ${each}`)!);
    return [hash('echo', [sid, 'handshake', round, parts])];
  };
  const bindingAt = (party: string, sid: Uint8Array): Uint8Array =>
    hash('handshake', [hellos!, ...echoAt(party, sid, 'commit'), ...echoAt(party, sid, 'key')]);
  const keyAt = (party: string, sid: Uint8Array, from: string, to: string): Uint8Array => {
    const own = decode(sent.get(`key ${party}`)!, MESSAGE_LIMIT) as { E: Uint8Array };
    const agreed = p256.Point.fromBytes(own.E).multiply(e).toBytes().subarray(1);
    return hash('handshake key', [agreed, bindingAt(party, sid), from, to]);
  };

  function replaced(from: string, to: string, frame: RoundFrame): RoundFrame {
    const { sid, round } = frame;
    hellos ??= frame.echo!;
    const fields = decode(frame.broadcast!, MESSAGE_LIMIT) as object;
    const broadcast = encode(
      round === 'key' ? { E } : { ...fields, V: hash('handshake commit', [sid, from, E]) },
    );
    sent.set(`${round} ${from}`, frame.broadcast!);
    shown.set(`${round} ${from}`, broadcast);
    const [echo = frame.echo] = round === 'key' ? echoAt(to, sid, 'commit') : [];
    return { ...frame, broadcast, echo };
  }

  function resealed(from: string, to: string, sealed: RoundFrame): RoundFrame {
    const { sid, step, round } = sealed;
    const frame = openWith(keyAt(from, sid, from, to), sealed);
    read.push({ from, to, frame });
    const fitted =
      round === 'proof' ? { echo: echoAt(to, sid, 'key')[0]! } : { direct: encode(bindingAt(to, sid)) };
    return sealWith(keyAt(to, sid, from, to), step === 'handshake' ? { ...frame, ...fitted } : frame);
  }

  return (from, to, bytes) => {
    const frame = roundIn(bytes);
    if (!frame || frame.step.startsWith('choose')) return undefined;
    return [encodeFrame((isSealed(frame) ? resealed : replaced)(from, to, frame))];
  };
}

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
      // Each holder must notice it alone. A new device has no record, and relies on the code.
      team.intercept = (from, to, bytes) => {
        if (decodeFrame(bytes).kind !== 'abort') return relay(from, to, bytes);
        return saved.has(from) && !saved.has(to) ? undefined : [];
      };
      const errors = await Promise.all(team.each(act, names).map(errorOf));
      for (const { code, message } of errors.filter((_, k) => saved.has(names[k]!))) {
        assert.equal(code, 'EQUIVOCATION');
        assert.match(message, /the share of \w+ is not proved/);
      }
      const ofHolders = read.filter(({ from }) => saved.has(from));
      assert.deepEqual(new Set(ofHolders.map(({ frame }) => frame.round)), new Set(['proof']));
      assert.deepEqual(dealersIn(read), []);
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

/** Lists only the oldest sharing in each hello, and gives every party the hello echo that it expects. */
function hidingNewerSharings(parties: readonly string[]): Intercept {
  const sent = new Map<string, Uint8Array>();
  const shown = new Map<string, Uint8Array>();
  return (from, to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind === 'abort') return [];
    if (frame.kind === 'hello') {
      sent.set(from, bytes);
      shown.set(from, encodeFrame({ ...frame, sharings: frame.sharings.slice(-1) }));
      return [shown.get(from)!];
    }
    if (frame.kind !== 'round' || frame.step !== 'handshake' || frame.round !== 'commit') return undefined;
    const hellos = parties.map((each) => (each === to ? sent : shown).get(each)!);
    return [encodeFrame({ ...frame, echo: helloDigest(frame.sid, hellos) })];
  };
}

test('a relay that hides the newest sharing in the hellos fails before any secret is sent', async () => {
  using team = new Team(SCREENS);
  await team.keygen();
  // Both save the new share, and neither gets the other's proof.
  team.intercept = (_from, _to, bytes) => {
    const frame = roundIn(bytes);
    return frame?.step === 'refresh' && frame.round === 'confirm' ? [] : undefined;
  };
  const cut = team.each((name, call) => errorOf(team.refreshAt(name, call)));
  await idle();
  for (const name of SCREENS) team.restart(name);
  for (const { code } of await Promise.all(cut)) assert.equal(code, 'UNDECIDED');

  const log: Logged[] = [];
  team.intercept = logging(log, hidingNewerSharings(SCREENS));
  for (const error of await Promise.all(team.each((name, call) => errorOf(team.refreshAt(name, call))))) {
    assert.deepEqual([error.code, error.culprits], ['EQUIVOCATION', []]);
    assert.match(error.message, /handshake round proof from \w+ does not decrypt/);
  }
  assert.deepEqual(dealersIn(log), []);
});

test("a bit that is flipped in a signing's handshake, or in a sealed message, bars nobody", async () => {
  using team = new Team(SCREENS);
  const publicKey = await team.keygen();
  const flips = [
    ['key', 'echo', 0],
    ['key', 'broadcast', 0],
    ['key', 'broadcast', -1],
    ['proof', 'echo', 0],
    ['proof', 'direct', 0],
    ['base transfers', 'direct', 0],
  ] as const;
  for (const [round, part, place] of flips) {
    team.intercept = (from, _to, bytes) => {
      const frame = roundIn(bytes);
      if (from !== 'phone' || frame?.round !== round) return undefined;
      return [encodeFrame({ ...frame, [part]: frame[part]!.with(place, frame[part]!.at(place)! ^ 1) })];
    };
    await Promise.all(team.each((name, call) => errorOf(team.signAt(name, call))));
  }
  team.intercept = () => undefined;
  assertValid('P-256', publicKey, await team.sign());
});
