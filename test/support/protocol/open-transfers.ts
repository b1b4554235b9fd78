/**
 * Cheap stand-ins for the jobs of the base oblivious transfers, which are most of the work of a pairwise
 * setup. The messages have the usual lengths, and the resulting setup works normally. For tests only, because
 * anybody who sees the messages can compute all keys.
 */
import { concatBytes } from '#src/core/bytes.js';
import { hashStream } from '#src/core/transcript.js';
import { POINT_BYTES } from '#src/mpc/crypto/curve/curve.js';
import { defineJob } from '#src/mpc/protocol/compute/job.js';
import {
  BASE_TRANSFERS,
  bitOf,
  CHOICE_POINTS_BYTES,
  item,
  KEY_BYTES,
  type OtContext,
  otFields,
  RECEIVER_BYTES,
  receiverParts,
} from '#src/mpc/protocol/multiplication/ot-base.js';
import * as jobs from '#src/mpc/protocol/multiplication/ot-jobs.js';

/**
 * Returns the keys that the receiver stores. They depend only on the messages, so the sender can derive them
 * too.
 */
const keptOf = (context: OtContext, points: Uint8Array, A: Uint8Array): Uint8Array<ArrayBuffer> =>
  new Uint8Array(hashStream('test base transfers', [...otFields(context), points, A], RECEIVER_BYTES));

const choose: typeof jobs.choose.run = (_input, { random }) => ({
  points: new Uint8Array(random(CHOICE_POINTS_BYTES)),
  secret: { delta: random(16), b: new Uint8Array(32) },
});

const offer: typeof jobs.offer.run = (_input, { random }) => ({
  A: random(POINT_BYTES),
  secret: { a: new Uint8Array(32) },
});

const transfer: typeof jobs.transfer.run = ({ context, points, A }) => ({
  secret: { kept: keptOf(context, points, A) },
});

const receive: typeof jobs.receive.run = ({ context, points, A, secret: { delta } }) => {
  const { transcript, keys0, keys1 } = receiverParts(keptOf(context, points, A));
  const chosen = Array.from({ length: BASE_TRANSFERS }, (_, i) =>
    item(bitOf(delta, i) === 0 ? keys0 : keys1, i, KEY_BYTES),
  );
  return { secret: { kept: new Uint8Array(concatBytes(transcript, delta, ...chosen)) } };
};

// Worker threads import this module, and find the jobs by their names.
const standIns = [
  [jobs.offer, defineJob(import.meta.url, 'test open offer', offer)],
  [jobs.choose, defineJob(import.meta.url, 'test open choose', choose)],
  [jobs.transfer, defineJob(import.meta.url, 'test open transfer', transfer)],
  [jobs.receive, defineJob(import.meta.url, 'test open receive', receive)],
] as const;

/**
 * Makes all pairwise setups in this process use the stand-ins. Peers in other processes must use them too.
 */
export function useOpenTransfers(): void {
  for (const [job, standIn] of standIns) Object.assign(job, standIn);
}
