// An impostor with the TLS key of one party, but without its share, takes that party's place. It must never
// make the others erase working shares or pairwise setups: every confirmation proves the share of its sender
// (docs/security/protocol.md §9).
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { decode } from '#src/core/codec.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { allOf, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { agreeOnSharingRounds } from '#src/mpc/protocol/agree-on-sharing.js';
import { announceBackups, type BackupScheme } from '#src/mpc/protocol/backup-step.js';
import { deal } from '#src/mpc/protocol/dealing.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { pendingRounds } from '#src/mpc/protocol/pending.js';
import { refreshRounds } from '#src/mpc/protocol/refresh.js';
import { decodeFrame, type HelloFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import { type AnyRound, peerMap, type Run } from '#src/mpc/protocol/session/run.js';
import { confirmedSetupRounds, setup } from '#src/mpc/protocol/setup.js';
import { errorAt, type Intercept, valuesOf } from '../support/protocol/memory-network.js';
import { UNRECORDED } from '../support/protocol/protocols.js';
import { assertSignature } from '../support/protocol/signatures.js';
import { type Home, Homes } from '../support/storage/stores.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const HONEST = ['alice', 'bob'];
const curve = curveByName('P-256');
const policy = allOf(PARTIES);

/** The impostor wants no backup, like the real parties. */
const backups: BackupScheme = {
  announce: () => null,
  create: () => assert.fail('it has no share'),
  verify: () => assert.fail('nobody sends a backup'),
};

/** Knows what alice sends to charlie, and nothing of what charlie has stored. */
class Stranger {
  readonly #heard = new Map<string, HelloFrame | RoundFrame>();
  #changed = () => {};

  readonly intercept: Intercept = (from, to, bytes) => {
    const frame = decodeFrame(bytes);
    if (from !== 'alice' || to !== 'charlie') return undefined;
    if (frame.kind === 'hello') this.#heard.set(`hello ${frame.operation}`, frame);
    if (frame.kind === 'round') this.#heard.set(`${frame.operation}/${frame.round}`, frame);
    this.#changed();
    return undefined;
  };

  async #hear<F>(what: string): Promise<F> {
    while (!this.#heard.has(what))
      await new Promise<void>((resolve) => {
        this.#changed = resolve;
      });
    return this.#heard.get(what) as F;
  }

  /** Takes charlie's place in a session. Claims to want and to hold whatever alice does. */
  async join<T>(
    { work }: Home,
    operation: string,
    rounds: readonly AnyRound[],
    body: (run: Run) => Promise<T>,
  ): Promise<T> {
    const hello = await this.#hear<HelloFrame>(`hello ${operation}`);
    const { parties: _, ...descriptor } = hello.descriptor;
    const { random, compute, signal } = work.session;
    const { sharings } = hello;
    const options = { operation, parties: PARTIES, descriptor, sharings, rounds, random, compute, signal };
    return await work.session.withSession(options, body);
  }

  /** Says in a round what alice has said. */
  async repeat(run: Run, operation: string, round: AnyRound): Promise<void> {
    const { broadcast, direct } = await this.#hear<RoundFrame>(`${operation}/${round.name}`);
    const schema = round.broadcast ?? round.direct!;
    const message = schema.decode(decode((broadcast ?? direct)!, 1 << 20));
    if (broadcast !== null) await run.broadcast(round as never, message as never);
    else
      await run.exchange(
        round as never,
        peerMap(run.peers, () => message as never),
      );
  }
}

const all: Homes[] = [];
after(() => {
  for (const homes of all) homes.dispose();
});

async function newKey(of = policy): Promise<{ readonly homes: Homes; readonly sharing: Sharing }> {
  const homes = new Homes(PARTIES, { curve, policy: of, by: 'ot' });
  all.push(homes);
  const [sharing] = valuesOf(await homes.command(({ keys, work }) => keys.generate(work, 'keygen')));
  return { homes, sharing: sharing! };
}

/** The number of pairwise setups of the key's oldest sharing at a party. */
async function setupsAt(homes: Homes, self: PartyName): Promise<number> {
  using keystore = await homes.open(self);
  return keystore.keys()[0]!.sharings.at(-1)!.setups.length;
}

/** The key still works for its real parties. */
async function assertSigns(homes: Homes, sharing: Sharing, quorum = PARTIES): Promise<void> {
  const request = { quorum, receivers: ['alice'], message: new Uint8Array(3) };
  const signed = await homes.command(({ keys, work }) => keys.sign(work, 'last', sharing.keyId, request), {
    parties: quorum,
  });
  assertSignature(sharing, request.message, valuesOf(signed)[0]);
}

const NAMED = /^charlie broke the protocol: the check of proof of the share fails$/;

/** The honest parties fail; one names charlie, and the other may have heard of it from that one. */
function assertCaught(outcomes: Parameters<typeof errorAt>[0]): void {
  const errors = HONEST.map((name) => errorAt(outcomes, name));
  for (const { code, message } of errors) if (code !== 'PEER_ABORTED') assert.match(message, NAMED);
  assert.ok(errors.some(({ code }) => code === 'PROTOCOL'));
}

test('an impostor cannot take part in a refresh that makes no pairwise setup', async () => {
  const twoOfThree = parsePolicy({ threshold: 2, of: PARTIES }, PARTIES);
  const { homes, sharing } = await newKey(twoOfThree);
  const stranger = new Stranger();
  const [agreeing, rounds] = [agreeOnSharingRounds(curve), refreshRounds(sharing, undefined, backups)];
  const outcomes = await homes.command(
    async (home) => {
      if (home.self !== 'charlie') return void (await home.keys.refresh(home.work, 'r', sharing.keyId));
      await stranger.join(home, 'r', agreeing, (run) => stranger.repeat(run, 'r', agreeing[0]!));
      await stranger.join(home, 'r refresh', rounds, async (run) => {
        await announceBackups(run, { policy: twoOfThree, backups }, 'renewal');
        await deal(run, { step: 'refresh', curve, policy: twoOfThree });
        await stranger.repeat(run, 'r refresh', rounds.at(-1)!);
      });
    },
    { intercept: stranger.intercept },
  );
  assertCaught(outcomes);
  await assertSigns(homes, sharing, ['alice', 'charlie']);
});

describe('an impostor in the place of charlie', () => {
  test('cannot take part in a refresh', async () => {
    const { homes, sharing } = await newKey();
    const stranger = new Stranger();
    const [state, confirm] = agreeOnSharingRounds(curve);
    assert.ok(state && confirm);
    const outcomes = await homes.command(
      async (home) => {
        const { self, keys, work } = home;
        if (self !== 'charlie') return (await keys.refresh(work, 'r', sharing.keyId)).epoch;
        await stranger.join(home, 'r', agreeOnSharingRounds(curve), (run) =>
          stranger.repeat(run, 'r', state),
        );
        const { multiplication } = work.session;
        const rounds = refreshRounds(sharing, multiplication, backups);
        return await stranger.join(home, 'r refresh', rounds, async (run) => {
          const backUp = await announceBackups(run, { policy, backups }, 'renewal');
          await deal(run, { step: 'refresh', curve, policy });
          using _setup = await setup(run, multiplication, UNRECORDED);
          await backUp({ sharing });
          await stranger.repeat(run, 'r refresh', rounds.at(-1)!);
          return -1;
        });
      },
      { intercept: stranger.intercept },
    );
    assertCaught(outcomes);
    await assertSigns(homes, sharing);
  });

  test('cannot confirm a refresh that charlie has not stored', async () => {
    const { homes, sharing } = await newKey();
    await homes.command(({ keys, work }) => keys.refresh(work, 'r', sharing.keyId), {
      store: (self, keystore) => (self === 'charlie' ? failing(keystore) : keystore),
    });
    const stranger = new Stranger();
    const rounds = agreeOnSharingRounds(curve);
    const request = { quorum: PARTIES, receivers: PARTIES, message: new Uint8Array(3) };
    const outcomes = await homes.command(
      async (home) => {
        if (home.self !== 'charlie') return home.keys.sign(home.work, 's', sharing.keyId, request);
        return await stranger.join(home, 's', rounds, async (run) => {
          for (const round of rounds) await stranger.repeat(run, 's', round);
        });
      },
      { intercept: stranger.intercept },
    );
    assertCaught(outcomes);
    await assertSigns(homes, sharing);
  });

  test('cannot complete a key that charlie has not stored', async () => {
    const homes = new Homes(PARTIES, { curve, policy, by: 'ot' });
    all.push(homes);
    const generate = ({ keys, work }: Home) => keys.generate(work, 'k');
    await homes.command(generate, {
      store: (self, keystore) => (self === 'charlie' ? failing(keystore) : keystore),
    });
    const stranger = new Stranger();
    const rounds = pendingRounds(curve);
    const outcomes = await homes.command(
      async (home) => {
        if (home.self !== 'charlie') return await generate(home);
        return await stranger.join(home, 'k', rounds, async (run) => {
          for (const round of rounds) await stranger.repeat(run, 'k', round);
        });
      },
      { intercept: stranger.intercept },
    );
    assertCaught(outcomes);
    const [sharing] = valuesOf(await homes.command(generate));
    await assertSigns(homes, sharing!);
  });

  test('cannot make the others erase their pairwise setups', async () => {
    const { homes, sharing } = await newKey();
    const stranger = new Stranger();
    const request = { quorum: PARTIES, receivers: PARTIES, message: new Uint8Array(3) };
    const [state] = agreeOnSharingRounds(curve);
    const outcomes = await homes.command(
      async (home) => {
        const { self, keys, work } = home;
        if (self !== 'charlie') return await keys.sign(work, 's', sharing.keyId, request);
        await stranger.join(home, 's', agreeOnSharingRounds(curve), (run) =>
          run.broadcast(state as never, { confirmed: true, setups: [] } as never),
        );
        const { multiplication } = work.session;
        const rounds = confirmedSetupRounds(multiplication);
        return await stranger.join(home, 's setup', rounds, async (run) => {
          using _setup = await setup(run, multiplication, UNRECORDED);
          await stranger.repeat(run, 's setup', rounds.at(-1)!);
        });
      },
      { intercept: stranger.intercept },
    );
    assertCaught(outcomes);
    // The pairwise setup from key generation, and the new one that was not confirmed.
    for (const name of HONEST) assert.equal(await setupsAt(homes, name), 2);
    await assertSigns(homes, sharing);
  });
});

/** The store of a party whose disk is full: it stores no sharing. */
const failing = (keystore: Home['keystore']): Home['keystore'] =>
  new Proxy(keystore, {
    get: (target, name) => {
      if (name === 'addSharing')
        return () => {
          throw new MpcError('FILE', 'the disk is full');
        };
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
