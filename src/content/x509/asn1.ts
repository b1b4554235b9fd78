/** The ASN.1 library, and how a value is read with it so that nothing is overlooked. */

import { equalBytes } from '../../core/bytes.js';
import { refusal } from '../kind.js';
import { loadAsn1Schema, loadAsn1X509 } from '../packages.js';
import { notDer } from './values.js';

export const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2';

/** The library for ASN.1 and X.509. */
export type Asn1 = typeof import('@peculiar/asn1-schema') & typeof import('@peculiar/asn1-x509');

/** Loads the ASN.1 library when it is first needed: loading takes a quarter of a second. */
export const loadAsn1 = async (): Promise<Asn1> => ({
  ...(await loadAsn1Schema()),
  ...(await loadAsn1X509()),
});

/** Enough for thousands of names. The library can take 350 bytes of memory for each byte. */
export const MAX_BYTES = 128 * 1024;

export function checkSize(der: Uint8Array, what: string): void {
  if (der.length > MAX_BYTES)
    throw refusal(`${what} has more than ${MAX_BYTES} bytes`, 'use fewer names and extensions');
}

/**
 * `der` as a value of `type`. Throws `CONTENT` unless it is the one encoding of it: what the library has overlooked is
 * missing when it writes the value again.
 */
export function exactly<T>({ AsnConvert }: Asn1, der: Uint8Array, type: new () => T, what: string): T {
  checkSize(der, what);
  try {
    const value = AsnConvert.parse(der, type);
    if (equalBytes(new Uint8Array(AsnConvert.serialize(value)), der)) return value;
  } catch (error) {
    if (error instanceof Error && error.message.includes('Maximum ASN.1'))
      throw refusal(
        `${what} has more than 10000 elements, or more than 100 levels`,
        'use fewer names and extensions',
      );
  }
  throw notDer(what);
}
