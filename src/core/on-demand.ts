/**
 * Modules that a command loads at their first use, and a daemon in advance. Later the files on disk may be those of another
 * version, or no descriptor may be left, and Node.js never retries a failed import.
 */

/** Which daemons need a module: all, those with a key for Bitcoin or Ethereum, or those with a key for certificates. */
export type Need = 'always' | 'chains' | 'x509';

const modules: { readonly need: Need; readonly load: () => Promise<unknown> }[] = [];

/** Returns a function that loads the module once. Call this at the top level of a file. */
export function onDemand<T>(need: Need, importer: () => Promise<T>): () => Promise<T> {
  let loaded: Promise<T> | undefined;
  const load = (): Promise<T> => (loaded ??= importer());
  modules.push({ need, load });
  return load;
}

/** Loads the modules with this need, including those that they declare in turn. */
export async function preload(need: Need): Promise<void> {
  for (const each of modules) if (each.need === need) await each.load();
}
