// Tests precomputation for a stored key. It runs while a party is idle, is used by the next signature, and is
// wiped with its pairwise setup.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import type { Compute } from '#src/mpc/protocol/session/run.js';
import { valuesOf } from '../../support/protocol/memory-network.js';
import type { MultiplicationName } from '../../support/protocol/protocols.js';
import { assertSignature } from '../../support/protocol/signatures.js';
import { Homes } from '../../support/storage/stores.js';

const PARTIES = ['alice', 'bob'];
const curve = curveByName('P-256');
const policy = parsePolicy({ and: PARTIES }, PARTIES);

const made: Homes[] = [];
after(() => {
  for (const homes of made) homes.dispose();
});

async function withKey(by: MultiplicationName) {
  const homes = new Homes(PARTIES, { curve, policy, by });
  made.push(homes);
  const [sharing] = valuesOf(await homes.command(({ keys, work }) => keys.generate(work, 'keygen')));
  return { homes, sharing: sharing! };
}

test('a signature uses the precomputed values, and is valid', async () => {
  const { homes, sharing } = await withKey('paillier');
  const message = randomBytes(20);
  const request = { quorum: PARTIES, receivers: ['alice'], message };
  const prepared: boolean[] = [];
  const inline = inlineCompute(randomBytes);
  const compute: Compute = (job, input, options) => {
    const { secret } = input as { readonly secret?: object };
    if (secret !== undefined && 'prepared' in secret) prepared.push(secret.prepared !== undefined);
    return inline(job, input, options);
  };
  const outcomes = await homes.command(
    async ({ keys, work }) => {
      using ahead = keys.ahead(work, sharing.keyId, PARTIES);
      assert.ok(ahead);
      assert.ok(ahead.isOfUse());
      await ahead.prepare(work.session, 1);
      return await keys.sign(work, 'sign', sharing.keyId, request);
    },
    { compute },
  );
  const [der] = valuesOf(outcomes);
  assertSignature(sharing, message, der);
  // Each of the two parties begins one multiplication and answers one.
  assert.deepEqual(prepared, [true, true, true, true]);
});

test('precomputation is useless once the pairwise setup is erased', async () => {
  const { homes, sharing } = await withKey('paillier');
  valuesOf(
    await homes.command(async ({ keys, work, keystore }) => {
      using ahead = keys.ahead(work, sharing.keyId, PARTIES);
      const [setup] = keystore.key(sharing.keyId)!.sharings[0]!.setups;
      keystore.eraseSetup(sharing.keyId, sharing.shid, setup!.id);
      assert.equal(ahead?.isOfUse(), false);
      assert.equal(keys.ahead(work, sharing.keyId, PARTIES), undefined);
    }),
  );
});

test('there is no precomputation for a multiplication that gains nothing from it', async () => {
  const { homes, sharing } = await withKey('ot');
  const outcomes = await homes.command(async ({ keys, work }) => keys.ahead(work, sharing.keyId, PARTIES));
  assert.deepEqual(valuesOf(outcomes), [undefined, undefined]);
});
