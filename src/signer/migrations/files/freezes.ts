/** Converts the file `freezes` from version 1. Version 2 only allows gate records in the proofs. */
import { z } from 'zod';
import { Secret } from '../../../core/bytes.js';
import { decodeAs, encode, type PlainData } from '../../../core/codec.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { CONTENT_MAX_BYTES } from '../../storage/keystore/sealed.js';
import { ifIntact } from './old-files.js';

const version1 = z.looseObject({ version: z.literal(1) });

export function convertFreezes(store: Keystore): void {
  using before = ifIntact(() => store.readOwn('freezes'));
  const file = before && ifIntact(() => decodeAs(version1, before.bytes, CONTENT_MAX_BYTES, Infinity));
  if (file === undefined) return;
  using after = Secret.own(encode({ ...file, version: 2 } as PlainData));
  store.writeOwn('freezes', after);
}
