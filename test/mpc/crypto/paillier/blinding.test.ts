// Tests that a private key never computes the remainder of a peer's number by a secret modulus. The length of
// such a remainder shows in the time, and tells the peer on which side of the modulus its number is. The
// tests run a copy of the compiled arithmetic that reports the result of every operator.
import assert from 'node:assert/strict';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { type AnyNode, parse } from 'acorn';
import { randomBytes } from '#src/core/bytes.js';
import type * as Arithmetic from '#src/mpc/crypto/math/arithmetic.js';
import type * as ModPow from '#src/mpc/crypto/math/modpow.js';
import { mod } from '#src/mpc/crypto/math/modular.js';
import { sampleBits } from '#src/mpc/crypto/math/sample.js';
import { sampleUnit } from '#src/mpc/crypto/math/units.js';
import { encrypt } from '#src/mpc/crypto/paillier/cipher.js';
import type * as Keys from '#src/mpc/crypto/paillier/keys.js';
import { assertBothGive } from '../../../support/protocol/arithmetics.js';
import { prover } from '../../../support/protocol/proofs.js';

/** Wraps each binary operation of a module in a call of `globalThis.observe`. */
function observed(source: string): string {
  const insertions: (readonly [at: number, text: string])[] = [];
  function visit(value: unknown): void {
    if (typeof value !== 'object' || value === null) return;
    const node = value as AnyNode;
    if (node.type === 'BinaryExpression') insertions.push([node.start, ' observe('], [node.end, ')']);
    Object.values(node).forEach(visit);
  }
  visit(parse(source, { ecmaVersion: 'latest', sourceType: 'module' }));
  insertions.sort(([a], [b]) => b - a);
  return insertions.reduce((text, [at, added]) => text.slice(0, at) + added + text.slice(at), source);
}

const DIST = fileURLToPath(new URL('../../../..', import.meta.url));
const copy = mkdtempSync(join(tmpdir(), 'blinding-'));
after(() => rmSync(copy, { recursive: true }));
writeFileSync(join(copy, 'package.json'), '{ "type": "module" }');
symlinkSync(join(DIST, 'core'), join(copy, 'core'));
for (const folder of ['mpc/crypto/math', 'mpc/crypto/paillier']) {
  mkdirSync(join(copy, folder), { recursive: true });
  for (const name of readdirSync(join(DIST, folder))) {
    const [from, to] = [join(DIST, folder, name), join(copy, folder, name)];
    // The products in floating point have no BigInt, and would be slow under observation.
    if (name.endsWith('.js') && name !== 'montgomery.js')
      writeFileSync(to, observed(readFileSync(from, 'utf8')));
    else symlinkSync(from, to);
  }
}

/** The remainders that have not been computed yet. */
let unseen = new Set<unknown>();
Object.assign(globalThis, {
  observe(value: unknown): unknown {
    unseen.delete(value);
    return value;
  },
});

const load = (path: string) => import(pathToFileURL(join(copy, 'mpc/crypto', path)).href);
const { PrivateKey }: typeof Keys = await load('paillier/keys.js');
const { arithmetic }: typeof Arithmetic = await load('math/arithmetic.js');
const { Engine }: typeof ModPow = await load('math/modpow.js');

const { publicKey } = prover;
const { N, NN, p1, p2 } = prover.key;
const key = PrivateKey.fromPrimes(p1, p2);
const SECRET_MODULI = [p1, p2].flatMap((p) => [p, p - 1n, p * p, p * (p - 1n)]);

/** Whether `act` computes the remainder of one of `numbers` by a secret modulus. */
function reduces(numbers: readonly bigint[], act: () => unknown): boolean {
  const remainders = numbers.flatMap((x) => SECRET_MODULI.map((m) => mod(x, m)).filter((rest) => rest !== x));
  unseen = new Set(remainders);
  const { size } = unseen;
  act();
  return unseen.size < size;
}

/** Asserts that `act` gives `result` in both arithmetics, and reduces neither that nor one of `inputs`. */
function assertBlinded(inputs: readonly bigint[], result: bigint, act: () => bigint): void {
  assertBothGive(false, () => reduces([...inputs, result], () => assert.equal(act(), result)));
}

const long = sampleBits(2600, randomBytes);
const EXPONENTS = [1n, 2n, long, -long];

test('the observer notices a power that is not blinded', () => {
  const base = sampleUnit(N, randomBytes);
  assertBothGive(true, () => reduces([base], () => arithmetic().power(base, 1n, p1)));
});

test('a power modulo N reduces no base, exponent or result by a secret modulus', () => {
  const base = sampleUnit(N, randomBytes);
  for (const e of EXPONENTS)
    assertBlinded([base, publicKey.pow(base, -1n), long, -long], publicKey.pow(base, e), () =>
      key.pow(base, e),
    );
});

test('a power modulo N² reduces no base, exponent or result by a secret modulus', () => {
  const base = sampleUnit(NN, randomBytes);
  for (const e of EXPONENTS)
    assertBlinded([base, long, -long], publicKey.powSquare(base, e), () => key.powSquare(base, e));
});

test('a power of a fixed base reduces no exponent or result by a secret modulus', () => {
  const { t } = prover.pedersen;
  for (const e of [long, -long]) assertBlinded([e], publicKey.pow(t, e), () => key.powersOf(t)(e));
});

test('an N-th power and a decryption reduce no input or result by a secret modulus', () => {
  const [x, rho] = [sampleBits(2040, randomBytes), sampleUnit(N, randomBytes)];
  const c = encrypt(publicKey, x, rho);
  assertBlinded([rho], publicKey.nthPower(rho), () => key.nthPower(rho));
  assertBlinded([c], x, () => key.plaintext(c));
});

test('a power stays blinded where OpenSSL is missing', () => {
  const engine = new Engine(() => assert.fail('not supported'));
  const base = sampleUnit(N, randomBytes);
  assert.equal(
    reduces([base, base ** 3n], () => engine.blindedPower(base, 3n, p1)),
    false,
  );
});
