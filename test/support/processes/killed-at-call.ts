/**
 * Load this module into an `ecdsa-mpc` process with `--import`. It kills the process with SIGKILL at a chosen
 * node:fs call. It counts only calls that change a state folder below the working directory.
 */
import { resolve, sep } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { halfOf, interceptChanges } from '../storage/faulty-disk.js';

/**
 * The environment variable that selects the call and the moment, as in `7 before`. Calls are counted from 0.
 */
export const KILLED_AT = 'ECDSA_MPC_TEST_KILLED_AT';

/**
 * When the process dies, relative to the call. `writing` means after half of the bytes are written, or before
 * the call if the call writes no bytes.
 */
export type Moment = 'before' | 'writing' | 'after';

const die = (): void => {
  process.kill(process.pid, 'SIGKILL');
};

/** Kills this process at the call with the number `at`. */
function dieAt(at: number, moment: Moment): void {
  const folder = resolve('state') + sep;
  let count = 0;
  interceptChanges(({ args, path }, perform) => {
    if (!resolve(path).startsWith(folder) || count++ !== at) return perform(...args);
    if (moment === 'writing' && args[1] instanceof Uint8Array) perform(args[0], halfOf(args[1]));
    if (moment !== 'after') die();
    perform(...args);
    return die();
  });
}

// Worker threads also load this module, but only the main thread writes to the disk.
const point = process.env[KILLED_AT];
if (isMainThread && point !== undefined) {
  const [at, moment] = point.split(' ');
  dieAt(Number(at), moment as Moment);
}
