// Tests concurrent operations on stored keys: signing and presigning that share pairwise setups, and the
// steps that need exclusive use of the key.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { KeyUse } from '#src/signer/party/key-ring.js';
import {
  errorAt,
  garbled,
  type Intercept,
  outcomeOf,
  valuesOf,
} from '../../support/protocol/memory-network.js';
import { assertSignature } from '../../support/protocol/signatures.js';
import { type CommandOptions, type Home, Homes } from '../../support/storage/stores.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const curve = curveByName('P-256');
const SHARED = { shared: true };

const made: Homes[] = [];
after(() => {
  for (const homes of made) homes.dispose();
});

function newHomes(threshold: number): Homes {
  const policy = parsePolicy({ threshold, of: PARTIES }, PARTIES);
  const homes = new Homes(PARTIES, { curve, policy, by: 'ot' });
  made.push(homes);
  return homes;
}

async function generate(homes: Homes): Promise<Sharing> {
  const [sharing] = valuesOf(await homes.command(({ keys, work }) => keys.generate(work, 'keygen')));
  return sharing!;
}

const requestOf = (quorum: readonly PartyName[]) => ({ quorum, receivers: quorum, message: randomBytes(20) });

/** Returns each party's sharings of a key, with their confirmation state and pairwise setups. */
async function held(homes: Homes, { keyId }: Sharing): Promise<unknown[]> {
  const lists: unknown[] = [];
  for (const self of homes.parties) {
    using keystore = await homes.open(self);
    lists.push(
      keystore.key(keyId)!.sharings.map(({ sharing, confirmed, setups }) => ({
        shid: toHex(sharing.shid),
        confirmed,
        setups: setups.map(({ id }) => toHex(id)),
      })),
    );
  }
  return lists;
}

test('several quorums sign at once, with one key and with two', async () => {
  const homes = newHomes(2);
  const keys = [await generate(homes), await generate(homes)] as const;
  const quorums = [['alice', 'bob'], ['bob', 'charlie'], PARTIES.slice(0, 2)];
  const all = quorums.flatMap((quorum, at) =>
    keys.map((sharing, key) => ({ sharing, name: `${at} of ${key}`, request: requestOf(quorum) })),
  );
  const signatures = valuesOf(
    await homes.command(({ self, keys, work }) =>
      Promise.all(
        all.map(({ sharing, name, request }) =>
          request.quorum.includes(self) ? keys.sign(work, name, sharing.keyId, request, SHARED) : undefined,
        ),
      ),
    ),
  );
  for (const [at, { sharing, request }] of all.entries())
    for (const self of request.quorum)
      assertSignature(sharing, request.message, signatures[PARTIES.indexOf(self)]![at]);
});

const homes = newHomes(3);
const sharing = await generate(homes);
const { keyId } = sharing;

test('signing runs concurrently with presigning, and can use its presignatures', async () => {
  const requests = PARTIES.map(() => requestOf(PARTIES));
  const signatures = valuesOf(
    await homes.command(async ({ keys, work }) => {
      const presigning = keys.presign(work, 'presign', keyId, PARTIES, 2, SHARED);
      const signed = await keys.sign(work, 'sign', keyId, requests[0]!, SHARED);
      const others = (await presigning).map((presignature, k) =>
        keys.signPrepared(work, `prepared ${k}`, presignature, requests[k + 1]!),
      );
      return [signed, ...(await Promise.all(others))];
    }),
  );
  for (const ders of signatures)
    requests.forEach(({ message }, at) => {
      assertSignature(sharing, message, ders[at]);
    });
});

describe('an operation without exclusive use of the key', () => {
  /**
   * Asserts that signing and presigning fail with `NOT_ALONE` at all participants, without confirming a
   * sharing or changing what is stored.
   */
  async function assertNotAlone(): Promise<void> {
    const before = await held(homes, sharing);
    const request = requestOf(PARTIES);
    const acts = [
      ({ keys, work }: Home) => keys.sign(work, 'sign', keyId, request, SHARED),
      ({ keys, work }: Home) => keys.presign(work, 'presign', keyId, PARTIES, 1, SHARED),
    ];
    const intercept: Intercept = (_from, _to, bytes) => {
      const frame = decodeFrame(bytes);
      assert.ok(frame.kind !== 'round' || `${frame.step} ${frame.round}` !== 'agree on sharing confirm');
      return undefined;
    };
    for (const act of acts) {
      const outcomes = await homes.command<unknown>(act, { intercept });
      for (const self of PARTIES) assert.equal(errorAt(outcomes, self).code, 'NOT_ALONE', self);
    }
    assert.deepEqual(await held(homes, sharing), before);
  }

  async function assertSigns(options: Pick<KeyUse, 'shared'>): Promise<void> {
    const request = requestOf(PARTIES);
    const sign = ({ keys, work }: Home) => keys.sign(work, 'sign', keyId, request, options);
    for (const der of valuesOf(await homes.command(sign))) assertSignature(sharing, request.message, der);
  }

  test('does not create a pairwise setup after a failed check has invalidated the stored one', async () => {
    const intercept: Intercept = (from, _to, bytes) => {
      const frame = decodeFrame(bytes);
      if (frame.kind !== 'round' || from !== 'alice' || frame.step !== 'presign') return undefined;
      if (frame.operation !== 'one signature') return [];
      return [garbled(frame)];
    };
    const request = requestOf(PARTIES);
    const both = ({ keys, work }: Home) =>
      Promise.all(['one', 'two'].map((name) => outcomeOf(keys.sign(work, name, keyId, request, SHARED))));
    for (const outcomes of valuesOf(await homes.command(both, { intercept })))
      for (const outcome of outcomes) assert.ok('error' in outcome && outcome.error.code !== 'NOT_ALONE');
    await assertNotAlone();
    await assertSigns({});
    await assertSigns(SHARED);
  });

  test('does not complete an interrupted confirmation, even if all parties take part', async () => {
    const failing: NonNullable<CommandOptions['store']> = (_self, keystore) => {
      let confirmed = 0;
      return new Proxy(keystore, {
        get(target, name) {
          const value = Reflect.get(target, name);
          if (typeof value !== 'function') return value;
          return (...args: unknown[]) => {
            if (name === 'confirmSharing' && ++confirmed === 2)
              throw new MpcError('INTERRUPTED', 'the machine fails');
            return value.apply(target, args);
          };
        },
      });
    };
    await homes.command(({ keys, work }) => keys.refresh(work, 'refresh', keyId), { store: failing });
    await assertNotAlone();
    await assertSigns({});
    await assertSigns(SHARED);
  });

  test('fails unless all participants agree that the key is shared', async () => {
    const request = requestOf(PARTIES);
    const outcomes = await homes.command(({ self, keys, work }) =>
      keys.sign(work, 'sign', keyId, request, { shared: self !== 'bob' }),
    );
    for (const self of PARTIES) {
      const { code, message } = errorAt(outcomes, self);
      assert.equal(code, 'DISAGREEMENT');
      assert.match(message, /disagree: alone: /);
    }
  });
});

test('all secrets have been wiped', () => {
  assert.equal(Secret.live, 0);
});
