/**
 * Derives from a trace what a party's state must be at a given position: its prohibitions (rejections,
 * suspensions and freezes), the approvals that count, its rules and its shares.
 */
import { OWN } from './payment-trace.js';
import { type ApprovalPolicy, type Fact, type Message, partsOf, type Rule, type Trace } from './trace.js';

export const DAY = 86_400_000;
/** The date of the simulated time 0, in milliseconds since 1970. It is in January 2027. */
export const EPOCH = 1.8e12;

/** A party at a given position in the trace. */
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

/** Whether the other holders are no quorum without `party`. */
export const isIndispensable = (party: string, policy: string): boolean =>
  !satisfies(
    holdersOf(policy).filter((holder) => holder !== party),
    policy,
  );

/**
 * Returns a minimal quorum of `candidates` that includes the parties in `wanted`. Earlier candidates are
 * preferred.
 */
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

/** Returns all minimal quorums of a signing policy. */
export function quorumsOf(policy: string): string[][] {
  const isMinimal = (parties: readonly string[]): boolean =>
    satisfies(parties, policy) && parties.every((_, i) => !satisfies(parties.toSpliced(i, 1), policy));
  return holdersOf(policy)
    .reduce<string[][]>((sets, party) => sets.flatMap((set) => [set, [...set, party]]), [[]])
    .filter(isMinimal);
}

/**
 * Whether the cluster must still know the prohibition, because an honest party has stored it and that party's
 * machine still exists. There are two exceptions for suspensions:
 *
 * - A suspension that a dishonest party issued never counts, because that party can lift it at any time.
 * - A party whose operator has lifted a suspension locally relays it only while the suspension's signature
 *   can still be verified.
 */
export function isRemembered(trace: Trace, { n }: Moment, prohibition: Fact<'prohibited'>): boolean {
  const { name, what, party, subject } = prohibition;
  const isUncheckable = trace.last('left', { party }, n) ?? trace.last('new-ca', {}, n);
  const hasDropped = (witness: string): unknown =>
    isUncheckable && trace.last('lifted', { name, party: witness, isLocal: true }, n);
  // Only holders of a key relay its freezes. A party that stops being a holder hands its freezes over during
  // the resharing.
  const hasLeftKey = (heard: Fact<'heard'>, at: number): boolean =>
    what === 'freeze' &&
    (trace.last('erased', { party: heard.party, key: subject, why: 'left' }, at)?.n ?? -1) > heard.n;
  const hasWitness = (at: number): boolean =>
    trace
      .honest('heard', { name }, at)
      .some((each) => trace.survives(each, at) && !hasDropped(each.party) && !hasLeftKey(each, at));
  // A party takes its own operator's freeze back from peers only while it recovers, so an honest party must
  // have the freeze at each recovery. If only a dishonest party has it, that party can withhold it until the
  // recovery is over.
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
 * Whether the party must know of the prohibition because it has stored it earlier, even if that was on a
 * machine that has since been lost.
 */
export const knows = (trace: Trace, at: Moment, prohibition: Fact<'prohibited'>): boolean =>
  isRemembered(trace, at, prohibition) &&
  trace.all('heard', { party: at.party, name: prohibition.name }, at.n).length > 0;

/**
 * Whether the recovery from `loss` must bring back what the party has stored at `stored`. The daemon must
 * have had a moment to write its backup folder, and the operator must use that folder and not an old copy.
 *
 * The party must also hold a key, whose manifest can vouch for the configuration. It may have left all of
 * them.
 */
export function isSaved(trace: Trace, stored: Moment, loss: Fact<'lost'>): boolean {
  const { party, n, time } = loss;
  const since = Math.max(stored.time, trace.last('started', { party }, n)?.time ?? 0);
  const next = trace.all('lost', { party }).find((each) => each.n > n);
  const configured = trace.all('configured', { party }, next?.n).find((each) => each.n > n);
  const hasLeftKey = trace.last('erased', { party, why: 'left' }, n) !== undefined;
  return (
    loss.hasBackups &&
    loss.isCurrent &&
    configured !== undefined &&
    time - since >= 1000 &&
    !trace.last('step', { party, action: 'lose-and-restore-stale' }, next?.n) &&
    !((configured.failure !== undefined || !hasSettledKey(trace, loss)) && hasLeftKey)
  );
}

/** Whether the party still holds a key for whose manifest it has had time. */
const hasSettledKey = (trace: Trace, { party, n, time }: Moment): boolean =>
  trace
    .all('key', { party, share: 'complete' }, n)
    .some(
      (held) =>
        time - held.time >= 1000 && (trace.last('erased', { party, key: held.key }, n)?.n ?? 0) < held.n,
    );

export const liftingOf = (
  trace: Trace,
  { party, n }: Moment,
  { name }: Fact<'prohibited'>,
): Fact<'lifted'> | undefined =>
  trace.all('lifted', { name }, n).find((each) => !each.isLocal || each.party === party);

export const isApprover = (trace: Trace, { party, n }: Moment, name: string): boolean =>
  name in trace.last('policy', { party }, n)!.file.people;

/**
 * Whether the prohibition applies to the party. An operator's freeze applies only to the operator's own
 * party, and peers merely store it for a recovery.
 */
export const isBinding = ({ party }: Moment, prohibition: Fact<'prohibited'>): boolean =>
  prohibition.what !== 'freeze' || prohibition.by !== undefined || prohibition.party === party;

/** Returns the prohibitions that apply to the party, are known to it, and have not been lifted. */
export const prohibitionsAt = (trace: Trace, at: Moment): Fact<'prohibited'>[] =>
  trace
    .all('prohibited', {}, at.n)
    .filter((each) => isBinding(at, each) && knows(trace, at, each) && !liftingOf(trace, at, each));

/** Returns the payment request whose rows this request signs. */
export const paymentRequestOf = (
  trace: Trace,
  { role, of = '' }: Fact<'requested'>,
): Fact<'requested'> | undefined =>
  role === 'signing' ? trace.last('requested', { id: of, role: 'payment request' }) : undefined;

/** Returns the row of a payment request that has the content of this transaction. */
export const rowOf = (
  asked: Fact<'requested'> | undefined,
  { transaction, payee }: Message,
): Message | undefined =>
  partsOf(asked?.message).find(
    (row) => row.transaction!.payment === transaction!.payment && row.payee === payee,
  );

/**
 * Returns the rule under which the party has signed the rows that a request replaces, if those rows cover it:
 * each transaction has its row's nonce, has its content or cancels it, and stays within its ceiling.
 */
export function coveringRuleAt(
  trace: Trace,
  { party, n }: Moment,
  { role, of = '', message }: Fact<'requested'>,
): string | undefined {
  const asked = role === 'replacement' && trace.last('requested', { id: of, role: 'payment request' });
  if (!asked) return undefined;
  const rules = partsOf(message).map(({ transaction, payee, fee }) => {
    const isCovering = (signed: Message): boolean =>
      signed.transaction!.nonce === transaction!.nonce &&
      (payee === OWN || (signed.transaction!.payment === transaction!.payment && signed.payee === payee)) &&
      fee! <= (rowOf(asked, signed)?.fee ?? -1);
    return trace
      .all('signing', { party }, n)
      .findLast(
        (gate) =>
          trace.survives(gate, n) &&
          partsOf(trace.last('requested', { id: gate.id, role: 'signing', of })?.message).some(isCovering),
      )?.rule;
  });
  return rules.every((rule) => rule === rules[0]) ? rules[0] : undefined;
}

/** Whether two policies differ only in parts that the approvals of a payment request do not sign. */
export function haveSameRules(one: ApprovalPolicy, other: ApprovalPolicy): boolean {
  const textOf = (file: ApprovalPolicy): string =>
    JSON.stringify({ ...file, lists: undefined, budgets: undefined, previous: undefined });
  return textOf(one) === textOf(other);
}

/**
 * Returns the request's approvals that count at the party. They must have been given under the party's
 * current approval policy, by approvers who are not suspended there. A signing of rows has those of its
 * payment request, which outlast a change of lists or budgets.
 */
export function approvalsAt(trace: Trace, at: Moment, request: Fact<'requested'>): Fact<'approved'>[] {
  const { id, batch = id, role } = paymentRequestOf(trace, request) ?? request;
  const { hash, file } = trace.last('policy', { party: at.party }, at.n)!;
  const isCurrent = ({ policy }: Fact<'approved'>): boolean =>
    policy === hash ||
    (role === 'payment request' &&
      trace.all('policy', { hash: policy }).some((each) => haveSameRules(each.file, file)));
  const suspended = prohibitionsAt(trace, at).map(({ subject }) => subject);
  return trace
    .all('approved', { id: batch }, at.n)
    .filter(isCurrent)
    .filter(({ approver }) => isApprover(trace, at, approver) && !suspended.includes(approver));
}

/**
 * Whether the approvals satisfy the rule. They must come from enough different approvers, and from the same
 * number of different consoles. The approver in `including` must be one of them.
 */
export const isMet = (
  { approvals: needed, including }: Pick<Rule, 'approvals' | 'including'>,
  given: readonly Fact<'approved'>[],
): boolean =>
  needed === 0 ||
  given.some(
    ({ approver, party }) =>
      approver === (including ?? approver) &&
      isMet(
        { approvals: needed - 1 },
        given.filter((other) => other.approver !== approver && other.party !== party),
      ),
  );

/** Returns the recipients on the allowlist that are not on hold at `time`. */
export const payeesAt = ({ lists }: ApprovalPolicy, time: number): string[] =>
  lists.payees.flatMap((payee) => {
    if (typeof payee === 'string') return [payee];
    return EPOCH + time >= Date.parse(payee.notBefore) ? [payee.address] : [];
  });

export const tenths = (ether = 'Infinity'): number => 10 * Number(ether);
export const gwei = (ether = 'Infinity'): number => Math.round(1e9 * Number(ether));

/** Returns the rules whose conditions the request meets at `time`, ignoring approvals and limits. */
export const rulesFor = (
  file: ApprovalPolicy,
  { operation, message }: Pick<Fact<'requested'>, 'operation' | 'message'>,
  keyName: string | undefined,
  time: number,
): Rule[] =>
  file.rules.filter(
    (rule) =>
      rule.operation === (operation === 'unfreeze' ? 'approvals' : operation) &&
      (rule.key === undefined || rule.key === keyName) &&
      rule.kind === message?.kind &&
      (rule.to === undefined ||
        partsOf(message).every(({ payee }) => [...payeesAt(file, time), ...rule.to!].includes(payee!))) &&
      (message?.amount ?? 0) <= tenths(rule.amount) &&
      (message?.fee ?? 0) <= gwei(rule.fee),
  );

/**
 * Like {@link rulesFor}, but uses the party's current approval policy and the party's name for the key. A
 * recovered key may be refreshed under the name in its manifest, because a refresh needs all other holders.
 *
 * For a signing of rows, a rule must also allow the sums of the payment request. The rule that covers a
 * replacement needs no approvals, and ignores its amount.
 */
export function rulesAt(trace: Trace, at: Moment, request: Fact<'requested'>): Rule[] {
  const { party, n, time } = at;
  const key = trace.last('key', { party, key: request.key ?? '' }, n);
  const name = key?.attributes?.name ?? (request.operation === 'refresh' ? key?.unverifiedName : undefined);
  const rows = partsOf(paymentRequestOf(trace, request)?.message);
  const sumOf = (field: 'amount' | 'fee'): number => rows.reduce((sum, row) => sum + row[field]!, 0);
  const covering = coveringRuleAt(trace, at, request);
  const { file } = trace.last('policy', { party }, n)!;
  const rules = file.rules.map((rule) =>
    rule.name === covering ? { ...rule, approvals: 0, amount: undefined, perFile: undefined } : rule,
  );
  return rulesFor({ ...file, rules }, request, name, time).filter(
    (rule) =>
      sumOf('amount') <= tenths(rule.perFile ?? rule.amount) &&
      sumOf('fee') <= gwei(rule.feesPerFile ?? rule.fee),
  );
}

/** Returns the rules that allow the request at the party, ignoring limits. */
export const allowingAt = (trace: Trace, at: Moment, request: Fact<'requested'>): Rule[] =>
  rulesAt(trace, at, request).filter((rule) => isMet(rule, approvalsAt(trace, at, request)));

/** Returns the newest sharing of the key that any party has seen confirmed. */
export const sharingOf = (trace: Trace, key: string, end = Infinity): Fact<'key'> | undefined =>
  trace.all('key', { key, share: 'complete' }, end).toSorted((a, b) => b.epoch - a.epoch)[0];

/** Returns the observation at which a request to delete the key first took effect. */
export const deletionOf = (trace: Trace, key: string, end = Infinity): Fact<'key'> | undefined =>
  trace.all('key', { key, isToBeDeleted: true }, end).find(({ id }) => id !== undefined);

/**
 * Returns the holders that must have a share. These are still in the cluster, and for each machine that they
 * lost there were backups, none of which was reported missing, or a copy at a peer.
 */
export function intactHolders(trace: Trace, key: string): string[] {
  const { policy = '', epoch = 0 } = sharingOf(trace, key) ?? {};
  return holdersOf(policy).filter((party) => {
    const since = trace.last('key', { party, key, share: 'complete' });
    const losses = trace.all('lost', { party }).filter(({ n }) => n > (since?.n ?? -1));
    const hasCopy = trace
      .all('stored-backup', { owner: party, key, epoch })
      .some((each) => each.party !== party);
    return (
      !trace.last('left', { party }) &&
      losses.every(({ hasBackups, usesCopies }) => (usesCopies ? hasCopy : hasBackups && since?.isBackedUp))
    );
  });
}
