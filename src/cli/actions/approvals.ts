/** `ecdsa-mpc approvals show`, `suspend` and `explain`: the approval policy in force at the daemon. */

import { terminalSafe } from '../../core/untrusted.js';
import { askDaemon } from '../daemon.js';
import { earlierRejectionLines } from '../earlier-rejections.js';
import { findRequest, printEnded } from '../find-request.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printFolded, printJson, printLine } from '../ui.js';

interface SuspendOptions extends SharedOptions {
  readonly off?: boolean;
  readonly ignore?: string[];
}

export async function showFile(options: SharedOptions, context: CommandContext): Promise<void> {
  const found = await askDaemon('approval-policy', {}, options, context);
  if (options.json) return printJson(found);
  const { party, hash, text = '', peers, people } = found;
  // The text is printed unchanged, so that a copy has the same hash. The text is ASCII without control characters.
  process.stdout.write(text);
  if (text !== '' && !text.endsWith('\n')) process.stderr.write('\n');
  const tell = (line: string) => process.stderr.write(`${terminalSafe(line)}\n`);
  tell(hash === undefined ? `${party} has no approval policy` : `hash ${hash}`);
  for (const { peer, hash: other } of peers)
    tell(`${peer}: ${other === undefined ? 'none, or not connected' : other === hash ? 'the same' : other}`);
  for (const warning of found.warnings ?? []) tell(`warning: ${warning}`);
  const suspended = people.filter((person) => person.suspended).map(({ name }) => name);
  if (suspended.length > 0) tell(`suspended: ${suspended.join(', ')}`);
  for (const { name, ignored = [] } of people)
    if (ignored.length > 0) tell(`ignored: suspensions of ${name} by ${ignored.join(', ')}`);
}

export async function suspendPerson(
  person: string,
  options: SuspendOptions,
  context: CommandContext,
): Promise<void> {
  const { off = false, ignore, json } = options;
  const before = off && !json ? (await askDaemon('approval-policy', {}, options, context)).people : [];
  const told = await askDaemon('suspend', { person, on: !off, ignore }, options, context);
  if (json) return printJson(told);
  const { party } = told;
  if (!off) return printLine(`approvals of ${person} no longer count`);
  if (before.some(({ name, suspendedBy }) => name === person && suspendedBy?.includes(party)))
    printLine(
      `new approvals of ${person} count again at all parties; a suspension by another party ends at ${party} only`,
    );
  else printLine(`approvals of ${person} count again at ${party}`);
}

export async function explainRequest(
  digits: string,
  options: SharedOptions,
  context: CommandContext,
): Promise<void> {
  const { id, ended } = await findRequest(digits, options, context);
  if (ended !== undefined) return printEnded(ended, options);
  const found = await askDaemon('explain', { id }, options, context);
  if (options.json) return printJson(found);
  printLine(found.decision);
  earlierRejectionLines(found).forEach(printLine);
  for (const { person, console, decision, until } of found.given)
    printLine(`${person} has ${decision} the request at the console of ${console}, until ${until}`);
  for (const { rule, state, reasons } of found.verdicts) {
    printFolded(`"${rule}" ${state}`);
    for (const reason of reasons) printFolded(`  ${reason}`);
  }
  if (found.otherAt.length > 0)
    printLine(`warning: another approval policy, or none, is at ${found.otherAt.join(', ')}`);
}
