/**
 * A generated module that runs, with its memory. The first {@link KEPT_BYTES} hold constants and tables of
 * public points. All other memory is zero between two uses.
 */
import { invariant } from '../errors.js';

const PAGE_BYTES = 65_536;
export const KEPT_BYTES = 2 * PAGE_BYTES;
/** The system provides only the pages that are touched. */
export const MEMORY_PAGES = 32;

/** The types of Node.js lack this global. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (
    module: object,
  ) => { readonly exports: { readonly memory: { readonly buffer: ArrayBuffer } } };
};

export class Instance<Functions> {
  readonly functions: Functions;
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly #reservedEnd: number;
  /** The end of the memory that the present use has. `undefined` between two uses. */
  #end: number | undefined;

  constructor(binary: Uint8Array, reservedEnd: number) {
    const { exports } = new WebAssembly.Instance(new WebAssembly.Module(binary));
    this.functions = exports as Functions;
    this.bytes = new Uint8Array(exports.memory.buffer);
    this.view = new DataView(exports.memory.buffer);
    this.#reservedEnd = reservedEnd;
  }

  /** Runs `work`, which has the memory to itself, and wipes the memory afterwards, also after an error. */
  use<T>(work: () => T): T {
    invariant(this.#end === undefined, 'the kernel is in use');
    this.#end = this.#reservedEnd;
    try {
      return work();
    } finally {
      this.bytes.fill(0, KEPT_BYTES, this.#end);
      this.#end = undefined;
    }
  }

  /** Returns the address of `length` zero bytes, which last until the present use ends. */
  allocate(length: number): number {
    const at = this.#end;
    invariant(at !== undefined && at + length <= this.bytes.length, 'the kernel has no memory to give');
    this.#end = at + length;
    return at;
  }
}
