/**
 * Creates and verifies party signatures. A party makes such a signature alone, with its own TLS key. No
 * threshold key is involved. The signature carries the party's certificate, so it can be verified even if
 * another peer has passed it on (docs/security/protocol.md §12).
 */
import {
  constants,
  type KeyObject,
  type SignKeyObjectInput,
  sign,
  verify,
  X509Certificate,
} from 'node:crypto';
import type { z } from 'zod';
import type { PartyName } from '../../core/errors.js';
import { validatedKey } from '../../core/validated-key.js';
import { partySignature } from '../storage/audit/fields.js';
import {
  evaluateCertificate,
  fingerprintOf,
  type KnownParty,
  keyFingerprint,
  matchesPin,
} from './certificate.js';
import { isLocked, type TlsKeyLock } from './locks.js';

export const partySignatureSchema = partySignature;
export type PartySignature = z.output<typeof partySignature>;

/**
 * The result of verifying a party signature:
 *
 * - `current`: The signature is correct, and was made with the party's pinned key. If no key is pinned, its
 *   certificate must be valid now, and be the one that the party uses.
 * - `replaced`: The signature is correct, and the cluster's CA has issued its certificate to that party. But
 *   it is not current, or its key is locked.
 * - `invalid`: anything else.
 */
export type SignatureStatus = 'current' | 'replaced' | 'invalid';

export interface PartyIdentity {
  /**
   * Signs `digest`. The caller must include a label for the purpose in the data that it hashes. Otherwise a
   * signature for one purpose could be used for another.
   */
  readonly sign: (digest: Uint8Array) => PartySignature;
  /**
   * Checks that `signature.party` has signed `digest`. The caller must check that this is the expected party.
   */
  readonly verify: (signature: PartySignature, digest: Uint8Array) => SignatureStatus;
}

/**
 * Returns the bytes that are signed. Because of the prefix, they cannot be mistaken for anything else that
 * the TLS key signs. In a TLS 1.3 handshake, the signed bytes begin with 64 spaces. In a certificate request,
 * they begin with the byte 0x30.
 */
const messageOf = (party: PartyName, digest: Uint8Array): Buffer =>
  Buffer.concat([Buffer.from(`ecdsa-mpc party signature 1\0${party}\0`), digest]);

/**
 * Returns the signing parameters for a key. RSA uses PSS, as in TLS 1.3. EdDSA takes no hash name, because it
 * has its own hash function.
 */
function schemeOf(key: KeyObject): [hash: string | null, key: SignKeyObjectInput] {
  if (!key.asymmetricKeyType?.startsWith('rsa'))
    return [key.asymmetricKeyType === 'ec' ? 'sha256' : null, { key }];
  const pss = { key, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: constants.RSA_PSS_SALTLEN_DIGEST };
  return [key.asymmetricKeyDetails?.hashAlgorithm ?? 'sha256', pss];
}

export function partySigner(
  party: PartyName,
  { raw }: X509Certificate,
  key: KeyObject,
): PartyIdentity['sign'] {
  const [hash, input] = schemeOf(key);
  const certificate = raw.toString('base64url');
  return (digest) => ({
    party,
    certificate,
    signature: sign(hash, messageOf(party, digest), input).toString('base64url'),
  });
}

/**
 * Returns the certificate in `signed`, if that certificate names `signed.party` and its key has signed
 * `digest`. Otherwise returns undefined. This function does not check who has issued the certificate.
 */
export function signingCertificate(signed: PartySignature, digest: Uint8Array): X509Certificate | undefined {
  try {
    const certificate = new X509Certificate(Buffer.from(signed.certificate, 'base64url'));
    if (evaluateCertificate(certificate, [], [{ name: signed.party }]).names.length === 0) return undefined;
    const [hash, input] = schemeOf(validatedKey(certificate.publicKey));
    const isSigned = verify(
      hash,
      messageOf(signed.party, digest),
      input,
      Buffer.from(signed.signature, 'base64url'),
    );
    return isSigned ? certificate : undefined;
  } catch {
    // OpenSSL cannot decode the certificate, or its key is not a valid signing key.
    return undefined;
  }
}

export interface SignatureTrust {
  readonly authority: X509Certificate;
  readonly parties: readonly KnownParty[];
  readonly locks: readonly TlsKeyLock[];
  /**
   * The fingerprint of the certificate that the signer currently uses, if known. If the cluster file has no
   * pins, this is the only way to tell that an unexpired certificate has been replaced.
   */
  readonly inUse: string | undefined;
  readonly now: Date;
}

export function verifyPartySignature(
  signed: PartySignature,
  digest: Uint8Array,
  { authority, parties, locks, inUse, now }: SignatureTrust,
): SignatureStatus {
  const certificate = signingCertificate(signed, digest);
  if (certificate === undefined) return 'invalid';
  // First check the certificate as of its start date. Ignore the pins in the cluster file for this
  // check, because they may already belong to a newer certificate.
  const unpinned = parties.map(({ name }) => ({ name }));
  const atIssue = evaluateCertificate(certificate, [authority], unpinned, new Date(certificate.validFrom));
  if (atIssue.fault !== undefined || atIssue.names[0] !== signed.party) return 'invalid';
  // A peer that has not locked the key yet may relay whatever its thief signs.
  if (locks.length > 0 && isLocked(locks, signed.party, keyFingerprint(certificate.publicKey)))
    return 'replaced';
  const signer = parties.find(({ name }) => name === signed.party)!;
  // A renewal keeps the key, and must not void what the party has signed under its earlier certificates.
  if (signer.publicKey !== undefined) return matchesPin(certificate, signer) ? 'current' : 'replaced';
  if (inUse !== undefined && inUse !== fingerprintOf(certificate)) return 'replaced';
  return evaluateCertificate(certificate, [authority], parties, now).fault === undefined
    ? 'current'
    : 'replaced';
}
