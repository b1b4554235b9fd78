/** Signatures with a party's TLS key, which any peer can relay: docs/security/protocol.md §12. */
import {
  constants,
  type KeyObject,
  type SignKeyObjectInput,
  sign,
  verify,
  X509Certificate,
} from 'node:crypto';
import type { z } from 'zod';
import type { PartyName } from '../core/errors.js';
import { soundKey } from '../core/sound-key.js';
import { partySignature } from '../storage/audit/fields.js';
import { fingerprintOf, judgeCertificate, type KnownParty } from './certificate.js';

export const partySignatureSchema = partySignature;
export type PartySignature = z.output<typeof partySignature>;

/** `replaced`: the cluster's CA issued the certificate to that party, but it has expired, or the party now has another. */
export type SignatureStatus = 'current' | 'replaced' | 'invalid';

export interface PartyIdentity {
  /** `digest` is a hash whose label says what is signed. */
  readonly sign: (digest: Uint8Array) => PartySignature;
  /** Checks that `signature.party` has signed. The caller checks that this is the right party. */
  readonly verify: (signature: PartySignature, digest: Uint8Array) => SignatureStatus;
}

/** The key signs nothing else that begins like this: a TLS 1.3 handshake begins with 64 spaces, and a CSR with the byte 0x30. */
const messageOf = (party: PartyName, digest: Uint8Array): Buffer =>
  Buffer.concat([Buffer.from(`ecdsa-mpc party signature 1\0${party}\0`), digest]);

/** RSA uses PSS, as in TLS 1.3. EdDSA has its own hash function. */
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

/** The attached certificate, if it names the party and its key has signed `digest`. Its issuer is not checked. */
export function signingCertificate(signed: PartySignature, digest: Uint8Array): X509Certificate | undefined {
  try {
    const certificate = new X509Certificate(Buffer.from(signed.certificate, 'base64url'));
    if (judgeCertificate(certificate, [], [{ name: signed.party }]).names.length === 0) return undefined;
    const [hash, input] = schemeOf(soundKey(certificate.publicKey));
    const isSigned = verify(
      hash,
      messageOf(signed.party, digest),
      input,
      Buffer.from(signed.signature, 'base64url'),
    );
    return isSigned ? certificate : undefined;
  } catch {
    // OpenSSL cannot decode the certificate, or its key cannot sign.
    return undefined;
  }
}

export interface Trust {
  readonly authority: X509Certificate;
  readonly parties: readonly KnownParty[];
  /** The fingerprint of the certificate that the signer is using, if known. It matters in a cluster without pins. */
  readonly inUse: string | undefined;
  readonly now: Date;
}

export function verifyPartySignature(
  signed: PartySignature,
  digest: Uint8Array,
  { authority, parties, inUse, now }: Trust,
): SignatureStatus {
  const certificate = signingCertificate(signed, digest);
  if (certificate === undefined) return 'invalid';
  const unpinned = parties.map(({ name }) => ({ name }));
  const atIssue = judgeCertificate(certificate, [authority], unpinned, new Date(certificate.validFrom));
  if (atIssue.fault !== undefined || atIssue.names[0] !== signed.party) return 'invalid';
  if (inUse !== undefined && inUse !== fingerprintOf(certificate)) return 'replaced';
  return judgeCertificate(certificate, [authority], parties, now).fault === undefined
    ? 'current'
    : 'replaced';
}
