/** The commands on freezes, and how the freezes of a key are described: a part of the table in schemas.ts. */
import { z } from 'zod';
import { personalFreezeSchema } from '../approvals/freeze.js';
import { keyField } from '../party/operations/fields.js';

const party = z.string();
const parties = z.array(party);

/** The freezes of a key, as far as this party knows them. */
export const frozenDescription = z.strictObject({
  /** The parties whose operators have frozen the key. */
  operators: parties,
  /** The freezes of people that stand at this party. `since`: when this party has heard of one. */
  people: z.array(z.strictObject({ person: z.string(), id: z.string(), since: z.iso.datetime() })),
  /** The holders that give out no partial signature, for either reason, and the other holders. */
  at: parties,
  others: parties,
  /** Whether the other holders can sign together. */
  othersCanSign: z.boolean(),
});
export type FrozenDescription = z.output<typeof frozenDescription>;

const result = <E extends string>(event: E) =>
  z.strictObject({
    event: z.literal(event),
    party,
    keyId: z.string(),
    name: z.string().optional(),
    /** Missing when no holder is known to have frozen the key. */
    frozen: frozenDescription.optional(),
  });

export const FREEZE_COMMANDS = {
  /** Stops this party's share of a key. With `on: false`, lifts the freeze of this party's operator. */
  freeze: {
    order: z.strictObject({ key: keyField, on: z.boolean().optional() }),
    /** `lifted`: with `on: false`, whether the operator had frozen the key. */
    result: result('frozen').extend({ lifted: z.boolean().optional() }),
  },
  /** Hands in a freeze that a person has signed with a passkey. */
  'give-freeze': { order: z.strictObject({ freeze: personalFreezeSchema }), result: result('freeze-given') },
} as const;
