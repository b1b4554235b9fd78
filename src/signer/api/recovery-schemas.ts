/** The schemas of `keys confirm`, which gives recovered keys the attributes that their other holders report. */
import { z } from 'zod';
import { attributesSchema } from '../../policy/key-attributes.js';

const party = z.string();
const keyId = z.string().regex(/^[0-9a-f]{32}$/);

/** The maximum number of keys in one answer. A repeated command lists the rest. */
export const MAX_REPORTED_KEYS = 1_000;

export const RECOVERY_COMMANDS = {
  /** Lists the recovered keys that lack their attributes, with what the other holders say about them. */
  'reported-terms': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({}),
    result: z.strictObject({
      event: z.literal('reported-terms'),
      party,
      keys: z.array(
        z.strictObject({
          keyId,
          /** From this party's own share, unlike the reports, which cannot be verified. */
          publicKey: z.string(),
          /** One entry for each group of holders that say the same. */
          reports: z.array(z.strictObject({ parties: z.array(party), terms: attributesSchema })),
        }),
      ),
    }),
  },
  /** Sets the attributes of a recovered key that lacks them, at this party only. */
  'confirm-terms': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ key: keyId, terms: attributesSchema }),
    result: z.strictObject({ event: z.literal('terms-confirmed'), party, keyId }),
  },
} as const;
