import { execFileSync } from 'node:child_process';

/**
 * Copies a folder and preserves its file modes. It uses `cp`, because Node.js 22 would make the copy readable
 * by everybody.
 */
export const copyFolder = (from: string, to: string): void => {
  execFileSync('cp', ['-Rp', `${from}/.`, to]);
};
