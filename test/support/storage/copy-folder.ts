import { execFileSync } from 'node:child_process';

/** Copies a folder with its modes: Node.js 22 makes the copy readable to all. */
export const copyFolder = (from: string, to: string): void => {
  execFileSync('cp', ['-Rp', `${from}/.`, to]);
};
