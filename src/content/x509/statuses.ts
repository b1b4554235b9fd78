/** What a revocation list or an OCSP answer can say of a certificate. */

/** The reason that takes a revocation back. OpenSSL follows it in a full list, too. */
export const REMOVAL = 'removeFromCRL';

export const STATUSES = ['good', 'revoked', 'unknown', REMOVAL] as const;

export type Status = (typeof STATUSES)[number];
