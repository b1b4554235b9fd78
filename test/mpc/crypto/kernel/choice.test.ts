// Which code gets which secret. V8 promises no constant time, so OpenSSL multiplies by long-lived secrets.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { platform } from '#platform';
import { bytesToBigint } from '#src/core/bytes.js';
import { Curve, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { CURVE_NAMES } from '#src/mpc/crypto/curve/names.js';
import { arithmetic } from '#src/mpc/library/protocol.js';
import { readShare } from '#src/mpc/library/share.js';
import { callsOf } from '../../../support/kernel/observed.js';
import { SECRET_USES, SECRETS } from '../../../support/kernel/secret-uses.js';
import { inBothArithmetics } from '../../../support/protocol/arithmetics.js';
import { Team } from '../../../support/protocol/library.js';

/** The list of the scalars that OpenSSL gets from now on. */
function scalarsOfOpenSsl(t: TestContext): bigint[] {
  const scalars: bigint[] = [];
  const publicKeyOf = platform.publicKeyOf!;
  const recording: typeof publicKeyOf = (curve, scalar) => {
    scalars.push(bytesToBigint(scalar));
    return publicKeyOf(curve, scalar);
  };
  t.mock.method(platform as Required<typeof platform>, 'publicKeyOf', recording);
  return scalars;
}

for (const name of CURVE_NAMES)
  test(`${name}: a long-lived secret goes to OpenSSL if that can take it, except with typescript`, (t) => {
    const curve = curveByName(name);
    const k = curve.q / 3n;
    const scalars = scalarsOfOpenSsl(t);
    const [typescript, openssl] = inBothArithmetics(() => ({
      usesKernel: callsOf(() => curve.multiplyBase(k)).length > 0,
      ofOpenSsl: scalars.splice(0),
    }));
    assert.deepEqual(typescript, { usesKernel: false, ofOpenSsl: [] });
    assert.deepEqual(
      openssl,
      name === 'Ed25519' ? { usesKernel: true, ofOpenSsl: [] } : { usesKernel: false, ofOpenSsl: [k] },
    );
  });

test('a key share goes to OpenSSL, and to no other multiplication of points', async (t) => {
  const scalars = scalarsOfOpenSsl(t);
  const sums = t.mock.method(Curve.prototype, 'sums');
  using team = new Team();
  await Promise.all(team.names.map((name) => team.keygenAt(name, { session: 'key' })));
  await Promise.all(team.names.map((name) => team.signAt(name, { session: 'signature' })));
  const others = sums.mock.calls
    .flatMap((call) => call.arguments[0])
    .flatMap(({ ofBase, multiples = [] }) => [ofBase, ...multiples.map(([, k]) => k)]);
  assert.ok(others.length > 0);
  for (const name of team.names) {
    using held = readShare(team.saved(name));
    const x = held.shares[0]!.x.toBigint();
    assert.ok(scalars.includes(x));
    assert.ok(!others.includes(x));
  }
});

test('the arithmetic `typescript` never calls the kernel, and the library says which it uses', () => {
  const uses = Object.values(SECRET_USES);
  const [typescript, openssl] = inBothArithmetics(() => ({
    name: arithmetic(),
    inKernel: uses.filter((use) => callsOf(() => use(SECRETS[0]!)).length > 0).length,
  }));
  assert.deepEqual(typescript, { name: 'typescript', inKernel: 0 });
  assert.deepEqual(openssl, { name: 'webassembly', inKernel: uses.length });
});
