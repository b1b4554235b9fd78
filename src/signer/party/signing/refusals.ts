/** Tells the metrics code when a message to sign is refused because it cannot be decoded. */
import { channel } from 'node:diagnostics_channel';
import { MpcError } from '../../../core/errors.js';

/** A diagnostics channel that receives the message type of each refused message. */
export const decoderRefusals = channel('ecdsa-mpc:decoder-refusal');

/**
 * An error handler that always rethrows the error. If a decoder has refused the message (`CONTENT`), first
 * publishes the message type `kind` on {@link decoderRefusals}.
 */
export function countRefusal(error: unknown, kind = 'unknown'): never {
  if (error instanceof MpcError && error.code === 'CONTENT') decoderRefusals.publish(kind);
  throw error;
}
