/** How much of a limited resource is in use. */
export interface ResourceUsage {
  readonly used: number;
  readonly limit: number;
}

/**
 * Returns the usage of the largest user of a shared resource, who is the first to be refused. Each user may
 * take at most as much as remains free afterwards, so that user's limit is half of what the others leave.
 */
export function usageOfLargestUser(ofOwners: readonly number[], limit: number): ResourceUsage {
  const used = Math.max(0, ...ofOwners);
  const others = ofOwners.reduce((sum, each) => sum + each, -used);
  return { used, limit: Math.max(0, Math.floor((limit - others) / 2)) };
}
