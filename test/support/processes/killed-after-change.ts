/**
 * Load this module into an `ecdsa-mpc` process with `--import`. It kills the process with SIGKILL just after a
 * file has got its final name. The environment says how many such changes the process survives.
 */
import { isMainThread } from 'node:worker_threads';
import { interceptChanges } from '../storage/faulty-disk.js';

let left = Number(process.env.ECDSA_MPC_TEST_SURVIVED_CHANGES);

if (isMainThread)
  interceptChanges(({ name, args }, perform) => {
    const result = perform(...args);
    if ((name === 'renameSync' || name === 'linkSync') && left-- === 0) process.kill(process.pid, 'SIGKILL');
    return result;
  });
