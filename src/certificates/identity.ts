/**
 * Loads the TLS identity of a party: its certificate, its key and the CA's certificate. These files are
 * checked before any socket is opened, because the error of a failed handshake explains little.
 *
 * The DNS names in a certificate decide which party it belongs to. Exactly one of these names must be the
 * name of a party in the cluster. The common name and the party's host are ignored, so a party that moves to
 * another host keeps its certificate.
 *
 * This folder creates, checks and installs the TLS certificates of the parties:
 *
 * - files.ts reads and checks the files.
 * - issue.ts builds certificates and certificate signing requests (CSRs).
 * - trial-ca.ts creates all keys and certificates on one machine.
 * - csr.ts, bundle.ts and install.ts are the alternative to trial-ca.ts: each party creates its key on its
 *   own machine, and the key stays there.
 */

import type { X509Certificate } from 'node:crypto';
import { type ClusterConfig, clusterParty } from '../config/cluster.js';
import type { PartyName } from '../core/errors.js';
import { fingerprintOf } from '../network/certificate.js';
import { type PartyIdentity, partySigner } from '../network/party-signature.js';
import {
  checkAuthority,
  checkKeyMatches,
  checkPartyCertificate,
  readCertificate,
  readPrivateKey,
} from './files.js';

/** The validated TLS files of one party. */
export interface LoadedIdentity {
  readonly name: PartyName;
  /**
   * The next three fields are in PEM: the CA's certificate, this party's certificate, and this party's
   * private key.
   */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** SHA-256 of the CA's certificate (DER), lower-case hex. It is the same at all parties of a cluster. */
  readonly caFingerprint: string;
  /** SHA-256 of this party's certificate (DER), lower-case hex. */
  readonly fingerprint: string;
  /** When the certificate expires. */
  readonly expires: Date;
  readonly authority: X509Certificate;
  readonly sign: PartyIdentity['sign'];
}

/**
 * Loads the identity of the party `self`, and checks that it is valid at `now`. Throws `CERTIFICATE`, or
 * `USAGE` for an unknown party name.
 */
export function loadIdentity(cluster: ClusterConfig, self: PartyName, now = new Date()): LoadedIdentity {
  const party = clusterParty(cluster, self);
  const authority = readCertificate(cluster, cluster.caCertPath);
  checkAuthority(cluster, authority, now);
  const certificate = readCertificate(cluster, party.certPath);
  checkPartyCertificate(cluster, party, certificate, authority, now);
  const key = readPrivateKey(cluster, party.keyPath);
  checkKeyMatches(certificate, party.certPath, key, party.keyPath);
  return {
    name: self,
    ca: authority.toString(),
    cert: certificate.toString(),
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
    caFingerprint: fingerprintOf(authority),
    fingerprint: fingerprintOf(certificate),
    expires: new Date(certificate.validTo),
    authority,
    sign: partySigner(self, certificate, key),
  };
}
