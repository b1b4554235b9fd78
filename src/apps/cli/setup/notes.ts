/**
 * The few things about a replacement that `setup` cannot read from the party's files. They wait in a file
 * beside the cluster file, so that they survive an interruption. The file goes with its last entry.
 */
import { join } from 'node:path';
import { z } from 'zod';
import { parseJson } from '../../../core/json-file.js';
import { clientNameField } from '../../../signer/party/request-fields.js';
import {
  displayPath,
  exists,
  putInPlace,
  readText,
  removeFile,
  SECRET,
} from '../../../signer/storage/files/files.js';
import { wrongAnswer } from './dialog.js';
import type { Machine } from './machine.js';

/** What the operator who invites a new machine knows about the lost one. None of it is verified. */
export const lostMachineSchema = z.strictObject({
  /** The address at which the approval policy expects the party's console. */
  console: z.string().optional(),
  clients: z.array(clientNameField).optional(),
  /** Set while the party's shares are still to be restored from backups. */
  needsBackup: z.literal(true).optional(),
});
export type LostMachine = z.output<typeof lostMachineSchema>;

const notesSchema = lostMachineSchema.extend({
  /** The files of the private recovery keys that were brought to this machine. */
  privateKeys: z.array(z.string()).optional(),
});
type Notes = z.output<typeof notesSchema>;

const fileOf = ({ folder }: Machine): string => join(folder, 'setup-notes.json');

export function notesOf(machine: Machine): Notes {
  const file = fileOf(machine);
  if (!exists(file)) return {};
  const { data } = notesSchema.safeParse(parseJson(readText(file), displayPath(file)));
  if (data === undefined) throw wrongAnswer(`${displayPath(file)} is damaged`, 'delete it');
  return data;
}

/** An entry with the value `undefined` is removed. */
export function note(machine: Machine, changes: Notes): void {
  const file = fileOf(machine);
  const text = JSON.stringify({ ...notesOf(machine), ...changes }, null, 2);
  if (text === '{}') {
    if (exists(file)) removeFile(file);
  } else putInPlace(file, `${text}\n`, SECRET);
}
