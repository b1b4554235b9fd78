/** How much of a limited resource is in use. */
export interface ResourceUsage {
  readonly used: number;
  readonly limit: number;
}

/**
 * Reports how close the largest user of a shared resource is to its personal limit. That user is the first to
 * be refused. `usedByEachUser` lists how much each user has taken, and `limit` is the total size of the
 * resource.
 *
 * A user must leave at least as much free as it has taken. So its personal limit is half of what the other
 * users have left. For example, if `limit` is 100 and the others have taken 20, the personal limit is 40.
 */
export function usageOfLargestUser(usedByEachUser: readonly number[], limit: number): ResourceUsage {
  const used = Math.max(0, ...usedByEachUser);
  const others = usedByEachUser.reduce((sum, each) => sum + each, -used);
  return { used, limit: Math.max(0, Math.floor((limit - others) / 2)) };
}
