/**
 * Watches the WebAssembly modules that the product builds: their bytes, their memory and the calls into them.
 * A test file imports this file before it computes anything, because each module is built only once.
 */
import assert from 'node:assert/strict';

type Exported = (...values: number[]) => number | undefined;

export interface Observed {
  readonly binary: Uint8Array;
  readonly memory: Uint8Array;
  /** The exported functions. Calls through this field are not watched. */
  readonly functions: Readonly<Record<string, Exported>>;
}

export interface Call {
  readonly module: Observed;
  readonly name: string;
  readonly values: readonly number[];
}

interface Instance {
  readonly exports: { readonly memory: { readonly buffer: ArrayBuffer } };
}

/** The types of Node.js lack this global. */
declare const WebAssembly: {
  Module: new (binary: Uint8Array) => object;
  Instance: new (module: object) => Instance;
};

const binaries = new WeakMap<object, Uint8Array>();
let watcher: ((call: Call) => void) | undefined;

function watched({ exports }: Instance, binary: Uint8Array): Instance {
  const { memory, ...others } = exports;
  const functions: Observed['functions'] = others;
  const module: Observed = { binary, memory: new Uint8Array(memory.buffer), functions };
  const wrappers = Object.entries(functions).map(([name, run]): [string, Exported] => [
    name,
    (...values) => {
      const result = run(...values);
      watcher?.({ module, name, values });
      return result;
    },
  ]);
  return { exports: { ...Object.fromEntries(wrappers), memory } };
}

WebAssembly.Module = new Proxy(WebAssembly.Module, {
  construct(Module, [binary]: [Uint8Array]) {
    const module = new Module(binary);
    binaries.set(module, binary.slice());
    return module;
  },
});

WebAssembly.Instance = new Proxy(WebAssembly.Instance, {
  construct: (Instance, [module]: [object]) => watched(new Instance(module), binaries.get(module)!),
});

/** Runs `work`, and tells `afterCall` of each call into a module. What that throws, the call throws. */
export function watching(work: () => unknown, afterCall: (call: Call) => void): void {
  watcher = afterCall;
  try {
    work();
  } finally {
    watcher = undefined;
  }
}

export function callsOf(work: () => unknown): Call[] {
  const calls: Call[] = [];
  watching(work, (call) => calls.push(call));
  return calls;
}

/** The one module in which `work` computes. */
export function moduleOf(work: () => unknown): Observed {
  const modules = new Set(callsOf(work).map(({ module }) => module));
  assert.equal(modules.size, 1, 'the number of modules that were called');
  return [...modules][0]!;
}
