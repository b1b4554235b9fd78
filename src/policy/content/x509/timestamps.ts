/**
 * Decodes signed certificate timestamps (SCTs, RFC 6962 §3.3). Each is a promise by a transparency log to
 * publish the certificate.
 */
import { toHex } from '../../../core/bytes.js';
import { type DisplayField, refusal, timeText } from '../message-type.js';
import { asUnknown, type ExtensionDecoder } from './extension.js';
import { elementOf, TAGS } from './values.js';

/** The end of the year 9999. */
const MAX_MILLIS = 253_402_300_800_000;

/**
 * Reads a byte string with a two-byte length prefix. Returns the string and the remaining bytes, or undefined
 * if the input is truncated.
 */
function vectorOf(bytes: Buffer): readonly [content: Buffer, rest: Buffer] | undefined {
  const end = bytes.length < 2 ? 2 : 2 + bytes.readUInt16BE();
  return bytes.length < end ? undefined : [bytes.subarray(2, end), bytes.subarray(end)];
}

/** Formats a timestamp. Returns undefined unless it is a well-formed timestamp of version 1. */
function timestampText(bytes: Buffer): string | undefined {
  // The layout is: version (1 byte), log id (32 bytes), time (8 bytes), extensions, algorithm (2 bytes) and
  // signature.
  const [extensions, signed] = vectorOf(bytes.subarray(41)) ?? [];
  const [signature, rest] = (signed && vectorOf(signed.subarray(2))) ?? [];
  if (bytes[0] !== 0 || !extensions || !signed || !signature || rest?.length !== 0) return undefined;
  const millis = Number(bytes.readBigUInt64BE(33));
  if (millis >= MAX_MILLIS) return undefined;
  return [
    `log ${bytes.subarray(1, 33).toString('base64')}`,
    `at ${timeText(millis / 1000)}`,
    ...(extensions.length > 0 ? [`extensions ${toHex(extensions)}`] : []),
    `algorithm ${toHex(signed.subarray(0, 2))}`,
    `signature ${toHex(signature)}`,
  ].join(', ');
}

export const timestamps: ExtensionDecoder = (given) => {
  const { der, title, what } = given;
  const damaged = () =>
    refusal(`${what} is not a list of timestamps`, 'encode the list as RFC 6962 describes it');
  const [list, after] = vectorOf(Buffer.from(elementOf(der, what, TAGS.octets).content)) ?? [];
  if (list === undefined || after?.length !== 0) throw damaged();
  const fields: DisplayField[] = [];
  for (let rest = list; rest.length > 0;) {
    const next = vectorOf(rest);
    if (next === undefined) throw damaged();
    const value = timestampText(next[0]);
    if (value === undefined) return asUnknown(given);
    fields.push({ name: title, value });
    rest = next[1];
  }
  return { fields: fields.length > 0 ? fields : [{ name: title, value: 'none' }] };
};
