/** Checks whether objects are still reachable after a garbage collection. */
import { setImmediate as turn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const collect: () => void = runInNewContext('gc');

/** Collects garbage, and returns how many of these objects are still alive. */
export async function countHeld(references: readonly WeakRef<object>[]): Promise<number> {
  // Wait first, because a weak reference keeps its object alive until the end of the event loop turn in which
  // it was used.
  await turn();
  collect();
  return references.filter((reference) => reference.deref() !== undefined).length;
}

/** Collects garbage, and returns the number of bytes in use on the JavaScript heap. */
export async function heapBytes(): Promise<number> {
  await turn();
  collect();
  return process.memoryUsage().heapUsed;
}
