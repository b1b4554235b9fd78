/**
 * Schema fields for times that peers send. They accept only values that can be printed, stored and read
 * again.
 */
import { z } from 'zod';

/**
 * The last millisecond of the year 9999. `toISOString` writes later years with six digits, and no file format
 * of ecdsa-mpc accepts that.
 */
export const MAX_TIME = 253_402_300_799_999;

/**
 * A date as `toISOString` writes it: exactly 24 characters. Without a precision, zod accepts any number of
 * decimals.
 */
export const dateField = z.iso.datetime({ precision: 3 });

/** Milliseconds since 1970, up to {@link MAX_TIME}. */
export const timeField = z.int().min(0).max(MAX_TIME);

/**
 * A time that is covered by a signature, such as the expiry of an approval. It is like {@link timeField}, but
 * the upper limit is checked only on receiving.
 *
 * Version 0.3.0 of ecdsa-mpc may have stored times above the limit. Correcting them would break the
 * signature. So a party must be able to send such a time without throwing an error.
 */
export const signedTimeField = z.codec(z.int().min(0), z.int().min(0), {
  decode: (millis, { issues }) => {
    if (millis > MAX_TIME) issues.push({ code: 'custom', input: millis, message: 'is after the year 9999' });
    return millis;
  },
  encode: (millis) => millis,
});
