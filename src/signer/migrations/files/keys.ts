/**
 * Converts the manifests of keys (signer/storage/keystore/manifest.ts) that releases up to 0.3 have begun.
 */
import { join } from 'node:path';
import { z } from 'zod';
import { byteString, decodeAs, encode, type PlainData } from '../../../core/codec.js';
import { MAX_TIME } from '../../../core/time-fields.js';
import { writtenAtSync } from '../../storage/files/best-effort.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { shareFile } from '../../storage/keystore/manifest.js';
import { CONTENT_MAX_BYTES } from '../../storage/keystore/sealed.js';

/** Release 0.3.0 stored dates from peers with any number of decimal places. */
const anyDate = z.iso
  .datetime()
  .transform((text) => new Date(text.replace(/(\.\d{3})\d+/, '$1')).toISOString());

/** Versions 1 to 3. The defaults stand for the fields that version 1 lacks. */
const oldManifest = z.looseObject({
  terms: z
    .looseObject({ deletedAt: anyDate.nullable() })
    .default({ name: null, kinds: ['bytes'], state: 'enabled', deletedAt: null, number: 0 }),
  sharings: z.array(
    z.looseObject({
      shid: byteString,
      certificate: z.unknown().default(null),
      history: z.unknown().default(null),
      madeAt: anyDate.optional(),
    }),
  ),
  successors: z.unknown().default([]),
  departure: z.unknown().default(null),
});

/** The time at which a file was last written, or the start of 1970 if it is missing. */
const dateOf = (path: string): string =>
  new Date(Math.min(Math.max(writtenAtSync(path) ?? 0, 0), MAX_TIME)).toISOString();

export function convertKeys(store: Keystore): void {
  store.convertOutdatedKeys((bytes, keyId) => {
    const manifest = decodeAs(oldManifest, bytes, CONTENT_MAX_BYTES, Infinity);
    // Releases up to 0.2 stored no date with a share.
    const sharings = manifest.sharings.map((sharing) =>
      sharing.madeAt === undefined
        ? {
            ...sharing,
            madeAt: dateOf(join(store.folder, shareFile(keyId, sharing.shid))),
            isDateEstimated: true,
          }
        : sharing,
    );
    return encode({ ...manifest, sharings } as PlainData);
  });
}
