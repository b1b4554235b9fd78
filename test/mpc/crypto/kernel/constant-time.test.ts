// Secrets steer nothing in the kernel: neither in the generated code, nor in the calls into it. This says
// nothing about the machine code that V8 makes of it, which `make timing` measures.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Assembler, type Body, type Call, type Variable } from '#src/core/webassembly/assembler.js';
import { addressIn, type Code, i32, i64 } from '#src/core/webassembly/instructions.js';
import { decode } from '../../../support/kernel/decoder.js';
import { AES_MODULE, FIELD_MODULES, SHAKE_MODULE } from '../../../support/kernel/modules.js';
import { callsOf, moduleOf } from '../../../support/kernel/observed.js';
import { SECRET_USES, SECRETS } from '../../../support/kernel/secret-uses.js';
import { leaksIn } from '../../../support/kernel/taint.js';

for (const { name, observe } of [...FIELD_MODULES, SHAKE_MODULE, AES_MODULE])
  test(`${name}: all instructions are allowed, and no branch or address depends on the memory`, () => {
    const decoded = decode(observe().binary);
    assert.ok(decoded.functions.some(({ code }) => code.some(({ operation }) => operation === 'br_if')));
    assert.deepEqual(leaksIn(decoded), []);
  });

for (const [name, use] of Object.entries(SECRET_USES))
  test(`${name}: the calls into the kernel are the same for all secrets`, () => {
    // The first use builds the module and its tables.
    use(SECRETS[0]!);
    const [first, ...others] = SECRETS.map((secret) =>
      callsOf(() => use(secret))
        .map((call) => `${call.name}(${call.values})`)
        .join('\n'),
    );
    assert.ok(first);
    for (const other of others) assert.ok(other === first);
  });

/** The binary of a module whose function `f` has this code. It may call a function that does nothing. */
function binaryOf(write: (body: Body, at: Variable, other: Call) => void): Uint8Array {
  const assembler = new Assembler();
  const other = assembler.define('other', () => {}, 1);
  assembler.define('f', (body, at) => write(body, at, other));
  const { functions } = assembler.instantiate<Record<'other', (value: number) => void>>();
  return moduleOf(() => functions.other(0)).binary;
}

test('the list of instructions refuses a division, a comparison, a choice and floating point', () => {
  const one = i64.constant(1);
  const forbidden: Readonly<Record<string, Code>> = {
    '0x7f': [one, one, 0x7f],
    '0x51': [one, one, 0x51, 0xac],
    '0x1b': [one, one, i32.constant(1), 0x1b],
    '0x4': [i32.constant(1), 0x04, i64.type, one, 0x05, one, 0x0b],
    '0xb9': [one, 0xb9, 0xbd],
  };
  for (const [opcode, code] of Object.entries(forbidden))
    assert.throws(() => decode(binaryOf((body) => body.let(i64, code))), {
      message: `the instruction ${opcode} is not allowed`,
    });
});

test('the analysis finds a count, an address or an argument that comes from the memory', () => {
  const leaksOf = (write: Parameters<typeof binaryOf>[0]): string[] => leaksIn(decode(binaryOf(write)));
  const secretAt = (at: Code): Code => i32.and(i32.load(addressIn(at)), i32.constant(15));
  assert.deepEqual(
    leaksOf((body, at) => body.repeat(secretAt(at), () => {})),
    ['f: a branch'],
  );
  assert.deepEqual(
    leaksOf((body, at) => body.let(i32, secretAt(secretAt(at)))),
    ['f: an address'],
  );
  assert.deepEqual(
    leaksOf((body, at) => body.emit(i32.store(addressIn(body.let(i32, secretAt(at))), at))),
    ['f: an address'],
  );
  assert.deepEqual(
    leaksOf((body, at, other) => body.emit(other(secretAt(at)))),
    ['f: an argument'],
  );
  assert.deepEqual(
    leaksOf((body, at) => body.let(i32, i32.shiftRight(at, secretAt(at)))),
    ['f: the length of a shift'],
  );
  // Only the second round of this loop reads from a secret address.
  assert.deepEqual(
    leaksOf((body, at) => body.repeat(i32.constant(2), () => body.advance(at, secretAt(at)))),
    ['f: an address'],
  );
});
