/**
 * The setting `proxy`. The proxy's password is a secret, so it is kept in a separate file, and no error
 * message quotes it.
 */
import { z } from 'zod';
import { MpcError } from '../../core/errors.js';
import { rule } from '../../core/json-file.js';
import { isHostEntry, parseProxy } from '../network/proxy-address.js';
import { pathField, type SchemaOutput } from './setting-fields.js';

export const proxySchema = (folder: string) =>
  z.strictObject({
    url: z
      .string()
      .refine(
        (text) => parseProxy(text) !== undefined,
        rule('is not the URL of an HTTP proxy', 'write for example "http://proxy.example.com:3128"'),
      )
      .describe('`http://HOST:PORT` or `https://HOST:PORT`, without a user or password'),
    user: z
      .string()
      .refine((text) => /^[^:]+$/.test(text), rule('is empty', 'name the user, or remove the field'))
      .optional()
      .describe('the user name for Basic authentication at the proxy'),
    passwordFile: pathField(folder).optional().describe("the file with that user's password, mode 0600"),
    noProxy: z
      .array(
        z
          .string()
          .refine(
            isHostEntry,
            rule(
              'is no domain, IP address or network',
              'write for example "example.com", which includes its subdomains, or "10.0.0.0/8"; give no port and no *',
            ),
          ),
      )
      .default([])
      .describe('the domains, IP addresses and networks that are called directly. Loopback always is'),
  });
export type ProxySettings = SchemaOutput<typeof proxySchema>;

/**
 * Throws `CONFIG` if the setting contains a password, or has only half of the credentials. Call this before
 * the schema validation, whose error would quote the password.
 */
export function checkProxyCredentials(json: unknown, shown: string): void {
  const { proxy } = Object(json) as Record<string, unknown>;
  const { url = proxy, user, passwordFile, password } = Object(proxy) as Record<string, unknown>;
  const hint = 'set proxy.user, and put the password into a file of mode 0600 that proxy.passwordFile names';
  const hasAtSign = [url].flat().some((each) => typeof each === 'string' && each.includes('@'));
  if (hasAtSign || password !== undefined || (typeof user === 'string' && user.includes(':')))
    throw new MpcError('CONFIG', `${shown}: proxy contains a password, which needs its own file`, { hint });
  if ((user === undefined) !== (passwordFile === undefined))
    throw new MpcError('CONFIG', `${shown}: proxy has only one of user and passwordFile`, { hint });
}
