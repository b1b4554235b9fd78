/** The bearer token (RFC 6750) that a monitor shows. A file holds it; the daemon keeps only a hash. */
import { createHash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { equalBytes } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { displayPath, readText } from '../../storage/files/files.js';
import { checkPrivateFile } from '../../storage/files/private.js';

/** SHA-256 of a token. */
export type TokenHash = Uint8Array;

const hashOf = (token: string): TokenHash => createHash('sha256').update(token).digest();

/** The bearer token of a request. The name of a scheme may be written in any case (RFC 9110 §11.1). */
export const bearerToken = ({ authorization = '' }: IncomingHttpHeaders): string | undefined =>
  /^bearer +(.*)$/i.exec(authorization)?.[1];

/** That of the token in the file at `path`. Throws `FILE` when there is none, or others can read it. */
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

/** Whether a request shows the token. Hashes are compared, so that the time tells nothing of it. */
export const hasToken = (headers: IncomingHttpHeaders, token: TokenHash): boolean =>
  equalBytes(hashOf(bearerToken(headers) ?? ''), token);
