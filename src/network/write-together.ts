import type { Writable } from 'node:stream';

/**
 * Holds back what is written to `stream` until the events that are being handled now are done. Then it leaves in one piece, which
 * wakes its reader once. Ending the stream sends it at once.
 */
export function writeTogether(stream: Writable): void {
  if (stream.writableCorked > 0) return;
  stream.cork();
  setImmediate(() => stream.uncork());
}
