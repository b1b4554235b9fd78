/** Converts the file `losses`, which tracks a recovery, from versions 1 and 2. */
import { z } from 'zod';
import { Secret } from '../../../core/bytes.js';
import { jsonIn } from '../../storage/files/files.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { ifIntact, jsonBytes } from './old-files.js';

/**
 * These versions stored a copy of each peer's spend totals. The peers report them again, so a peer counts as
 * heard only if it had none.
 */
const oldLoss = z
  .strictObject({ at: z.int(), isHeld: z.boolean(), sums: z.record(z.string(), z.array(z.unknown())) })
  .transform(({ sums, ...loss }) => ({
    ...loss,
    heard: Object.keys(sums).filter((peer) => sums[peer]!.length === 0),
  }));

const common = { trusted: z.array(z.string()), folder: oldLoss.nullable() };
const stageOfVersion1 = z.enum(['held', 'usable', 'erased']).transform(() => 'unknown');

const oldLosses = z.union([
  z.strictObject({ version: z.literal(2), keys: z.record(z.string(), z.string()), ...common }),
  z
    .strictObject({ version: z.literal(1), terms: z.record(z.string(), stageOfVersion1), ...common })
    .transform(({ terms, ...file }) => ({ ...file, keys: terms })),
]);

export function convertLosses(store: Keystore): void {
  using before = ifIntact(() => store.readOwn('losses'));
  const json = before && ifIntact(() => jsonIn(new TextDecoder().decode(before.bytes), 'losses'));
  const file = oldLosses.safeParse(json).data;
  if (file === undefined) return;
  using after = Secret.own(jsonBytes({ ...file, version: 3, recoveryKeys: [], sources: [] }));
  store.writeOwn('losses', after);
}
