/** The statuses that a CRL or an OCSP response can state for a certificate. */

/**
 * The reason code that cancels a revocation. It is meant for delta CRLs, which list only the changes since an
 * earlier CRL. But OpenSSL also applies it in a full CRL.
 */
export const REMOVAL = 'removeFromCRL';

export const STATUSES = ['good', 'revoked', 'unknown', REMOVAL] as const;

export type CertificateStatus = (typeof STATUSES)[number];
