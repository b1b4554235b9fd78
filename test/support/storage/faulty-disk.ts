/**
 * Simulates a disk failure or a process crash at a chosen node:fs call. It temporarily replaces the functions
 * of node:fs itself, so the code under test needs no hook.
 */
import { createRequire, syncBuiltinESMExports } from 'node:module';

type Functions = Record<string, (...args: unknown[]) => unknown>;
const fs = createRequire(import.meta.url)('node:fs') as Functions;

/**
 * The calls that change the disk or make a change durable. `openSync` counts only if it opens a file for
 * writing.
 */
const CHANGES = [
  'openSync',
  'writeFileSync',
  'fsyncSync',
  'fdatasyncSync',
  'renameSync',
  'linkSync',
  'unlinkSync',
  'rmSync',
  'mkdirSync',
  'truncateSync',
  'ftruncateSync',
] as const;

export interface Call {
  readonly name: (typeof CHANGES)[number];
  readonly args: readonly unknown[];
  /**
   * The path in the first argument. If that argument is a file descriptor, this is the path of the open file.
   */
  readonly path: string;
}

/** A failure of the call with the number `at`, counted from 0. */
export interface Fault {
  readonly at: number;
  /**
   * The kind of failure:
   *
   * - `dies`: this call and all later calls fail without any effect.
   * - `dies writing`: like `dies`, but this call first writes half of its data.
   * - `fails`: only this call fails.
   * - `fails writing`: like `fails`, but this call first writes half of its data.
   */
  readonly kind: 'dies' | 'dies writing' | 'fails' | 'fails writing';
}

export class DiskFault extends Error {
  readonly code = 'EIO';
}

const isChange = (name: string, args: readonly unknown[]): boolean =>
  name !== 'openSync' || (args[1] !== 'r' && (typeof args[1] !== 'number' || (args[1] & 3) !== 0));

/**
 * Routes every call that changes the disk to `handle`, until the returned function is called. The real call
 * happens only if `handle` calls `perform`, with the original arguments or with others.
 */
export function interceptChanges(
  handle: (call: Call, perform: (...args: readonly unknown[]) => unknown) => unknown,
): () => void {
  const originals = new Map(CHANGES.map((name) => [name, fs[name]!]));
  const paths = new Map<unknown, unknown>();
  for (const [name, original] of originals) {
    const perform = (...args: readonly unknown[]): unknown => {
      const result = original(...args);
      if (name === 'openSync') paths.set(result, args[0]);
      return result;
    };
    fs[name] = (...args) => {
      if (!isChange(name, args)) return perform(...args);
      const path = String(typeof args[0] === 'number' ? paths.get(args[0]) : args[0]);
      return handle({ name, args, path }, perform);
    };
  }
  syncBuiltinESMExports();
  return () => {
    for (const [name, original] of originals) fs[name] = original;
    syncBuiltinESMExports();
  };
}

/** Returns the first half of `bytes`, which an interrupted write leaves on the disk. */
export const halfOf = (bytes: Uint8Array): Uint8Array => bytes.subarray(0, bytes.length / 2);

/**
 * Runs `action` with the given disk failure. Returns the calls that succeeded, and the error if the action
 * threw one.
 */
export function onFaultyDisk(
  action: () => void,
  fault?: Fault,
): { readonly calls: Call[]; readonly error?: unknown } {
  const calls: Call[] = [];
  let count = 0;
  const restore = interceptChanges((call, perform) => {
    const { name, args } = call;
    const number = count++;
    const isNow = number === fault?.at;
    const isDead = fault?.kind.startsWith('dies') && number >= fault.at;
    if (isNow && fault.kind.endsWith('writing') && args[1] instanceof Uint8Array)
      perform(args[0], halfOf(args[1]));
    if (isNow || isDead) throw new DiskFault(`${name}, call ${number}`);
    const result = perform(...args);
    calls.push(call);
    return result;
  });
  try {
    action();
    return { calls };
  } catch (error) {
    return { calls, error };
  } finally {
    restore();
  }
}
