/**
 * Checks that a decision about a payment lasts. What people were asked about is not paid without them (G5),
 * and what they have approved is paid as a whole, without asking them again (G8).
 */
import {
  attemptsUpTo,
  callOf,
  correctionsOf,
  hasApprovals,
  isWithdrawnApartFrom,
  questionsAbout,
  rejectionsOf,
  requestsFor,
  sendersOf,
  sentPayments,
} from './decision-state.js';
import type { Check } from './guarantees.js';
import { budgetsOf, fallsUnder, limitsOf, signedPayments, sizeOf, totalOf } from './limit-state.js';
import { OWN } from './payment-trace.js';
import {
  allowingAt,
  coveringRuleAt,
  gwei,
  haveSameRules,
  isMet,
  type Moment,
  payeesAt,
  paymentRequestOf,
  tenths,
} from './state.js';
import { type ApprovalPolicy, type Fact, partsOf, type Rule, type Trace } from './trace.js';

/** The conditions of G6: the holders are honest, and most of them keep their state. */
const keepsIds = (trace: Trace): boolean =>
  trace.cast.approval === 'policy' && trace.cast.dishonest.length === 0 && trace.all('lost').length < 2;

const policyAt = (trace: Trace, { party, n }: Pick<Moment, 'party' | 'n'>): ApprovalPolicy =>
  trace.last('policy', { party }, n)!.file;

const ruleOf = (trace: Trace, gate: Fact<'signing'>): Rule | undefined =>
  gate.rule === undefined ? undefined : policyAt(trace, gate).rules.find(({ name }) => name === gate.rule);

const listedIn = (file: ApprovalPolicy): string[] => payeesAt(file, Infinity);

/** The actions that give no reason to ask about a payment twice, or about a part of its call. */
const CALM = ['file', 'look-up-invoice', 'raise-fees', 'change-policy', 'forget-pool', 'undo-blocks'];

/** Whether nothing has happened by `end` but calm actions, new payees and changes of budgets. */
function isCalm(trace: Trace, end: number): boolean {
  const changes = trace.all('policy', {}, end).flatMap(({ party, file, n }) => {
    const before = trace.last('policy', { party }, n)?.file;
    return before ? [[before, file] as const] : [];
  });
  return (
    trace.actions(end).every((action) => CALM.includes(action)) &&
    changes.every(
      ([before, after]) =>
        haveSameRules(before, after) && listedIn(before).every((each) => listedIn(after).includes(each)),
    )
  );
}

/** What a transfer must be allowed to cost in gwei: 125 % of the base fee, and a tip of 1. */
const leastFeeAt = (baseFee: number): number => 21_000 * (1.25 * baseFee + 1);

/**
 * Whether `request` is of another file, which was submitted within a second of the call of `row`. Either file
 * can take effect first, and neither need know of the other.
 */
function isOfRacingFile(trace: Trace, row: Fact<'invoiced'>, request: Fact<'requested'>): boolean {
  const ids = callOf(trace, row).map(({ id }) => id);
  return request.ids!.some(
    (id) =>
      !ids.includes(id) &&
      trace.all('invoiced', { id }).some(({ time }) => Math.abs(time - row.time) < 1_000),
  );
}

export const DECISION_CHECKS = {
  *'G5 asked payment'(trace) {
    for (const { id, offer, signing } of keepsIds(trace) ? sentPayments(trace) : []) {
      const asked = attemptsUpTo(id).find((each) => questionsAbout(trace, each, offer.n).length > 0);
      if (asked !== undefined && !hasApprovals(trace, signing.of, offer.n))
        yield [offer, `${id} is paid without people, who were asked about ${asked}`];
    }
  },

  /**
   * A row that somebody has also sent without the rejected ones is judged alone. People may approve a row
   * that was first sent after the rejection, such as a retry. They may also approve a row that a correction
   * has added, if they are asked after the rejection of the first version. Of two racing files, either can be
   * that correction, and nothing ties them together once their shared row is paid.
   */
  *'G5 rejected call'(trace) {
    for (const { id, offer, signing } of keepsIds(trace) ? sentPayments(trace) : []) {
      const [first] = trace.all('invoiced', { id });
      const approvedSince = (row: Fact<'invoiced'>, rejected: Fact<'requested'>): number => {
        if (!hasApprovals(trace, signing.of, offer.n)) return 0;
        const firstOfRow = trace.all('invoiced', { id: row.id })[0]!;
        const isAdded = firstOfRow.call !== first?.call || isOfRacingFile(trace, firstOfRow, rejected);
        return (isAdded ? trace.last('requested', { id: signing.of! }) : first)?.n ?? 0;
      };
      const isRejected = (row: Fact<'invoiced'>): boolean =>
        questionsAbout(trace, row.id).some((request) =>
          rejectionsOf(trace, request, signing.n).some(
            (heard) =>
              heard.n > approvedSince(row, request) &&
              heard.party === signing.party &&
              trace.survives(heard, signing.n) &&
              !(isOfRacingFile(trace, row, request) && trace.last('offered', { wei: row.wei }, heard.n)),
          ),
        );
      if (trace.all('invoiced', { id }, signing.n).every((each) => callOf(trace, each).some(isRejected)))
        yield [offer, `${signing.party} pays ${id} after a rejection of its call`];
    }
  },

  /** A party that has started after the request may lack it, and then cannot tell which payments it names. */
  *'G5 rejected correction'(trace) {
    for (const { id, offer, signing } of keepsIds(trace) ? sentPayments(trace) : []) {
      const { party, n } = signing;
      const isKnownAsRejected = (request: Fact<'requested'>): boolean =>
        rejectionsOf(trace, request, n).some(
          (heard) =>
            heard.party === party &&
            (trace.last('started', { party }, heard.n)?.n ?? 0) < request.n &&
            trace.survives(heard, n),
        );
      if (correctionsOf(trace, id).some((row) => questionsAbout(trace, row.id).some(isKnownAsRejected)))
        yield [offer, `${party} pays ${id} after a rejection of its correction`];
    }
  },

  /** A row that needs nobody waits for the rest of its call, apart from rows that have ended in another way. */
  *'G5 undecided call'(trace) {
    for (const { id, offer, signing } of keepsIds(trace) ? sentPayments(trace) : []) {
      const lacksApprovals = (row: Fact<'invoiced'>): boolean => {
        const questions = questionsAbout(trace, row.id, signing.n);
        if (row.id === id || questions.some((each) => hasApprovals(trace, each.id, signing.n))) return false;
        if (trace.last('invoice cancelled', { id: row.id }, signing.n)) return false;
        if (isWithdrawnApartFrom(trace, row.id, id, signing.n)) return false;
        return questions.some(
          (each) => rejectionsOf(trace, each).length > 0 || !trace.last('failed', { id: each.id }, row.n),
        );
      };
      const calls = trace.all('invoiced', { id }, signing.n).map((each) => callOf(trace, each));
      if (!hasApprovals(trace, signing.of, offer.n) && calls.every((rows) => rows.some(lacksApprovals)))
        yield [offer, `${id} is paid, although people have not approved its call`];
    }
  },

  *'G5 replacement'(trace) {
    for (const request of keepsIds(trace) ? trace.all('requested', { role: 'replacement' }) : []) {
      const [signed] = trace.all('effect', { id: request.id });
      if (signed === undefined || hasApprovals(trace, request.id, signed.n)) continue;
      const isCovered = trace
        .all('signing', { id: request.id })
        .every((gate) => coveringRuleAt(trace, gate, request) !== undefined);
      for (const [at, id] of request.ids?.entries() ?? []) {
        if (questionsAbout(trace, id, request.n).length === 0) continue;
        const isSpeedUp = partsOf(request.message)[at]!.payee !== OWN;
        const stop = trace.last('invoice stopped', { id }, request.n);
        const isResumed = requestsFor(trace, id, 'replacement', request.n).some(
          (each) =>
            each.n > (stop?.n ?? 0) && each.message!.payee !== OWN && hasApprovals(trace, each.id, request.n),
        );
        const what = `${id} is ${isSpeedUp ? 'sped up' : 'cancelled'} without people`;
        if (!isCovered) yield [signed, `${what}, although their approval does not cover that`];
        else if (isSpeedUp && stop && !isResumed) yield [signed, `${what}, although it was stopped`];
      }
    }
  },

  *'G5 removed address'(trace) {
    for (const { id, payee, offer, signing } of keepsIds(trace) ? sentPayments(trace) : []) {
      const isListed = (at: Moment): boolean => listedIn(policyAt(trace, at)).includes(payee);
      if (questionsAbout(trace, id, signing.n).some(isListed) && !isListed(signing))
        yield [offer, `${signing.party} pays ${id} to an address that was removed while it waited`];
    }
  },

  /** The command covers the rows that its party has shown as rows of that file. */
  *'G5 cancelled file'(trace) {
    for (const cancelled of trace.honest('file cancelled')) {
      const { party, file, since, n } = cancelled;
      for (const { id, offer, signing } of sentPayments(trace)) {
        const shown = trace.last('told', { party, id, file }, since);
        if (shown && trace.survives(shown, signing.n) && signing.party === party && signing.n > n)
          yield [offer, `${party} pays ${id} after it has cancelled ${file}`];
      }
    }
  },

  /** A replacement that its signer's row covers needs no approvals. */
  *'G3 sender'(trace) {
    for (const gate of keepsIds(trace) ? trace.all('signing') : []) {
      const [rule, request] = [ruleOf(trace, gate), trace.last('requested', { id: gate.id })];
      if (!rule?.excludeSender || !request || coveringRuleAt(trace, gate, request) !== undefined) continue;
      const asked = paymentRequestOf(trace, request) ?? request;
      const senders = sendersOf(trace, asked);
      const others = trace
        .all('approved', { id: asked.id }, gate.n)
        .filter(({ approver }) => !senders.includes(approver));
      if (!isMet(rule, others) || gate.approvers.some((name) => senders.includes(name)))
        yield [gate, `${gate.party} counts the approval of a sender of ${asked.ids}`];
    }
  },

  /** Otherwise undoing a change of the rules would revive the approvals from before it. */
  *'G3 changed rules'(trace) {
    for (const signing of trace.honest('requested', { role: 'signing' })) {
      const asked = paymentRequestOf(trace, signing);
      if (!asked || !hasApprovals(trace, asked.id) || !trace.last('effect', { id: signing.id })) continue;
      const later = trace.all('policy', { party: asked.party }, signing.n).filter(({ n }) => n > asked.n);
      if (later.some(({ file }) => !haveSameRules(file, policyAt(trace, asked))))
        yield [signing, `${signing.party} has rows signed by a request from before a change of the rules`];
    }
  },

  /** `G3 rules` compares the whole payment request with `feesPerFile`. */
  *'G3 fees of a signing'(trace) {
    for (const gate of trace.honest('signing')) {
      const { message } = trace.last('requested', { id: gate.id, role: 'signing' }) ?? {};
      const fees = partsOf(message).reduce((sum, { fee = 0 }) => sum + fee, 0);
      if (message && fees > gwei(ruleOf(trace, gate)?.fee))
        yield [gate, `${gate.party} signs rows whose fees together exceed the fee of "${gate.rule}"`];
    }
  },

  /** The leader knows at least what it has signed itself. A limit that is smaller than the file is ignored. */
  *'G8 covered file'(trace) {
    for (const asked of trace.honest('requested', { role: 'payment request' })) {
      const { party, ids = [] } = asked;
      const [first] = trace.all('requested', { role: 'signing', of: asked.id });
      const gate = first && trace.last('signing', { party, id: first.id });
      const rule = gate && ruleOf(trace, gate);
      if (!first || !gate || !rule?.approvals) continue;
      const isOpen = (id: string): boolean =>
        !trace.last('invoice cancelled', { id }, gate.n) &&
        requestsFor(trace, id, 'signing', first.n).length === 0;
      const open = partsOf(asked.message).filter((_, at) => isOpen(ids[at]!));
      const earlier = signedPayments(trace, party).filter(
        ({ gates: [own] }) => own!.n < first.n && trace.survives(own!, gate.n),
      );
      for (const limit of [...limitsOf(rule), ...budgetsOf(policyAt(trace, first))]) {
        if (limit.sum !== 'amount' || sizeOf(limit, asked.message!) > limit.max) continue;
        const counted = earlier.filter((each) => fallsUnder(limit, each, gate.time));
        const needed = open.reduce((sum, row) => sum + sizeOf(limit, row), 0);
        if (needed > 0 && totalOf(limit, counted, earlier) + needed > limit.max)
          yield [gate, `${party} begins a file that "${limit.rule}" cannot cover`];
      }
    }
  },

  *'G8 lasting approval'(trace) {
    for (const asked of trace.all('requested', { role: 'payment request' })) {
      const again = requestsFor(trace, asked.ids?.[0] ?? '', 'payment request').find(({ n }) => n > asked.n);
      const shown = trace
        .all('shown', { id: asked.id })
        .find((each) => allowingAt(trace, each, asked).some(({ approvals }) => approvals > 0));
      for (const fact of [again, shown])
        if (fact && hasApprovals(trace, asked.id, fact.n) && isCalm(trace, fact.n))
          yield [fact, `${fact.party} asks again about ${asked.ids}, although the rules are the same`];
    }
  },

  /** A call is cut only if no rule with approvers allows its rows and their fees together. */
  *'G8 one request'(trace) {
    for (const asked of trace.all('requested', { role: 'payment request' })) {
      const { party, ids = [], n } = asked;
      const row = trace.last('invoiced', { party, id: ids[0] ?? '' }, n);
      if (row === undefined || !isCalm(trace, n)) continue;
      const [rows, file] = [callOf(trace, row), policyAt(trace, asked)];
      const least = leastFeeAt(Math.max(10, ...trace.all('base fee', {}, n).map((each) => each.gwei)));
      const allowsAll = (rule: Rule): boolean =>
        rule.kind === 'ethereum' &&
        rule.approvals > 0 &&
        rows.every(({ to }) => rule.to === undefined || listedIn(file).includes(to)) &&
        row.sum <= tenths(rule.amount) &&
        least <= gwei(rule.fee) &&
        rows.length * least <= gwei(rule.feesPerFile ?? rule.fee);
      if (ids.length < rows.length && file.rules.some(allowsAll))
        yield [
          asked,
          `${party} asks about ${ids.length} of ${rows.length} rows that one rule allows together`,
        ];
    }
  },
} satisfies Record<`G${number} ${string}`, Check>;
