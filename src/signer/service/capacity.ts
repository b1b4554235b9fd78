/**
 * Measures how full the daemon's limited resources are, for the metrics. When one of these resources is full,
 * some of the daemon's work stops. `docs/operate/monitoring.md` lists the resources.
 */
import { totalmem } from 'node:os';
import type { ResourceUsage } from '../../core/usage.js';
import { decimal, MAX_DECIMALS } from '../../policy/content/amount.js';
import { APPROVALS_FILE, MAX_RULES } from '../../policy/policy.js';
import { MAX_POLICY_BYTES } from '../../policy/size.js';
import { limitOf, totalKeysOf } from '../../policy/spending/spend-entries.js';
import { MAX_BYTES as MAX_SPENDING_BYTES, SPENDING_FILE } from '../approvals/spending/spending-file.js';
import { FREEZE_LIMITS, freezesOf } from '../party/freezes/freezes.js';
import { MAX_INTERRUPTED_REFRESHES } from '../party/operations/refresh.js';
import { descriptorUsage, folderUsage } from '../storage/files/usage.js';
import { SEALED_MAX_BYTES } from '../storage/keystore/sealed.js';
import { MAX_CLIENTS, MAX_CREATED_KEYS } from './clients/clients-file.js';
import type { PublicParts } from './parts.js';

export type Capacity = Record<string, ResourceUsage | undefined>;

const FILE_LIMITS = {
  [APPROVALS_FILE]: MAX_POLICY_BYTES,
  [SPENDING_FILE]: MAX_SPENDING_BYTES,
  clients: SEALED_MAX_BYTES,
  freezes: SEALED_MAX_BYTES,
};

const largest = (counts: readonly number[], limit: number): ResourceUsage => ({
  used: counts.reduce((a, b) => Math.max(a, b), 0),
  limit,
});

export async function capacityOf({
  context,
  daemon,
  clients,
}: Pick<PublicParts, 'context' | 'daemon' | 'clients'>): Promise<Capacity> {
  const { store, policyApprovals, backups } = context;
  const { policy } = policyApprovals.file;
  const capacity: Capacity = {
    ...daemon.durable.usage(),
    ...daemon.initiator.usage(),
    clients: { used: clients.all.length, limit: MAX_CLIENTS },
    client_keys: largest(
      // `made` lists the keys that a client has created, and `begun` those that it has not finished creating.
      clients.all.map(({ made, begun }) => made.length + begun.length),
      MAX_CREATED_KEYS,
    ),
    freezes: { used: freezesOf(store).size, limit: FREEZE_LIMITS.inAll },
    unfinished_refreshes: largest(
      store.list().map(({ sharings }) => sharings.length - 1),
      MAX_INTERRUPTED_REFRESHES,
    ),
    rules: { used: policy?.rules.length ?? 0, limit: MAX_RULES },
    budgets: { used: policy?.budgets.length ?? 0, limit: MAX_RULES },
    descriptors: descriptorUsage(),
    memory: {
      used: process.memoryUsage.rss(),
      limit: Math.min(process.constrainedMemory() || Infinity, totalmem()),
    },
  };
  if (policy !== undefined)
    for (const { rule, sum, period } of totalKeysOf(policy))
      capacity[`${period === 'day' ? 'daily' : 'monthly'}_${sum}:${rule}`] = {
        used: Number(policyApprovals.spent(rule, sum, period)),
        limit: Number(decimal(limitOf(policy, { rule, sum, period }), MAX_DECIMALS)),
      };
  const [state, backup = {}] = await Promise.all([
    folderUsage(store.folder, FILE_LIMITS),
    backups.auto && folderUsage(backups.auto.folder),
  ]);
  for (const [folderName, usages] of Object.entries({ state, backup }))
    for (const [name, usage] of Object.entries(usages)) capacity[`${folderName}:${name}`] = usage;
  return capacity;
}
