/** What npm needs to reach its registry. */

/**
 * The environment of this process, with the further authorities that scripts/test.js keeps from all other
 * programs.
 */
export const NPM_ENVIRONMENT: NodeJS.ProcessEnv = {
  NODE_EXTRA_CA_CERTS: process.env.TEST_EXTRA_CA_CERTS,
  ...process.env,
};
