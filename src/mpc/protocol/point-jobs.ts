/**
 * Runs the point multiplications of ECDSA presigning and signing on worker threads, because the main thread
 * is the bottleneck for the number of signatures that a party can make.
 */
import { Secret } from '../../core/bytes.js';
import {
  type Coordinates,
  type Curve,
  type CurveName,
  curveByName,
  type Point,
} from '../crypto/curve/curve.js';
import type { Secrecy } from '../crypto/curve/group.js';
import { defineJob } from './compute/job.js';
import { scalarBytes, scalarsIn } from './multiplication/multiplication.js';
import type { Run } from './session/run.js';

const MODULE = '#src/mpc/protocol/point-jobs.js';

/** Up to this many multiplications run in the calling thread, where they cost less than a job. */
const MAX_INLINE = 4;

interface BaseInput {
  readonly name: CurveName;
  readonly method: 'multiplyBaseAll' | 'multiplyBasePublic';
  readonly secret: Uint8Array;
}

interface CheckInput {
  readonly name: CurveName;
  readonly secrecy: Secrecy;
  readonly Ps: readonly Coordinates[];
  readonly Qs: readonly Coordinates[];
  readonly secret: { readonly ks: Uint8Array; readonly ds: Uint8Array };
}

const coordinatesOf = (P: Point): Coordinates => (P.isIdentity ? null : [P.x, P.y]);
const secretOf = (curve: Curve, ks: readonly bigint[]): Secret =>
  Secret.own(scalarBytes(ks.map((k) => curve.mod(k))));

const baseJob = defineJob(MODULE, 'multiply base', ({ name, method, secret }: BaseInput) =>
  curveByName(name)[method](scalarsIn(secret)).map(coordinatesOf),
);

const checkJob = defineJob(MODULE, 'check multiples', ({ name, secrecy, secret, ...points }: CheckInput) => {
  const curve = curveByName(name);
  const Ps = curve.uncheckedPoints(points.Ps);
  const Qs = curve.uncheckedPoints(points.Qs);
  return curve.areMultiples({ Ps, ks: scalarsIn(secret.ks), Qs, ds: scalarsIn(secret.ds) }, secrecy);
});

const multiplying =
  (method: BaseInput['method']) =>
  async (run: Run, curve: Curve, ks: readonly bigint[]): Promise<Point[]> => {
    if (ks.length <= MAX_INLINE) return curve[method](ks);
    using secret = secretOf(curve, ks);
    return curve.uncheckedPoints(
      await run.compute(baseJob, { name: curve.name, method, secret: secret.bytes }),
    );
  };

type Equations = [Ps: readonly Point[], ks: readonly bigint[], Qs: readonly Point[], ds: readonly bigint[]];

const checking =
  (secrecy: Secrecy, options: { readonly toTheEnd: boolean }) =>
  async (run: Run, curve: Curve, ...[Ps, ks, Qs, ds]: Equations): Promise<boolean> => {
    // A session that has failed cannot start a job, so a check that must still complete runs in this thread.
    if (ks.length <= MAX_INLINE || (options.toTheEnd && run.signal.aborted))
      return curve.areMultiples({ Ps, ks, Qs, ds }, secrecy);
    using k = secretOf(curve, ks);
    using d = secretOf(curve, ds);
    const secret = { ks: k.bytes, ds: d.bytes };
    const input = { name: curve.name, secrecy, Ps: Ps.map(coordinatesOf), Qs: Qs.map(coordinatesOf), secret };
    return await run.compute(checkJob, input, options);
  };

// The following functions are the methods of `Curve` with the same names. They reject if the session fails
// while a thread computes.
export const multiplyBaseAll = multiplying('multiplyBaseAll');
export const multiplyBasePublic = multiplying('multiplyBasePublic');
export const areMultiples = checking('secret', { toTheEnd: false });

/**
 * This check outlives its session: a receiver that has all partial signatures must still verify and store the
 * signatures.
 */
export const areMultiplesPublic = checking('public', { toTheEnd: true });
