/** Rules with daily limits, and payments under them, for tests of one party's spend totals. */
import { parseApprovalPolicy } from '#src/policy/parse.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { policyFile } from './approvals.js';
import type { OwnTotals } from './spending.js';

export const at = (time: string): Date => new Date(`2026-03-${time}Z`);
export const NOW = at('02T10:00');
export const payment = (amount: string, rule = 'payments', id = 'one') => ({
  id,
  rule,
  amount,
  perDay: '1000',
});

export const ETH = { operation: 'sign', chain: 1, asset: 'ETH', perDay: '1000', approvals: 0 };
export const RULES: Readonly<Record<string, object | undefined>> = {
  payments: { ...ETH, key: 'shop' },
  others: { ...ETH, key: 'office' },
  base: { ...ETH, chain: 8453 },
  dollars: { ...ETH, asset: 'USDC' },
  bitcoin: { ...ETH, chain: undefined, asset: 'BTC' },
};

/**
 * Builds a policy with {@link RULES}. Entries in `changed` replace rules, or remove them if they are
 * undefined.
 */
export function policyOf(changed: typeof RULES = {}, more: object = {}): ApprovalPolicy {
  const rules = Object.entries({ ...RULES, ...changed }).flatMap(([name, rule]) =>
    rule ? [{ name, ...rule }] : [],
  );
  return parseApprovalPolicy(JSON.stringify({ ...policyFile(), rules, ...more }), 'it');
}
export const policy = policyOf();

/** Lists the rules that have a daily limit and a non-zero spend total, each with its total. */
export const sums = (spending: OwnTotals, file: ApprovalPolicy): string[] =>
  file.rules
    .filter(({ perDay }) => perDay !== undefined)
    .map(({ name }) => `${name} ${spending.spent(file, name, NOW)}`)
    .filter((line) => !line.endsWith(' 0'));
