/**
 * The message type `ocsp`: an OCSP response without its signature (ResponseData, RFC 6960 §4.2.1). With such
 * a response, a CA or its responder states whether certificates are revoked.
 */
import { createHash, ECDH } from 'node:crypto';
import { toHex } from '../../../core/bytes.js';
import {
  type DecoderContext,
  type DisplayField,
  type MessageType,
  publicKeyOf,
  refusal,
  sha256,
  singleDigest,
  timeText,
} from '../message-type.js';
import { type Asn1, loadAsn1, MAX_BYTES, parseExactly } from './asn1.js';
import { DerCursor, GENERALIZED_TIME, secondsOf, tagged } from './cursor.js';
import {
  asUnknown,
  asValue,
  displayOnly,
  type ExtensionDecoder,
  type ExtensionDecoders,
} from './extension.js';
import { checkUnsigned, inputFormatsOf, signedOcspResponse } from './forms.js';
import { hashField } from './holder.js';
import { nameFields } from './names.js';
import {
  asTime,
  ENTRY_EXTENSIONS,
  extensionsIn,
  fieldsOf,
  hasUnknown,
  isPostdated,
  lifetimeOf,
  NEXT_PUBLICATION,
  POSTDATED_WARNING,
  periodFields,
  periodOf,
  REASON_CODE,
  reasonIn,
  revokedFromOf,
  serialsText,
  summaryOf,
  type UpdatePeriod,
} from './revocation.js';
import { type CertificateStatus, REMOVAL, STATUSES } from './statuses.js';
import { timestamps } from './timestamps.js';
import { derText, elementOf, identifierOf, notDerError, TAGS } from './values.js';

const WHAT = 'the OCSP response';

export const ocsp: MessageType = {
  hash: 'SHA-256',
  forms: inputFormatsOf('OCSP response'),
  signed: signedOcspResponse,
  read: async (message, context) => {
    if (message.length > MAX_BYTES)
      throw refusal(`${WHAT} has more than ${MAX_BYTES} bytes`, 'answer about fewer certificates at once');
    checkUnsigned(message, 'OCSP response');
    const asn1 = await loadAsn1();
    const isOwn = ownKeyHashCheckOf(context);
    const members = DerCursor.of(message, WHAT);
    // DER omits the version if it is the default, 1. Older versions of Go write it anyway, so an explicit
    // version 1 is accepted.
    const version = members.optional(tagged(0));
    if (version !== undefined && toHex(version.content) !== '020100')
      throw refusal(`${WHAT} names a version other than 1`, 'leave the version out');
    const responder = responderFields(asn1, members, isOwn);
    const producedAt = secondsOf(members.take(GENERALIZED_TIME), WHAT);
    const singleResponses: SingleResponse[] = [];
    for (const list = members.enter(TAGS.sequence); !list.isAtEnd;)
      singleResponses.push(decodeSingleResponse(asn1, list.enter(TAGS.sequence), isOwn));
    if (singleResponses.length === 0)
      throw refusal(`${WHAT} is about no certificate`, 'add a SingleResponse');
    const extensions = extensionsIn(
      asn1,
      members.last(members.optional(tagged(1)))?.content,
      RESPONSE_EXTENSIONS,
    );
    const periods = singleResponses.map(({ period }) => period);
    return {
      summary: summaryOf('an OCSP answer', claimOf(singleResponses), periods),
      fields: [
        ...singleResponses.flatMap(({ fields }) => fields),
        ...responder,
        { name: 'produced at', value: timeText(producedAt) },
        ...fieldsOf(extensions),
        hashField(message),
      ],
      facts: {
        statuses: STATUSES.filter((status) =>
          singleResponses.some(({ statuses }) => statuses.includes(status)),
        ),
        ...revokedFromOf(singleResponses),
        ...lifetimeOf(periods),
      },
      riskFlags: hasUnknown([...singleResponses, ...extensions]) ? ['other-extensions'] : [],
      digests: singleDigest(sha256(message), context),
    };
  },
};

/**
 * The maximum size of a nonce. RFC 9654 allows 128 bytes, and most implementations add an OCTET STRING header
 * of up to 3 bytes.
 */
const MAX_NONCE_BYTES = 131;

const nonce: ExtensionDecoder = (given) =>
  given.der.length > MAX_NONCE_BYTES ? asUnknown(given) : displayOnly(given, toHex(given.der) || 'empty');

const extendedRevoke: ExtensionDecoder = (given) => {
  derText(given.der, given.what, TAGS.null);
  return displayOnly(given, 'certificates that were never issued are called revoked');
};

/**
 * Extensions that are accepted both for the whole response and for a single certificate (in a
 * SingleResponse), because responders differ in where they put them.
 */
const ANYWHERE: ExtensionDecoders = {
  '1.3.6.1.5.5.7.48.1.3': ['from the CRL', asValue(TAGS.sequence)],
  '1.3.6.1.5.5.7.48.1.6': ['archive cutoff', asTime],
  ...NEXT_PUBLICATION,
};

const RESPONSE_EXTENSIONS: ExtensionDecoders = {
  ...ANYWHERE,
  '1.3.6.1.5.5.7.48.1.2': ['nonce', nonce],
  '1.3.6.1.5.5.7.48.1.9': ['extended revoke', extendedRevoke],
};

const SINGLE_RESPONSE_EXTENSIONS: ExtensionDecoders = {
  ...ANYWHERE,
  ...ENTRY_EXTENSIONS,
  '1.3.6.1.4.1.11129.2.4.5': ['log timestamp (SCT)', timestamps],
};

/**
 * The hash functions with which a response may identify a CA, by object identifier. Each has a name and an
 * output length.
 */
const HASHES: Readonly<Record<string, readonly [name: string, bytes: number]>> = {
  '1.3.14.3.2.26': ['SHA-1', 20],
  '2.16.840.1.101.3.4.2.4': ['SHA-224', 28],
  '2.16.840.1.101.3.4.2.1': ['SHA-256', 32],
  '2.16.840.1.101.3.4.2.2': ['SHA-384', 48],
  '2.16.840.1.101.3.4.2.3': ['SHA-512', 64],
};

/** Whether `hash` is the hash of the signing key, computed with the hash function `name`. */
type OwnKeyHashCheck = (name: string, hash: Uint8Array) => boolean;

/**
 * Returns a function that recognises hashes of the signing key. It tries both SEC 1 encodings, because a
 * certificate may contain the compressed or the uncompressed key.
 */
function ownKeyHashCheckOf(context: DecoderContext): OwnKeyHashCheck {
  const compressed = publicKeyOf(context);
  const curve = context.key.curve === 'P-256' ? 'prime256v1' : context.key.curve;
  const forms = [compressed, ECDH.convertKey(compressed, curve, undefined, undefined, 'uncompressed')];
  return (name, hash) =>
    forms.some((key) => createHash(name.replace('-', '')).update(key).digest().equals(hash));
}

const keyHashText = (name: string, hash: Uint8Array, isOwn: OwnKeyHashCheck): string =>
  `${isOwn(name, hash) ? 'the key that signs' : 'another key than the one that signs'}, ${name} ${toHex(hash)}`;

function responderFields(asn1: Asn1, members: DerCursor, isOwn: OwnKeyHashCheck): readonly DisplayField[] {
  const { tag, content } = members.take(tagged(1), tagged(2));
  if (tag === tagged(1))
    return nameFields('responder', parseExactly(asn1, content, asn1.Name, 'the responder'));
  const hash = elementOf(content, 'the responder', TAGS.octets).content;
  return [{ name: 'responder', value: keyHashText('SHA-1', hash, isOwn) }];
}

/** The words with which the summary describes a certificate's status, the most important first. */
const CLAIMS = [
  'good',
  'revoked only in the future',
  `good again (${REMOVAL})`,
  'revoked',
  'unknown',
] as const;

/** A decoded SingleResponse: the part of the response that is about one certificate. */
interface SingleResponse {
  readonly serial: string;
  readonly claim: (typeof CLAIMS)[number];
  /**
   * Every status that some verifier could read from this SingleResponse. A revocation that is dated in the
   * future, for example, can also be read as `good`.
   */
  readonly statuses: readonly CertificateStatus[];
  /** The time of the revocation. */
  readonly at: number | undefined;
  readonly period: UpdatePeriod;
  readonly fields: readonly DisplayField[];
  readonly isOther: boolean;
}

const GOOD = 0x80;
const REVOKED = tagged(1);
const UNKNOWN = 0x82;

function decodeSingleResponse(asn1: Asn1, members: DerCursor, isOwn: OwnKeyHashCheck): SingleResponse {
  const { serial, issuer } = decodeCertId(members.enter(TAGS.sequence), isOwn);
  const status = members.take(GOOD, REVOKED, UNKNOWN);
  const from = secondsOf(members.take(GENERALIZED_TIME), WHAT);
  const next = members.optional(tagged(0));
  const period = periodOf(from, next && secondsOf(elementOf(next.content, WHAT, GENERALIZED_TIME), WHAT));
  const extensions = extensionsIn(
    asn1,
    members.last(members.optional(tagged(1)))?.content,
    SINGLE_RESPONSE_EXTENSIONS,
  );
  if (status.tag !== REVOKED && status.content.length > 0) throw notDerError(WHAT);
  const name = status.tag === GOOD ? 'good' : status.tag === REVOKED ? 'revoked' : 'unknown';
  const { at, reason } = name === 'revoked' ? revocationIn(status.content) : {};
  const isLater = at !== undefined && isPostdated(at, period);
  const isRemoved =
    reason === REMOVAL || extensions.some(({ id, der }) => id === REASON_CODE && reasonIn(der) === REMOVAL);
  const words = [
    `serial number ${serial}`,
    at !== undefined && `on ${timeText(at)}`,
    isLater && POSTDATED_WARNING,
    reason,
  ];
  return {
    serial,
    claim: isRemoved ? `good again (${REMOVAL})` : isLater ? 'revoked only in the future' : name,
    statuses: [name, ...(isLater ? ['good' as const] : []), ...(isRemoved ? ([REMOVAL] as const) : [])],
    at,
    period,
    fields: [
      { name, value: words.filter(Boolean).join(', ') },
      ...periodFields(period),
      ...issuer,
      ...fieldsOf(extensions),
    ],
    isOther: hasUnknown(extensions),
  };
}

/** Parses the revocation time and reason from the content of a RevokedInfo. */
function revocationIn(content: Uint8Array): { readonly at?: number; readonly reason?: string | undefined } {
  const members = new DerCursor(content, WHAT);
  const at = secondsOf(members.take(GENERALIZED_TIME), WHAT);
  const reason = members.last(members.optional(tagged(0)));
  return { at, reason: reason && reasonIn(reason.content) };
}

/**
 * Decodes a CertID, which identifies a certificate by its serial number and its CA. The CA is given only as a
 * hash of its name and a hash of its key.
 */
function decodeCertId(
  members: DerCursor,
  isOwn: OwnKeyHashCheck,
): { serial: string; issuer: readonly DisplayField[] } {
  const algorithm = members.enter(TAGS.sequence);
  const id = identifierOf(algorithm.take(TAGS.identifier), WHAT);
  if (algorithm.last(algorithm.optional(TAGS.null))?.content.length) throw notDerError(WHAT);
  const nameHash = members.take(TAGS.octets).content;
  const keyHash = members.take(TAGS.octets).content;
  const [name, bytes] = HASHES[id] ?? [];
  if (name === undefined || nameHash.length !== bytes || keyHash.length !== bytes)
    throw refusal(`${WHAT} names a CA by a hash that cannot be read`, 'use SHA-1 or SHA-2');
  return {
    serial: members.last(members.serial()),
    issuer: [
      { name: 'key of its CA', value: keyHashText(name, keyHash, isOwn) },
      { name: 'name of its CA', value: `${name} ${toHex(nameHash)}` },
    ],
  };
}

function claimOf(singleResponses: readonly SingleResponse[]): string {
  const claims = CLAIMS.flatMap((words) => {
    const some = singleResponses.filter(({ claim }) => claim === words);
    return some.length === 0 ? [] : [`${serialsText(some)} ${words}`];
  });
  return `calls ${claims.join(', and ')}`;
}
