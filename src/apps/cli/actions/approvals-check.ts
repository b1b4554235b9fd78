/**
 * `ecdsa-mpc approvals check`: validates an approval policy file, and summarises what it allows, or says
 * what it would do with given messages or a payment. The command needs no daemon.
 */

import { MpcError } from '../../../core/errors.js';
import { terminalSafe } from '../../../core/untrusted.js';
import { changeWarnings } from '../../../policy/authoring/changes.js';
import { checkFlawless, readApprovalPolicy } from '../../../policy/authoring/flaws.js';
import { summaryOf } from '../../../policy/authoring/summary.js';
import { defaultsIn, NO_APPROVERS, warningsOf } from '../../../policy/authoring/warnings/warnings.js';
import { parseAcceptedPolicy } from '../../../policy/parse.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import { checkRenamedRules } from '../../../policy/spending/renamed-rules.js';
import type { TriedPayment } from '../../../signer/api/dry-run-schemas.js';
import { readPolicyText } from '../../../signer/approvals/policy-text.js';
import { reportDryRun } from '../dry-run.js';
import { chainIn } from '../listed-chains.js';
import type { CommandContext } from '../options.js';
import { printFolded, printJson, printLine } from '../ui.js';
import { surroundingsOf } from './approvals-surroundings.js';
import type { TryOptions } from './approvals-try.js';

export async function checkFile(
  file: string,
  words: readonly [amount?: string | undefined, asset?: string | undefined],
  options: TryOptions,
  context: CommandContext,
): Promise<void> {
  const policy = parseAcceptedPolicy(readPolicyText(file), file);
  const defaults = defaultsIn(policy);
  const printDefaults = (): void => {
    for (const each of defaults) printFolded(each, 'default: ');
  };
  try {
    checkFlawless(policy, file);
  } catch (error) {
    // After an upgrade, a default may be what fails a test.
    if (!options.json) printDefaults();
    throw error;
  }
  noteStrayWhiteSpace(file, policy);
  const payment = paymentOf(policy, words, options);
  const answer =
    payment !== undefined || hasMessages(options)
      ? await (await import('./approvals-try.js')).tryDraft(policy, payment, options, context)
      : undefined;
  const { hash, previous, tests } = policy;
  // Do not warn that the first policy has no approvers. Approvers can enrol (create their passkeys) only
  // after a policy is installed.
  const isFirst = previous === null && policy.people.size === 0;
  const known = await surroundingsOf(options, context);
  const { inForce } = known;
  if (inForce?.hash === previous) checkRenamedRules(inForce, policy, file);
  const warnings = [
    ...(inForce?.hash === previous ? changeWarnings(inForce, policy, known) : []),
    ...warningsOf(policy, known),
  ].filter((each) => !(isFirst && each === NO_APPROVERS));
  if (options.json)
    printJson({ event: 'approvals-check', hash, previous, tests: tests.length, warnings, defaults });
  else {
    printLine(`hash ${hash}, ${tests.length === 1 ? '1 test passes' : `${tests.length} tests pass`}`);
    if (answer === undefined) for (const line of summaryOf(policy)) printFolded(line);
    printDefaults();
    for (const warning of warnings) printFolded(warning, 'warning: ');
    if (isFirst) printLine(`next, add the approvers: ecdsa-mpc approvals setup NAME… --file ${file}`);
  }
  if (answer !== undefined) reportDryRun(answer, options);
}

function paymentOf(
  { text }: ApprovalPolicy,
  [amount, asset]: readonly (string | undefined)[],
  options: TryOptions,
): TriedPayment | undefined {
  const { to, chain, sender } = options;
  if ((amount ?? to ?? chain ?? sender) === undefined) return undefined;
  const hint = 'say for example: ecdsa-mpc approvals check FILE 250 USDC --to "Acme Ltd"';
  if (amount === undefined || asset === undefined || to === undefined)
    throw new MpcError('USAGE', 'a payment to try needs an amount, an asset and --to', { hint });
  const other = (['message', 'messageFile', 'digest', 'kind', 'derive'] as const).find(
    (name) => name in options,
  );
  if (other !== undefined)
    throw new MpcError('USAGE', `--${other.replace('F', '-f')} is for a message, and not for a payment`, {
      hint,
    });
  return { amount, asset, to, chain: chain === undefined ? undefined : chainIn(options, text, chain) };
}

/** Throws `USAGE` for an option that would have no effect without a message. */
function hasMessages(options: TryOptions): boolean {
  if ((options.message ?? options.messageFile ?? options.digest) !== undefined) return true;
  const given = (['key', 'kind', 'derive', 'from', 'client'] as const).find((name) => name in options);
  if (given === undefined) return false;
  throw new MpcError('USAGE', `--${given} needs a message to try`, {
    hint: 'add --message, --message-file or --digest, or a payment such as: 250 USDC --to "Acme Ltd"',
  });
}

/** Reads the approval policy in `file`. Throws if the policy is invalid or one of its tests fails. */
export function readPolicyFile(file: string): ApprovalPolicy {
  return readApprovalPolicy(readPolicyText(file), file);
}

/**
 * Prints a note if the file has unusual white space, probably from copying. White space changes the policy's
 * hash, which must be the same at all parties. The file is not corrected, because other parties may already
 * use it as it is.
 */
export function noteStrayWhiteSpace(file: string, { text }: ApprovalPolicy): void {
  const lines = text.replace(/\n$/, '').split('\n');
  const causes = [
    lines.some((line) => line.trim() === '') && 'blank lines',
    lines.some((line) => line.trim() !== '' && line !== line.trimEnd()) && 'spaces at the ends of lines',
    /^[ \t]/.test(text) && 'an indented first line',
    lines.length > 1 && !text.endsWith('\n') && 'no newline at its end',
  ].filter((cause) => cause !== false);
  if (causes.length === 0) return;
  const note = `note: ${file} has ${causes.join(', and ')}. White space counts for the hash: all parties need the same file`;
  process.stderr.write(`${terminalSafe(note)}\n`);
}
