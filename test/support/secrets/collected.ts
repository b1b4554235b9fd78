/** Whether anything still holds an object. */
import { setImmediate as turn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const collect: () => void = runInNewContext('gc');

/** How many of these objects are left after the garbage has been collected. */
export async function countHeld(references: readonly WeakRef<object>[]): Promise<number> {
  // A weak reference holds its object until the end of the turn in which it was used.
  await turn();
  collect();
  return references.filter((reference) => reference.deref() !== undefined).length;
}

/** The bytes that JavaScript's objects take after the garbage has been collected. */
export async function heapBytes(): Promise<number> {
  await turn();
  collect();
  return process.memoryUsage().heapUsed;
}
