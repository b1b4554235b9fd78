/**
 * Loads the TLS identity of a party: its certificate, its key and the CA's certificate. These files are
 * checked before any socket is opened, because the error of a failed handshake explains little.
 *
 * The DNS names in a certificate decide which party it belongs to. Exactly one of these names must be the
 * name of a party in the cluster. The common name and the party's host are ignored, so a party that moves to
 * another host keeps its certificate.
 *
 * This folder creates, checks and installs the TLS certificates of the parties.
 */

import type { X509Certificate } from 'node:crypto';
import type { PartyName } from '../../core/errors.js';
import { type ClusterConfig, type ClusterParty, clusterParty } from '../config/cluster.js';
import { fingerprintOf } from '../network/certificate.js';
import { type PartyIdentity, partySigner } from '../network/party-signature.js';
import { exists } from '../storage/files/files.js';
import {
  asideFiles,
  checkAuthority,
  checkKeyMatches,
  checkPartyCertificate,
  nextKeyPath,
  readCertificate,
  readPrivateKey,
} from './files.js';

/** The validated TLS files of one party. */
export interface LoadedIdentity {
  readonly name: PartyName;
  /** The file from which the certificate was read. */
  readonly certPath: string;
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
  readonly expires: Date;
  readonly authority: X509Certificate;
  readonly sign: PartyIdentity['sign'];
}

/**
 * Loads the identity of the party `self`, and checks that it is valid at `now`. Throws `CERTIFICATE`, or
 * `USAGE` for an unknown party name.
 *
 * If the party's machine also holds the CA, `certs sign` replaces the party's certificate file, perhaps days
 * before `certs install` brings the key or the pin that goes with it. Until then the party uses the replaced
 * certificate, so that it can still restart and reload.
 */
export function loadIdentity(cluster: ClusterConfig, self: PartyName, now = new Date()): LoadedIdentity {
  const party = clusterParty(cluster, self);
  try {
    return readIdentity(cluster, party, now);
  } catch (error) {
    const mayAwaitInstallation = exists(nextKeyPath(party)) || party.fingerprint !== undefined;
    for (const certPath of mayAwaitInstallation ? asideFiles(party.certPath) : [])
      try {
        return readIdentity(cluster, { ...party, certPath }, now);
      } catch {
        // The error about the configured file is the one that helps the operator.
      }
    throw error;
  }
}

function readIdentity(cluster: ClusterConfig, party: ClusterParty, now: Date): LoadedIdentity {
  const authority = readCertificate(cluster, cluster.caCertPath);
  checkAuthority(cluster, authority, now);
  const certificate = readCertificate(cluster, party.certPath);
  checkPartyCertificate(cluster, party, certificate, authority, now);
  const key = readPrivateKey(cluster, party.keyPath);
  checkKeyMatches(certificate, party.certPath, key, party.keyPath);
  return {
    name: party.name,
    certPath: party.certPath,
    ca: authority.toString(),
    cert: certificate.toString(),
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
    caFingerprint: fingerprintOf(authority),
    fingerprint: fingerprintOf(certificate),
    expires: new Date(certificate.validTo),
    authority,
    sign: partySigner(party.name, certificate, key),
  };
}
