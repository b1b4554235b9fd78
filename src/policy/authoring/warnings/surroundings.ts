/**
 * Warns about an approval policy that does not fit its cluster: it names parties, keys or clients that do not
 * exist, or nobody could change it again.
 *
 * These warnings differ from party to party. That is safe, because they are only displayed: request ids and
 * approvals cover the text of a policy, and not its description.
 */

import type { PartyName } from '../../../core/errors.js';
import { similarNames } from '../../../core/similar.js';
import { countOf } from '../../content/message-type.js';
import type { ApprovalPolicy, Rule } from '../../policy.js';
import { evaluateApprovals } from '../../rules/rules.js';
import type { TotalKey } from '../../spending/spend-entries.js';
import { joined, joinedAbridged, titled } from '../../wording.js';

/** What is known about the cluster where a policy is read. Each field is undefined if it is not known. */
export interface Surroundings {
  readonly parties?: readonly PartyName[] | undefined;
  /** The approvers whose approvals do not count. */
  readonly suspended?: ReadonlySet<string> | undefined;
  /** The party that reads the policy. It knows only the keys that it holds, and only its own clients. */
  readonly own?: OwnNames | undefined;
  /** The policy in force, if a command has learnt it from the daemon. */
  readonly inForce?: ApprovalPolicy | undefined;
  /** Returns how much is used of a total of `policy`, which need not be in force. */
  readonly used?: ((policy: ApprovalPolicy, key: TotalKey) => bigint) | undefined;
}

export interface OwnNames {
  readonly party: PartyName;
  readonly hasKey: (key: string) => boolean;
  /** Returns the names of its keys. This takes long with many keys, so it is called only for a suggestion. */
  readonly keyNames: () => readonly string[];
  readonly clients?: readonly string[] | undefined;
}

export const clusterWarningsOf = (policy: ApprovalPolicy, known: Surroundings): string[] => [
  ...lockOutWarnings(policy, known),
  ...nameWarnings(policy, known),
];

/**
 * Returns the reason why a rule can never have enough approvals, whichever party asks. Returns undefined if
 * it can. `consoles` are the parties at whose consoles approvers can approve.
 */
export function whyNeverMet(
  rule: Rule,
  policy: ApprovalPolicy,
  { parties, suspended }: Surroundings,
  consoles = parties,
): string | undefined {
  if (rule.operation === 'approvals' && rule.client !== undefined) return 'no client can propose a change';
  const askers = parties?.filter((party) => rule.from?.includes(party) ?? true) ??
    rule.from ?? [...policy.consoles.keys()];
  if (askers.length === 0 && rule.from !== undefined) return 'from names no party of the cluster';
  const refusalOf = (from: PartyName): readonly string[] | undefined => {
    const request = { from, parties: consoles };
    const { state, reasons } = evaluateApprovals(rule, { policy, request, given: [], suspended });
    return state === 'refuses' ? reasons : undefined;
  };
  // Nobody operates the party without a name. If even its request is refused, all requests are.
  const always = refusalOf('');
  if (always !== undefined) return always.slice(0, MAX_REASONS).join('; ');
  if (askers.length === 0 || askers.some((party) => refusalOf(party) === undefined)) return undefined;
  return `approvers do not count for the party that they operate, which leaves too few if ${joinedAbridged(askers).replace(' and ', ' or ')} asks`;
}

const MAX_REASONS = 4;

/** Returns the reason for each rule for policy changes, or none if one of these rules can be met. */
function obstaclesToChange(policy: ApprovalPolicy, known: Surroundings, consoles = known.parties): string[] {
  const obstacles: string[] = [];
  for (const rule of policy.rules.filter(({ operation }) => operation === 'approvals')) {
    const why = whyNeverMet(rule, policy, known, consoles);
    if (why === undefined) return [];
    obstacles.push(`${titled(rule.name)} cannot be met: ${why}`);
  }
  return obstacles;
}

/** The start of the warning that no proposal can get enough approvals. */
export const LOCKED_OUT =
  'nobody can change the policy again, except the operators of all parties with `approvals install`';

function* lockOutWarnings(policy: ApprovalPolicy, known: Surroundings): Generator<string> {
  // A policy without approvers has a warning of its own, and is usually about to get them.
  if (policy.people.size === 0) return;
  if (!policy.rules.some(({ operation }) => operation === 'approvals'))
    yield 'no rule allows policy changes: they need the operators of all parties';
  const obstacles = obstaclesToChange(policy, known);
  if (obstacles.length > 0) yield `${LOCKED_OUT}: ${obstacles.slice(0, MAX_REASONS).join('; ')}`;
}

/**
 * Warns if the next change could be approved only at new addresses, where nobody has used a passkey yet. A
 * planned move is exempt, because its last step checks the addresses.
 */
export function* untriedConsoleWarnings(
  before: ApprovalPolicy,
  after: ApprovalPolicy,
  known: Surroundings,
): Generator<string> {
  if (before.people.size === 0 || obstaclesToChange(after, known).length > 0) return;
  const parties = [...after.consoles.keys()].filter((party) => known.parties?.includes(party) ?? true);
  const tried = parties.filter((party) =>
    [before, before.next].some((site) => site?.consoles.get(party) === after.consoles.get(party)),
  );
  if (obstaclesToChange(after, known, tried).length > 0)
    yield `nobody can change the policy again unless the new console addresses of ${joinedAbridged(parties.filter((party) => !tried.includes(party)))} work`;
}

/** A name that a rule, a budget, a test or an approver mentions. */
interface Mention {
  readonly by: string;
  readonly what: 'party' | 'key' | 'client';
  readonly name: string;
  /** The parties that may submit the request. */
  readonly from: readonly PartyName[];
  readonly isTest: boolean;
}

function* mentionsIn({ rules, budgets, people, tests }: ApprovalPolicy): Generator<Mention> {
  type Names = readonly string[] | string | undefined;
  function* of(by: string, fields: { from?: Names; key?: Names; client?: Names }, isTest = false) {
    const listOf = (names: Names = []): readonly string[] => [...new Set([names].flat())];
    const from = listOf(fields.from);
    for (const name of from) yield { by, what: 'party', name, from, isTest } as const;
    for (const what of ['key', 'client'] as const)
      for (const name of listOf(fields[what])) yield { by, what, name, from, isTest };
  }
  for (const rule of rules) yield* of(titled(rule.name), rule);
  for (const budget of budgets) yield* of(`the budget ${titled(budget.name)}`, budget);
  for (const [person, { asks }] of people) yield* of(`asks of ${person}`, { from: asks });
  for (const { name, request } of tests) yield* of(`the test ${titled(name)}`, request, true);
}

/** The names that exist, and the words for another name. `doubt` is added if no name is similar. */
interface Directory {
  readonly has: (name: string) => boolean;
  readonly names: () => readonly string[];
  readonly lack: string;
  readonly doubt?: string | undefined;
}

/** Peers can propose a policy with thousands of unknown names, and each suggestion takes some time. */
const MAX_NAME_WARNINGS = 10;
const MAX_SUGGESTED = 100;
const MAX_CANDIDATES = 1000;

function* nameWarnings(policy: ApprovalPolicy, known: Surroundings): Generator<string> {
  const ofRules = {
    key: new Set([...policy.rules, ...policy.budgets].flatMap(({ key = [] }) => key)),
    client: new Set(policy.rules.flatMap(({ client = [] }) => client)),
  };
  let warnings = 0;
  let suggested = 0;
  for (const mention of mentionsIn(policy)) {
    const { by, what, name, isTest } = mention;
    // A test may use the names that the rules use. If such a name is unknown, the rule gets the warning.
    const alsoKnown = isTest && what !== 'party' ? ofRules[what] : NO_NAMES;
    const directory = directoryFor(mention, policy, known);
    if (directory === undefined || alsoKnown.has(name) || directory.has(name)) continue;
    const { names, lack, doubt } = directory;
    const candidates =
      warnings < MAX_NAME_WARNINGS && suggested++ < MAX_SUGGESTED ? [...alsoKnown, ...names()] : [];
    const similar = similarNames(name, candidates.slice(0, MAX_CANDIDATES));
    if (similar.length === 0 && doubt === undefined) continue;
    const advice = similar.length > 0 ? `did you mean ${joined(similar, 'or')}?` : doubt;
    if (++warnings <= MAX_NAME_WARNINGS) yield `${by} names the ${what} ${name}, which ${lack}: ${advice}`;
  }
  if (warnings > MAX_NAME_WARNINGS)
    yield `this file has ${countOf(warnings - MAX_NAME_WARNINGS, 'more unknown name')}`;
}

const NO_NAMES: ReadonlySet<string> = new Set();

const listing = (names: readonly string[], lack: string, doubt?: string): Directory => ({
  has: (name) => names.includes(name),
  names: () => names,
  lack,
  doubt,
});

/** Returns the names with which a mention can be compared, or undefined if there are none. */
function directoryFor(
  { what, from, isTest }: Mention,
  { consoles }: ApprovalPolicy,
  { parties, own }: Surroundings,
): Directory | undefined {
  if (what === 'party')
    return parties === undefined
      ? {
          has: (name) => consoles.has(name),
          names: () => [...consoles.keys()],
          lack: 'has no console in this file',
          doubt: 'check the name',
        }
      : listing(parties, 'is not in the cluster file', 'check the name, unless the party is yet to join');
  if (what === 'key' && own !== undefined)
    return {
      has: own.hasKey,
      names: own.keyNames,
      lack: `${own.party} does not have`,
      doubt: 'check the name, unless the key is yet to be made or only other parties hold it',
    };
  if (what === 'client' && own?.clients !== undefined && from.includes(own.party)) {
    // If other parties may ask too, the client may be theirs.
    const doubt = from.length === 1 ? 'check the name, unless the client is yet to be added' : undefined;
    return listing(own.clients, `${own.party} does not have`, doubt);
  }
  return isTest ? listing([], 'no rule names') : undefined;
}
