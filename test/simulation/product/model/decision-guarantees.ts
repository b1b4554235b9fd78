/**
 * Checks that a decision about a payment lasts. What people were asked about is not paid without them (G5),
 * and what they have approved is paid as a whole, without asking them again (G8).
 */
import {
  hasApprovals,
  keepsIds,
  questionsAbout,
  questionsIn,
  type Row,
  rejectionsOf,
  requestsFor,
  rowsIn,
  sendersOf,
  sentPayments,
  spellingsOf,
  stopsOf,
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
} from './state.js';
import { type ApprovalPolicy, type Fact, partsOf, type Rule, type Trace } from './trace.js';

const policyAt = (trace: Trace, { party, n }: Pick<Moment, 'party' | 'n'>): ApprovalPolicy =>
  trace.last('policy', { party }, n)!.file;

const ruleOf = (trace: Trace, gate: Fact<'signing'>): Rule | undefined =>
  gate.rule === undefined ? undefined : policyAt(trace, gate).rules.find(({ name }) => name === gate.rule);

const listedIn = (file: ApprovalPolicy): string[] => payeesAt(file, Infinity);

/** The actions that give no reason to ask about a payment twice. */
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

export const DECISION_CHECKS = {
  *'G5 asked payment'(trace) {
    for (const { id, offer, signing } of keepsIds(trace) ? sentPayments(trace) : []) {
      const asked = spellingsOf(trace, id).find((each) => questionsAbout(trace, { id: each }, offer.n)[0]);
      if (asked !== undefined && !hasApprovals(trace, signing.of, offer.n))
        yield [offer, `${id} is paid without people, who were asked about ${asked}`];
    }
  },

  *'G5 rejected batch'(trace) {
    for (const { id, batch, offer, signing } of keepsIds(trace) ? sentPayments(trace) : []) {
      const isKnown = questionsIn(trace)
        .filter(({ batches }) => batches?.includes(batch))
        .flatMap((request) => rejectionsOf(trace, request, signing.n))
        .some((heard) => heard.party === signing.party && trace.survives(heard, signing.n));
      if (isKnown) yield [offer, `${signing.party} pays ${id} after a rejection of its batch`];
    }
  },

  /** This also holds if the row for which people were needed has been cancelled. */
  *'G5 undecided batch'(trace) {
    for (const { id, batch, offer, signing } of sentPayments(trace)) {
      const [asked] = questionsIn(trace, signing.n).filter(({ batches }) => batches?.includes(batch));
      const isBound = trace.cast.approval === 'policy' && trace.isHonest(signing.party);
      if (asked && isBound && !hasApprovals(trace, signing.of, offer.n))
        yield [offer, `${id} is paid, although people have not approved its batch`];
    }
  },

  *'G5 replacement'(trace) {
    for (const request of keepsIds(trace) ? trace.all('requested', { role: 'replacement' }) : []) {
      const [signed] = trace.all('effect', { id: request.id });
      if (signed === undefined || hasApprovals(trace, request.id, signed.n)) continue;
      const isCovered = trace
        .all('signing', { id: request.id })
        .every((gate) => coveringRuleAt(trace, gate, request) !== undefined);
      for (const [at, row] of rowsIn(request).entries()) {
        if (questionsAbout(trace, row, request.n).length === 0) continue;
        const isSpeedUp = partsOf(request.message)[at]!.payee !== OWN;
        const stop = stopsOf(trace, row, request.n).at(-1);
        const isResumed = requestsFor(trace, row, 'replacement', request.n).some(
          (each) =>
            each.n > (stop?.n ?? 0) && each.message!.payee !== OWN && hasApprovals(trace, each.id, request.n),
        );
        const what = `${row.id} is ${isSpeedUp ? 'sped up' : 'cancelled'} without people`;
        if (!isCovered) yield [signed, `${what}, although their approval does not cover that`];
        else if (isSpeedUp && stop && !isResumed) yield [signed, `${what}, although it was stopped`];
      }
    }
  },

  *'G5 removed address'(trace) {
    for (const { id, batch, payee, offer, signing } of keepsIds(trace) ? sentPayments(trace) : []) {
      const isListed = (at: Moment): boolean => listedIn(policyAt(trace, at)).includes(payee);
      if (questionsAbout(trace, { id, batch }, signing.n).some(isListed) && !isListed(signing))
        yield [offer, `${signing.party} pays ${id} to an address that was removed while it waited`];
    }
  },

  /** The command covers the rows that its party has shown as rows of that file. */
  *'G5 cancelled file'(trace) {
    for (const cancelled of trace.honest('file cancelled')) {
      const { party, file, since, n } = cancelled;
      for (const { id, batch = '', offer, signing } of sentPayments(trace)) {
        const shown = trace.last('told', { party, id, batch, file }, since);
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

  /**
   * The leader knows at least what it has signed itself. A limit that is smaller than the file is ignored.
   */
  *'G8 covered file'(trace) {
    for (const asked of trace.honest('requested', { role: 'payment request' })) {
      const { party, ids = [], batches = [] } = asked;
      const [first] = trace.all('requested', { role: 'signing', of: asked.id });
      const gate = first && trace.last('signing', { party, id: first.id });
      const rule = gate && ruleOf(trace, gate);
      if (!first || !gate || !rule?.approvals) continue;
      const isOpen = (row: Row): boolean =>
        !trace.last('invoice cancelled', { id: row.id }, gate.n) &&
        requestsFor(trace, row, 'signing', first.n).length === 0;
      const open = partsOf(asked.message).filter((_, at) => isOpen({ id: ids[at]!, batch: batches[at] }));
      // A single row cannot be paid in part, and G7 checks its limits, with its nonce.
      if (open.length === 1) continue;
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
      const [row = { id: '' }] = rowsIn(asked);
      const again = requestsFor(trace, row, 'payment request').find(({ n }) => n > asked.n);
      const shown = trace
        .all('shown', { id: asked.id })
        .find((each) => allowingAt(trace, each, asked).some(({ approvals }) => approvals > 0));
      for (const fact of [again, shown])
        if (fact && hasApprovals(trace, asked.id, fact.n) && isCalm(trace, fact.n))
          yield [fact, `${fact.party} asks again about ${asked.ids}, although the rules are the same`];
    }
  },
} satisfies Record<`G${number} ${string}`, Check>;
