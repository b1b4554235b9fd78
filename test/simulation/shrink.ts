/** Reduces a failing plan to the steps that the failure needs. */

/**
 * Repeatedly removes steps and applies the `simpler` transformations, keeping each change after which the
 * plan still `fails`.
 */
export async function shrink<P extends { readonly steps: readonly unknown[] }>(
  plan: P,
  fails: (tried: P) => Promise<boolean>,
  simpler: (plan: P) => readonly ((plan: P) => P)[] = () => [],
): Promise<P> {
  let least = plan;
  const attempt = async (tried: P): Promise<void> => {
    if (JSON.stringify(tried) !== JSON.stringify(least) && (await fails(tried))) least = tried;
  };
  for (let before: P | undefined; before !== least;) {
    before = least;
    for (let at = least.steps.length - 1; at >= 0; at -= 1)
      await attempt({ ...least, steps: least.steps.toSpliced(at, 1) });
    for (const simplify of simpler(least)) await attempt(simplify(least));
  }
  return least;
}
