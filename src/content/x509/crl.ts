/** `crl`: the TBSCertList (RFC 5280 §5.1) of a revocation list that is signed with ECDSA and SHA-256. */
import { toHex } from '../../core/bytes.js';
import { type Kind, one, refusal, sha256 } from '../kind.js';
import { type Asn1, exactly, loadAsn1 } from './asn1.js';
import { countsText, type Entry, entryFields, readEntries } from './crl-entries.js';
import { DELTA, LIST_EXTENSIONS, SCOPE } from './crl-extensions.js';
import { Cursor, secondsOf, TIMES, tagged } from './cursor.js';
import { ALGORITHM, checkUnsigned, formsOf, signedAs } from './forms.js';
import { hashField } from './holder.js';
import { nameFields } from './names.js';
import {
  extensionsIn,
  fieldsOf,
  hasOther,
  lifetimeOf,
  periodFields,
  periodOf,
  revokedFromOf,
  serialsText,
  summaryOf,
} from './revocation.js';
import { REMOVAL, type Status } from './statuses.js';
import { TAGS } from './values.js';

/** Enough for 100,000 entries with the longest serial numbers and a reason. A request to daemons has at most 1 MiB. */
const MAX_LIST_BYTES = 6 * 1024 * 1024;

const WHAT = 'the revocation list';

export const crl: Kind = {
  about: 'a revocation list without its signature: the DER of a TBSCertList',
  hash: 'SHA-256',
  forms: formsOf('revocation list'),
  signed: signedAs('X509 CRL'),
  read: async (message, context) => {
    if (message.length > MAX_LIST_BYTES)
      throw refusal(
        `${WHAT} has more than ${MAX_LIST_BYTES} bytes`,
        'leave out certificates that have expired, or divide the list by distribution points',
      );
    checkUnsigned(message, 'revocation list');
    const { issuer, period, extensions, entries, issuers, isOther } = partsOf(await loadAsn1(), message);
    const isDelta = extensions.some(({ id }) => id === DELTA);
    const removed = entries.filter(({ reason }) => reason === REMOVAL);
    const revoked = entries.filter(({ reason }) => reason !== REMOVAL);
    const postdated = revoked.filter(({ isPostdated }) => isPostdated);
    const shown = [entryFields('good again', removed), entryFields('revoked', revoked)];
    const said: readonly (readonly [Status, readonly Entry[]])[] = [
      ['good', postdated],
      ['revoked', revoked],
      [REMOVAL, removed],
    ];
    const summary = summaryOf(isDelta ? 'a delta CRL' : 'a CRL', claimOf(removed, postdated, revoked), [
      period,
    ]);
    const rest = shown.flatMap((each) => each.rest);
    return {
      summary,
      fields: [
        ...nameFields('issuer', issuer),
        ...periodFields(period),
        { name: 'entries', value: countsText(entries) },
        ...shown.flatMap(({ first }) => first),
        {
          name: extensions.some(({ id }) => id === SCOPE) ? 'others in its scope' : 'all others',
          value: isDelta ? 'stay as the full list has them' : 'are good, even if an earlier list has them',
        },
        ...issuers,
        ...fieldsOf(extensions),
        hashField(message),
        ...rest,
        // A terminal shows only the end of a long list.
        ...(rest.length > 0 ? [{ name: 'in short', value: summary }] : []),
      ],
      facts: {
        statuses: said.flatMap(([status, some]) => (some.length > 0 ? [status] : [])),
        ...revokedFromOf(revoked),
        ...lifetimeOf([period]),
      },
      grave: isOther || hasOther(extensions) ? ['other-extensions'] : [],
      digests: one(sha256(message), context),
    };
  },
};

function partsOf(asn1: Asn1, message: Uint8Array) {
  const members = Cursor.of(message, WHAT);
  const version = members.optional(TAGS.integer);
  const algorithm = members.take(TAGS.sequence);
  const issuer = members.take(TAGS.sequence);
  const from = secondsOf(members.take(...TIMES), WHAT);
  const next = members.optional(...TIMES);
  const list = members.optional(TAGS.sequence)?.content ?? new Uint8Array();
  const extensions = members.last(members.optional(tagged(0)));
  if (version !== undefined && toHex(version.content) !== '01')
    throw refusal(`${WHAT} names another version than 2`, 'make a list of version 2');
  if (toHex(algorithm.whole) !== toHex(ALGORITHM))
    throw refusal(`${WHAT} is not to be signed with ECDSA and SHA-256`, 'set ecdsa-with-SHA256');
  const period = periodOf(from, next && secondsOf(next, WHAT));
  const read = readEntries(asn1, list, period);
  // Programs differ in whether they heed them.
  if (version === undefined && (extensions !== undefined || read.hasExtensions))
    throw refusal(`${WHAT} is of version 1, and has extensions`, 'make a list of version 2');
  return {
    ...read,
    issuer: exactly(asn1, issuer.whole, asn1.Name, `the issuer of ${WHAT}`),
    period,
    extensions: extensionsIn(asn1, extensions?.content, LIST_EXTENSIONS),
  };
}

function claimOf(removed: readonly Entry[], postdated: readonly Entry[], revoked: readonly Entry[]): string {
  const present = revoked.filter(({ isPostdated }) => !isPostdated);
  const claims = [
    removed.length > 0 && `makes ${serialsText(removed)} good again (${REMOVAL})`,
    postdated.length > 0 && `revokes ${serialsText(postdated)} only in the future`,
    present.length > 0 && `revokes ${serialsText(present)}`,
  ];
  return claims.filter(Boolean).join(', and ') || 'revokes nothing';
}
