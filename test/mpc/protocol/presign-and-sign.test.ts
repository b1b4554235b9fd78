// Presigning and signing in one session: its rounds, and what has happened before a partial signature leaves.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomBytes, Secret } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { Delivery } from '#src/mpc/protocol/deliver-partials.js';
import { otMultiplication } from '#src/mpc/protocol/multiplication/ot.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import { type DigestItem, digestsDescriptor, type EcdsaPartial } from '#src/mpc/protocol/sign.js';
import { errorAt, type Intercept, runParties, valuesOf } from '../../support/protocol/memory-network.js';
import { presignAndSignAt, quickKey } from '../../support/protocol/protocols.js';
import { verify } from '../../support/protocol/signatures.js';
import { settled } from '../../support/settled.js';

const curve = curveByName('secp256k1');
const QUORUM = ['alice', 'bob'];
const policy = parsePolicy({ threshold: 2, of: QUORUM }, QUORUM);
const states = await quickKey(curve, policy, QUORUM, { multiplication: 'ot' });
const { publicKey } = states.get('alice')!.share.sharing;

const itemOf = (offset = 0n): DigestItem => ({
  digest: randomBytes(32),
  publicKey: publicKey.add(curve.multiplyBase(offset)),
  offset,
});

/** Runs one session, in which bob can have other `items`, and a `delivery` of his own. */
async function signAll(
  items: readonly DigestItem[],
  atBob: { readonly items?: readonly DigestItem[] } & Partial<Delivery<EcdsaPartial>> = {},
  sentByBob: string[] = [],
) {
  const intercept: Intercept = (from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (from === 'bob') sentByBob.push(frame.kind === 'round' ? frame.round : frame.kind);
    return undefined;
  };
  const live = Secret.live;
  const outcomes = await runParties(
    QUORUM,
    (party) => {
      const own = { items, receivers: ['alice'], gate: async () => {}, ...(party.self === 'bob' && atBob) };
      return presignAndSignAt(
        party,
        QUORUM,
        states.get(party.self)!,
        otMultiplication(curve),
        own.items,
        own,
      );
    },
    { intercept },
  );
  assert.equal(Secret.live, live);
  return outcomes;
}

test('one session signs several digests, also under derived keys', async () => {
  const items = [itemOf(), itemOf(5n), itemOf()];
  const sent: string[] = [];
  const [atAlice, atBob] = valuesOf(await signAll(items, {}, sent));
  for (const [b, item] of items.entries())
    assert.ok(verify(curve, item.publicKey, item.digest, atAlice![b]!.der));
  assert.equal(atBob, undefined);
  assert.deepEqual(sent, ['hello', 'commit', 'open', 'ready', 'partial signature']);
});

test('signers that differ in a digest or a public key draw no nonce', async () => {
  const item = itemOf();
  for (const [field, other] of [
    ['digest 1', itemOf()],
    ['public key 1', { ...itemOf(1n), digest: item.digest }],
  ] as const) {
    const sent: string[] = [];
    const { code, message } = errorAt(await signAll([item], { items: [other] }, sent), 'alice');
    assert.equal(code, 'DISAGREEMENT');
    assert.match(message, new RegExp(`disagree: ${field}: `));
    assert.deepEqual(sent, ['hello', 'abort']);
  }
});

test('the digest 0 is refused before the session', () => {
  assert.throws(() => digestsDescriptor([itemOf(), { publicKey, digest: new Uint8Array(32) }]), {
    code: 'USAGE',
  });
});

test('a signer stores its partial signatures before it is ready, and sends none if its gate refuses', async () => {
  const sent: string[] = [];
  const made = async (): Promise<boolean> => {
    await settled();
    sent.push('stored');
    return true;
  };
  const gate = () => Promise.reject(new MpcError('REJECTED', 'the key is frozen'));
  const outcomes = await signAll([itemOf()], { gate, keeper: { made, signed: () => undefined } }, sent);
  assert.equal(errorAt(outcomes, 'bob').code, 'REJECTED');
  assert.deepEqual(sent, ['hello', 'commit', 'open', 'stored', 'ready', 'abort']);
});
