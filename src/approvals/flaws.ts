/** What a new approval policy must not have, and one in force may: wrong checksums, and tests that fail. */
import { type Fault, faultyFile } from '../config/json-file.js';
import { OPERATION_ROWS } from '../config/operations.js';
import { isKeyName } from '../storage/keystore/terms.js';
import { checksumFaults } from './checks.js';
import { OWN } from './comparisons.js';
import { namesOf } from './key-names.js';
import { parseAcceptedPolicy } from './parse.js';
import { pathOf } from './paths.js';
import type { ApprovalPolicy, PolicyTest } from './policy.js';
import { type Judgement, judge, type RuleVerdict } from './rules.js';

/**
 * The approval policy that `content` is, for a new file: it must have no flaws. Errors call the file `shown`. Throws `CONFIG`,
 * one line that names the field or test and the fix.
 */
export function readApprovalPolicy(content: string, shown: string): ApprovalPolicy {
  const policy = parseAcceptedPolicy(content, shown);
  checkFlawless(policy, shown);
  return policy;
}

/** Throws `CONFIG` for the first flaw. */
export function checkFlawless(policy: ApprovalPolicy, shown: string): void {
  for (const flaw of flawsOf(policy)) throw faultyFile(shown, flaw);
}

/**
 * Addresses with a wrong checksum, and tests that the rules decide otherwise than expected. A file that an earlier version has
 * accepted may have such flaws, and stays in force with them.
 */
export function* flawsOf(policy: ApprovalPolicy): Generator<Fault> {
  yield* checksumFaults(policy);
  for (const [index, test] of policy.tests.entries()) {
    const { decision, rule, verdicts } = judgeTest(policy, test);
    if (decision !== test.expect)
      yield {
        what: `tests[${index}] ("${test.name}") expects ${test.expect}, and the rules say ${decision}`,
        hint: `correct the test or the rules: ${rule === undefined ? explained(policy, verdicts, test.request.operation) : `"${rule}" allows the request`}`,
      };
  }
}

/** Why no rule allows the request. Rules for other operations say nothing about that. */
const explained = ({ rules }: ApprovalPolicy, verdicts: readonly RuleVerdict[], operation: string): string =>
  verdicts
    .filter((_, index) => rules[index]!.operation === operation)
    .map(({ rule, reasons }) => `"${rule}": ${reasons.join(', ')}`)
    .join('; ') || `there is no rule for ${operation}`;

function judgeTest(
  policy: ApprovalPolicy,
  { request, approvals, at, spent, feesSpent }: PolicyTest,
): Judgement {
  const { operation, from, client, key, name, kind, path, grave, signer = OWN, ...facts } = request;
  const digests = path?.map((each) => ({ path: pathOf(each) }));
  // A test calls its key by the name or by the id.
  const stored = key === undefined ? undefined : { name: isKeyName(key) ? key : null };
  const asked = {
    operation,
    from,
    client,
    key,
    ...namesOf(stored, operation, OPERATION_ROWS[operation].keyName === 'freed' ? null : name),
    messages: kind === undefined ? [] : [{ kind, facts, grave, signer, digests }],
  };
  const given = Object.entries(approvals).flatMap(([person, places]) =>
    [...new Set(places)].map((place) => ({ person, console: place })),
  );
  return judge(policy, asked, given, {
    now: at === undefined ? undefined : new Date(at),
    spent: (_rule, sum) => (sum === 'fee' ? feesSpent : spent),
  });
}
