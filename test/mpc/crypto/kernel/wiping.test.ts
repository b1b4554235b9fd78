// The kernel's memory keeps nothing of a secret, whether a call returns or throws.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KEPT_BYTES } from '#src/core/webassembly/instance.js';
import { curveByName, Point } from '#src/mpc/crypto/curve/curve.js';
import { callsOf, moduleOf, type Observed, watching } from '../../../support/kernel/observed.js';
import { SECRET_USES, SECRETS } from '../../../support/kernel/secret-uses.js';

const [FIRST, SECOND] = SECRETS as readonly [Uint8Array, Uint8Array];
const FAILURE = new Error('a failure in the middle');

/** The memory as it must be between calls: the constants and tables as they are now, and otherwise zeros. */
const cleanMemoryOf = ({ memory }: Observed): Buffer => Buffer.from(memory).fill(0, KEPT_BYTES);

for (const [name, use] of Object.entries(SECRET_USES)) {
  test(`${name}: the memory is wiped after the call`, () => {
    const module = moduleOf(() => use(FIRST));
    const clean = cleanMemoryOf(module);
    let wasUsed = false;
    watching(
      () => use(SECOND),
      () => (wasUsed ||= !clean.equals(module.memory)),
    );
    assert.ok(wasUsed);
    assert.ok(clean.equals(module.memory));
  });

  test(`${name}: the memory is wiped after a throw, and the next call is right`, () => {
    const module = moduleOf(() => use(FIRST));
    const clean = cleanMemoryOf(module);
    const expected = use(FIRST);
    const { length } = callsOf(() => use(FIRST));
    for (const failing of [1, Math.ceil(length / 2), length]) {
      let count = 0;
      const failOnce = (): void => {
        count += 1;
        if (count === failing) throw FAILURE;
      };
      assert.throws(() => watching(() => use(SECOND), failOnce), FAILURE);
      assert.ok(clean.equals(module.memory), `after call ${failing} of ${length}`);
    }
    assert.equal(textOf(use(FIRST)), textOf(expected));
  });
}

/** Points keep their coordinates in private fields, which `assert.deepEqual` does not compare. */
function textOf(result: unknown): string {
  if (Array.isArray(result)) return result.map(textOf).join();
  if (result instanceof Point) return result.isIdentity ? 'identity' : `${result.toBytes()}`;
  assert.ok(result instanceof Uint8Array);
  return result.join();
}

test('the memory is wiped when the work on vectors throws', () => {
  const curve = curveByName('P-256');
  const module = moduleOf(() => curve.withVectors((v) => v.read(FIRST, 1, 32)));
  const clean = cleanMemoryOf(module);
  const work = (): never =>
    curve.withVectors((v) => {
      v.read(SECOND, 1, 32);
      assert.ok(!clean.equals(module.memory));
      throw FAILURE;
    });
  assert.throws(work, FAILURE);
  assert.ok(clean.equals(module.memory));
});
