/** Schema fields for times from peers. Every accepted value can be printed, stored and read again. */
import { z } from 'zod';

/**
 * The last millisecond of the year 9999. `toISOString` gives later years six digits, which no stored format
 * accepts.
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
 * A {@link timeField} whose upper limit is checked only on receipt, and not on sending. Version 0.3.0 stored
 * signed times of any size. The signature prevents changing such a time, and relaying it must not fail.
 */
export const signedTimeField = z.codec(z.int().min(0), z.int().min(0), {
  decode: (millis, { issues }) => {
    if (millis > MAX_TIME) issues.push({ code: 'custom', input: millis, message: 'is after the year 9999' });
    return millis;
  },
  encode: (millis) => millis,
});
