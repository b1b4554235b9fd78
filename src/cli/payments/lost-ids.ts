/** The warnings of the commands after which the holders of a key may have forgotten payment ids. */
import { warn } from '../backup-warnings.js';

/** `condition` says when the ids are lost. */
export const warnOfLostIds = (condition: string): void =>
  warn(
    `${condition}, earlier payment ids can be paid again: compare with the chain before you repeat a payment`,
  );

/** Backups have no payment ids, so a party can get them only from the other holders. */
export const warnOfLostHolders = (): void =>
  warnOfLostIds("if more than half of a key's holders have lost their state folders, or are given up");
