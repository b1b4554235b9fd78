/**
 * Fuzzes the files of a state folder. The header is not encrypted, so anybody with access to the folder can
 * change it. The encrypted contents could be corrupted only by a bug in ecdsa-mpc, or by somebody who knows
 * the passphrase.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import * as fc from 'fast-check';
import { randomBytes, Secret } from '#src/core/bytes.js';
import { decode, encode, UndecodableError } from '#src/core/codec.js';
import { newHeader, parseHeader } from '#src/signer/storage/keystore/header.js';
import { decodeManifest, emptyManifest, encodeManifest } from '#src/signer/storage/keystore/manifest.js';
import { open, seal } from '#src/signer/storage/keystore/sealed.js';
import {
  anythingFor,
  cases,
  plainData,
  refusalWith,
  spoiledData,
  unlessRefused,
} from '../support/input/fuzz.js';
import { testBackup, testKey, testSetup } from '../support/storage/stored-keys.js';

const share = testKey().share(1);
const setup = testSetup();
after(() => {
  share[Symbol.dispose]();
  setup[Symbol.dispose]();
});
const { sharing } = share;
const info = {
  sharing,
  confirmed: true,
  confirmation: null,
  origin: 'refresh',
  madeAt: '2026-01-02T03:04:05.678Z',
  isDateEstimated: false,
  setups: [setup.info],
} as const;
const manifest = { ...emptyManifest(sharing), sharings: [info], backups: [testBackup(share)] };

test('a mutated manifest is undecodable, or encodes back to the same bytes', async () => {
  const honest = encodeManifest(manifest);
  const shapes = spoiledData(fc.constant(decode(honest, honest.length)), plainData).map((plain) => {
    try {
      return encode(plain);
    } catch {
      return new Uint8Array();
    }
  });
  await fc.assert(
    fc.property(fc.oneof(anythingFor(fc.constant(honest)), shapes), (bytes) => {
      const read = unlessRefused(
        () => decodeManifest(bytes, sharing.keyId, 'alice'),
        (error) => error instanceof UndecodableError,
      );
      if (read !== undefined) assert.deepEqual(encodeManifest(read), bytes);
    }),
    cases(100),
  );
});

test('a mutated header is parsed, or refused with a FILE error', async () => {
  using passphrase = Secret.own(new TextEncoder().encode('a passphrase of tests'));
  const { text, fileKey } = await newHeader('alice', passphrase, { N: 2 ** 14, r: 8, p: 1 });
  fileKey.dispose();
  const honest = new TextEncoder().encode(text);
  await fc.assert(
    fc.property(anythingFor(fc.constant(honest)), (bytes) => {
      unlessRefused(() => parseHeader(bytes, 'state/alice/keystore.json'), refusalWith('FILE'));
    }),
    cases(100),
  );
});

test('a sealed file opens only if it is unchanged', async () => {
  using key = Secret.own(randomBytes(32));
  const identity = { party: 'alice', keyId: sharing.keyId, file: 'a.share' };
  const honest = seal(key, identity, share.x.bytes);
  await fc.assert(
    fc.property(anythingFor(fc.constant(honest)), (bytes) => {
      const opened = open(key, identity, bytes);
      assert.equal(opened !== undefined, Buffer.compare(bytes, honest) === 0);
      opened?.content.dispose();
    }),
    cases(300),
  );
});
