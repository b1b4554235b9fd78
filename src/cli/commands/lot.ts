/** The flags with which `refresh` and `reshare` take all keys. */
import type { Command } from 'commander';

/** Reads a list that is separated by commas. The flag may be repeated. */
export const listOption = (text: string, earlier: readonly string[] = []): string[] => [
  ...earlier,
  ...text.split(',').map((item) => item.trim()),
];

export const withLotOptions = (command: Command): Command =>
  command
    .option(
      '--all',
      'all keys of this party, with one approval for the lot; --backup-out then names a folder',
    )
    .option('--except <keys>', 'with --all: keys to leave out, separated by commas', listOption)
    .option('--again', 'with --all: also the keys that an earlier run has done');
