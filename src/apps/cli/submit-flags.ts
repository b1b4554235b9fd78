/**
 * The flags that control how a request is submitted to a daemon: `--note`, `--idempotency-key` and
 * `--detach`.
 */
import { type Command, Option } from 'commander';

export interface SubmitFlags {
  readonly note?: string;
  readonly idempotencyKey?: string;
  readonly detach?: boolean;
}

export const noteOption = (): Option =>
  new Option('--note <text>', 'comment shown to approvers, at most 500 characters; needs a daemon');

export const withSubmitFlags = (command: Command): Command =>
  command
    .addOption(noteOption())
    .option(
      '--idempotency-key <key>',
      'unique key that makes retries safe, such as an invoice number: repeating the command returns the same ' +
        'request, even after a restart; needs a daemon',
    )
    .option(
      '--detach',
      'print the request id and exit; get the result with `requests ID --wait`; needs a daemon',
    );

/** Returns the name of one of these flags that was given, or undefined if none was. */
export function givenSubmitFlag({ detach, idempotencyKey, note }: SubmitFlags): string | undefined {
  if (detach) return '--detach';
  if (idempotencyKey !== undefined) return '--idempotency-key';
  return note === undefined ? undefined : '--note';
}
