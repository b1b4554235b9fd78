/** The environment that npm needs to reach its registry. */

/**
 * This process's environment, with NODE_EXTRA_CA_CERTS restored. scripts/test.js hides that variable from all
 * other processes.
 */
export const NPM_ENVIRONMENT: NodeJS.ProcessEnv = {
  NODE_EXTRA_CA_CERTS: process.env.TEST_EXTRA_CA_CERTS,
  ...process.env,
};
