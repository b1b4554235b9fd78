/** Asks a daemon for a dry run, and prints the answer for `sign --dry-run` and `approvals check`. */

import { z } from 'zod';
import { MpcError } from '../../core/errors.js';
import { titled, withoutFullStop, withThousandsSeparators } from '../../policy/wording.js';
import { COMMANDS, type CommandParams } from '../../signer/api/schemas.js';
import type { DryRunAnswer } from '../../signer/service/dry-run/dry-run-answer.js';
import { ask, type ControlClientOptions } from '../endpoints/control/client.js';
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
  else for (const line of [...denialLines(answer), ...dryRunLines(answer)]) printFolded(line);
  if (answer.decision === 'rejected')
    throw new MpcError(
      'REJECTED',
      // The text above has begun with the cause.
      json ? withoutFullStop(answer.summary) : 'the request would be denied',
      { hint: answer.hint },
    );
}

const STATES = { allows: 'applies', waits: 'applies', refuses: 'does not apply' } as const;

/** A denial is printed before everything else, because it begins with its cause. */
export const denialLines = ({ decision, summary }: DryRunAnswer): string[] =>
  decision === 'rejected' ? [summary] : [];

export function* dryRunLines(answer: DryRunAnswer): Generator<string> {
  const {
    from,
    client,
    key,
    keyName,
    messages,
    decision,
    summary,
    rules,
    budgets = [],
    assumptions,
  } = answer;
  const requester = client === undefined ? from : `the client ${client} of ${from}`;
  const name = keyName ?? key;
  yield `Dry run: ${requester} asks to sign with ${name === undefined ? 'a key without a name' : `the key ${name}`}`;
  for (const message of messages) yield `  ${message.kind}: ${message.summary}`;
  if (decision !== 'rejected') yield summary;
  for (const { rule, state, description, reasons } of rules) {
    yield `  rule ${titled(rule)} ${STATES[state]}`;
    if (state !== 'refuses') yield `    ${description}`;
    for (const reason of reasons) yield `    ${reason}`;
  }
  for (const { budget, period, unit, limit, amount, left } of budgets) {
    const [charged, rest, most] = [amount, left, limit].map(withThousandsSeparators);
    yield `  budget ${titled(budget)} would be charged ${charged} ${unit}, leaving ${rest} of ${most} ${period === 'day' ? 'today' : 'this month'}`;
  }
  for (const warning of answer.warnings ?? []) yield `warning: ${warning}`;
  for (const assumption of assumptions) yield `assumed: ${assumption}`;
}
