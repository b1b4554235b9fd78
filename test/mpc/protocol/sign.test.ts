// Signing sessions: many items at once, derived keys, and when the partial signatures leave.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { bigintToBytes, randomBytes, Secret } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { hashToScalar } from '#src/core/transcript.js';
import { type CurveName, curveByName, type Point } from '#src/mpc/crypto/curve/curve.js';
import { Presignature } from '#src/mpc/protocol/presign.js';
import { decodeFrame, encodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { Run } from '#src/mpc/protocol/session/run.js';
import { MAX_ITEMS, reserveItems, type SigningItem, sign, signRounds } from '#src/mpc/protocol/sign.js';
import { assertNamed, assertNobodyNamed, withRun } from '../../support/cheats/cheating.js';
import {
  errorAt,
  type Intercept,
  outcomeOf,
  runParties,
  type TestParty,
  valueAt,
  valuesOf,
} from '../../support/protocol/memory-network.js';
import { signItemsAt } from '../../support/protocol/protocols.js';
import { until } from '../../support/until.js';

const NOBLE = { 'P-256': p256, secp256k1 };
const quorum: readonly PartyName[] = ['alice', 'bob', 'charlie'];

/** Splits `value` among the quorum. */
function split(curve: Point['curve'], value: bigint): bigint[] {
  const others = quorum.slice(1).map(() => curve.randomScalar(randomBytes));
  return [curve.mod(value - others.reduce((sum, part) => sum + part, 0n)), ...others];
}

/** A key, and presignatures computed directly instead of by presigning. */
class Key {
  readonly curve;
  readonly publicKey: Point;
  readonly #x: bigint;
  readonly #binding = { keyId: randomBytes(16), shid: randomBytes(32), quorum };

  constructor(name: CurveName = 'P-256') {
    this.curve = curveByName(name);
    this.#x = this.curve.randomScalar(randomBytes);
    this.publicKey = this.curve.multiplyBase(this.#x);
  }

  /** Each party's part of a new presignature. */
  presigned(sid = randomBytes(32)): ReadonlyMap<PartyName, Presignature> {
    const { curve } = this;
    const [r, phi] = [curve.randomScalar(randomBytes), curve.randomScalar(randomBytes)];
    const [phis, us, vs] = [phi, r * phi, this.#x * phi].map((value) => split(curve, value));
    const R = curve.multiplyBase(r);
    return new Map(
      quorum.map((party, i) => {
        const values = { phi: phis![i]!, u: us![i]!, v: vs![i]! };
        return [party, new Presignature(curve, { ...this.#binding, sid }, R, values)];
      }),
    );
  }
}

/** Items of `count` random digests, each for every party, under keys with the given offsets. */
function itemsOf(key: Key, count: number, offsets: readonly bigint[] = []) {
  const shared = Array.from({ length: count }, (_, b) => {
    const offset = offsets[b] ?? 0n;
    const publicKey = key.publicKey.add(key.curve.multiplyBase(offset));
    return { digest: randomBytes(32), publicKey, offset, presignatures: key.presigned() };
  });
  return {
    shared,
    of: (party: PartyName): SigningItem[] =>
      shared.map(({ presignatures, ...item }) => ({ ...item, presignature: presignatures.get(party)! })),
  };
}

for (const name of ['P-256', 'secp256k1'] as const)
  test(`${name}: 64 signatures in one session, under the key and derived keys`, async () => {
    const key = new Key(name);
    const offsets = [0n, 1n, key.curve.q - 1n, key.curve.randomScalar(randomBytes)];
    const items = itemsOf(key, MAX_ITEMS, offsets);
    const secretsBefore = Secret.live - 3 * MAX_ITEMS;
    const outcomes = await runParties(quorum, (party) =>
      signItemsAt(party, items.of(party.self), { gate: async () => {}, receivers: ['alice', 'bob'] }),
    );
    assert.equal(valueAt(outcomes, 'charlie'), undefined);
    for (const receiver of ['alice', 'bob']) {
      const signatures = valueAt(outcomes, receiver)!;
      assert.equal(signatures.length, MAX_ITEMS);
      for (const [b, { digest, publicKey }] of items.shared.entries()) {
        const { r, s, recovery } = signatures[b]!;
        const recovered = new NOBLE[name].Signature(r, s, recovery).recoverPublicKey(digest);
        assert.deepEqual(recovered.toBytes(true), publicKey.toBytes());
      }
    }
    assert.equal(Secret.live, secretsBefore);
  });

test('refused before anything is reserved: digests that are 0 mod q, and a presignature for two signatures', () => {
  const key = new Key();
  const [item, other] = itemsOf(key, 2).of('alice');
  const same = { ...other!, presignature: key.presigned(item!.presignature.binding.sid).get('alice')! };
  const refusals: readonly (readonly [readonly SigningItem[], RegExp])[] = [
    [[item!, same], /two signatures with one presignature/],
    [[item!, item!], /two signatures with one presignature/],
    [[item!, { ...other!, digest: new Uint8Array(32) }], /the digest is 0 modulo/],
    [[item!, { ...other!, digest: bigintToBytes(key.curve.q, 32) }], /the digest is 0 modulo/],
  ];
  for (const [items, message] of refusals)
    assert.throws(() => reserveItems(items), { code: 'USAGE', message });
  reserveItems([item!, other!])[Symbol.dispose]();
});

test('refused as a bug: none, too many, and presignatures of two quorums or sharings', () => {
  const [item] = itemsOf(new Key(), 1).of('alice');
  const [stranger] = itemsOf(new Key(), 1).of('alice');
  for (const items of [[], Array.from({ length: MAX_ITEMS + 1 }, () => item!), [item!, stranger!]])
    assert.throws(() => reserveItems(items), { code: 'BUG' });
  item!.presignature.reserve()[Symbol.dispose]();
});

/** Runs a session of one item and records which frames each party sends. */
async function signing(
  act: (party: TestParty, items: SigningItem[]) => Promise<unknown>,
  intercept: Intercept = () => undefined,
) {
  const items = itemsOf(new Key(), 1);
  const sent: string[] = [];
  const outcomes = await runParties(quorum, (party) => act(party, items.of(party.self)), {
    intercept: (from, to, bytes) => {
      const frame = decodeFrame(bytes);
      if (frame.kind === 'round') sent.push(`${from} ${frame.round}`);
      return intercept(from, to, bytes);
    },
  });
  return { outcomes, partials: sent.filter((entry) => entry.endsWith('partial signature')) };
}

test('a party that sends two hellos gets no partial signature', async () => {
  const nonce = randomBytes(32);
  const { outcomes, partials } = await signing(
    (party, items) => signItemsAt(party, items, { gate: async () => {}, receivers: quorum }),
    (from, to, bytes) => {
      const frame = decodeFrame(bytes);
      if (frame.kind !== 'hello' || from !== 'charlie' || to !== 'bob') return undefined;
      return [encodeFrame({ ...frame, nonce })];
    },
  );
  assert.deepEqual(partials, []);
  for (const party of ['alice', 'bob'])
    assert.match(errorAt(outcomes, party).code, /^(EQUIVOCATION|PEER_ABORTED)$/);
});

test('the caller records all items before any partial signature is sent; if it cannot, none is sent', async () => {
  const called: PartyName[] = [];
  const { outcomes, partials } = await signing((party, items) =>
    signItemsAt(party, items, {
      receivers: ['alice'],
      gate: async () => {
        called.push(party.self);
        if (party.self !== 'alice') throw new MpcError('FILE', 'the disk is full');
      },
    }),
  );
  assert.deepEqual(called.sort(), quorum);
  assert.deepEqual(partials, []);
  for (const party of ['bob', 'charlie']) assert.equal(errorAt(outcomes, party).code, 'FILE');
});

test('a party whose session fails while it records its items sends nothing, and fails definitely', async () => {
  const told = new Set<PartyName>();
  const { outcomes, partials } = await signing(
    (party, items) =>
      signItemsAt(party, items, {
        receivers: ['alice'],
        gate: async () => {
          if (party.self === 'alice') throw new MpcError('FILE', 'the disk is full');
          await until(() => told.has(party.self), 'the abort of alice');
          // The network in memory delivers in the next turn.
          await turn();
        },
      }),
    (from, to, bytes) => {
      if (from === 'alice' && decodeFrame(bytes).kind === 'abort') told.add(to);
      return undefined;
    },
  );
  assert.deepEqual(partials, []);
  assert.equal(errorAt(outcomes, 'bob').code, 'PEER_ABORTED');
});

test('the outcome is unknown if a party has sent its partial signature and gets no answer', async () => {
  const { outcomes } = await signing(
    (party, items) => signItemsAt(party, items, { gate: async () => {}, receivers: ['alice'] }),
    (from, _to, bytes) => {
      const frame = decodeFrame(bytes);
      if (from !== 'alice' || frame.kind !== 'round' || frame.round !== 'answer') return undefined;
      const reason = 'alice has the signature and says that she has not';
      return [
        encodeFrame({
          kind: 'abort',
          operation: frame.operation,
          code: 'EQUIVOCATION',
          culprits: ['bob'],
          reason,
        }),
      ];
    },
  );
  assert.ok(valueAt(outcomes, 'alice'));
  for (const party of ['bob', 'charlie']) {
    const { code, culprits, message } = errorAt(outcomes, party);
    assert.deepEqual([code, culprits], ['UNDECIDED', []]);
    assert.match(message, /^alice may have the signature: alice aborted; it reports EQUIVOCATION/);
  }
});

test('undecided: a receiver that cannot sign itself, because others may; not undecided: nobody else can', async () => {
  for (const receivers of [['alice', 'bob'], ['alice']]) {
    const { outcomes } = await signing(
      async (party, items) => {
        // Charlie's partial signature for alice is missing.
        if (party.self !== 'charlie')
          return await signItemsAt(party, items, { gate: async () => {}, receivers });
        return await outcomeOf(signItemsAt(party, items, { gate: async () => {}, receivers }));
      },
      (from, to, bytes) => {
        const frame = decodeFrame(bytes);
        if (from !== 'charlie' || to !== 'alice' || frame.kind !== 'round') return undefined;
        if (frame.round !== 'partial signature') return undefined;
        const { operation } = frame;
        return [encodeFrame({ kind: 'abort', operation, code: 'INTERRUPTED', culprits: [], reason: 'gone' })];
      },
    );
    const { code, message } = errorAt(outcomes, 'alice');
    assert.equal(code, receivers.length === 1 ? 'PEER_LEFT' : 'UNDECIDED');
    if (receivers.length === 2) assert.match(message, /^bob may have the signature/);
    if (receivers.length === 2) assert.ok(valueAt(outcomes, 'bob'));
  }
});

test('δ is the hash of session, place, key id, derived key and nonce point', async () => {
  const key = new Key();
  const { curve } = key;
  const items = itemsOf(key, 2, [0n, 7n]);
  let sid: Uint8Array | undefined;
  const outcomes = await runParties(quorum, (party) => {
    const watched = withRun(party, (run) => {
      sid = run.sid;
      return {};
    });
    return signItemsAt(watched, items.of(party.self), { gate: async () => {}, receivers: ['alice'] });
  });
  const expected = items.of('alice').map(({ presignature: { binding, R }, publicKey }, b) => {
    const fields = [sid!, BigInt(b), binding.keyId, publicKey.toBytes(), R.toBytes()];
    return curve.mod(R.add(curve.multiplyBase(hashToScalar('rerandomise/2', fields, curve.q))).x);
  });
  assert.deepEqual(
    valueAt(outcomes, 'alice')!.map(({ r }) => r),
    expected,
  );
});

/** The party sends what `change` makes of its messages of this round. */
const altering = <M>(party: TestParty, name: string, change: (message: M) => M): TestParty =>
  withRun(party, (run: Run) => ({
    exchange: (round, messages, from) => {
      if (round.name !== name) return run.exchange(round, messages, from);
      const altered = [...messages].map(([peer, message]) => [peer, change(message as never)] as const);
      return run.exchange(round, new Map(altered) as never, from);
    },
  }));

type Partials = { readonly items: readonly Readonly<Record<'w' | 'u', bigint>>[] };
const BY_CHARLIE = { cheats: ['charlie'] };

test('a wrong partial signature for any item of a session is detected, and no signature is returned', async () => {
  for (const name of ['P-256', 'secp256k1'] as const)
    for (const [b, part] of [
      [0, 'w'],
      [1, 'u'],
      [2, 'w'],
    ] as const) {
      const key = new Key(name);
      const items = itemsOf(key, 3);
      const wrong = ({ items }: Partials): Partials => ({
        items: items.with(b, { ...items[b]!, [part]: key.curve.mod(items[b]![part] + 1n) }),
      });
      const outcomes = await runParties(quorum, (party) => {
        const signer = party.self === 'charlie' ? altering(party, 'partial signature', wrong) : party;
        return signItemsAt(signer, items.of(party.self), { gate: async () => {}, receivers: ['alice'] });
      });
      assertNobodyNamed(outcomes, /the assembled signature does not verify/, BY_CHARLIE);
    }
});

test('a session that fails before or during the verification on a worker thread stores only valid signatures', async () => {
  for (const moment of ['before', 'during'])
    for (const isValid of [true, false]) {
      const items = itemsOf(new Key(), 6);
      const stop = new AbortController();
      const failIf = (now: string): void => {
        if (now === moment) stop.abort(new MpcError('INTERRUPTED', 'stopped'));
      };
      let stored = 0;
      const outcomes = await runParties(quorum, (party) => {
        const own = items.of(party.self);
        if (party.self !== 'alice') {
          const used = isValid ? own : own.with(5, { ...own[5]!, offset: 1n });
          return signItemsAt(party, used, { gate: async () => {}, receivers: ['alice'] });
        }
        const failing = withRun(
          { ...party, session: (options, body) => party.session({ ...options, signal: stop.signal }, body) },
          (run: Run) => ({
            compute: (job, input, options) => {
              const result = run.compute(job, input, options);
              if (job.name === 'check multiples') failIf('during');
              return result;
            },
          }),
        );
        return signItemsAt(failing, own, {
          receivers: ['alice'],
          gate: async () => failIf('before'),
          keeper: {
            made: async () => true,
            signed: async ({ length }) => {
              stored = length;
            },
          },
        });
      });
      assert.deepEqual([errorAt(outcomes, 'alice').code, stored], ['INTERRUPTED', isValid ? 6 : 0], moment);
    }
});

test('partial signatures that add up to 0 are a peer’s fault, not a bug', async () => {
  const { curve } = new Key();
  const { outcomes } = await signing((party, items) => {
    // All are receivers here, and alice sees the sum as if the last signer had cancelled it.
    const cancelled = withRun(party, (run) => ({
      exchange: async (round, messages, from) => {
        const received = await run.exchange(round, messages, from);
        if (round.name !== 'partial signature') return received;
        const [sent, bob] = [messages.get('bob'), received.get('bob')] as [Partials, Partials];
        const items = [{ w: 1n, u: curve.mod(-sent.items[0]!.u - bob.items[0]!.u) }];
        return new Map(received).set('charlie', { items } as never);
      },
    }));
    return signItemsAt(party.self === 'alice' ? cancelled : party, items, {
      gate: async () => {},
      receivers: quorum,
    });
  });
  assert.match(errorAt(outcomes, 'alice').message, /the partial signatures add up to 0/);
});

test('a party that has another nonce point is blamed, and gets no partial signature', async () => {
  const { outcomes, partials } = await signing((party, items) => {
    const other = altering(party, 'ready', () => ({ nonces: randomBytes(32) }));
    return signItemsAt(party.self === 'charlie' ? other : party, items, {
      gate: async () => {},
      receivers: ['charlie'],
    });
  });
  assertNamed(outcomes, /the check of nonce points fails/, BY_CHARLIE);
  assert.deepEqual(partials, []);
});

test('a presignature signs only in its own quorum', async () => {
  const pair = ['alice', 'bob'];
  const key = new Key();
  const items = itemsOf(key, 2);
  const [item, other] = items.of('charlie') as [SigningItem, SigningItem];
  const { binding, R } = other.presignature;
  using presignature = new Presignature(key.curve, { ...binding, quorum: pair }, R, {
    phi: 1n,
    u: 1n,
    v: 1n,
  });
  assert.throws(() => reserveItems([item, { ...other, presignature }]), {
    message: /two sharings or quorums/,
  });
  const outcomes = await runParties(pair, async ({ self, session }) => {
    using reserved = reserveItems(items.of(self));
    return await session({ rounds: signRounds(key.curve, 2) }, (run) =>
      sign(run, { gate: async () => {}, reserved, receivers: pair }),
    );
  });
  for (const self of pair)
    assert.equal(errorAt(outcomes, self).message, 'a presignature was used with another quorum');
});

test('presignatures are wiped before the partial signatures wait for their audit record', async () => {
  const key = new Key();
  const items = itemsOf(key, 1);
  const outcomes = await runParties(quorum, async ({ self, session }) => {
    using reserved = reserveItems(items.of(self));
    const { bytes } = reserved.items[0]!.secret;
    let isWiped = false;
    const gate = async () => {
      isWiped = bytes.every((byte) => byte === 0);
    };
    await session({ rounds: signRounds(key.curve, 1) }, (run) =>
      sign(run, { reserved, receivers: quorum, gate }),
    );
    return isWiped;
  });
  assert.deepEqual(valuesOf(outcomes), [true, true, true]);
});
