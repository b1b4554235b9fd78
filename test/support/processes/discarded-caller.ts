/**
 * Provokes the abort that src/apps/cli/fast-calls.ts describes. It changes flags of V8, so it needs a process
 * of its own.
 */
import { setFlagsFromString } from 'node:v8';
import { compileFunction } from 'node:vm';

type Compare = (a: Uint8Array, b: Uint8Array) => boolean;

/**
 * The optimised `caller` depends on the shape of an object that is garbage. Large buffers make the next
 * collection due, and each small array that C++ moves off the heap can start it.
 */
const PROGRAM = `
  const caller = (object, bytes) => compare(bytes, bytes) && object.field;
  const [living, empty, buffers] = [{ field: 1 }, new Uint8Array(1), []];
  const arrays = Array.from({ length: 300_000 }, () => new Uint8Array(64));
  (() => {
    const dying = Object.assign(Object.create({}), { field: 2 });
    %PrepareFunctionForOptimization(caller);
    for (let turn = 0; turn < 200; turn++) caller(turn % 2 ? dying : living, empty);
    %OptimizeFunctionOnNextCall(caller);
    caller(dying, empty);
  })();
  for (let at = 0; at < arrays.length; at++) {
    if (at % 1000 === 0) buffers.push(new ArrayBuffer(200_000));
    caller(living, arrays[at]);
  }`;

export function discardCallerOf(compare: Compare): void {
  for (const flag of ['--allow-natives-syntax', '--gc-global', '--retain-maps-for-n-gc=0'])
    setFlagsFromString(flag);
  for (let round = 0; round < 5; round++) compileFunction(`// ${round}${PROGRAM}`, ['compare'])(compare);
  console.log('survived');
}
