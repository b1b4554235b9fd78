/**
 * Computes the maximum that a transaction can cost the key in addition to its payments. All amounts are in
 * lamports.
 */
import { refusal } from '../message-type.js';
import type { BudgetSetting, DecodedInstruction } from './instructions.js';
import type { SolanaMessage } from './message.js';

const PER_SIGNATURE = 5000n;
/**
 * The deposit that makes a 165-byte token account rent-exempt, at the highest rate that Solana has ever had.
 */
export const ACCOUNT_RENT = 2_039_280n;
const MAX_UNITS = 1_400_000n;
/** The maximum number of compute units that nodes grant each instruction if the transaction sets no limit. */
const DEFAULT_UNITS = { budget: 3000n, other: 200_000n };

export interface TransactionCosts {
  readonly budget: ReadonlyMap<BudgetSetting, bigint>;
  readonly units: bigint;
  /** The network fee for signatures and priority. Another signer may be the one who pays it. */
  readonly network: bigint;
  /**
   * The rent for the new accounts that the key pays for. It counts as a cost, because their owners can close
   * the accounts and keep the rent.
   */
  readonly rent: bigint;
  /** The total that the key pays. */
  readonly fee: bigint;
}

export const sum = (values: readonly bigint[]): bigint => values.reduce((all, each) => all + each, 0n);

export function costsOf(
  { signers }: SolanaMessage,
  steps: readonly DecodedInstruction[],
  own: string,
): TransactionCosts {
  const settings = steps.filter((step) => step.is === 'budget');
  const budget = new Map(settings.map(({ setting, value }) => [setting, value]));
  if (budget.size < settings.length)
    throw refusal('the message sets a part of its compute budget twice', 'set limit and price once each');
  const asked =
    budget.get('limit') ?? sum(steps.map(({ is }) => DEFAULT_UNITS[is === 'budget' ? is : 'other']));
  const units = asked < MAX_UNITS ? asked : MAX_UNITS;
  // The price is in millionths of a lamport, and nodes round up.
  const priority = (units * (budget.get('price') ?? 0n) + 999_999n) / 1_000_000n;
  const network = PER_SIGNATURE * BigInt(signers.length) + priority;
  const rent = sum(steps.map((step) => (step.is === 'creation' && step.payer === own ? ACCOUNT_RENT : 0n)));
  return { budget, units, network, rent, fee: (signers[0] === own ? network : 0n) + rent };
}
