/** Parses the output of `loaded-modules.ts`. */

/** Returns the npm packages that were loaded, according to `stdout`. */
export const packagesIn = (stdout: string): string[] =>
  [
    ...new Set(
      [...stdout.matchAll(/^loads .*\/node_modules\/((?:@[^/\s]+\/)?[^/\s]+)/gm)].map(([, name]) => name!),
    ),
  ].sort();

/**
 * Returns the modules of ecdsa-mpc that were loaded, according to `stdout`, without their file extensions.
 */
export const modulesIn = (stdout: string): string[] =>
  [...stdout.matchAll(/^loads \S*\/dist\/(\S+)\.js$/gm)].map(([, name]) => name!);
