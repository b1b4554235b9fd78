/**
 * Loads the ASN.1 library, and parses values with it. A check ensures that the library has not silently
 * skipped any part of the input.
 */

import { equalBytes } from '../../../core/bytes.js';
import { refusal } from '../message-type.js';
import { loadAsn1Schema, loadAsn1X509 } from '../packages.js';
import { notDerError } from './values.js';

export const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2';

export type Asn1 = typeof import('@peculiar/asn1-schema') & typeof import('@peculiar/asn1-x509');

/** Loads the ASN.1 library when it is first needed: loading takes a quarter of a second. */
export const loadAsn1 = async (): Promise<Asn1> => ({
  ...(await loadAsn1Schema()),
  ...(await loadAsn1X509()),
});

/**
 * The maximum size of DER input. It is enough for thousands of names. The limit is needed because the library
 * can use 350 bytes of memory for each input byte.
 */
export const MAX_BYTES = 128 * 1024;

export function checkSize(der: Uint8Array, what: string): void {
  if (der.length > MAX_BYTES)
    throw refusal(`${what} has more than ${MAX_BYTES} bytes`, 'use fewer names and extensions');
}

/**
 * Parses `der` as a value of `type`. Then serialises the value again, and throws `CONTENT` unless that gives
 * the same bytes. This comparison rejects non-canonical encodings, and detects any part that the library has
 * skipped.
 */
export function parseExactly<T>({ AsnConvert }: Asn1, der: Uint8Array, type: new () => T, what: string): T {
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
  throw notDerError(what);
}
