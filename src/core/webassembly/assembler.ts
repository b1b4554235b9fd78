/**
 * Writes a WebAssembly module in the binary format (WebAssembly Core Specification 2.0, §5). Its functions
 * take 32-bit values, mostly addresses. Their only branch is the end of a counted loop.
 *
 * This folder generates and runs the code for which JavaScript is too slow, because it has no integers of 64
 * bits: SHAKE256 (core/shake.ts), AES (core/aes.ts), and the arithmetic of the curves (mpc/crypto/kernel).
 */
import { concatBytes } from '../bytes.js';
import { invariant } from '../errors.js';
import { Instance, KEPT_BYTES, MEMORY_PAGES } from './instance.js';
import { type Code, i32, unsigned } from './instructions.js';

const LOOP = [0x03, 0x40];
const END = 0x0b;
const REPEAT_UNLESS_ZERO = [0x0d, 0];
const CALL = 0x10;
const GET = 0x20;
const SET = 0x21;
const FUNCTION = 0x00;
const MEMORY = 0x02;

/** The code that reads a parameter or a local variable. */
export type Variable = readonly [typeof GET, index: Code];

interface Type {
  readonly type: number;
}

/** A function that is being written. */
export class Body {
  readonly parameters: readonly Variable[];
  readonly bytes: number[] = [];
  readonly localTypes: number[] = [];
  readonly resultTypes: number[] = [];

  constructor(parameterCount: number) {
    this.parameters = Array.from({ length: parameterCount }, (_, index) => [GET, index]);
  }

  emit(code: Code): void {
    bytesOf(code, this.bytes);
  }

  /** Computes `value` here, once, into a new variable. */
  let({ type }: Type, value: Code): Variable {
    const variable: Variable = [GET, unsigned(this.parameters.length + this.localTypes.length)];
    this.localTypes.push(type);
    this.#set(variable, value);
    return variable;
  }

  advance(variable: Variable, step: Code): void {
    this.#set(variable, i32.add(variable, step));
  }

  /** Runs what `write` emits `count` times, which must be at least 1. */
  repeat(count: Code, write: () => void): void {
    const left = this.let(i32, count);
    this.emit(LOOP);
    write();
    this.advance(left, i32.constant(-1));
    this.emit([left, REPEAT_UNLESS_ZERO, END]);
  }

  /** Ends the function with a 32-bit result. */
  return(value: Code): void {
    this.resultTypes.push(i32.type);
    this.emit(value);
  }

  #set([, index]: Variable, value: Code): void {
    this.emit([value, SET, index]);
  }
}

/** Gives the code that calls a function. */
export type Call = (...values: readonly Code[]) => Code;

/** A vector has 16 bytes. */
export const aligned = (bytes: number): number => 16 * Math.ceil(bytes / 16);

export class Assembler {
  readonly #functions: { readonly name: string; readonly body: Body }[] = [];
  readonly #constants: { readonly at: number; readonly bytes: Uint8Array }[] = [];
  #keptEnd = 0;
  #reservedEnd = KEPT_BYTES;

  /** Returns the address of memory that is never wiped, and is therefore only for public values. */
  keep(length: number): number {
    const at = this.#keptEnd;
    this.#keptEnd += aligned(length);
    invariant(this.#keptEnd <= KEPT_BYTES, 'the kernel has no room for its constants');
    return at;
  }

  /** Returns the address of a copy of `bytes`. */
  constant(bytes: Uint8Array): number {
    const at = this.keep(bytes.length);
    this.#constants.push({ at, bytes });
    return at;
  }

  /** Returns the address of memory that is wiped after each use of the instance. */
  reserve(length: number): number {
    const at = this.#reservedEnd;
    this.#reservedEnd += aligned(length);
    return at;
  }

  /** Adds and exports a function. By default it has the parameters that `write` names after the body. */
  define(
    name: string,
    write: (body: Body, ...parameters: Variable[]) => void,
    count = write.length - 1,
  ): Call {
    const body = new Body(count);
    write(body, ...body.parameters);
    const index = this.#functions.push({ name, body }) - 1;
    return (...values) => [values, CALL, unsigned(index)];
  }

  /** `Functions` has the names and types of the functions that the caller uses. */
  instantiate<Functions>(): Instance<Functions> {
    return new Instance(this.#module(), this.#reservedEnd);
  }

  /** §5.5. Each function has a type of its own. */
  #module(): Uint8Array {
    const bodies = this.#functions.map(({ body }) => body);
    const indexes = bodies.map((_, index) => unsigned(index));
    const exported = this.#functions.map(({ name }, index) => [text(name), FUNCTION, unsigned(index)]);
    const data = this.#constants.map(({ at, bytes }) => [0x00, i32.constant(at), END, list([...bytes])]);
    return concatBytes(
      Uint8Array.of(0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0),
      section(1, bodies.map(typeOf).map(encoded)),
      section(3, indexes.map(encoded)),
      section(5, [encoded([0x01, MEMORY_PAGES, MEMORY_PAGES])]),
      section(7, [...exported, [text('memory'), MEMORY, 0]].map(encoded)),
      section(10, bodies.map(codeOf)),
      section(11, data.map(encoded)),
    );
  }
}

function bytesOf(code: Code, bytes: number[] = []): number[] {
  if (typeof code === 'number') bytes.push(code);
  else for (let k = 0; k < code.length; k += 1) bytesOf(code[k]!, bytes);
  return bytes;
}

const encoded = (code: Code): Uint8Array => Uint8Array.from(bytesOf(code));
const list = (items: readonly Code[]): Code => [unsigned(items.length), items];
const text = (ascii: string): Code => list(Array.from(ascii, (letter) => letter.charCodeAt(0)));

function withLength(...parts: readonly Uint8Array[]): Uint8Array {
  const bytes = concatBytes(...parts);
  return concatBytes(encoded(unsigned(bytes.length)), bytes);
}

const section = (id: number, items: readonly Uint8Array[]): Uint8Array =>
  concatBytes(encoded(id), withLength(encoded(unsigned(items.length)), ...items));

const typeOf = ({ parameters, resultTypes }: Body): Code => [
  0x60,
  list(parameters.map(() => i32.type)),
  list(resultTypes),
];

const codeOf = ({ localTypes, bytes }: Body): Uint8Array =>
  withLength(encoded(list(localTypes.map((type) => [1, type]))), new Uint8Array(bytes), encoded(END));
