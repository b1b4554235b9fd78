/**
 * Computes the most that a Solana transaction can cost the signing key, in addition to its payments. All
 * amounts are in lamports (billionths of a SOL).
 */
import { refusal } from '../message-type.js';
import type { BudgetSetting, DecodedInstruction } from './instructions.js';
import type { SolanaMessage } from './message.js';

const PER_SIGNATURE = 5000n;
/**
 * The deposit that a new token account needs, which Solana calls rent. It is computed for the 165 bytes of
 * such an account, at the highest rate that Solana has ever had.
 */
export const ACCOUNT_RENT = 2_039_280n;
const MAX_UNITS = 1_400_000n;
/**
 * The default limit on compute units (Solana's measure of execution cost) per instruction. It applies if the
 * transaction sets no limit. `budget` is for the instructions that set the compute budget, and `other` is for
 * the rest.
 */
const DEFAULT_UNITS = { budget: 3000n, other: 200_000n };

export interface TransactionCosts {
  readonly budget: ReadonlyMap<BudgetSetting, bigint>;
  readonly units: bigint;
  /**
   * The network fee: the fee for the signatures plus the priority fee. The transaction's first signer pays
   * it, and that signer may be someone other than the signing key.
   */
  readonly network: bigint;
  /**
   * The rent that the signing key deposits in new token accounts. It counts as a cost, because the owner of
   * such an account can close the account and keep the rent.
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
  // The price of one compute unit is in millionths of a lamport. Solana rounds the priority fee up to whole
  // lamports.
  const priority = (units * (budget.get('price') ?? 0n) + 999_999n) / 1_000_000n;
  const network = PER_SIGNATURE * BigInt(signers.length) + priority;
  const rent = sum(steps.map((step) => (step.is === 'creation' && step.payer === own ? ACCOUNT_RENT : 0n)));
  return { budget, units, network, rent, fee: (signers[0] === own ? network : 0n) + rent };
}
