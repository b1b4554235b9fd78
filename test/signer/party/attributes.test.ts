// Tests attribute changes without daemons, where each party proposes its own revision number.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { decodeFrame, encodeFrame } from '#src/mpc/protocol/session/frames.js';
import { DEFAULT_ATTRIBUTES } from '#src/policy/key-attributes.js';
import { attributes } from '#src/signer/party/operations/attributes.js';
import { errorAt, type Intercept, valuesOf } from '../../support/protocol/memory-network.js';
import { failing } from '../../support/storage/failing-store.js';
import { type Home, Homes } from '../../support/storage/stores.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const kind = {
  curve: curveByName('P-256'),
  policy: parsePolicy({ and: PARTIES }, PARTIES),
  by: 'ot',
} as const;
const homes = new Homes(PARTIES, kind);
after(() => homes.dispose());
const [sharing] = valuesOf(await homes.command(({ keys, work }) => keys.generate(work, 'keygen')));
const key = sharing!.keyId;

/**
 * Sets the party's revision number to `changes`, and then changes the key to sign the message type `text`.
 * Returns the new revision number.
 */
async function change(
  { self, keystore, keys, work }: Home,
  changes: number,
  clock = systemClock,
): Promise<number> {
  keystore.changeAttributes(key, { ...DEFAULT_ATTRIBUTES, number: changes });
  const request = {
    operation: 'terms',
    nonce: randomBytes(16),
    client: null,
    key,
    number: changes + 1,
    name: null,
    kinds: ['text'],
    state: 'enabled',
  } as const;
  const context = { ...work, name: 'terms', keys: keys.ring, clock };
  await attributes.run(context, { ...request, kinds: [...request.kinds] });
  const { kinds, number } = keystore.key(key)!.terms;
  assert.deepEqual(kinds, ['text'], self);
  return number;
}

test('parties with different revision numbers agree on the highest one', async () => {
  const outcomes = await homes.command((home) => change(home, home.self === 'alice' ? 4 : 0));
  assert.deepEqual(valuesOf(outcomes), [5, 5, 5]);
});

test('a change succeeds only when every party has stored it', async () => {
  const outcomes = await homes.command(
    ({ keys, work }) => {
      const content = attributes.requestOf(
        { state: 'disabled' },
        { ...work.session, store: keys.ring.store, clock: systemClock },
      );
      return attributes.run({ ...work, name: 'terms', keys: keys.ring, clock: systemClock }, content);
    },
    { store: failing('charlie', 'changeAttributes', 'before') },
  );
  for (const self of ['alice', 'bob'])
    assert.equal(
      errorAt(outcomes, self).hint,
      `${self} has stored the change, and other parties may not have: repeat the command`,
    );
});

test('a peer cannot exhaust the revision numbers', async () => {
  const ahead = { ...systemClock, now: () => new Date('2150-01-01') };
  const outcomes = await homes.command((home) =>
    home.self === 'alice' ? change(home, 4_000_000_000, ahead) : change(home, 0),
  );
  const { code, culprits } = errorAt(outcomes, 'bob');
  assert.deepEqual([code, culprits], ['PROTOCOL', ['alice']]);
});

test('a peer cannot make the other parties store different revision numbers', async () => {
  const intercept: Intercept = (from, to, bytes) => {
    const frame = decodeFrame(bytes);
    if (from !== 'alice' || to !== 'bob' || frame.kind !== 'round' || frame.round !== 'number')
      return undefined;
    return [encodeFrame({ ...frame, broadcast: frame.broadcast!.with(-1, 9) })];
  };
  const outcomes = await homes.command((home) => change(home, 0), { intercept });
  for (const self of ['bob', 'charlie']) assert.equal(errorAt(outcomes, self).code, 'EQUIVOCATION');
});
