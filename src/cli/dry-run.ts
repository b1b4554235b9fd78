/** Asks a daemon for a dry run, and prints the answer for `sign --dry-run` and `approvals check`. */

import { z } from 'zod';
import { titled } from '../approvals/wording.js';
import { MpcError } from '../core/errors.js';
import { ask, type ControlClientOptions } from '../endpoints/control/client.js';
import type { DryRunAnswer } from '../service/dry-run-answer.js';
import { COMMANDS, type CommandParams } from '../service/schemas.js';
import type { SharedOptions } from './options.js';
import { printFolded, printJson } from './ui.js';

export function askDryRun(
  client: ControlClientOptions,
  params: CommandParams<'dry-run'>,
): Promise<DryRunAnswer> {
  const schemas = COMMANDS['dry-run'];
  return ask(client, { do: 'dry-run', ...z.encode(schemas.params, params) }, schemas.result);
}

/** Prints the answer. Then throws `REJECTED` if the request would be denied, which sets the exit status. */
export function reportDryRun(answer: DryRunAnswer, { json }: Pick<SharedOptions, 'json'>): void {
  if (json) printJson(answer);
  else for (const line of dryRunLines(answer)) printFolded(line);
  if (answer.decision === 'rejected')
    throw new MpcError('REJECTED', 'the request would be denied', { hint: answer.hint });
}

const STATES = { allows: 'applies', waits: 'applies', refuses: 'does not apply' } as const;

export function* dryRunLines(answer: DryRunAnswer): Generator<string> {
  const { from, client, key, keyName, messages, summary, rules, assumptions } = answer;
  const requester = client === undefined ? from : `the client ${client} of ${from}`;
  const name = keyName ?? key;
  yield `Dry run: ${requester} asks to sign with ${name === undefined ? 'a key without a name' : `the key ${name}`}`;
  for (const message of messages) yield `  ${message.kind}: ${message.summary}`;
  yield summary;
  for (const { rule, state, description, reasons } of rules) {
    yield `  rule ${titled(rule)} ${STATES[state]}`;
    if (state !== 'refuses') yield `    ${description}`;
    for (const reason of reasons) yield `    ${reason}`;
  }
  for (const assumption of assumptions) yield `assumed: ${assumption}`;
}
