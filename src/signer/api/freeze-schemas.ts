/**
 * The schemas of the freeze commands, and of the description of a key's freezes. They are part of the table
 * in `schemas.ts`.
 */
import { z } from 'zod';
import { approverFreezeSchema } from '../approvals/people/freeze.js';
import { keyField } from '../party/request-fields.js';

const party = z.string();
const parties = z.array(party);

export const frozenDescription = z.strictObject({
  /** The parties whose operators have frozen the key. */
  operators: parties,
  /**
   * The freezes by approvers that are in force at this party. `since` is the time when this party learned of
   * the freeze.
   */
  people: z.array(z.strictObject({ person: z.string(), id: z.string(), since: z.iso.datetime() })),
  /**
   * `at` lists the holders that refuse to sign, because an operator or an approver has frozen the key.
   * `others` lists the remaining holders.
   */
  at: parties,
  others: parties,
  /** Whether the holders in `others` form a quorum, so that the key can still sign. */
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
  /**
   * Freezes a key at this party, so that its share does not sign. With `on: false`, lifts the freeze that
   * this party's operator has set.
   */
  freeze: {
    route: 'emergency',
    waitsFor: 'configuration backup',
    params: z.strictObject({ key: keyField, on: z.boolean().optional() }),
    /** With `on: false`, `lifted` says whether the operator had frozen the key. */
    result: result('frozen').extend({ lifted: z.boolean().optional() }),
  },
  /** Submits a freeze that an approver has signed with a passkey. */
  'give-freeze': {
    route: 'console',
    waitsFor: 'configuration backup',
    params: z.strictObject({ freeze: approverFreezeSchema }),
    result: result('freeze-given'),
  },
} as const;
