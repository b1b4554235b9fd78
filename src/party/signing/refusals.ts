/** Reports messages that a decoder has refused, for the metrics. */
import { channel } from 'node:diagnostics_channel';
import { MpcError } from '../../core/errors.js';

/** A diagnostics channel that receives the message type of each refused message. */
export const decoderRefusals = channel('ecdsa-mpc:decoder-refusal');

/** An error handler that counts the error if it is a decoder's refusal, and always rethrows it. */
export function countRefusal(error: unknown, kind = 'unknown'): never {
  if (error instanceof MpcError && error.code === 'CONTENT') decoderRefusals.publish(kind);
  throw error;
}
