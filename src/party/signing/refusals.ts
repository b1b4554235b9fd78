/** Tells the metrics of messages that a decoder has refused. */
import { channel } from 'node:diagnostics_channel';
import { MpcError } from '../../core/errors.js';

/** Gets the message type of each refusal. */
export const decoderRefusals = channel('ecdsa-mpc:decoder-refusal');

/** For `catch`: counts a refusal, and throws every error again. */
export function countRefusal(error: unknown, kind = 'unknown'): never {
  if (error instanceof MpcError && error.code === 'CONTENT') decoderRefusals.publish(kind);
  throw error;
}
