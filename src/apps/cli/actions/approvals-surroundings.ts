/** Finds out what this machine knows about the parties, keys and clients that an approval policy names. */

import { MpcError } from '../../../core/errors.js';
import { terminalSafe } from '../../../core/untrusted.js';
import { carriedOver } from '../../../policy/authoring/limit-changes.js';
import {
  LOCKED_OUT,
  type OwnNames,
  type Surroundings,
} from '../../../policy/authoring/warnings/surroundings.js';
import { unitsOf } from '../../../policy/content/amount.js';
import { parseAcceptedPolicy } from '../../../policy/parse.js';
import { APPROVALS_FILE } from '../../../policy/policy.js';
import type { Period } from '../../../policy/spending/limits.js';
import type { TotalKey } from '../../../policy/spending/spend-entries.js';
import { SSH_AGENT } from '../../../signer/api/client-schemas.js';
import type { KeyDescription } from '../../../signer/api/schemas.js';
import { loadCluster, partiesOf } from '../../../signer/config/cluster.js';
import { askDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { fetchPolicyReport } from './approvals-drafts.js';

/** The result serves only for warnings, so a missing cluster file or daemon is no error. */
export async function surroundingsOf(options: SharedOptions, context: CommandContext): Promise<Surroundings> {
  const parties = await ifAvailable(async () => partiesOf(loadCluster(options.config)));
  const report = await ifAvailable(() => fetchPolicyReport(options, context));
  if (report === undefined) return { parties };
  const suspended = report.people.flatMap(({ name, suspended }) => (suspended ? name : []));
  const { text } = report;
  const inForce = text === undefined ? undefined : parseAcceptedPolicy(text, APPROVALS_FILE);
  const figures = await ifAvailable(() => askDaemon('approval-policy', {}, options, context));
  return {
    inForce,
    used: inForce && figures && carriedOver(inForce, (key) => usedIn(figures, key)),
    parties: [report.party, ...report.peers.map(({ peer }) => peer)],
    suspended: new Set([...suspended, ...(report.unnamedSuspended ?? [])]),
    own: await ifAvailable(() => ownNames(options, context)),
  };
}

interface Figures {
  readonly limits?: readonly (TotalKey & { readonly used: string })[] | undefined;
  readonly budgets?:
    | readonly { readonly budget: string; readonly period: Period; readonly used: string }[]
    | undefined;
}

function usedIn({ limits = [], budgets = [] }: Figures, { rule, sum, period }: TotalKey): bigint {
  const figures =
    sum === 'budget'
      ? budgets.filter(({ budget }) => budget === rule)
      : limits.filter((each) => each.rule === rule && each.sum === sum);
  return unitsOf(figures.find((each) => each.period === period)?.used ?? '0');
}

/** Returns the daemon's warning, if it has one, that no proposal can get enough approvals at present. */
export async function lockOutOf(
  options: SharedOptions,
  context: CommandContext,
): Promise<string | undefined> {
  const report = await ifAvailable(() => fetchPolicyReport(options, context));
  return report?.warnings?.find((warning) => warning.startsWith(LOCKED_OUT));
}

/** Returns the commands that remove a lost passkey without a proposal. */
export const removalByHand = (person: string, fingerprint: string, party: string): string[] => [
  `  ecdsa-mpc approvals remove-passkey ${person} ${fingerprint} --file next.json --self ${party}`,
  '  ecdsa-mpc approvals install next.json    # at every party',
];

/**
 * Shows the safe way out of a lock-out, if there is one. The obvious way is to lift the suspension, but the
 * stolen passkey could then approve again, and reject its own removal.
 */
export async function warnOfLockOut(
  options: SharedOptions,
  context: CommandContext,
  person = 'NAME',
): Promise<void> {
  const lockOut = await lockOutOf(options, context);
  if (lockOut === undefined) return;
  const lines = [
    `warning: ${lockOut}`,
    'if a passkey is lost, do not lift the suspension before it is removed:',
    ...removalByHand(person, 'FINGERPRINT', options.self!),
  ];
  for (const line of lines) process.stderr.write(`${terminalSafe(line)}\n`);
}

async function ownNames(options: SharedOptions, context: CommandContext): Promise<OwnNames> {
  const keys: KeyDescription[] = [];
  for (let hasMore = true; hasMore;) {
    const page = await askDaemon('keys', { after: keys.at(-1)?.keyId }, options, context);
    keys.push(...page.keys);
    hasMore = Boolean(page.moreKeys);
  }
  const names = keys.flatMap(({ name }) => name ?? []);
  const known = new Set([...names, ...keys.map(({ keyId }) => keyId)]);
  const { party, clients } = await askDaemon('clients', {}, options, context);
  return {
    party,
    hasKey: (key) => known.has(key),
    keyNames: () => names,
    clients: [SSH_AGENT, ...clients.map(({ name }) => name)],
  };
}

const ifAvailable = <T>(get: () => Promise<T>): Promise<T | undefined> =>
  get().catch((error: unknown) => {
    if (error instanceof MpcError && error.code !== 'INTERRUPTED') return undefined;
    throw error;
  });
