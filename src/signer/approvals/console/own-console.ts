/**
 * Checks this party's console settings against what browsers and the approval policy need.
 *
 * The consoles can move to new addresses. During such a move, the policy lists the planned addresses in its
 * field `next`. The daemon then serves two addresses: the new one in the setting `console`, and the old one
 * in the setting `formerConsole`.
 */
import { X509Certificate } from 'node:crypto';
import { MpcError, type PartyName } from '../../../core/errors.js';
import type { ApprovalPolicy, PasskeySite } from '../../../policy/policy.js';
import type { ConsoleAddress, Settings } from '../../config/settings.js';
import { consoleIdentity } from '../../network/console-identity.js';
import { displayPath } from '../../storage/files/files.js';
import { consoleOrigin, unusableConsoleError } from './console-addresses.js';

type Consoles = Pick<Settings, 'console' | 'formerConsole'>;

/**
 * Returns the setting (`console` or `formerConsole`) whose address `site` lists for this party. `site` is the
 * approval policy, or the policy's field `next`.
 */
export const consoleAt = (
  settings: Consoles,
  self: PartyName,
  site: PasskeySite | undefined,
): ConsoleAddress | undefined =>
  [settings.console, settings.formerConsole].find((each) => each && each.origin === site?.consoles.get(self));

/**
 * Throws `CONFIG` or `FILE` if browsers would refuse the console's address or certificate. The issuer is not
 * checked, because the CAs that browsers trust are not known here.
 */
export function checkConsole(self: PartyName, address: Pick<ConsoleAddress, 'origin' | 'tls'>): void {
  const { hostname, protocol } = new URL(consoleOrigin(self, address.origin));
  if (address.tls === undefined) return;
  const certificate = new X509Certificate(consoleIdentity(address)!.cert);
  const refused = (why: string): MpcError =>
    unusableConsoleError(
      `the console certificate ${displayPath(address.tls!.cert)} ${why}`,
      `use an https address, and a valid certificate with ${hostname} as a subject alternative name`,
    );
  if (protocol !== 'https:') throw refused(`is set for the plain HTTP address ${address.origin}`);
  if (certificate.checkHost(hostname, { subject: 'never', partialWildcards: false }) === undefined)
    throw refused(`does not cover ${hostname}`);
  if (Date.now() < Date.parse(certificate.validFrom) || Date.now() > Date.parse(certificate.validTo))
    throw refused(`is valid only from ${certificate.validFrom} to ${certificate.validTo}`);
}

/**
 * Returns an error if the policy expects this party's console at an address that is not in the settings. In
 * that case nobody can approve at this party.
 */
export function consoleMismatch(
  settings: Consoles,
  self: PartyName,
  policy: PasskeySite | undefined,
): MpcError | undefined {
  const named = policy?.consoles.get(self);
  if (named === undefined || consoleAt(settings, self, policy)) return undefined;
  return unusableConsoleError(
    `${self} serves ${settings.console?.origin ?? 'no console'}, but the approval policy expects ${named} (passkey domain ${policy!.rpId})`,
    `run \`ecdsa-mpc console setup ${named}\` and restart the daemon; to change the address, use \`ecdsa-mpc approvals move-consoles\``,
  );
}

/**
 * Returns the console address that a daemon reports to its peers. Normally this is its current address.
 * During the first setup or a move, it is the new address (`fresh`), so that the parties can agree on that
 * address. The new address is not reported if browsers would refuse its certificate.
 */
export function reportedOrigin(
  settings: Consoles,
  self: PartyName,
  policy: ApprovalPolicy | undefined,
): string | undefined {
  const next = consoleAt(settings, self, policy?.next);
  const current = policy?.people.size ? (consoleAt(settings, self, policy) ?? settings.console) : undefined;
  const fresh = next ?? (current ? undefined : settings.console);
  try {
    if (fresh?.tls) checkConsole(self, fresh);
    return (fresh ?? current)?.origin;
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    return current === fresh ? undefined : current?.origin;
  }
}
