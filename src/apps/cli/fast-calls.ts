import { setFlagsFromString } from 'node:v8';

/**
 * Makes optimised code call Node's C++ functions in the ordinary way. If a garbage collection during a *fast
 * call* discards the calling code, the V8 of Node.js 26 aborts the process: "Lazy deopt after a fast API call
 * with return value is unsupported". Only daemons call this: a changed flag makes V8 reject its cached code,
 * which would slow down the start of every command.
 */
export const avoidFastCalls = (): void => setFlagsFromString('--no-turbo-fast-api-calls');
