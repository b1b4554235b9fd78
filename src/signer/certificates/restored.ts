/**
 * Marks a cluster file that comes from a backup folder. The copy may be old, and so list a removed party or
 * pin a stolen key. Bundles would spread that to all parties, so `certs sign` asks for a confirmation first.
 */
import { createHash } from 'node:crypto';
import { exists, PUBLIC, putInPlace, readText, removeFile } from '../storage/files/files.js';

const markOf = (clusterPath: string): string => `${clusterPath}.restored`;

const hashLineOf = (text: string): string => `SHA-256 ${createHash('sha256').update(text).digest('hex')}\n`;

export function markRestored(clusterPath: string, clusterText: string): void {
  const text = 'The cluster file comes from a backup. `certs sign` asks before it creates bundles from it.\n';
  putInPlace(markOf(clusterPath), text + hashLineOf(clusterText), PUBLIC);
}

export const isRestored = (clusterPath: string): boolean => exists(markOf(clusterPath));

/** Whether the cluster file is still as the backup had it, so that it describes the lost machine. */
export const isAsRestored = (clusterPath: string): boolean =>
  isRestored(clusterPath) && readText(markOf(clusterPath)).endsWith(hashLineOf(readText(clusterPath)));

/** Removes the mark, because the operator has confirmed the file, or because a bundle has replaced it. */
export function unmarkRestored(clusterPath: string): void {
  if (isRestored(clusterPath)) removeFile(markOf(clusterPath));
}
