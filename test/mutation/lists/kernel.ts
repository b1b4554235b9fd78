/** The kernel in WebAssembly: its carries, masks and signs, its wiping and guards, and when it is used. */
import type { Mutant } from '../mutant.js';

type Killer = Pick<Mutant, 'test' | 'named'>;

const killer = (file: string, named: string): Killer => ({ test: `mpc/crypto/kernel/${file}`, named });

const products = killer('field', 'products of extreme words');
const bounds = killer('bounds', 'no function overflows');
const edges = killer('points', 'multiples by scalars at the edges');
const exceptions = killer('points', 'are no exceptions');
const batches = killer('points', 'a batch may have any length');
const decoding = killer('points', 'the same encodings decode as in noble');
const cosets = killer('points', 'of the eight cosets');
const hashing = killer('points', 'a batch of hashes');
const afterCall = killer('wiping', 'wiped after the call');
const longLived = killer('choice', 'a long-lived secret goes to OpenSSL');

const WORDS = 'mpc/crypto/kernel/words';
const FIELD = 'mpc/crypto/kernel/field';
const FORMULA = 'mpc/crypto/kernel/formula';
const FUNCTIONS = 'mpc/crypto/kernel/point-functions';
const SUBGROUP = 'mpc/crypto/kernel/edwards-subgroup';
const POINTS = 'mpc/crypto/kernel/points';
const VECTORS = 'mpc/crypto/kernel/vectors';
const GROUPS = 'mpc/crypto/curve/kernel-groups';
const INSTANCE = 'core/webassembly/instance';

/** What is wrong, the file, the text to replace, its replacement, and the test that must fail. */
type Row = readonly [name: string, file: string, from: string, to: string, killer: Killer];

const CARRIES: readonly Row[] = [
  [
    'a carry loses its sign',
    WORDS,
    'i64.shiftRight(a.code, bits)',
    'i64.shiftRightUnsigned(a.code, bits)',
    products,
  ],
  [
    'a chain of carries is cut',
    FIELD,
    'splitBalanced(body, column, carry, WORD_BITS)',
    'splitBalanced(body, column, constant(0n), WORD_BITS)',
    products,
  ],
  ['a high column passes no carry on', FIELD, 'sum([low, high[j - 1].carry])', 'low', products],
  ['a folded column passes no carry on', FIELD, 'sum([columns[LAST], carry])', 'columns[LAST]', products],
  [
    'a step of Montgomery passes no carry on',
    FIELD,
    ', words.shifted(columns[k], WORD_BITS)]',
    ']',
    products,
  ],
  [
    'the words of a product are twice as large as the generator thinks',
    WORDS,
    'const half = constant(1n << BigInt(bits - 1));',
    'const half = word(i64.constant(0), 1n << BigInt(bits - 1));',
    bounds,
  ],
  [
    'a sum of vectors is not reduced',
    VECTORS,
    'f.reduced([a, b], to)',
    'f.masked(i64.constant(-1), { ...f.sum(a, b), size: 1 }, to)',
    bounds,
  ],
];

const MASKS_AND_SIGNS: readonly Row[] = [
  [
    'the mask of the low bits lacks one',
    WORDS,
    'i64.and(value, i64.constant(mask))',
    'i64.and(value, i64.constant(mask - 1n))',
    products,
  ],
  [
    'a negative residue stays negative',
    FIELD,
    'words.masked(isNegative, constant(p_k))',
    'constant(0n)',
    killer('vectors', 'numbers of both widths'),
  ],
  [
    'an element without a negative word counts as 0',
    FORMULA,
    'i64.or(any, i64.subtract(i64.constant(0), any))',
    'any',
    decoding,
  ],
  ['a choice keeps both elements', FORMULA, 'this.masked(not(mask), b)', 'b', hashing],
  ['a negative digit counts as positive', FUNCTIONS, 'withSign(i32.load(word))', 'i32.load(word)', edges],
  ['the last entry of a table is not read', FUNCTIONS, 'range(MAX_DIGIT + 1)', 'range(MAX_DIGIT)', edges],
  [
    'the opposite of an Edwards point keeps its T',
    'mpc/crypto/kernel/edwards',
    "negated: ['X', 'T']",
    "negated: ['X']",
    edges,
  ],
  [
    'the map ignores the sign of its input',
    'mpc/crypto/kernel/map-to-curve',
    'i64.xor(f.isOdd(u), f.isOdd(y))',
    'f.isOdd(y)',
    hashing,
  ],
  ['the identity spoils its batch', FUNCTIONS, 'f.sum(Z, f.masked(f.isZero(Z), one))', 'Z', batches],
  [
    'the identity gets coordinates',
    FUNCTIONS,
    'f.masked(not(f.isZero(Z)),',
    'f.masked(not(f.isZero(one)),',
    exceptions,
  ],
  [
    'a scalar has too few windows for its offset',
    POINTS,
    '(bits + 2) / WINDOW_BITS',
    '(bits - 1) / WINDOW_BITS',
    edges,
  ],
  [
    'a set bit keeps only the lowest bit of each word',
    VECTORS,
    '= -((bits[j >> 3]',
    '= ((bits[j >> 3]',
    killer('vectors', 'a mask keeps the scalars'),
  ],
  [
    'the padding of a hash keeps bytes of the piece before',
    'core/shake',
    'bytes.fill(0, piece + rest.length, piece + blocks * RATE);',
    '',
    { test: 'core/shake', named: 'inputs of every length' },
  ],
];

const SECRETS: readonly Row[] = [
  ['the memory is not wiped', INSTANCE, 'this.bytes.fill(0, KEPT_BYTES, this.#end);', '', afterCall],
  [
    'allocated memory is not wiped',
    INSTANCE,
    'KEPT_BYTES, this.#end)',
    'KEPT_BYTES, this.#reservedEnd)',
    afterCall,
  ],
  [
    'the memory is not wiped after a throw',
    INSTANCE,
    'return work(); } finally { this.bytes.fill(0, KEPT_BYTES, this.#end);',
    'const result = work(); this.bytes.fill(0, KEPT_BYTES, this.#end); return result; } finally {',
    killer('wiping', 'wiped after a throw'),
  ],
  [
    'scalars lie in memory that is never wiped',
    POINTS,
    'scalars: assembler.reserve(',
    'scalars: assembler.keep(',
    afterCall,
  ],
  [
    'the input of a hash is not wiped',
    'core/transcript',
    'inputs.fill(0);',
    '',
    { test: 'core/transcript', named: 'the input of a hash is wiped' },
  ],
  [
    'a table is read at an address that depends on the digit',
    FUNCTIONS,
    'after(addressIn(table),',
    'after(addressIn(i32.add(table, i32.xor(magnitude, magnitude))),',
    killer('constant-time', 'no branch or address depends'),
  ],
  [
    'a scalar of 0 is skipped',
    POINTS,
    'if (ofBase !== undefined)',
    'if (ofBase)',
    killer('constant-time', 'the same for all secrets'),
  ],
  [
    'long-lived secrets do not go to OpenSSL',
    'mpc/crypto/curve/curve',
    "arithmeticName() !== 'openssl'",
    'true',
    longLived,
  ],
  [
    'the arithmetic typescript uses OpenSSL',
    'mpc/crypto/curve/curve',
    "arithmeticName() !== 'openssl'",
    'false',
    longLived,
  ],
  [
    'the arithmetic typescript uses the kernel',
    'core/webassembly/availability',
    "arithmeticName() === 'openssl' &&",
    '',
    killer('choice', 'never calls the kernel'),
  ],
  [
    'a daemon goes on without WebAssembly by itself',
    'apps/cli/party-arithmetic',
    'checkArithmetic();',
    '',
    { test: 'apps/cli/webassembly', named: 'a daemon refuses to start' },
  ],
  [
    'a command multiplies by a secret without WebAssembly',
    'mpc/crypto/curve/curve',
    "if (secrecy === 'secret') checkArithmetic();",
    '',
    { test: 'apps/cli/webassembly', named: 'multiplies by no secret' },
  ],
  [
    'a scalar in bytes loses its carries',
    'mpc/crypto/kernel/points',
    'carry = sum >>> 8;',
    '',
    killer('points', 'multiples by scalars at the edges'),
  ],
  [
    'the library hides that it has no WebAssembly',
    'mpc/library/protocol',
    'usesKernel() ?',
    'true ?',
    { test: 'apps/cli/webassembly', named: 'says that it uses TypeScript' },
  ],
];

/** The check of y < p has no mutant: no y below 19 is that of a point of Ed25519's group. */
const DECODERS: readonly Row[] = [
  ['a compressed point may have any prefix', GROUPS, '(bytes[0] !== 2 && bytes[0] !== 3) ||', '', decoding],
  ['an x may be p or more', GROUPS, '|| x >= p', '', decoding],
  ['a root has either sign', GROUPS, '(root & 1n) === parity ?', 'true ?', decoding],
  [
    'a y without a point is lifted',
    'mpc/crypto/kernel/edwards',
    'i64.and(exists,',
    'i64.and(i64.constant(-1),',
    decoding,
  ],
  ['a point without a half may decode', SUBGROUP, 'i64.and(hasHalf,', 'i64.and(i64.constant(-1),', cosets],
  ['every point with a half decodes', SUBGROUP, 'f.isZero(pairing, minus(one))', 'hasHalf', cosets],
  [
    'a point with a part of order 2 decodes',
    SUBGROUP,
    '(f.field.p - 1n) / 4n',
    '(f.field.p - 1n) / 2n',
    cosets,
  ],
];

const guard = (named: string): Killer => killer('guards', named);

const GUARDS: readonly Row[] = [
  ['a word may overflow', WORDS, 'bound < OVERFLOW', 'true', guard('could reach 2^63')],
  ['a stored word may be cut', FIELD, 'bound < 1n << 31n', 'true', guard('more than 32 bits')],
  ['factors may have any size', FORMULA, 'size <= MAX_PRODUCT', 'true', guard('factors are too large')],
  ['a reduced sum may have any size', FORMULA, 'result.size === 1', 'true', guard('more than size 1')],
  [
    'a product may have any size',
    FIELD,
    'number).size === 1',
    'number).size > 0',
    guard('refuses a modulus'),
  ],
  ['an element of any size is encoded', FIELD, 'a.size === 1', 'true', guard('refuses to encode')],
  [
    'constants may lie anywhere',
    'core/webassembly/assembler',
    'this.#keptEnd <= KEPT_BYTES',
    'true',
    guard('constants cannot reach'),
  ],
  ['two uses may share the memory', INSTANCE, 'this.#end === undefined', 'true', guard('a use within a use')],
  [
    'memory is given beyond its end',
    INSTANCE,
    '&& at + length <= this.bytes.length',
    '',
    guard('gives no memory'),
  ],
  [
    'vectors may have different lengths',
    VECTORS,
    'length === 1 || length === longest',
    'true',
    killer('vectors', 'vectors of different lengths'),
  ],
  [
    'a table may end within a row',
    VECTORS,
    'Number.isInteger(length) &&',
    '',
    killer('vectors', 'a table that is empty, cut'),
  ],
  [
    'a vector may be empty, though its loop runs at least once',
    VECTORS,
    '&& length > 0',
    '',
    killer('vectors', 'a table that is empty, cut'),
  ],
  [
    'the items of hashEach may have different lengths',
    'core/transcript',
    'item.length === strings.at(-1).length',
    'true',
    { test: 'core/transcript', named: 'refuses items of different lengths' },
  ],
];

export const mutants: readonly Mutant[] = [
  ...CARRIES,
  ...MASKS_AND_SIGNS,
  ...SECRETS,
  ...DECODERS,
  ...GUARDS,
].map(([name, file, from, to, { test, named }]) => ({ name, file, edits: [[from, to]], test, named }));
