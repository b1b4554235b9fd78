/**
 * Marks a cluster file that comes from a backup folder. The copy may be old, and so list a removed party or
 * pin a stolen key. Bundles would spread that to all parties, so `certs sign` asks for a confirmation first.
 */
import { exists, PUBLIC, putInPlace, removeFile } from '../storage/files/files.js';

const markOf = (clusterPath: string): string => `${clusterPath}.restored`;

export function markRestored(clusterPath: string): void {
  const text = 'The cluster file comes from a backup. `certs sign` asks before it creates bundles from it.\n';
  putInPlace(markOf(clusterPath), text, PUBLIC);
}

export const isRestored = (clusterPath: string): boolean => exists(markOf(clusterPath));

/** Removes the mark, because the operator has confirmed the file, or because a bundle has replaced it. */
export function unmarkRestored(clusterPath: string): void {
  if (isRestored(clusterPath)) removeFile(markOf(clusterPath));
}
