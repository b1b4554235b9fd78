/** How much of a limited resource is in use. */
export interface ResourceUsage {
  readonly used: number;
  readonly limit: number;
}

/**
 * Describes a resource that several users share. `usedByEachUser` lists how much each user has taken, and
 * `limit` is the total size. Returns the usage and the personal limit of the user who has taken the most,
 * because that user is the first to be refused.
 *
 * The rule for sharing is that a user must leave at least as much free as it has taken. So a user's personal
 * limit is half of what the other users have not taken.
 */
export function usageOfLargestUser(usedByEachUser: readonly number[], limit: number): ResourceUsage {
  const used = Math.max(0, ...usedByEachUser);
  const others = usedByEachUser.reduce((sum, each) => sum + each, -used);
  return { used, limit: Math.max(0, Math.floor((limit - others) / 2)) };
}
