/**
 * The options of Node.js that preload scripts/fast-start.cjs, if scripts/test.js has started this test file
 * with them. Pass them on to a process, unless the test is about how that process loads its modules.
 */
export const FAST_START: readonly string[] =
  process.env.TEST_CODE_CACHE === undefined ? [] : process.execArgv;
