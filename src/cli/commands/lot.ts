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
      `${command.name()} every key in one batch, with one approval; --backup-out is then a folder`,
    )
    .option('--except <keys>', 'with --all: keys to skip, separated by commas', listOption)
    .option('--again', 'with --all: include keys that an earlier run completed');
