/**
 * A manifest is accepted only if it matches its key and its party and is consistent, even if it decrypts
 * correctly.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes, toHex } from '#src/core/bytes.js';
import { decode, encode, type PlainData, UndecodableError } from '#src/core/codec.js';
import {
  decodeManifest,
  emptyManifest,
  encodeManifest,
  type KeyManifest,
  shareFile,
} from '#src/signer/storage/keystore/manifest.js';
import { testBackup, testKey, testSetup } from '../../../support/storage/stored-keys.js';

const share = testKey().share(1);
const setup = testSetup();
after(() => {
  share[Symbol.dispose]();
  setup[Symbol.dispose]();
});
const { sharing } = share;
const { keyId } = sharing;
const info = {
  sharing,
  confirmed: true,
  confirmation: null,
  origin: 'refresh',
  madeAt: '2026-01-02T03:04:05.678Z',
  isDateEstimated: false,
  setups: [setup.info],
} as const;
const condemned = [shareFile(keyId, randomBytes(32))];
const manifest: KeyManifest = {
  ...emptyManifest(sharing),
  sharings: [info],
  backups: [testBackup(share)],
  condemned,
};
const refused = (bytes: Uint8Array, party = 'alice', id = keyId): void =>
  assert.throws(() => decodeManifest(bytes, id, party), UndecodableError);

test('a manifest is read as it was written', () => {
  const read = decodeManifest(encodeManifest(manifest), keyId, 'alice');
  assert.deepEqual(encodeManifest(read), encodeManifest(manifest));
  assert.deepEqual(read.sharings[0]!.sharing.parties, sharing.parties);
  assert.deepEqual(read.sharings[0]!.sharing.history, sharing.history);
  assert.deepEqual(read.sharings[0]!.sharing.policy, sharing.policy);
});

test('a manifest may contain more values than the limit for a message', () => {
  const many = Array.from({ length: 17_000 }, () => shareFile(keyId, randomBytes(32)));
  const bytes = encodeManifest({ ...manifest, condemned: many });
  assert.deepEqual(decodeManifest(bytes, keyId, 'alice').condemned, many);
});

test('refuses the manifest of another key, or of a key that this party does not hold', () => {
  const bytes = encodeManifest(manifest);
  refused(bytes, 'alice', randomBytes(16));
  refused(encodeManifest(emptyManifest(sharing)), 'alice', randomBytes(16));
  refused(bytes, 'dave');
});

test('public shares that do not add up to the public key are refused', () => {
  const { curve, publicShares } = sharing;
  const other = new Map([...publicShares, ['alice', curve.G]]);
  refused(
    encodeManifest({ ...manifest, sharings: [{ ...info, sharing: { ...sharing, publicShares: other } }] }),
  );
  using stranger = testKey().share(1);
  refused(encodeManifest({ ...manifest, publicKey: stranger.sharing.publicKey }));
});

test('refuses inconsistent parties, pairwise setups and other fields', () => {
  const withSetup = (parties: readonly string[]) =>
    encodeManifest({ ...manifest, sharings: [{ ...info, setups: [{ ...setup.info, parties }] }] });
  refused(withSetup(['bob', 'charlie']));
  refused(withSetup(['alice', 'dave']));
  const plain = decode(encodeManifest(manifest), 100_000) as { sharings: { [key: string]: PlainData }[] };
  const withFields = (fields: { [key: string]: PlainData }) =>
    encode({ ...plain, sharings: [{ ...plain.sharings[0]!, ...fields }] } as unknown as PlainData);
  decodeManifest(withFields({}), keyId, 'alice');
  refused(withFields({ parties: ['alice', 'bob'] }));
  refused(withFields({ parties: ['alice', 'bob', 'bob'] }));
  refused(withFields({ parties: ['alice', 'bob', 'dave'] }));
  refused(withFields({ policy: encode('alice') }));
  refused(withFields({ policy: randomBytes(9000) }));
  refused(withFields({ publicShares: (plain.sharings[0]!.publicShares as PlainData[]).slice(1) }));
  refused(withFields({ epoch: -1 }));
  refused(withFields({ epoch: 2 }));
  const history = plain.sharings[0]!.history as { [key: string]: PlainData };
  refused(withFields({ history: { ...history, chainCode: randomBytes(32) } }));
  refused(withFields({ origin: 'thin air' }));
  refused(withFields({ more: 1 }));
  for (const fields of [{ curve: 'P-384' }, { curve: 'secp256k1' }, { more: 1 }])
    refused(encode({ ...plain, ...fields } as unknown as PlainData));
});

test('only unused secret files of the same key can be listed as condemned', () => {
  const condemning = (...names: string[]) => encodeManifest({ ...manifest, condemned: names });
  refused(condemning(shareFile(randomBytes(16), randomBytes(32))));
  refused(condemning(shareFile(keyId, sharing.shid)));
  refused(condemning(condemned[0]!, condemned[0]!));
  for (const name of ['keystore.json', `${toHex(keyId)}.key`, `../${condemned[0]}`, `${condemned[0]}/..`])
    assert.throws(() => condemning(name), name);
});
