/**
 * A barrier for tests of in-memory parties. It waits until this process has no work left, however busy the
 * machine is.
 */
import { systemClock } from '#src/core/clock.js';
import { until } from './until.js';

/**
 * Timers below this duration count as pauses within ongoing work. Longer ones are timeouts or scheduled
 * tasks, and are not waited for.
 */
const PAUSE_MILLIS = 100;
/**
 * The names that Node.js gives to pending work: immediates, which deliver the in-memory messages, and
 * unfinished I/O.
 */
const WORK = /^(Immediate|FSReq|CloseReq|ConnectWrap)/;

// Track the system clock's short timers here. They do not keep the process alive, so Node.js does not list
// them as active resources.
const pauses = new Set<Disposable>();
const { after } = systemClock;
systemClock.after = (millis, act) => {
  if (millis >= PAUSE_MILLIS) return after(millis, act);
  const timer = after(millis, () => {
    pauses.delete(timer);
    act();
  });
  pauses.add(timer);
  return {
    [Symbol.dispose]() {
      pauses.delete(timer);
      timer[Symbol.dispose]();
    },
  };
};

const isIdle = (): boolean =>
  pauses.size === 0 && !process.getActiveResourcesInfo().some((name) => WORK.test(name));

/**
 * Resolves when all in-memory messages have been handled, including the file operations and short pauses that
 * they cause. It cannot see sockets, other processes, worker threads or asynchronous `node:crypto` calls. Use
 * `until` to wait for those.
 */
export async function settled(): Promise<void> {
  // The process must be idle twice in a row, because promise callbacks may still be queued at the first
  // check.
  let idleLooks = 0;
  await until(() => {
    idleLooks = isIdle() ? idleLooks + 1 : 0;
    return idleLooks === 2;
  }, 'the end of all work in this process');
}
