/** The digest that ECDSA signs. It has its own file, so that code that only shows a digest loads no curve. */
import { createHash } from 'node:crypto';

/** SHA-256 of `message`, 32 bytes. */
export const messageDigest = (message: Uint8Array): Uint8Array =>
  new Uint8Array(createHash('sha256').update(message).digest());
