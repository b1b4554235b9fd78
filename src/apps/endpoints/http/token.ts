/**
 * The bearer token (RFC 6750) that protects the monitoring endpoint. The token is read from a file, and the
 * daemon keeps only its hash.
 */
import { createHash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { equalBytes } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { displayPath, readText } from '../../../signer/storage/files/files.js';
import { checkPrivateFile } from '../../../signer/storage/files/private.js';

/** SHA-256 of a token. */
export type TokenHash = Uint8Array;

const hashOf = (token: string): TokenHash => createHash('sha256').update(token).digest();

/**
 * Returns the bearer token of a request, if it has one. The scheme name is case-insensitive (RFC 9110 §11.1).
 */
export const bearerToken = ({ authorization = '' }: IncomingHttpHeaders): string | undefined =>
  /^bearer +(.*)$/i.exec(authorization)?.[1];

/**
 * Reads the token from the file at `path` and returns its hash. Throws `FILE` if the file has no valid token,
 * or if other users can read it.
 */
export function readToken(path: string): TokenHash {
  const shown = displayPath(path);
  const hint = `create a token: (umask 077; openssl rand -hex 32 > ${shown})`;
  checkPrivateFile(path, hint);
  const token = readText(path).trim();
  if (/^[\w.~+/-]{16,}=*$/.test(token)) return hashOf(token);
  const why = token.includes('\n') ? ': it has several lines' : '';
  throw new MpcError('FILE', `${shown} does not hold a token of 16 or more letters and digits${why}`, {
    hint,
  });
}

/**
 * Whether a request includes the token. The function compares hashes, so that the timing reveals nothing
 * about the token.
 */
export const hasToken = (headers: IncomingHttpHeaders, token: TokenHash): boolean =>
  equalBytes(hashOf(bearerToken(headers) ?? ''), token);
