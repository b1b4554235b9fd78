/** The flags that make `refresh` and `reshare` run as a batch operation on all keys. */
import type { Command } from 'commander';

/** Parses a comma-separated list. The flag may be repeated. */
export const listOption = (text: string, earlier: readonly string[] = []): string[] => [
  ...earlier,
  ...text.split(',').map((item) => item.trim()),
];

export const withBatchOperationOptions = (command: Command): Command =>
  command
    .option(
      '--all',
      `${command.name()} every key in one batch, with one approval; --backup-out is then a folder`,
    )
    .option('--except <keys>', 'with --all: keys to skip, separated by commas', listOption)
    .option('--again', 'with --all: include keys that an earlier run completed');
