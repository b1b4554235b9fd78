/**
 * Registers modules that a command loads on first use, but a daemon loads in advance. A daemon cannot rely on
 * a later import: by then the files on disk may belong to another version, or no file descriptor may be free,
 * and Node.js never retries a failed import.
 */

/**
 * The daemons that need a module: all daemons, those with a key for Bitcoin or Ethereum, or those with a key
 * for certificates.
 */
export type ModuleNeed = 'always' | 'chains' | 'x509';

const modules: { readonly need: ModuleNeed; readonly load: () => Promise<unknown> }[] = [];

/** Returns a function that loads the module once. Call this at the top level of a file. */
export function onDemand<T>(need: ModuleNeed, importer: () => Promise<T>): () => Promise<T> {
  let loaded: Promise<T> | undefined;
  const load = (): Promise<T> => (loaded ??= importer());
  modules.push({ need, load });
  return load;
}

/**
 * Loads all modules that are registered for `need`, including those that get registered while these are
 * loading.
 */
export async function preload(need: ModuleNeed): Promise<void> {
  for (const each of modules) if (each.need === need) await each.load();
}
