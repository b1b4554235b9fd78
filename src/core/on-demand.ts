/**
 * A registry of lazily imported modules. A short-lived command loads such a module on first use, but a daemon
 * loads it in advance.
 *
 * A daemon runs for a long time, and a late import could fail: an upgrade may have replaced the files on
 * disk, or the process may have run out of file descriptors. Such a failure would last until a restart,
 * because Node.js never retries a failed import.
 */

/**
 * Which daemons need a module:
 *
 * - `always`: all daemons
 * - `chains`: daemons with a key for Bitcoin or Ethereum
 * - `x509`: daemons with a key for certificates
 */
export type ModuleNeed = 'always' | 'chains' | 'x509';

const modules: { readonly need: ModuleNeed; readonly load: () => Promise<unknown> }[] = [];

/**
 * Registers a module, and returns a function that loads it once. Call `onDemand` at the top level of a file,
 * so that the module is registered before `preload` runs.
 */
export function onDemand<T>(need: ModuleNeed, importer: () => Promise<T>): () => Promise<T> {
  let loaded: Promise<T> | undefined;
  const load = (): Promise<T> => (loaded ??= importer());
  modules.push({ need, load });
  return load;
}

/**
 * Loads all modules that are registered for `need`. A module may register further modules while it loads, and
 * those are loaded too.
 */
export async function preload(need: ModuleNeed): Promise<void> {
  for (const each of modules) if (each.need === need) await each.load();
}
