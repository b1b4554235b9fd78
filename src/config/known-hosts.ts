/** The names of SSH servers by their keys, from a file `known_hosts` as OpenSSH writes it (sshd(8)). */
import { fingerprintOf } from '../content/ssh/wire.js';
import { unwrapped } from '../core/saved-text.js';

/** How many fields a public key of each type has, its type included. */
const FIELDS: ReadonlyMap<string, number> = new Map([
  ['ssh-ed25519', 2],
  ['ssh-rsa', 3],
  ['ssh-dss', 5],
  ['ecdsa-sha2-nistp256', 3],
  ['ecdsa-sha2-nistp384', 3],
  ['ecdsa-sha2-nistp521', 3],
]);

/** Most lines of one wrapped entry: enough for RSA with 8192 bits in lines of 40 characters. */
const MAX_LINES = 40;

/**
 * The names of each key by its fingerprint, as `ssh-keygen -l` prints it. Each line gives its names as they are written, with spaces
 * between the lines. The fingerprint of an authority or a revoked key stands after its marker, as in `@revoked SHA256:…`.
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
      wholeKey(`${type}${written}`) ??
      wholeKey(unwrapped(entry.slice(names.length, names.length + 4096))) ??
      (written === undefined ? undefined : Buffer.from(written, 'base64'));
    if (key === undefined) continue;
    const place = marker === undefined ? fingerprintOf(key) : `${marker} ${fingerprintOf(key)}`;
    const before = hosts.get(place);
    hosts.set(place, before === undefined ? names : `${before} ${names}`);
  }
  return hosts;
}

/** The key at the start of `text`, which is its type and its base64. A key's own fields tell where it ends. */
function wholeKey(text: string): Buffer | undefined {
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
