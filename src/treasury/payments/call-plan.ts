/**
 * Decides which rows of a call go before people, and puts its pieces (plan.ts) into requests. If any row
 * needs approvers, so do all that a rule with approvers allows.
 */
import { AUTOMATIC_RULES, aliasesOf } from '../../policy/rules/payment-rules.js';
import { hasLimit } from '../../policy/spending/limits.js';
import { titled } from '../../policy/wording.js';
import type { PaymentParts } from './parts.js';
import {
  assetKeyOf,
  fittingRules,
  isDenied,
  needsApprovers,
  type Piece,
  type PlanTerms,
  planPieces,
  type Row,
  sendersOfRows,
} from './plan.js';
import { hasPeerIn } from './signers.js';

export interface CallTerms extends Omit<PlanTerms, 'isForApprovers'> {
  /** Whether people were asked about other rows of the call, which are open or were rejected. */
  readonly hasAskedRows: boolean;
}

/** Throws the errors that a signing call would get before any rule is applied. */
export async function planCall<R extends Row>(
  parts: PaymentParts,
  rows: readonly R[],
  terms: CallTerms,
): Promise<Piece<R>[]> {
  const pieces = await planPieces(parts, rows, terms);
  const automatic = pieces.filter((piece) => piece.verdict && !isDenied(piece) && !needsApprovers(piece));
  const needsPeople =
    terms.hasAskedRows || pieces.some(needsApprovers) || rows.some(({ order }) => order.asked);
  if (automatic.length === 0 || !needsPeople) return pieces;

  // Rows that an automatic rule also allows are planned last, so that they use up no limit that the other
  // rows need.
  const optional = new Set(automatic.flatMap((piece) => piece.rows).filter(({ order }) => !order.asked));
  const denied = new Set(deniedRowsOf(pieces));
  const required = rows.filter((row) => !optional.has(row) && !denied.has(row));
  const forApprovers = async (some: readonly R[]): Promise<Piece<R>[]> =>
    some.length === 0 ? [] : await planPieces(parts, some, { ...terms, isForApprovers: true });
  let planned = await forApprovers([...required, ...optional]);
  if (optional.size > 0 && deniedRowsOf(planned).some((row) => !optional.has(row)))
    planned = await forApprovers(required);

  const placed = new Set(planned.flatMap((piece) => (isDenied(piece) ? [] : piece.rows)));
  const hasOperator = hasPeerIn(parts, rows[0]!.order.key, 'manual');
  const kept = automatic.flatMap((piece) =>
    withRows(piece, (row) => !placed.has(row) && (optional.has(row) || hasOperator)),
  );
  const keptRows = new Set(kept.flatMap((piece) => piece.rows));
  const asked = planned
    .filter(({ rows: [first] }) => !keptRows.has(first!))
    .map((piece) => ({ ...piece, lacksPeople: isDenied(piece) && piece.rows[0]!.order.asked === true }));
  return [...asked, ...pieces.filter(isDenied), ...kept];
}

const deniedRowsOf = <R extends Row>(pieces: readonly Piece<R>[]): R[] =>
  pieces.filter(isDenied).flatMap(({ rows }) => rows);

function withRows<R extends Row>(piece: Piece<R>, isKept: (row: R) => boolean): Piece<R>[] {
  const ceilings = new Map([...piece.ceilings].filter(([row]) => isKept(row)));
  return ceilings.size === 0 ? [] : [{ ...piece, rows: [...ceilings.keys()], ceilings }];
}

/** Whether the rule of `other` would exclude more approvers in one request with `piece`. */
function addsSenders(piece: Piece<Row>, other: Piece<Row>): boolean {
  if (!other.rule?.excludeSender) return false;
  const known = sendersOfRows(other.rows);
  return sendersOfRows(piece.rows).some((name) => !known.includes(name));
}

/**
 * Puts pieces into as few requests as possible. A request has at most one piece of each asset. If a quorum
 * `signsUnasked`, the pieces that need nobody are `free`, and get no request.
 */
export function requestsFor<R extends Row>(
  pieces: readonly Piece<R>[],
  signsUnasked: boolean,
): { readonly requests: Piece<R>[][]; readonly free: Piece<R>[] } {
  const [requests, free]: [Piece<R>[][], Piece<R>[]] = [[], []];
  for (const piece of pieces) {
    const [row] = piece.rows as [R];
    const needsNobody =
      !isDenied(piece) && !needsApprovers(piece) && !piece.rows.some(({ order }) => order.asked);
    // A part of a file shares no request with the same asset on another chain. One rule may cover both
    // chains, and a request cannot leave it out for one piece while the other needs it.
    const fits = (other: Piece<R>): boolean =>
      !isDenied(other) &&
      needsApprovers(other) === needsApprovers(piece) &&
      !addsSenders(piece, other) &&
      !addsSenders(other, piece) &&
      assetKeyOf(other.rows[0]!) !== assetKeyOf(row) &&
      !((piece.isPart || other.isPart) && other.rows[0]!.order.asset === row.order.asset);
    const request = isDenied(piece) ? undefined : requests.find((others) => others.every(fits));
    if (request !== undefined) request.push(piece);
    else if (signsUnasked && needsNobody) free.push(piece);
    else requests.push([piece]);
  }
  return { requests, free };
}

/**
 * Returns the rules that a payment request must leave out. A request is judged without limits, budgets and
 * hours, so a rule that has refused all its pieces could still allow it. If the request has only some of the
 * rows (`isPart`), a rule could also allow that smaller sum. A request for approvers also leaves out all
 * automatic rules, including those that are added later.
 */
export function rulesLeftOut(
  { service }: PaymentParts,
  pieces: readonly Piece<Row>[],
  isPart: boolean,
): string[] {
  const { isInForce, file } = service.context.policyApprovals;
  const isLimited = isPart || pieces.some(isDenied) || pieces.some((piece) => piece.isPart);
  const fitting = new Set(pieces.flatMap(({ verdict }) => (verdict ? fittingRules(verdict) : [])));
  const refusing = ((isInForce && file.policy?.rules) || [])
    .filter(
      (rule) =>
        rule.operation === 'sign' && !fitting.has(rule.name) && (isLimited || hasLimit(rule) || rule.hours),
    )
    .flatMap((rule) => aliasesOf(rule, file.policy!.rules));
  return pieces.some(needsApprovers) ? [...refusing, AUTOMATIC_RULES] : refusing;
}

/** Says which rules have cut a call into several requests for approvers, only because of its fees. */
export function feeWarningsOf(pieces: readonly Piece<Row>[]): string[] {
  const warnings = pieces.filter(needsApprovers).flatMap(({ cutBy, rule }) => {
    if (cutBy.length === 0 || rule === undefined) return [];
    const fields = new Set(cutBy.map((field) => (field === 'feesPerDay' ? '`feesPerDay`' : '`feesPerFile`')));
    const verb = rule.feesPerFile === undefined ? 'set' : 'raise';
    return `the present fees cut these payments into several requests: to get one, ${verb} ${[...fields].join(' and ')} in the rule ${titled(rule.name)}`;
  });
  return [...new Set(warnings)];
}

/** Returns the remedy for a row that is denied only because the rows before it use up the day's fees. */
export function feeHintOf({ verdict, ahead }: Piece<Row>): string | undefined {
  const [nearest] = verdict?.is === 'deny' && ahead.length > 0 ? verdict.judgement.nearest : [];
  return nearest?.failures[0]?.field === 'feesPerDay'
    ? `the fees of all rows together are too high: wait for lower fees, or raise \`feesPerFile\` and \`feesPerDay\` in the rule ${titled(nearest.rule)}`
    : undefined;
}
