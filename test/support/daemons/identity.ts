/** A cheap, deterministic stand-in for signatures with TLS keys. */

import { toHex } from '#src/core/bytes.js';
import { hash } from '#src/core/transcript.js';
import { gateDigest } from '#src/signer/approvals/gate-records.js';
import type { PartyIdentity, PartySignature } from '#src/signer/network/party-signature.js';

const signatureOf = (party: string, certificate: string, digest: Uint8Array): string =>
  toHex(hash('test party signature', [party, certificate, digest]));

/**
 * The name of the entry in `certificates` that identifies the cluster's CA. The entry exists only if the
 * first CA has been replaced.
 */
export const AUTHORITY = 'the CA';

/**
 * Returns the identity of `self`. `certificates` has the current certificate of each party that has replaced
 * its first one.
 */
export function testIdentity(
  self: string,
  certificates: ReadonlyMap<string, string> = new Map(),
): PartyIdentity {
  const issuer = (): string => (certificates.has(AUTHORITY) ? `${certificates.get(AUTHORITY)}_` : '');
  const current = (party: string): string => issuer() + (certificates.get(party) ?? 'first');
  return {
    sign: (digest) => ({
      party: self,
      certificate: current(self),
      signature: signatureOf(self, current(self), digest),
    }),
    verify({ party, certificate, signature }, digest) {
      if (signature !== signatureOf(party, certificate, digest)) return 'invalid';
      if (certificate.slice(0, certificate.indexOf('_') + 1) !== issuer()) return 'invalid';
      return certificate === current(party) ? 'current' : 'replaced';
    },
  };
}

/** Returns the gate records of these parties for the request `id`, signed with their first certificates. */
export const gateRecordsOf = (id: string, ...parties: string[]): PartySignature[] =>
  parties.map((party) => testIdentity(party).sign(gateDigest(id)));
