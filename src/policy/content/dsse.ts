/**
 * The message type `dsse`: the signed part of a Dead Simple Signing Envelope (DSSE), which is a format for
 * attestations about software. The signed part is called the pre-authentication encoding (PAE), and has the
 * form `DSSEv1 LENGTH TYPE LENGTH PAYLOAD`. The payload is an in-toto statement (see `in-toto.ts`), other
 * JSON, or a text.
 */
import { concatBytes } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { savedBase64 } from '../../core/saved-text.js';
import { visible } from '../../core/untrusted.js';
import { BASE64, HEX, textIn } from './forms.js';
import { type DecodedPayload, decodeStatement, isStatement, isVariable } from './in-toto.js';
import { hasExactValue, type JsonObject, parseStrictJson, parseStrictObject } from './json.js';
import { jsonLines } from './json-lines.js';
import { TOO_LARGE_HINT } from './large-files.js';
import {
  countOf,
  excerpt,
  type MessageType,
  refusal,
  sha256,
  singleDigest,
  type TextFormat,
  utf8,
} from './message-type.js';
import { decodeText } from './text.js';

const MAX_BYTES = 1024 * 1024;
const MAX_TYPE_LENGTH = 255;
const START = 'DSSEv1 ';

/**
 * Whether `message` begins like a PAE. An exact match is enough: a verifier builds the PAE itself, so it
 * never accepts a signature over a variant such as `dssev1`.
 */
export const startsLikeDsse = (message: Uint8Array): boolean => latin1(message, START.length) === START;

const latin1 = (bytes: Uint8Array, maxBytes: number): string =>
  Buffer.from(bytes.subarray(0, maxBytes)).toString('latin1');

/** The input format for an unsigned DSSE envelope in JSON. */
const ENVELOPE: TextFormat = {
  name: 'an envelope of JSON',
  decode: (text) => {
    const { payloadType, payload, signatures = null, ...others } = objectIn(text) ?? {};
    const isUnsigned = signatures === null || (Array.isArray(signatures) && signatures.length === 0);
    if (typeof payloadType !== 'string' || typeof payload !== 'string') return undefined;
    const bytes = payload === '' ? new Uint8Array() : savedBase64(payload);
    if (bytes === undefined || !isUnsigned || Object.keys(others).length > 0) return undefined;
    const start = `${START}${Buffer.byteLength(payloadType)} ${payloadType} ${bytes.length} `;
    return concatBytes(new TextEncoder().encode(start), bytes);
  },
};

export const dsse: MessageType = {
  hash: 'SHA-256',
  forms: { fits: startsLikeDsse, texts: [ENVELOPE, BASE64, HEX] },
  signed: {
    write: (message, { next }) => {
      const { type, payload } = partsOf(message);
      const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
      const signatures = [{ keyid: '', sig: base64(next().der) }];
      return JSON.stringify({ payloadType: type, payload: base64(payload), signatures });
    },
  },
  read: (message, context) => {
    const { type, payload } = partsOf(message);
    const { summary, fields, facts } = decodePayload(type, payload);
    return {
      summary,
      fields: [...fields, { name: 'payload type', value: visible(type) }],
      facts,
      digests: singleDigest(sha256(message), context),
    };
  },
};

/**
 * Parses `text` as a JSON object. Returns undefined if it is not an object, or if it is ambiguous (for
 * example, because of a duplicate member).
 */
function objectIn(text: string): JsonObject | undefined {
  if (text.length > 2 * MAX_BYTES || !/^\s*\{/.test(text)) return undefined;
  try {
    return parseStrictObject(text, 'the envelope');
  } catch (error) {
    if (error instanceof MpcError) return undefined;
    throw error;
  }
}

function partsOf(message: Uint8Array): { readonly type: string; readonly payload: Uint8Array } {
  if (message.length > MAX_BYTES) throw refusal('the attestation has more than 1 MiB', TOO_LARGE_HINT);
  if (!startsLikeDsse(message)) throw notPaeError(message);
  const head = latin1(message, MAX_TYPE_LENGTH + 30);
  const [before = '', typeLength] = /^DSSEv1 ([1-9]\d{0,2}) /.exec(head) ?? [];
  const type = head.slice(before.length, before.length + Number(typeLength));
  const [after = '', length] = /^ (0|[1-9]\d{0,8}) /.exec(head.slice(before.length + type.length)) ?? [];
  if (length === undefined || type.length > MAX_TYPE_LENGTH || !/^[ -~]+$/.test(type))
    throw refusal(
      'the message does not begin with `DSSEv1 LENGTH TYPE LENGTH `',
      `write the lengths in bytes without leading zeros, and a type of at most ${MAX_TYPE_LENGTH} printable ASCII characters`,
    );
  const payload = message.subarray(before.length + type.length + after.length);
  if (payload.length !== Number(length))
    throw refusal(
      `the payload has ${countOf(payload.length, 'byte')}, and the message says ${length}`,
      'count bytes, not characters, and add no line break at the end; or give the envelope as JSON',
    );
  return { type, payload };
}

function notPaeError(message: Uint8Array): MpcError {
  const { signatures, _type } = objectIn(textIn(message) ?? '') ?? {};
  const hint = 'give {"payloadType": "application/vnd.in-toto+json", "payload": BASE64}, or `DSSEv1 …`';
  if (Array.isArray(signatures) && signatures.length > 0)
    return refusal('the envelope is signed already', 'give the envelope without its signatures');
  return _type === undefined
    ? refusal('the message is neither an envelope without signatures nor its encoding `DSSEv1 …`', hint)
    : refusal('the message is a statement without its envelope', hint);
}

function decodePayload(type: string, payload: Uint8Array): DecodedPayload {
  const text = utf8(payload);
  if (text === undefined)
    throw refusal(
      'the payload is neither JSON nor a text: it is not valid UTF-8',
      'sign a statement that has the digest of these bytes',
    );
  // A program that reads the envelope may ignore the payload type and parse the payload as JSON anyway. So a
  // payload that begins like JSON must be unambiguous JSON, whatever its type.
  const isJson = /json|in-toto/i.test(type) || /^\s*(?:\{\s*"|\[\s*[{["])/.test(text);
  const json = isJson ? parseStrictJson(text, 'the payload', hasExactValue, isVariable) : undefined;
  if (isStatement(type, json)) return decodeStatement(type, json);
  return {
    summary: `an envelope (DSSE) of type ${excerpt(type)} with ${excerpt(text)}`,
    fields: [{ name: 'payload', value: json === undefined ? visible(decodeText(payload)) : jsonLines(json) }],
    // Leave out a payload type that looks like a URI. Approval rules check `facts.type`, and in-toto
    // statements put a URI there (their `predicateType`). Otherwise this payload could match a rule that is
    // meant for statements.
    facts: { type: type.includes(':') ? undefined : type },
  };
}
