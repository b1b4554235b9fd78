/**
 * `ecdsa-mpc approvals show`, `suspend`, `ignore-totals` and `explain`: the commands that work with the
 * daemon's active approval policy.
 */

import { terminalSafe } from '../../../core/untrusted.js';
import { shortFingerprint } from '../../../policy/passkey-id.js';
import { warn } from '../backup-warnings.js';
import { askDaemon } from '../daemon.js';
import { earlierRequestLines } from '../earlier-rejections.js';
import { findRequest, printEnded } from '../find-request.js';
import { limitLines } from '../limit-lines.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { warnOfOtherVersions } from '../other-versions.js';
import { printFolded, printJson, printLine } from '../ui.js';
import { lockOutOf, removalByHand, warnOfLockOut } from './approvals-surroundings.js';

interface SuspendOptions extends SharedOptions {
  readonly off?: boolean;
  readonly ignore?: string[];
}

export async function showFile(options: SharedOptions, context: CommandContext): Promise<void> {
  const found = await askDaemon('approval-policy', {}, options, context);
  if (options.json) return printJson(found);
  const { party, hash, text = '', peers, viewers = [] } = found;
  const people = [...found.people, ...viewers];
  // Print the text without escaping it, so that a saved copy of the output has the same hash. This is safe
  // for the terminal: a valid policy is printable ASCII, apart from names and titles, and those may contain
  // only visible characters.
  process.stdout.write(text);
  if (text !== '' && !text.endsWith('\n')) process.stderr.write('\n');
  const tell = (line: string) => process.stderr.write(`${terminalSafe(line)}\n`);
  tell(hash === undefined ? `${party} has no approval policy` : `hash ${hash}`);
  for (const { peer, hash: other } of peers)
    tell(`${peer}: ${other === undefined ? 'none, or not connected' : other === hash ? 'the same' : other}`);
  for (const { name, passkeys } of people)
    tell(`passkeys of ${name}: ${passkeys.map((each) => shortFingerprint(name, each)).join(', ')}`);
  for (const { name, role } of viewers) tell(`${name} is a ${role}`);
  for (const warning of found.warnings ?? []) tell(`warning: ${warning}`);
  const suspended = people.filter((person) => person.suspended).map(({ name }) => name);
  if (suspended.length > 0) tell(`suspended: ${suspended.join(', ')}`);
  for (const { name, suspended: isSuspendedHere, suspendedAt = [], relayedBy = [] } of people) {
    const notSuspendedAt = peers.flatMap(({ peer }) =>
      suspendedAt.includes(peer) || found.unreached?.includes(peer) ? [] : peer,
    );
    if (isSuspendedHere && notSuspendedAt.length > 0)
      tell(`not suspended at ${notSuspendedAt.join(', ')}: ${name}`);
    if (!isSuspendedHere && suspendedAt.length > 0)
      tell(`suspended at ${suspendedAt.join(', ')} only: ${name}`);
    if (relayedBy.length > 0)
      tell(`passed on by ${relayedBy.join(', ')} for another party: the suspension of ${name}`);
  }
  if (found.unnamedSuspended !== undefined)
    tell(`suspended, and not in the policy: ${found.unnamedSuspended.join(', ')}`);
  for (const { name, ignored = [] } of people)
    if (ignored.length > 0) tell(`ignored: suspensions of ${name} by ${ignored.join(', ')}`);
  limitLines(found).forEach(tell);
  if (found.unreached !== undefined) await warnOfOtherVersions(options, context);
}

export async function ignoreTotals(
  peer: string,
  options: SharedOptions & { readonly off?: boolean },
  context: CommandContext,
): Promise<void> {
  const told = await askDaemon('ignore-totals', { peer, on: !options.off }, options, context);
  const { party, ignored } = told;
  if (ignored)
    warn(`${party} takes no part in payments that are submitted at ${peer}, so they may wait for ever`);
  if (options.json) return printJson(told);
  if (!ignored) return printLine(`the spend totals of ${peer} count at ${party}`);
  printLine(`${party} ignores the spend totals of ${peer}; each other operator decides for their own party`);
  printLine(`warning: a limit can be exceeded by what ${peer} signs with parties that are down or dishonest`);
  printLine(`to undo this: ecdsa-mpc approvals ignore-totals ${peer} --off --self ${party}`);
}

export async function suspendApprover(
  person: string,
  options: SuspendOptions,
  context: CommandContext,
): Promise<void> {
  const { off = false, ignore, json } = options;
  const wasLockedOut = off && !json && (await lockOutOf(options, context)) !== undefined;
  const told = await askDaemon('suspend', { person, on: !off, ignore }, options, context);
  if (json) return printJson(told);
  const { party, suspendedAt, suspectPasskeys, unreached } = told;
  const isEverywhere = suspendedAt === undefined && unreached === undefined;
  const { viewers } = await askDaemon('approval-policy', {}, options, context);
  const role = viewers?.find(({ name }) => name === person)?.role;
  if (role !== undefined)
    printLine(`the ${role} ${person} can ${off ? 'sign in again' : 'no longer sign in'}`);
  else if (!off) printLine(`approvals of ${person} no longer count`);
  else if (isEverywhere) printLine(`new approvals of ${person} count again at all parties`);
  else printLine(`approvals of ${person} count again at ${party}`);
  if (suspectPasskeys !== undefined) {
    printLine(
      `warning: no passkey of ${person} was removed during the suspension. Still in the policy: ${suspectPasskeys.join(', ')}`,
    );
    printLine(
      `if one is lost, whoever has it can ${role ? 'sign in' : 'approve'}. Suspend ${person} again, and remove it:`,
    );
    printLine(`  ecdsa-mpc approvals suspend ${person} --self ${party}`);
    const fingerprint = suspectPasskeys.length > 1 ? 'FINGERPRINT' : suspectPasskeys[0]!;
    if (wasLockedOut) removalByHand(person, fingerprint, party).forEach(printLine);
    else printLine(`  ecdsa-mpc approvals remove-passkey ${person} ${fingerprint} --self ${party}`);
  }
  if (suspendedAt !== undefined)
    printLine(
      `warning: ${person} is still suspended at ${suspendedAt.join(', ')}. Run this command at the party that suspended them, or else at each of these`,
    );
  if (unreached !== undefined)
    printLine(
      `warning: not connected to ${unreached.join(', ')}, where ${off ? `${person} may still be suspended` : `the suspension holds once it has arrived`}`,
    );
  if (!off) await warnOfLockOut(options, context, person);
  if (unreached !== undefined) await warnOfOtherVersions(options, context);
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
  if (found.waitsBecause !== undefined) printLine(`${found.waitsBecause}: see \`ecdsa-mpc status\``);
  earlierRequestLines(found).forEach(printLine);
  for (const { person, console, decision, until } of found.given)
    printLine(`${person} has ${decision} the request at the console of ${console}, until ${until}`);
  for (const { rule, state, reasons } of found.verdicts) {
    printFolded(`"${rule}" ${state}`);
    for (const reason of reasons) printFolded(`  ${reason}`);
  }
  for (const { person, at } of found.suspensions ?? [])
    printLine(`${person} is suspended at ${at.join(', ')}, where their approvals do not count`);
  if (found.suspensions !== undefined) await warnOfLockOut(options, context);
  if (found.unreached !== undefined)
    printLine(`warning: not connected to ${found.unreached.join(', ')}, where approvers may be suspended`);
  if (found.otherAt.length > 0)
    printLine(`warning: another approval policy, or none, is at ${found.otherAt.join(', ')}`);
  if (found.unreached !== undefined) await warnOfOtherVersions(options, context);
}
