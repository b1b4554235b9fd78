/** How far each waiting rule has come with a request, and which other consoles can bring it further. */
import { approversOf, consolesOf } from '../../approvals/checks.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { independent, type JudgedRequest } from '../../approvals/rules.js';
import type { PartyName } from '../../core/errors.js';
import type { CommandResult } from '../../service/schemas.js';

export interface Progress {
  readonly rule: string;
  readonly given: number;
  readonly needed: number;
  /** The approvers who can give the missing approvals. */
  readonly people: readonly string[];
  /** Not empty if an approval must come from another console. The origins are those of the policy in force. */
  readonly elsewhere: readonly { readonly party: PartyName; readonly origin: string }[];
}

/** The rule that lacks the fewest approvals comes first. */
export function progressOf(
  policy: ApprovalPolicy,
  { from, parties }: Pick<JudgedRequest, 'from' | 'parties'>,
  { party: self, verdicts, given }: Pick<CommandResult<'explain'>, 'party' | 'verdicts' | 'given'>,
): Progress[] {
  const all = verdicts.flatMap(({ rule: name, state, missing }): Progress[] => {
    const rule = state === 'waits' ? policy.rules.find((each) => each.name === name) : undefined;
    if (rule === undefined) return [];
    const counted = given.filter(
      ({ person }) =>
        approversOf(rule, policy).includes(person) && !policy.people.get(person)?.asks.includes(from),
    );
    const used = new Set(counted.map((each) => each.console));
    const [needed, consoles] = [rule.approvals, consolesOf(rule)];
    const isWanted = (party: PartyName): boolean =>
      used.size < consoles
        ? used.has(self) && !used.has(party)
        : missing === undefined && independent(counted) < Math.min(needed, consoles);
    const elsewhere = Array.from(policy.consoles, ([party, origin]) => ({ party, origin })).filter(
      ({ party }) => party !== self && (parties?.includes(party) ?? true) && isWanted(party),
    );
    // The rule has its own approvals, and waits for another rule.
    if (missing === undefined && used.size >= consoles && elsewhere.length === 0) return [];
    const { approvals = 0, people = [] } = missing ?? {};
    return [{ rule: name, given: needed - approvals, needed, people, elsewhere }];
  });
  return all.sort((a, b) => a.needed - a.given - (b.needed - b.given));
}
