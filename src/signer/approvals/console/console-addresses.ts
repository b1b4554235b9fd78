/**
 * Checks the addresses of the consoles: browsers must accept the same passkey at every one of them (WebAuthn
 * Level 3, §5.1.3).
 *
 * The approval policy lists these addresses, but its parser does not run the checks. Otherwise one bad
 * address would stop the policy in force from loading.
 */
import { MpcError, type PartyName } from '../../../core/errors.js';
import { quoted } from '../../../core/untrusted.js';
import { commonDomain } from '../../../policy/authoring/draft.js';
import { exists, readText } from '../../storage/files/files.js';

/** Debian, Ubuntu and Fedora keep the Public Suffix List here. */
const SYSTEM_SUFFIXES = '/usr/share/publicsuffix/public_suffix_list.dat';
/**
 * Patterns for the most common public suffixes: domains such as `com` or `co.uk`, under which anybody can
 * register a name. They apply if the Public Suffix List is not installed, or has no line that matches the
 * domain.
 */
const COMMON_SUFFIXES = [
  /^[^.]+$/,
  /^(ac|co|com|edu|gov|ne|net|or|org)\.[a-z]{2}$/,
  /^((amazonaws|herokuapp|onrender|trycloudflare)\.com|(azurewebsites|cloudfront|ddns|ts)\.net|(duckdns|dyndns)\.org)$/,
  /^(github\.io|(fly|pages|workers)\.dev|(netlify|run|vercel)\.app|ngrok(-free)?\.\w+|home\.arpa)$|\.amazonaws\.com$/,
];

function isPublicSuffix(domain: string): boolean {
  const listed = new Set(exists(SYSTEM_SUFFIXES) ? readText(SYSTEM_SUFFIXES).split('\n') : []);
  // The domain `b.jp` counts as a public suffix if the list has one of the lines `b.jp`, `*.b.jp` or `*.jp`.
  // The line `!b.jp` overrides them.
  const rules = [domain, `*.${domain}`, domain.replace(/^[^.]+/, '*')];
  if (rules.some((rule) => listed.has(rule))) return !listed.has(`!${domain}`);
  return COMMON_SUFFIXES.some((pattern) => pattern.test(domain));
}

export const unusableConsoleError = (why: string, hint: string): MpcError =>
  new MpcError('CONFIG', `passkeys cannot work: ${why}`, { hint });

/**
 * Returns the origin of a console's URL. Throws `CONFIG` if browsers do not allow passkeys at that origin.
 */
export function consoleOrigin(party: PartyName, text: string): string {
  const refused = (why: string): MpcError =>
    unusableConsoleError(
      `the console address of ${party}, ${quoted(text, 100)}, ${why}`,
      `use an address such as https://${party}.mpc.example.org:9443`,
    );
  if (!/^https?:\/\//i.test(text) || !URL.canParse(text)) throw refused('is not an https URL');
  const { origin, href, hostname, protocol } = new URL(text);
  if (href !== `${origin}/`) throw refused('has more than a host name and a port');
  if (/^[\d.]+$|^\[/.test(hostname)) throw refused('is an IP address, not a domain name');
  if (hostname === 'localhost') return origin;
  if (protocol !== 'https:') throw refused('uses plain HTTP, which works only on localhost');
  if (!/^([a-z0-9-]+\.)+[a-z0-9-]+$/.test(hostname)) throw refused('is not a full domain name');
  return origin;
}

/**
 * Returns the domain to which passkeys for these consoles are bound. Throws `CONFIG` if the consoles share no
 * usable domain.
 */
export function passkeyDomain(consoles: ReadonlyMap<PartyName, string>): string {
  const hosts = Array.from(consoles, ([party, url]) => new URL(consoleOrigin(party, url)).hostname);
  const domain = commonDomain(hosts);
  const refused = (why: string): MpcError =>
    unusableConsoleError(
      `the consoles ${why} (${Array.from(consoles, (each) => each.join(' at ')).join(', ')})`,
      'give each party its own name under one domain that you own: ecdsa-mpc console setup URL',
    );
  if (new Set(consoles.values()).size < consoles.size) throw refused('of two parties have the same address');
  if (domain === '') throw refused('have no common domain');
  if (hosts.some((host) => host !== domain) && isPublicSuffix(domain))
    throw refused(`share only the public suffix ${domain}, which is not a domain of your own`);
  return domain;
}
