/** Decides whether this thread computes in WebAssembly. */
import { arithmeticName, chosenArithmetic } from '../arithmetic-choice.js';
import { MpcError } from '../errors.js';
import { once } from '../memoized.js';
import { Assembler } from './assembler.js';
import { i32, v128 } from './instructions.js';

/** SHAKE256, AES, the points of three curves, and the vectors of two. Each module has a memory of its own. */
const MODULES = 7;
/** Older versions of Chromium refuse to compile a longer module in a page's main thread. */
const SHORT_MODULE_BYTES = 4096;

/**
 * Whether the generated modules can run here. A page's Content-Security-Policy can forbid them, and so does
 * `--jitless`. Old browsers lack the vectors. And V8 surrounds each memory with gigabytes of unused
 * addresses, for which a limit on virtual memory can leave no room.
 */
const hasWebAssembly = once((): boolean => {
  const assembler = new Assembler();
  assembler.constant(new Uint8Array(SHORT_MODULE_BYTES));
  assembler.define('probe', (body) => body.let(v128, v128.repeated(i32.constant(0))));
  try {
    Array.from({ length: MODULES }, () => assembler.instantiate());
    return true;
  } catch {
    return false;
  }
});

export const usesKernel = (): boolean => arithmeticName() === 'openssl' && hasWebAssembly();

/**
 * Throws `USAGE` if the chosen arithmetic cannot run in this thread. BigInt is not constant-time, so only the
 * library turns to it by itself.
 */
export function checkArithmetic(): void {
  if (chosenArithmetic() === 'openssl' && !hasWebAssembly())
    throw new MpcError('USAGE', 'the arithmetic openssl needs WebAssembly, which this process cannot run', {
      hint: 'start Node.js without --jitless and without a limit on virtual memory (ulimit -v, LimitAS); or accept slower arithmetic that is not constant-time, with --arithmetic typescript',
    });
}
