/**
 * Fuzzes backup files and recovery keys. Each must be parsed correctly, or be refused with a BACKUP or FILE
 * error.
 */
import assert from 'node:assert/strict';
import { createPublicKey, generateKeyPairSync } from 'node:crypto';
import { before, test } from 'node:test';
import * as fc from 'fast-check';
import { decode, encode, type PlainData, UndecodableError } from '#src/core/codec.js';
import type { MpcError } from '#src/core/errors.js';
import { recoverShare, statementOf } from '#src/mpc/backup/backup.js';
import { backupToText, describeBackup, parseBackup } from '#src/mpc/backup/backup-file.js';
import { verify } from '#src/mpc/backup/pve.js';
import {
  privateKeyFromPem,
  type Recipient,
  recipientFromPem,
  SCHEMES,
  type Scheme,
} from '#src/mpc/backup/recipient.js';
import { isTrustees } from '#src/mpc/backup/trustees.js';
import { isTrusteesText, recipientFromBytes, recipientFromText } from '#src/mpc/backup/trustees-file.js';
import {
  allocatedBy,
  anythingFor,
  cases,
  cborNoise,
  plainData,
  refusalWith,
  spoiled,
  spoiledData,
  spoiledText,
  unlessRefused,
} from '../support/input/fuzz.js';
import { spoiledPem } from '../support/input/fuzz-pem.js';
import { backupOf, newRecoveryKey, type RecoveryKey, sharedKey } from '../support/protocol/backups.js';

const MIB = 1024 * 1024;
const isRefusal = refusalWith('BACKUP');
const shared = sharedKey('secp256k1');

const keys = new Map<Scheme, RecoveryKey>();
const files = new Map<Scheme, Uint8Array>();

before(async () => {
  for (const scheme of SCHEMES) {
    const key = await newRecoveryKey(scheme);
    keys.set(scheme, key);
    files.set(scheme, backupOf(shared, key.recipient));
  }
});

function encodeOrNothing(plain: PlainData): Uint8Array {
  try {
    return encode(plain);
  } catch {
    return new Uint8Array();
  }
}

for (const scheme of SCHEMES) {
  const spoiledFiles = (): fc.Arbitrary<Uint8Array> => {
    const file = files.get(scheme)!;
    const plain = decode(file, 1 << 16) as { readonly [name: string]: PlainData };
    const shapes = spoiledData(fc.constant(plain), plainData as fc.Arbitrary<typeof plain>);
    // Also mutate the file without its long fields. Otherwise, almost all mutations would hit those fields.
    const { rows: _rows, seeds: _seeds, ...head } = plain;
    const heads = spoiledData(fc.constant(head as typeof plain), plainData as fc.Arbitrary<typeof plain>);
    return fc.oneof(
      { weight: 3, arbitrary: anythingFor(fc.constant(file)) },
      shapes.map(encodeOrNothing),
      heads.map((changed) => encodeOrNothing({ ...plain, ...changed })),
    );
  };

  test(`a mutated ${scheme} backup is refused, or can be parsed, described and verified`, async () => {
    let read = 0;
    await fc.assert(
      fc.property(spoiledFiles(), (file) => {
        const backup = unlessRefused(() => parseBackup(file), isRefusal);
        assert.equal(
          unlessRefused(() => parseBackup(backupToText(file)), isRefusal) === undefined,
          backup === undefined,
        );
        if (backup === undefined) return;
        read += 1;
        assert.ok(JSON.stringify(describeBackup(backup)).length > 0);
        const x = unlessRefused(() => recoverShare(backup, keys.get(scheme)!.privateKey), isRefusal);
        x?.dispose();
        // Verification is slow, so verify only every 16th backup.
        if (read % 16 !== 0) return;
        const verified = verify(statementOf(backup.subject, backup.recipient), backup.ciphertext);
        assert.equal(verified, Buffer.compare(file, files.get(scheme)!) === 0);
      }),
      cases(100),
    );
    assert.ok(read > 0);
  });
}

test("the text form of a backup is accepted only if it is the hex of the backup's bytes", async () => {
  const honest = fc.constantFrom(...SCHEMES).map((scheme) => backupToText(files.get(scheme)!));
  const others = fc.oneof(
    spoiledText(honest),
    honest.map((text) => text.toUpperCase()),
    honest.map((text) => `${text}\n`),
    honest.map((text) => text.replace('\n', '\r\n')),
    cborNoise.map(backupToText),
    fc.string({ unit: 'binary', maxLength: 200 }),
    fc.constant('a1'.repeat(MIB / 2)),
  );
  const originals = SCHEMES.map((scheme) => backupToText(files.get(scheme)!));
  await fc.assert(
    fc.property(others, (text) => {
      const backup = unlessRefused(() => parseBackup(text), isRefusal);
      if (backup) assert.equal(text.replace(/^\s*0x|[^0-9a-f]/gi, '').length, 2 * backup.bytes);
      if (originals.includes(text)) assert.ok(backup);
    }),
    cases(),
  );
});

test('a backup that declares a length of 4 GiB allocates less than 1 MiB', () => {
  for (const scheme of SCHEMES) {
    const file = files.get(scheme)!;
    for (const head of [0x5a, 0x7a, 0x9a, 0xba]) {
      for (let at = 0; at < 200; at += 19) {
        const bytes = Uint8Array.from(file);
        bytes.set([head, 0xff, 0xff, 0xff, 0xff], at);
        const allocated = allocatedBy(() => unlessRefused(() => parseBackup(bytes), isRefusal));
        assert.ok(allocated < MIB, `byte ${at}: ${allocated} bytes`);
      }
    }
  }
});

/** Generates PEM keys of all types that OpenSSL creates, both suitable and unsuitable as recovery keys. */
function keyPems(): { publicPems: string[]; privatePems: string[] } {
  const pairs = [
    generateKeyPairSync('rsa', { modulusLength: 3072, publicExponent: 65537 }),
    generateKeyPairSync('rsa', { modulusLength: 1024, publicExponent: 3 }),
    generateKeyPairSync('rsa-pss', {
      modulusLength: 1024,
      hashAlgorithm: 'sha256',
      mgf1HashAlgorithm: 'sha256',
    }),
    generateKeyPairSync('ec', { namedCurve: 'P-256' }),
    generateKeyPairSync('ec', { namedCurve: 'P-256', paramEncoding: 'explicit' }),
    generateKeyPairSync('ec', { namedCurve: 'secp256k1' }),
    generateKeyPairSync('x25519'),
    generateKeyPairSync('ed448'),
  ];
  const encrypted = pairs[3]!.privateKey.export({
    ...{ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' },
  });
  return {
    publicPems: pairs.map(({ publicKey }) => publicKey.export({ type: 'spki', format: 'pem' }).toString()),
    privatePems: [
      ...pairs.map(({ privateKey }) => privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()),
      pairs[0]!.privateKey.export({ type: 'pkcs1', format: 'pem' }).toString(),
      pairs[3]!.privateKey.export({ type: 'sec1', format: 'pem' }).toString(),
      encrypted.toString(),
    ],
  };
}

const { publicPems, privatePems } = keyPems();

test('a mutated list of trustees is refused, or has distinct keys', async () => {
  const pem = (scheme: Scheme): string =>
    createPublicKey(keys.get(scheme)!.privatePem).export({ type: 'spki', format: 'pem' }).toString();
  const file = { policy: { or: ['ann', 'ben'] }, keys: { ann: pem('rsa-oaep'), ben: pem('hpke-p256') } };
  const text = JSON.stringify(file);
  const { encoded } = recipientFromText(text);
  const isReadOrRefused = (recipient: Recipient | undefined): void =>
    assert.ok(recipient === undefined || (isTrustees(recipient) && recipient.keys.size === 2));
  await fc.assert(
    fc.property(spoiledText(fc.constant(text)), (spoiledFile) => {
      if (!isTrusteesText(spoiledFile)) return;
      isReadOrRefused(unlessRefused(() => recipientFromText(spoiledFile), refusalWith('FILE', 'CONFIG')));
    }),
    cases(),
  );
  const isUndecodable = (error: unknown): boolean => error instanceof UndecodableError;
  await fc.assert(
    fc.property(anythingFor(fc.constant(encoded)), (bytes) => {
      const recipient = unlessRefused(() => recipientFromBytes('trustees', bytes), isUndecodable);
      isReadOrRefused(recipient);
      if (recipient !== undefined) assert.deepEqual(recipient.encoded, bytes);
    }),
    cases(),
  );
});

test('a mutated recovery key is refused, or can be used', async () => {
  const pems = spoiledPem([...publicPems, ...privatePems]);
  const plaintext = new Uint8Array(32).fill(7);
  const info = new Uint8Array(32);
  const seen = { public: 0, private: 0 };
  await fc.assert(
    fc.property(pems, (pem) => {
      const recipient = unlessRefused(() => recipientFromPem(pem), refusalWith('FILE'));
      if (recipient) {
        seen.public += 1;
        recipient.encryptAll(info, [{ plaintext, coins: new Uint8Array(32).fill(9) }]);
      }
      const bytes = Buffer.from(pem, 'latin1');
      const privateKey = unlessRefused(() => privateKeyFromPem(bytes), refusalWith('FILE'));
      if (privateKey) {
        seen.private += 1;
        privateKey
          .decrypt(
            info,
            privateKey.recipient.encryptAll(info, [{ plaintext, coins: new Uint8Array(32) }])[0]!,
          )
          ?.dispose();
      }
    }),
    cases(),
  );
  assert.ok(seen.public > 0 && seen.private > 0);
});

test('the error for a mutated private key does not quote the key', async () => {
  const { privatePems } = keyPems();
  await fc.assert(
    fc.property(fc.constantFrom(...privatePems), spoiled(fc.constant(new Uint8Array(60))), (pem, noise) => {
      const lines = pem.split('\n');
      lines[2] = Buffer.from(noise).toString('base64');
      // Occasionally, the result is still a valid key, although a different one.
      unlessRefused(
        () => privateKeyFromPem(Buffer.from(lines.join('\n'))),
        (error) =>
          refusalWith('FILE')(error) &&
          (error as MpcError).cause === undefined &&
          !(error as MpcError).message.includes(lines[1]!.slice(0, 16)),
      );
    }),
    cases(20),
  );
});
