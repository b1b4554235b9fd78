/**
 * The importer proves that it knows the private key, before anybody saves a share. A single peer's share can
 * be dealt from the public key alone. A user could then make a server store, and lock, another user's key.
 */
import { z } from 'zod';
import type { Secret } from '../../core/bytes.js';
import { memoized } from '../../core/memoized.js';
import type { Curve } from '../crypto/curve/curve.js';
import { proofContext } from '../crypto/zk/context.js';
import * as dlog from '../crypto/zk/dlog.js';
import type { ImportParams } from '../protocol/import.js';
import { directRound, ofPeer, type Run, toEach } from '../protocol/session/run.js';

const step = 'importer';

export const importerRound = memoized((curve: Curve) =>
  directRound({
    step,
    name: 'proof',
    direct: z.strictObject({ proof: dlog.proofSchema(curve).nullable() }),
    maxBytes: 256,
  }),
);

/** Only the importer has `privateKey`. Throws `PROTOCOL` naming the importer if its proof is wrong. */
export async function proveImporter(
  run: Run,
  { curve, importer, publicKey: X }: ImportParams,
  privateKey: Secret | undefined,
): Promise<void> {
  const context = proofContext(run, { step, curve }, importer, '*');
  const own = privateKey ? dlog.prove(context, { X }, { x: privateKey.toBigint() }, run.random) : null;
  const received = await run.exchange(importerRound(curve), toEach(run.peers, { proof: own }));
  await run.check('proof of the private key', (peer) => {
    const { proof } = ofPeer(received, peer);
    return peer !== importer || (proof !== null && dlog.verify(context, { X }, proof));
  });
}
