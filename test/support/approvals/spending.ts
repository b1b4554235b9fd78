/** One party's spend totals without a daemon, for tests that count amounts and read the totals back. */

import { decimal, MAX_DECIMALS } from '#src/policy/content/amount.js';
import type { TotalKind } from '#src/policy/parts.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import type { Period } from '#src/policy/spending/limits.js';
import { limitOf } from '#src/policy/spending/spend-entries.js';
import type { ReplacementGroupTable } from '#src/signer/approvals/spending/replacements.js';
import type { RequestSpendCount } from '#src/signer/approvals/spending/spend-plan.js';
import { type CountedSpend, Spending } from '#src/signer/approvals/spending/spending.js';
import { ClusterTotals } from '#src/signer/daemon/limits/cluster-totals.js';
import { entriesOf, keysOf } from '#src/signer/daemon/limits/reservations.js';
import type { SecretFolder } from '#src/signer/storage/files/folder.js';

type Counts = readonly Omit<RequestSpendCount, 'digest'>[];

export class OwnTotals {
  readonly spending: Spending;
  readonly #self: string;
  readonly #totals: ClusterTotals;

  constructor(
    folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>,
    isUnsigned?: (id: string) => boolean,
    groups?: ReplacementGroupTable,
    self = 'alice',
  ) {
    this.spending = new Spending(folder, { id: '0'.repeat(16), since: 0 }, isUnsigned, groups);
    this.#self = self;
    this.#totals = new ClusterTotals({
      self,
      own: () => this.spending.stored,
      reports: () => [],
      folderOf: () => this.spending.stored.identity.id,
      isWitness: () => true,
      unknownUntil: () => 0,
    });
  }

  count(policy: ApprovalPolicy, counts: Counts, now: Date, settled?: number): CountedSpend {
    const counted = this.spending.count(this.#plan(policy, counts, now), now.getTime(), settled);
    counted.ended(() => false);
    return counted;
  }

  /** Returns a total, as if the amounts `reserved` were counted too. */
  spent(
    policy: ApprovalPolicy,
    rule: string,
    now: Date,
    sum: TotalKind = 'amount',
    { period = 'day', reserved = [] }: { period?: Period; reserved?: Counts } = {},
  ): string {
    const options = { reserved: this.#reserved(policy, reserved, now) };
    return decimal(this.#totals.used(policy, { rule, sum, period }, now.getTime(), options), MAX_DECIMALS);
  }

  /** Whether all these amounts together fit their limits. */
  allows(policy: ApprovalPolicy, counts: Counts, now: Date): boolean {
    const reserved = this.#reserved(policy, counts, now);
    return keysOf(policy, reserved.get(this.#self)!).every(
      (key) => this.#totals.used(policy, key, now.getTime(), { reserved }) <= limitOf(policy, key),
    );
  }

  #plan(policy: ApprovalPolicy, counts: Counts, now: Date) {
    return this.spending.plan(policy, named(counts), `${this.#self},zoe`, now.getTime());
  }

  #reserved(policy: ApprovalPolicy, counts: Counts, now: Date) {
    return new Map([[this.#self, entriesOf(this.#plan(policy, counts, now))]]);
  }
}

const named = (counts: Counts): RequestSpendCount[] =>
  counts.map((count) => ({ ...count, digest: count.id.slice(0, 43) }));
