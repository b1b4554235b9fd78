/** How much of a limited resource is in use. */
export interface ResourceUsage {
  readonly used: number;
  readonly limit: number;
}

/**
 * Returns how much the largest user of a shared resource has taken, and that user's personal limit. The
 * largest user is the first to be refused. The parameter `limit` is the total size of the resource.
 *
 * A user may take half of what the others have left. For example, if `limit` is 100 and the others have taken
 * 20, the personal limit is 40.
 */
export function usageOfLargestUser(usedByEachUser: readonly number[], limit: number): ResourceUsage {
  const used = Math.max(0, ...usedByEachUser);
  const others = usedByEachUser.reduce((sum, each) => sum + each, -used);
  return { used, limit: Math.max(0, Math.floor((limit - others) / 2)) };
}
