/**
 * A barrier for tests of parties in memory: waits until this process has no work left, however busy the
 * machine is.
 */
import { systemClock } from '#src/core/clock.js';
import { until } from './until.js';

/** Shorter timers are pauses within a piece of work. Longer ones are timeouts and schedules. */
const PAUSE_MILLIS = 100;
/**
 * What Node.js calls the next turn of the event loop, which carries the messages in memory, and unfinished
 * I/O.
 */
const WORK = /^(Immediate|FSReq|CloseReq|ConnectWrap)/;

// Timers of the system clock keep no process alive, so Node.js does not list them.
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
 * Resolves when all messages in memory are handled, with the file operations and short pauses that follow
 * from them. It does not see sockets, other processes, worker threads or asynchronous `node:crypto`: wait for
 * their results with `until`.
 */
export async function settled(): Promise<void> {
  // Twice in a row, because promises may still be queued at the first look.
  let idleLooks = 0;
  await until(() => {
    idleLooks = isIdle() ? idleLooks + 1 : 0;
    return idleLooks === 2;
  }, 'the end of all work in this process');
}
