/**
 * The TLS identity of a party: its certificate and key and the CA's certificate. They are checked before any socket is
 * opened, because a failed handshake explains little.
 *
 * A party *is* the one name of the cluster among the DNS names of its certificate. The common name and the host mean
 * nothing: a party that moves to another host keeps its certificate.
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

/** Checked TLS files of one party. */
export interface Identity {
  readonly name: PartyName;
  /** PEM: the CA's certificate, this party's certificate, and this party's private key. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** SHA-256 of the CA's certificate (DER), lower-case hex. The parties of a cluster agree on it. */
  readonly caFingerprint: string;
  /** SHA-256 of this party's certificate (DER), lower-case hex. */
  readonly fingerprint: string;
  /** When the certificate expires. */
  readonly expires: Date;
  readonly authority: X509Certificate;
  readonly sign: PartyIdentity['sign'];
}

/** The identity of the party `self`, checked at `now`. Throws `CERTIFICATE`, or `USAGE` for an unknown name. */
export function loadIdentity(cluster: ClusterConfig, self: PartyName, now = new Date()): Identity {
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
