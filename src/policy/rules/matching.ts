/** Maximum matchings in a bipartite graph, with which rules count distinct approvers and consoles. */

/**
 * Returns how many of the `choices` can be served at once, if each takes one of its options and no option is
 * taken twice.
 */
export function matchingSize(choices: readonly (readonly string[])[]): number {
  /** The options of the choice that has taken each option. */
  const owners = new Map<string, readonly string[]>();
  const serve = (options: readonly string[], tried: Set<string>): boolean => {
    const taken =
      options.find((option) => !owners.has(option)) ??
      options.find((option) => !tried.has(option) && serve(owners.get(option)!, tried.add(option)));
    if (taken !== undefined) owners.set(taken, options);
    return taken !== undefined;
  };
  for (const options of choices) serve(options, new Set());
  return owners.size;
}
