/** Reads the proxy through which the daemon, and commands in its place, call nodes and webhooks. */

import { Secret } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { savedText } from '../../core/saved-text.js';
import type { ProxySettings } from '../../signer/config/proxy-settings.js';
import { HttpProxy } from '../../signer/network/http-proxy.js';
import { parseProxy } from '../../signer/network/proxy-address.js';
import { displayPath, readBytes } from '../../signer/storage/files/files.js';
import { checkPrivateFile } from '../../signer/storage/files/private.js';

/**
 * At the proxy, these addresses would mean the proxy's machine. A webhook may use plain HTTP only because its
 * messages never leave this one.
 */
const LOOPBACK = ['localhost', '127.0.0.0/8', '::1'];

/** Returns the proxy of the settings, if any. The caller must dispose of it. Throws `CONFIG` or `FILE`. */
export function readProxy(settings: ProxySettings | undefined): HttpProxy | undefined {
  if (settings === undefined) return undefined;
  const { url, user, passwordFile, noProxy } = settings;
  const credentials = passwordFile === undefined ? undefined : readCredentials(user!, passwordFile);
  return new HttpProxy(parseProxy(url)!.address, [...LOOPBACK, ...noProxy], credentials);
}

function readCredentials(user: string, file: string): Secret {
  const hint = "put the proxy's password into the file that proxy.passwordFile names, with mode 0600";
  checkPrivateFile(file, hint);
  using bytes = Secret.own(readBytes(file, { hint }));
  const [, password] = /^(.+)[\r\n]*$/.exec(savedText(bytes.bytes)) ?? [];
  if (password === undefined)
    throw new MpcError('CONFIG', `${displayPath(file)} does not hold one line with a password`, { hint });
  return Secret.own(new TextEncoder().encode(`${user}:${password}`));
}
