/**
 * Decodes a WebAssembly module (WebAssembly Core Specification 2.0, §5), without any code of the generator.
 * It knows only the sections and instructions that the kernel may use, and throws for all others.
 */
import assert from 'node:assert/strict';

/** What follows the opcode. */
type Immediate = 'none' | 'index' | 'number' | 'memory' | 'byte' | 'lanes';

/** Vector instructions have the prefix 0xFD, which is the high byte here. */
const VECTOR = 0xfd;

/**
 * The allowed instructions, with the numbers of values that they take and give. Each takes the same time for
 * all operands. So there is no division, no floating point, no count of bits, and nothing that a compiler
 * would turn into a branch: no comparison, `select` or `if`.
 */
const ALLOWED = {
  loop: [0x03, 'byte', 0, 0],
  end: [0x0b, 'none', 0, 0],
  br_if: [0x0d, 'index', 1, 0],
  call: [0x10, 'index', 0, 0],
  'local.get': [0x20, 'index', 0, 1],
  'local.set': [0x21, 'index', 1, 0],
  'i32.load': [0x28, 'memory', 1, 1],
  'i64.load': [0x29, 'memory', 1, 1],
  'i64.load8_s': [0x30, 'memory', 1, 1],
  'i64.load32_s': [0x34, 'memory', 1, 1],
  'i32.store': [0x36, 'memory', 2, 0],
  'i64.store': [0x37, 'memory', 2, 0],
  'i64.store32': [0x3e, 'memory', 2, 0],
  'i32.const': [0x41, 'number', 0, 1],
  'i64.const': [0x42, 'number', 0, 1],
  'i32.add': [0x6a, 'none', 2, 1],
  'i32.sub': [0x6b, 'none', 2, 1],
  'i32.and': [0x71, 'none', 2, 1],
  'i32.xor': [0x73, 'none', 2, 1],
  'i32.shr_s': [0x75, 'none', 2, 1],
  'i64.add': [0x7c, 'none', 2, 1],
  'i64.sub': [0x7d, 'none', 2, 1],
  'i64.mul': [0x7e, 'none', 2, 1],
  'i64.and': [0x83, 'none', 2, 1],
  'i64.or': [0x84, 'none', 2, 1],
  'i64.xor': [0x85, 'none', 2, 1],
  'i64.shl': [0x86, 'none', 2, 1],
  'i64.shr_s': [0x87, 'none', 2, 1],
  'i64.shr_u': [0x88, 'none', 2, 1],
  'i64.rotl': [0x89, 'none', 2, 1],
  'i32.wrap_i64': [0xa7, 'none', 1, 1],
  'v128.load': [0xfd00, 'memory', 1, 1],
  'v128.store': [0xfd0b, 'memory', 2, 0],
  'i8x16.shuffle': [0xfd0d, 'lanes', 2, 1],
  'i32x4.splat': [0xfd11, 'none', 1, 1],
  'i64x2.splat': [0xfd12, 'none', 1, 1],
  'i64x2.extract_lane': [0xfd1d, 'byte', 1, 1],
  'i64x2.replace_lane': [0xfd1e, 'byte', 2, 1],
  'v128.and': [0xfd4e, 'none', 2, 1],
  'v128.or': [0xfd50, 'none', 2, 1],
  'v128.xor': [0xfd51, 'none', 2, 1],
  'i64x2.shl': [0xfdcb, 'none', 2, 1],
  'i64x2.shr_u': [0xfdcd, 'none', 2, 1],
} as const satisfies Record<string, readonly [opcode: number, Immediate, takes: number, gives: number]>;

export type Operation = keyof typeof ALLOWED;

const OPERATIONS = new Map<number, Operation>(
  Object.entries(ALLOWED).map(([operation, [opcode]]) => [opcode, operation as Operation]),
);

export interface Instruction {
  readonly operation: Operation;
  /** The constant, the index, or the offset of an address. */
  readonly immediate: bigint;
  /** For a call, these numbers are those of the function's type instead. */
  readonly takes: number;
  readonly gives: number;
}

export interface DecodedFunction {
  readonly name: string;
  readonly parameters: number;
  readonly results: number;
  readonly code: readonly Instruction[];
}

export interface Decoded {
  readonly functions: readonly DecodedFunction[];
  /** What the memory holds at the start, besides zeros. */
  readonly data: readonly { readonly at: number; readonly bytes: Uint8Array }[];
}

class Reader {
  #at = 0;

  constructor(private readonly source: Uint8Array) {}

  get isAtEnd(): boolean {
    return this.#at === this.source.length;
  }

  byte(): number {
    return this.bytes(1)[0]!;
  }

  bytes(length: number = this.index()): Uint8Array {
    assert.ok(this.#at + length <= this.source.length, 'the module is cut short');
    this.#at += length;
    return this.source.subarray(this.#at - length, this.#at);
  }

  index(): number {
    return Number(this.#leb128().value);
  }

  signed(): bigint {
    const { value, bits } = this.#leb128();
    return BigInt.asIntN(bits, value);
  }

  list<T>(item: () => T): T[] {
    return Array.from({ length: this.index() }, item);
  }

  #leb128(): { readonly value: bigint; readonly bits: number } {
    let value = 0n;
    for (let bits = 7; ; bits += 7) {
      const byte = this.byte();
      value |= BigInt(byte & 127) << BigInt(bits - 7);
      if (byte < 128) return { value, bits };
    }
  }
}

function immediateIn(reader: Reader, kind: Immediate): bigint {
  if (kind === 'none') return 0n;
  if (kind === 'number') return reader.signed();
  if (kind === 'byte') return BigInt(reader.byte());
  if (kind === 'lanes') return reader.bytes(16).reduce((all, lane) => (all << 8n) | BigInt(lane), 0n);
  // The offset follows the alignment.
  if (kind === 'memory') reader.index();
  return BigInt(reader.index());
}

function instructionIn(reader: Reader): Instruction {
  const first = reader.byte();
  const opcode = first === VECTOR ? 256 * VECTOR + reader.index() : first;
  const operation = OPERATIONS.get(opcode);
  if (operation === undefined) assert.fail(`the instruction 0x${opcode.toString(16)} is not allowed`);
  const [, kind, takes, gives] = ALLOWED[operation];
  return { operation, immediate: immediateIn(reader, kind), takes, gives };
}

function codeIn(reader: Reader): Instruction[] {
  // The numbers and types of the local variables
  reader.list(() => [reader.index(), reader.byte()]);
  const code: Instruction[] = [];
  while (!reader.isAtEnd) code.push(instructionIn(reader));
  return code;
}

/** A module has no imports, tables, global variables or start function. */
const SECTIONS = { types: 1, functions: 3, memory: 5, exports: 7, code: 10, data: 11 } as const;

function sectionsOf(binary: Uint8Array): Map<number, Reader> {
  const reader = new Reader(binary);
  assert.deepEqual([...reader.bytes(8)], [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0]);
  const sections = new Map<number, Reader>();
  while (!reader.isAtEnd) sections.set(reader.byte(), new Reader(reader.bytes()));
  assert.deepEqual([...sections.keys()], Object.values(SECTIONS), 'a section is not allowed');
  return sections;
}

export function decode(binary: Uint8Array): Decoded {
  const sections = sectionsOf(binary);
  function itemsOf<T>(section: keyof typeof SECTIONS, item: (reader: Reader) => T): T[] {
    const reader = sections.get(SECTIONS[section])!;
    return reader.list(() => item(reader));
  }

  const types = itemsOf('types', (reader) => {
    assert.equal(reader.byte(), 0x60);
    return { parameters: reader.bytes().length, results: reader.bytes().length };
  });
  const signatures = itemsOf('functions', (reader) => types[reader.index()]!);
  const exported = itemsOf('exports', (reader) => ({
    name: Buffer.from(reader.bytes()).toString(),
    isFunction: reader.byte() === 0,
    index: reader.index(),
  }));
  const nameOf = (k: number): string =>
    exported.find(({ isFunction, index }) => isFunction && index === k)?.name ?? `function ${k}`;
  const withCallType = (instruction: Instruction): Instruction => {
    if (instruction.operation !== 'call') return instruction;
    const { parameters, results } = signatures[Number(instruction.immediate)]!;
    return { ...instruction, takes: parameters, gives: results };
  };
  const functions = itemsOf('code', (reader) => codeIn(new Reader(reader.bytes()))).map((code, k) => ({
    name: nameOf(k),
    ...signatures[k]!,
    code: code.map(withCallType),
  }));
  const data = itemsOf('data', (reader) => {
    assert.equal(reader.byte(), 0);
    const at = Number(instructionIn(reader).immediate);
    assert.equal(instructionIn(reader).operation, 'end');
    return { at, bytes: reader.bytes() };
  });
  return { functions, data };
}
