/**
 * Converts `people.json` from versions 1 to 4. Releases up to 0.3 also kept the suspensions of approvers
 * there, without signatures. These move to the journal, which must be converted first.
 */
import { z } from 'zod';
import type { PartyName } from '../../../core/errors.js';
import type { PartyIdentity } from '../../network/party-signature.js';
import {
  digestOf,
  emptyEntry,
  entryKey,
  type ProhibitionEntry,
  prohibitionsIn,
} from '../../party/freezes/prohibition-entry.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import type { Journal } from '../../storage/journal/journal.js';
import { jsonBytes, readOldJson } from './old-files.js';

const FILE = 'people.json';
const approver = z.string().regex(/^[a-z][a-z0-9-]{0,39}$/);

/**
 * The party `by` has suspended the approver `times` times. The suspension is in effect (`stands`), or this
 * party's operator has ended it (`lifted`) or has chosen to ignore it (`ignored`).
 */
const oldSuspension = z.strictObject({
  person: approver,
  by: z.string(),
  times: z.int().min(0),
  state: z.enum(['stands', 'lifted', 'ignored']),
});
type OldSuspension = z.output<typeof oldSuspension>;

/** Releases up to 0.4 let every signed-in approver enrol under any name, so nobody counts as invited. */
const uses = z.record(z.string(), z.array(z.looseObject({ invited: z.boolean().default(false) })));

/**
 * `suspended` lists the approvers that each party has suspended. `trusted` lists those whose suspension this
 * party's operator has ended.
 */
const version1 = z
  .strictObject({
    version: z.literal(1),
    uses,
    suspended: z.record(z.string(), z.array(approver)),
    trusted: z.array(approver),
  })
  .transform((file) => ({
    uses: file.uses,
    suspensions: Object.entries(file.suspended).flatMap(([by, people]) =>
      people.map(
        (person): OldSuspension => ({
          person,
          by,
          times: people.filter((name) => name === person).length,
          state: file.trusted.includes(person) ? 'lifted' : 'stands',
        }),
      ),
    ),
  }));

const oldPeople = z.union([
  version1,
  z.strictObject({ version: z.literal([2, 3, 4]), uses, suspensions: z.array(oldSuspension) }),
]);

/**
 * The author signs a suspension with `times` as its number. A party that has overruled it stores the same
 * number, so that it stays overruled when the signed version arrives.
 */
function entryOf(
  { person, by, times, state }: OldSuspension,
  self: PartyName,
  sign: PartyIdentity['sign'],
): ProhibitionEntry {
  const entry = emptyEntry('suspension', person, by);
  if (state === 'lifted') return { ...entry, overruled: times };
  if (state === 'ignored') return { ...entry, isIgnored: true };
  if (by !== self) return { ...entry, number: 1 };
  const number = Math.max(1, times);
  const decision = { type: 'suspension', author: by, subject: person, number } as const;
  return {
    ...entry,
    number,
    prohibition: { ...decision, signed: sign(digestOf(decision)) },
    isGivenHere: true,
  };
}

export function convertPeople(
  folder: SecretFolder,
  journal: Journal,
  self: PartyName,
  sign: PartyIdentity['sign'],
): void {
  const file = readOldJson(folder, FILE, oldPeople);
  if (file === undefined) return;
  const prohibitions = prohibitionsIn(journal);
  for (const suspension of file.suspensions) {
    const entry = entryOf(suspension, self, sign);
    // What the journal has is newer. An old copy of the file must not end a later suspension.
    if (!prohibitions.has(entryKey(entry))) prohibitions.put(entryKey(entry), entry);
  }
  journal.sync();
  folder.replace(FILE, jsonBytes({ version: 5, uses: file.uses }));
}
