/**
 * What must be true at a party at some place of a trace: its prohibitions, the approvals that count, its
 * rules and its shares.
 */
import type { ApprovalPolicy, Fact, Rule, Trace } from './trace.js';

export const DAY = 86_400_000;

/** A party at a place of the trace. */
export type Moment = Pick<Fact, 'party' | 'n' | 'time'>;

export const holdersOf = (policy: string): string[] =>
  Array.from(policy.matchAll(/Leaf\((\w+)\)/g), ([, name]) => name!);

/** Whether `parties` satisfy a signing policy such as `And(Leaf(alice), Threshold(2, …))`. */
export function satisfies(parties: readonly string[], policy: string): boolean {
  const reduced = policy.replace(/(\w+)\(([^()]*)\)/g, (_, gate: string, inner: string) => {
    const parts = inner.split(', ');
    if (gate === 'Leaf') return String(parties.includes(inner));
    const needed = { And: parts.length, Or: 1 }[gate] ?? Number(parts[0]);
    return String(parts.filter((part) => part === 'true').length >= needed);
  });
  return reduced === policy ? policy === 'true' : satisfies(parties, reduced);
}

/** A smallest quorum among `candidates` that has `wanted`. It prefers the first candidates. */
export const quorumOf = (
  policy: string,
  wanted: readonly string[],
  candidates: readonly string[],
): string[] =>
  candidates.reduceRight(
    (quorum, party) => {
      const rest = quorum.filter((each) => each !== party);
      return wanted.includes(party) || !satisfies(rest, policy) ? quorum : rest;
    },
    [...candidates],
  );

/**
 * Whether an honest party has stored the prohibition, and still exists. A dishonest party can lift its own
 * suspensions at any time. A party whose operator has lifted a suspension passes it on only while its
 * signature can be checked.
 */
export function isRemembered(trace: Trace, { n }: Moment, prohibition: Fact<'prohibited'>): boolean {
  const { name, what, party, subject } = prohibition;
  const isUncheckable = trace.last('left', { party }, n) ?? trace.last('new-ca', {}, n);
  const hasDropped = (witness: string): unknown =>
    isUncheckable && trace.last('lifted', { name, party: witness, isLocal: true }, n);
  // Only holders relay a freeze. A party that leaves the key hands its freezes over in the resharing.
  const hasLeftKey = (heard: Fact<'heard'>, at: number): boolean =>
    what === 'freeze' &&
    (trace.last('erased', { party: heard.party, key: subject, why: 'left' }, at)?.n ?? -1) > heard.n;
  const hasWitness = (at: number): boolean =>
    trace
      .honest('heard', { name }, at)
      .some((each) => trace.survives(each, at) && !hasDropped(each.party) && !hasLeftKey(each, at));
  // A party takes its former freeze only while it recovers. A dishonest party that alone has kept it can
  // withhold it until later.
  const recoveries =
    what === 'freeze' && prohibition.by === undefined
      ? trace.all('recovered', { party }, n).filter((each) => each.n > prohibition.n)
      : [];
  return (
    (what !== 'suspension' || trace.isHonest(party)) &&
    hasWitness(n) &&
    recoveries.every((each) => hasWitness(each.n))
  );
}

/**
 * Whether the party must know of the prohibition: it has stored it, perhaps on a machine that is lost by now.
 */
export const knows = (trace: Trace, at: Moment, prohibition: Fact<'prohibited'>): boolean =>
  isRemembered(trace, at, prohibition) &&
  trace.all('heard', { party: at.party, name: prohibition.name }, at.n).length > 0;

export const liftingOf = (
  trace: Trace,
  { party, n }: Moment,
  { name }: Fact<'prohibited'>,
): Fact<'lifted'> | undefined =>
  trace.all('lifted', { name }, n).find((each) => !each.isLocal || each.party === party);

export const isApprover = (trace: Trace, { party, n }: Moment, name: string): boolean =>
  name in trace.last('policy', { party }, n)!.file.people;

/** An operator's freeze binds only its own party. Its peers store it for a recovery. */
export const isBinding = ({ party }: Moment, prohibition: Fact<'prohibited'>): boolean =>
  prohibition.what !== 'freeze' || prohibition.by !== undefined || prohibition.party === party;

/** The prohibitions that bind the party. */
export const prohibitionsAt = (trace: Trace, at: Moment): Fact<'prohibited'>[] =>
  trace
    .all('prohibited', {}, at.n)
    .filter((each) => isBinding(at, each) && knows(trace, at, each) && !liftingOf(trace, at, each));

/**
 * The approvals that were given under the party's approval policy, by approvers who are not suspended there.
 */
export function approvalsAt(
  trace: Trace,
  at: Moment,
  { id, batch = id }: Fact<'requested'>,
): Fact<'approved'>[] {
  const policy = trace.last('policy', { party: at.party }, at.n)!.hash;
  const suspended = prohibitionsAt(trace, at).map(({ subject }) => subject);
  return trace
    .all('approved', { id: batch, policy }, at.n)
    .filter(({ approver }) => isApprover(trace, at, approver) && !suspended.includes(approver));
}

/** Enough approvers, at as many consoles. */
export const isMet = (
  { approvals: needed }: Pick<Rule, 'approvals'>,
  given: readonly Fact<'approved'>[],
): boolean =>
  new Set(given.map(({ approver }) => approver)).size >= needed &&
  new Set(given.map(({ party }) => party)).size >= needed;

export const tenths = (ether = 'Infinity'): number => 10 * Number(ether);

/** The rules whose conditions the request meets, apart from approvals and daily limits. */
export const rulesFor = (
  { rules, lists }: ApprovalPolicy,
  { operation, message }: Pick<Fact<'requested'>, 'operation' | 'message'>,
  keyName: string | undefined,
): Rule[] =>
  rules.filter(
    (rule) =>
      rule.operation === (operation === 'unfreeze' ? 'approvals' : operation) &&
      (rule.key === undefined || rule.key === keyName) &&
      rule.kind === message?.kind &&
      (rule.to === undefined || [...lists.payees, ...rule.to].includes(message!.payee!)) &&
      (message?.amount ?? 0) <= tenths(rule.amount),
  );

/** The same under the approval policy of the party, and with its name for the key. */
export const rulesAt = (trace: Trace, { party, n }: Moment, request: Fact<'requested'>): Rule[] =>
  rulesFor(
    trace.last('policy', { party }, n)!.file,
    request,
    trace.last('key', { party, key: request.key ?? '' }, n)?.attributes?.name,
  );

/** The rules that allow the request at the party, apart from daily limits. */
export const allowingAt = (trace: Trace, at: Moment, request: Fact<'requested'>): Rule[] =>
  rulesAt(trace, at, request).filter((rule) => isMet(rule, approvalsAt(trace, at, request)));

/** The newest sharing of the key that some party has seen confirmed. */
export const sharingOf = (trace: Trace, key: string, end = Infinity): Fact<'key'> | undefined =>
  trace.all('key', { key, share: 'complete' }, end).toSorted((a, b) => b.epoch - a.epoch)[0];

/** When a request for the deletion of the key first took effect. */
export const deletionOf = (trace: Trace, key: string, end = Infinity): Fact<'key'> | undefined =>
  trace.all('key', { key, isToBeDeleted: true }, end).find(({ id }) => id !== undefined);

/**
 * The holders that must have a share: they are in the cluster, and each machine that they lost had backups,
 * with none reported missing.
 */
export function intactHolders(trace: Trace, key: string): string[] {
  return holdersOf(sharingOf(trace, key)?.policy ?? '').filter((party) => {
    const since = trace.last('key', { party, key, share: 'complete' });
    const losses = trace.all('lost', { party }).filter(({ n }) => n > (since?.n ?? -1));
    return (
      !trace.last('left', { party }) && losses.every(({ hasBackups }) => hasBackups && since?.isBackedUp)
    );
  });
}
