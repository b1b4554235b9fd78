/** The most that a transaction costs the key beside its payments, in lamports. */
import { refusal } from '../kind.js';
import type { Setting, Step } from './instructions.js';
import type { Message } from './message.js';

const PER_SIGNATURE = 5000n;
/** What makes a token account of 165 bytes exempt from rent, at the highest rate that Solana has had. */
export const ACCOUNT_RENT = 2_039_280n;
const MAX_UNITS = 1_400_000n;
/** Without a limit, nodes grant each instruction at most so many compute units. */
const DEFAULT_UNITS = { budget: 3000n, other: 200_000n };

export interface Costs {
  readonly budget: ReadonlyMap<Setting, bigint>;
  readonly units: bigint;
  /** For signatures and priority, whoever pays that. */
  readonly network: bigint;
  /** For the accounts that the key pays for. Their owners can close them, and keep it. */
  readonly rent: bigint;
  /** All that the key pays. */
  readonly fee: bigint;
}

export const sum = (values: readonly bigint[]): bigint => values.reduce((all, each) => all + each, 0n);

export function costsOf({ signers }: Message, steps: readonly Step[], own: string): Costs {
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
