/**
 * A party may exit as soon as it has finished its part. The other parties then still complete the operation,
 * and do not perform it twice.
 */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import { MpcError } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { RunContext } from '#src/signer/party/operation.js';
import { attributes } from '#src/signer/party/operations/attributes.js';
import { keygen, makeKey } from '#src/signer/party/operations/keygen.js';
import { refresh } from '#src/signer/party/operations/refresh.js';
import { garbled, type Intercept, valueAt, valuesOf } from '../../support/protocol/memory-network.js';
import { copyFolder } from '../../support/storage/copy-folder.js';
import { type Home, Homes, keygenContent } from '../../support/storage/stores.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const kind = {
  curve: curveByName('P-256'),
  policy: parsePolicy({ threshold: 2, of: PARTIES }, PARTIES),
  by: 'ot',
} as const;
const homes = new Homes(PARTIES, kind);
after(() => homes.dispose());

const contextOf = ({ work, keys }: Home, name: string): RunContext => ({
  ...work,
  name,
  keys: keys.ring,
  clock: systemClock,
});
const asked = { nonce: randomBytes(16), client: null };

const outcomes = await homes.command(async (home) => {
  const context = contextOf(home, 'keygen');
  if (home.self !== 'charlie') return await keygen.run(context, keygenContent(home.work.session.cluster));
  await makeKey(context);
  throw new MpcError('INTERRUPTED', 'charlie was killed');
});

test('key generation succeeds even if a party exits before the pairwise setup', () => {
  const { keyId } = valueAt(outcomes, 'alice').sharing;
  assert.deepEqual(valueAt(outcomes, 'bob').sharing.keyId, keyId);
});

const key = valueAt(outcomes, 'alice').sharing.keyId;

test('a finished refresh is not repeated for the same request', async () => {
  const epochs = async (attempt: number) =>
    valuesOf(
      await homes.command((home) =>
        refresh.run(contextOf(home, `attempt ${attempt}`), { operation: 'refresh', ...asked, key, epoch: 0 }),
      ),
    ).map(({ sharing }) => sharing.epoch);
  assert.deepEqual(await epochs(1), [1, 1, 1]);
  assert.deepEqual(await epochs(2), [1, 1, 1]);
});

test('after an interrupted refresh, all parties report the same epoch for an attribute change', async () => {
  const before = homes.copy();
  after(() => before.dispose());
  const intercept: Intercept = (_from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    const isConfirmation = frame.kind === 'round' && frame.step === 'refresh' && frame.round === 'confirm';
    return isConfirmation ? [garbled(frame)] : undefined;
  };
  await homes.command(({ keys, work }) => keys.refresh(work, 'refresh', key), { intercept });
  // Simulate that charlie's machine stopped before it stored the new share.
  rmSync(homes.folderOf('charlie'), { recursive: true });
  copyFolder(before.folderOf('charlie'), homes.folderOf('charlie'));
  const request = { operation: 'terms', ...asked, key, number: 1, name: 'main', state: 'enabled' } as const;
  const changed = await homes.command(async (home) => {
    const newest = home.keystore.key(key)!.sharings[0]!.sharing.epoch;
    const { sharing } = await attributes.run(contextOf(home, 'terms'), { ...request, kinds: ['bytes'] });
    return [newest, sharing.epoch];
  });
  assert.deepEqual(valuesOf(changed), [
    [2, 1],
    [2, 1],
    [1, 1],
  ]);
});
