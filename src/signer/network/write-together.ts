import type { Writable } from 'node:stream';

/**
 * Buffers all writes to `stream` until the current turn of the event loop is over. They are then sent in one
 * piece, so that the reader is woken only once. Ending the stream sends the buffered data immediately.
 */
export function writeTogether(stream: Writable): void {
  if (stream.writableCorked > 0) return;
  stream.cork();
  setImmediate(() => stream.uncork());
}
