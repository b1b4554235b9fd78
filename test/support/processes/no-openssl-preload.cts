/**
 * Makes OpenSSL's functions for curves, Diffie–Hellman, primes and raw RSA throw, in every process and thread
 * that loads this file with `--require`. Only the RSA recovery key may use them. The program might catch such
 * an error, so each refused call is also written to a file, as is each thread that starts.
 *
 * For all code but that of Node.js itself, WebAssembly does not exist, and looking for it counts as a
 * refusal.
 */
import crypto = require('node:crypto');
import fs = require('node:fs');
import modules = require('node:module');
import threads = require('node:worker_threads');

const note = (line: string): void => fs.appendFileSync(process.env.NO_OPENSSL_LOG!, `${line}\n`);

const RSA = ['publicEncrypt', 'publicDecrypt', 'privateEncrypt', 'privateDecrypt'];
const OTHERS = [
  ...['createECDH', 'diffieHellman', 'createDiffieHellman', 'createDiffieHellmanGroup', 'getDiffieHellman'],
  ...['checkPrime', 'checkPrimeSync', 'generatePrime', 'generatePrimeSync'],
];

function stackOfCall(): string {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = 20;
  const { stack = '' } = new Error('a call');
  Error.stackTraceLimit = limit;
  return stack;
}

function forbid(owner: object, name: string, exception?: RegExp): void {
  const original = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
  Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
    if (exception?.test(stackOfCall())) return original.apply(this, args);
    note(`refused ${name}`);
    throw new Error(`${name} is forbidden in this test`);
  });
}

for (const name of RSA) forbid(crypto, name, /\/mpc\/backup\/recipient\.js/);
for (const name of OTHERS) forbid(crypto, name, /\/crypto\/math\/rsa-key\.js/);
// These catch objects that are made with `new`, too.
forbid(crypto.ECDH, 'convertKey');
forbid(crypto.ECDH.prototype, 'setPrivateKey');
forbid(crypto.DiffieHellman.prototype, 'setPrivateKey', /\/crypto\/math\/rsa-key\.js/);
modules.syncBuiltinESMExports();

if (process.env.ALLOW_WEBASSEMBLY === undefined) {
  const original: unknown = Reflect.get(globalThis, 'WebAssembly');
  Object.defineProperty(globalThis, 'WebAssembly', {
    get(): unknown {
      // The first lines are the message, `stackOfCall` and this getter.
      if (stackOfCall().split('\n')[3]?.includes('node:')) return original;
      note('refused WebAssembly');
      return undefined;
    },
  });
}

note(threads.isMainThread ? 'process' : 'worker');
