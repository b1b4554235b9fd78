/**
 * Converts `spending.json`. Versions 1 to 4 had no identity of the state folder, and version 6 has only gained
 * an optional field.
 */
import { z } from 'zod';
import { randomBytes, toHex } from '../../../core/bytes.js';
import { systemClock } from '../../../core/clock.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import { jsonBytes, readOldJson } from './old-files.js';

const FILE = 'spending.json';
const list = z.array(z.unknown());

const oldSpending = z.union([
  z.strictObject({ version: z.literal([1, 2]), entries: list }),
  z.strictObject({ version: z.literal(3), entries: list, unrecorded: list }),
  z.strictObject({ version: z.literal(4), entries: list, unrecorded: list, groups: list }),
  z.strictObject({
    version: z.literal(5),
    identity: z.unknown(),
    number: z.int(),
    entries: list,
    parts: list,
    unrecorded: list,
    groups: list,
  }),
]);

export function convertSpending(folder: SecretFolder): void {
  const file = readOldJson(folder, FILE, oldSpending);
  if (file === undefined) return;
  const identity = { id: toHex(randomBytes(8)), since: systemClock.now().getTime() };
  const added = { identity, number: 0, parts: [], unrecorded: [], groups: [] };
  folder.replace(FILE, jsonBytes({ ...added, ...file, version: 6 }));
}
