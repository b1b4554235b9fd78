/**
 * Replaces several files that only work together, such as a certificate and the cluster file that pins its
 * key. If a step fails, as on a full disk, all files stay as they were.
 *
 * Everything that needs space is done first: the new contents are written under temporary names, and the old
 * files get second names. Only renames follow, in the given order. A crash can still stop between two of
 * them.
 */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import {
  ownerFor,
  PUBLIC,
  preserveOldFile,
  syncFolder,
  temporaryName,
  WRITE_HINT,
  withFile,
  writeTemporary,
} from './files.js';

export type FileChange = {
  readonly path: string;
  /** The name under which the old file is kept, if there is one. The name must be free. */
  readonly preservedPath?: string | undefined;
} & (
  | { readonly publicText: string }
  /** An existing file that is moved to `path`. */
  | { readonly from: string }
);

interface PreparedChange {
  readonly change: FileChange;
  readonly source: string;
  /** The second name of the old file. */
  old?: string | undefined;
  isPlaced?: boolean;
}

/** Makes all changes, and returns the paths of the old files that are kept. Otherwise throws `FILE`. */
export function changeTogether(changes: readonly FileChange[]): string[] {
  const prepared: PreparedChange[] = [];
  try {
    for (const change of changes) withFile(change.path, WRITE_HINT, () => prepare(change, prepared));
    for (const each of prepared) withFile(each.change.path, WRITE_HINT, () => place(each));
  } catch (error) {
    for (const each of prepared.toReversed()) tolerantly(() => undo(each));
    throw error;
  }
  for (const { change, old } of prepared)
    if (old !== undefined && old !== change.preservedPath) tolerantly(() => fs.rmSync(old));
  return prepared.flatMap(({ change, old }) => (old && change.preservedPath) ?? []);
}

function prepare(change: FileChange, prepared: PreparedChange[]): void {
  const { path, preservedPath = join(dirname(path), temporaryName(path)) } = change;
  const source = 'from' in change ? change.from : writeTemporary(path, change.publicText, PUBLIC);
  const entry: PreparedChange = { change, source };
  prepared.push(entry);
  const owner = ownerFor(path);
  if (owner !== undefined) fs.lchownSync(source, owner.uid, owner.gid);
  entry.old = preserveOldFile(path, preservedPath);
}

function place(entry: PreparedChange): void {
  fs.renameSync(entry.source, entry.change.path);
  entry.isPlaced = true;
  syncFolder(dirname(entry.change.path));
}

function undo({ change, source, old, isPlaced }: PreparedChange): void {
  const { path } = change;
  if (!isPlaced) {
    if (!('from' in change)) fs.rmSync(source);
    if (old !== undefined) fs.rmSync(old);
    return;
  }
  if ('from' in change) fs.renameSync(path, source);
  if (old === undefined) fs.rmSync(path, { force: true });
  else fs.renameSync(old, path);
  syncFolder(dirname(path));
}

/** Runs a step of cleaning up. Its failure must neither hide the real outcome, nor stop the other steps. */
function tolerantly(step: () => void): void {
  try {
    step();
  } catch {
    // Running the command again completes the change.
  }
}
