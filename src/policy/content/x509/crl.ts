/**
 * The message type `crl`: a certificate revocation list without its signature (TBSCertList, RFC 5280 §5.1).
 * It is signed with ECDSA and SHA-256.
 */
import { toHex } from '../../../core/bytes.js';
import { lateStartText } from '../duration.js';
import { type MessageType, refusal, sha256, singleDigest } from '../message-type.js';
import { type Asn1, loadAsn1, parseExactly } from './asn1.js';
import { type CrlEntry, countsText, decodeEntries, entryFields } from './crl-entries.js';
import { DELTA, LIST_EXTENSIONS, SCOPE } from './crl-extensions.js';
import { DerCursor, secondsOf, TIMES, tagged } from './cursor.js';
import { ALGORITHM, checkUnsigned, inputFormatsOf, signedAs } from './forms.js';
import { hashField } from './holder.js';
import { nameFields } from './names.js';
import {
  extensionsIn,
  fieldsOf,
  hasUnknown,
  isUnusable,
  lifetimeOf,
  periodFields,
  periodOf,
  type RevocationExtension,
  revokedFromOf,
  serialsText,
  summaryOf,
} from './revocation.js';
import { type CertificateStatus, REMOVAL } from './statuses.js';
import { TAGS } from './values.js';

/**
 * The maximum size of a CRL. It is enough for 100,000 entries, each with a serial number of maximum length
 * and a revocation reason. Requests to a daemon have a lower limit, 1 MiB.
 */
const MAX_LIST_BYTES = 6 * 1024 * 1024;

const WHAT = 'the revocation list';

export const crl: MessageType = {
  hash: 'SHA-256',
  forms: inputFormatsOf('revocation list'),
  signed: signedAs('X509 CRL'),
  read: async (message, context) => {
    if (message.length > MAX_LIST_BYTES)
      throw refusal(
        `${WHAT} has more than ${MAX_LIST_BYTES} bytes`,
        'leave out certificates that have expired, or divide the list by distribution points',
      );
    checkUnsigned(message, 'revocation list');
    const { issuer, period, extensions, entries, issuers, isOther } = partsOf(await loadAsn1(), message);
    // A delta CRL lists only the changes since an earlier CRL, and says so in an extension. Treat the CRL as
    // a delta only if that extension is critical. Otherwise a verifier may ignore the extension, and take all
    // unlisted certificates as valid.
    const isDelta = extensions.some(({ id, isCritical }) => id === DELTA && isCritical);
    const scope = extensions.find(({ id }) => id === SCOPE);
    const removed = entries.filter(({ reason }) => reason === REMOVAL);
    const revoked = entries.filter(({ reason }) => reason !== REMOVAL);
    const shown = [entryFields('good again', removed), entryFields('revoked', revoked)];
    const stated: readonly (readonly [CertificateStatus, boolean])[] = [
      // A CRL declares certificates `good` (not revoked) in two ways. In a full CRL, all unlisted
      // certificates are good. In any CRL, a certificate with a future revocation date is good until then.
      ['good', !isDelta || revoked.some(({ isPostdated }) => isPostdated)],
      ['revoked', revoked.length > 0],
      [REMOVAL, removed.length > 0],
    ];
    const start = lateStartText(period.from);
    const summary = [
      summaryOf(isDelta ? 'a delta CRL' : 'a CRL', claimOf(entries), [period]),
      start && `valid only${start}`,
      (isUnusable(extensions) || entries.some((entry) => entry.isUnusable)) &&
        'verifiers may reject it for an unknown critical extension',
      !isDelta && extensions.some(({ id }) => id === DELTA) && 'only some verifiers take it for a delta',
      scope && `scope ${scopeText(scope)}`,
      !isDelta && `all ${entries.length > 0 ? 'other ' : ''}certificates ${scope ? 'there ' : ''}are good`,
    ]
      .filter(Boolean)
      .join('; ');
    const rest = shown.flatMap((each) => each.rest);
    return {
      summary,
      fields: [
        ...nameFields('issuer', issuer),
        ...periodFields(period),
        { name: 'entries', value: countsText(entries) },
        ...shown.flatMap(({ first }) => first),
        {
          name: scope ? 'others in its scope' : 'all others',
          value: isDelta ? 'stay as the full list has them' : 'are good, even if an earlier list has them',
        },
        ...issuers,
        ...fieldsOf(extensions),
        hashField(message),
        ...rest,
        // Repeat the summary at the end, because a terminal shows only the end of a long list.
        ...(rest.length > 0 ? [{ name: 'in short', value: summary }] : []),
      ],
      facts: {
        statuses: stated.flatMap(([status, isStated]) => (isStated ? [status] : [])),
        ...revokedFromOf(revoked),
        ...lifetimeOf([period]),
      },
      riskFlags: isOther || hasUnknown(extensions) ? ['other-extensions'] : [],
      digests: singleDigest(sha256(message), context),
    };
  },
};

function partsOf(asn1: Asn1, message: Uint8Array) {
  const members = DerCursor.of(message, WHAT);
  const version = members.optional(TAGS.integer);
  const algorithm = members.take(TAGS.sequence);
  const issuer = members.take(TAGS.sequence);
  const from = secondsOf(members.take(...TIMES), WHAT);
  const next = members.optional(...TIMES);
  const list = members.optional(TAGS.sequence)?.content ?? new Uint8Array();
  const extensions = members.last(members.optional(tagged(0)));
  if (version !== undefined && toHex(version.content) !== '01')
    throw refusal(`${WHAT} names a version other than 2`, 'create a CRL of version 2');
  if (toHex(algorithm.whole) !== toHex(ALGORITHM))
    throw refusal(`${WHAT} is not to be signed with ECDSA and SHA-256`, 'set ecdsa-with-SHA256');
  const period = periodOf(from, next && secondsOf(next, WHAT));
  const read = decodeEntries(asn1, list, period, issuer.whole);
  // Reject extensions in a version 1 CRL, because some verifiers apply them and others ignore them.
  if (version === undefined && (extensions !== undefined || read.hasExtensions))
    throw refusal(`${WHAT} is of version 1, and has extensions`, 'create a CRL of version 2');
  return {
    ...read,
    issuer: parseExactly(asn1, issuer.whole, asn1.Name, `the issuer of ${WHAT}`),
    period,
    extensions: extensionsIn(asn1, extensions?.content, LIST_EXTENSIONS),
  };
}

/**
 * Formats the CRL's scope (the extension "issuing distribution point") for the summary. A long text is cut at
 * its beginning, because its end says which certificates and reasons the CRL covers.
 */
function scopeText({ fields }: RevocationExtension): string {
  const { value } = fields[0]!;
  return `(${value.length > 300 ? `...${value.slice(-300)}` : value})`;
}

/**
 * Describes what a verifier concludes from the entries. A certificate may have two entries, of which one
 * revokes it and the other leaves it valid. The description then assumes that the certificate stays valid.
 */
function claimOf(entries: readonly CrlEntry[]): string {
  const foreign = entries.filter(({ isForeign }) => isForeign);
  const own = entries.filter(({ isForeign }) => !isForeign);
  // A removal is an entry that cancels a revocation. Count it even if it names another issuer (`isForeign`).
  // That name may be this CA's own name in a different encoding.
  const removed = entries.filter(({ reason }) => reason === REMOVAL);
  const postdated = own.filter(({ reason, isPostdated }) => isPostdated && reason !== REMOVAL);
  const good = new Set([...removed, ...postdated].map(({ serial }) => serial));
  const revokedNow = own.filter(({ serial }) => !good.has(serial));
  const claims = [
    removed.length > 0 && `makes ${serialsText(removed)} good again (${REMOVAL})`,
    postdated.length > 0 && `revokes ${serialsText(postdated)} only in the future`,
    revokedNow.length > 0 && `revokes ${serialsText(revokedNow)}`,
  ];
  const claim = claims.filter(Boolean).join(', and ') || 'revokes nothing';
  return foreign.length === 0
    ? claim
    : `${claim} of this CA, and lists ${serialsText(foreign)} for another issuer`;
}
