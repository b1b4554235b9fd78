/**
 * Reads the names and host keys of SSH servers from a `known_hosts` file in the format of OpenSSH (sshd(8)).
 */

import { unwrapped } from '../../core/saved-text.js';
import { fingerprintOf } from '../content/ssh/wire.js';

/**
 * For each type of public key, the number of length-prefixed fields in its binary encoding. The number
 * includes the first field, which names the type.
 */
const FIELDS: ReadonlyMap<string, number> = new Map([
  ['ssh-ed25519', 2],
  ['ssh-rsa', 3],
  ['ssh-dss', 5],
  ['ecdsa-sha2-nistp256', 3],
  ['ecdsa-sha2-nistp384', 3],
  ['ecdsa-sha2-nistp521', 3],
]);

/**
 * An entry should be on one line, but a long entry may have been broken into several lines. The parser joins
 * at most this many lines to restore such an entry. That is enough for an 8192-bit RSA key in lines of 40
 * characters.
 */
const MAX_LINES = 40;

/**
 * Maps the fingerprint of each host key, as `ssh-keygen -l` prints it, to the names of its servers.
 *
 * The comma-separated names of one line are kept as they are written. If several lines have the same host
 * key, their names are joined with spaces. If a line starts with the marker `@cert-authority` or `@revoked`,
 * the fingerprint gets that marker as a prefix, as in `@revoked SHA256:…`.
 */
export function parseKnownHosts(text: string): ReadonlyMap<string, string> {
  const hosts = new Map<string, string>();
  const lines = text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '');
  for (const [at, line] of lines.entries()) {
    const [marked = '', marker] = /^(@cert-authority|@revoked)\s+/.exec(line) ?? [];
    const [names = '', type, written] = line.slice(marked.length).split(/\s+/);
    if ((marker === undefined && /^[#@]/.test(names)) || FIELDS.has(names)) continue;
    const entry = lines
      .slice(at, at + MAX_LINES)
      .join('')
      .slice(marked.length);
    const key =
      decodeLeadingKey(`${type}${written}`) ??
      decodeLeadingKey(unwrapped(entry.slice(names.length, names.length + 4096))) ??
      (written === undefined ? undefined : Buffer.from(written, 'base64'));
    if (key === undefined) continue;
    const mapKey = marker === undefined ? fingerprintOf(key) : `${marker} ${fingerprintOf(key)}`;
    const before = hosts.get(mapKey);
    hosts.set(mapKey, before === undefined ? names : `${before} ${names}`);
  }
  return hosts;
}

/**
 * Decodes the public key at the start of `text`, which consists of the key type followed by base64. The
 * length prefixes inside the key show where it ends. Returns undefined if there is no complete key.
 */
function decodeLeadingKey(text: string): Buffer | undefined {
  const [, type = '', digits = ''] = /^([a-z0-9-]+)(AAAA[A-Za-z0-9+/]*)/.exec(text) ?? [];
  const fields = FIELDS.get(type);
  if (fields === undefined) return undefined;
  const bytes = Buffer.from(digits, 'base64');
  let end = 0;
  for (let field = 0; field < fields; field += 1) {
    if (end + 4 > bytes.length) return undefined;
    end += 4 + bytes.readUInt32BE(end);
  }
  return end <= bytes.length ? bytes.subarray(0, end) : undefined;
}
