/**
 * The decoders for the known extensions that apply to a whole certificate revocation list (CRL), and not to a
 * single entry. RFC 5280 §5.2 and Microsoft define these extensions.
 */
import { bytesToBigint } from '../../../core/bytes.js';
import { element } from '../../../core/der.js';
import { visible } from '../../../core/untrusted.js';
import { parseExactly } from './asn1.js';
import { DerCursor, tagged } from './cursor.js';
import {
  asType,
  asValue,
  displayOnly,
  type ExtensionDecoder,
  type ExtensionDecoders,
  type ExtensionInput,
} from './extension.js';
import { access, distributionPoints, issuerNames, pointWords } from './name-extensions.js';
import { asTime, NEXT_PUBLICATION } from './revocation.js';
import { elementOf, flagsIn, isShortest, notDerError, TAGS } from './values.js';

export const DELTA = '2.5.29.27';
export const SCOPE = '2.5.29.28';

/** The maximum size of a CRL number. This is more lenient than RFC 5280 §5.2.3, which allows 20 bytes. */
const MAX_NUMBER_BYTES = 64;

function numberIn({ der, what }: ExtensionInput): bigint {
  const { content } = elementOf(der, what, TAGS.integer);
  if (!isShortest(content) || content[0]! >= 0x80 || content.length > MAX_NUMBER_BYTES)
    throw notDerError(what);
  return bytesToBigint(content);
}

/** The names of the reason flags, by bit position (RFC 5280 §4.2.1.13). */
const REASON_FLAGS = [
  ...['unused', 'keyCompromise', 'cACompromise', 'affiliationChanged', 'superseded'],
  ...['cessationOfOperation', 'certificateHold', 'privilegeWithdrawn', 'aACompromise'],
];

/**
 * Decodes the extension "issuing distribution point" (RFC 5280 §5.2.5). It restricts the CRL to certain
 * certificates or revocation reasons.
 */
const scope: ExtensionDecoder = (given) => {
  const { asn1, der, title, what } = given;
  const members = DerCursor.of(der, what);
  const point = members.optional(tagged(0));
  const words = [
    point && pointWords(given, parseExactly(asn1, point.content, asn1.DistributionPointName, what)),
    members.flag(0x81) && 'only certificates that are no CA',
    members.flag(0x82) && 'only certificates of CAs',
  ];
  const reasons = members.optional(0x83);
  words.push(
    reasons && `only for ${flagsIn(element(TAGS.bits, reasons.content), REASON_FLAGS, what).join(', ')}`,
    members.flag(0x84) && 'also certificates of other issuers (indirect)',
    members.flag(0x85) && 'only attribute certificates',
  );
  const value = members.last(words.filter(Boolean).join('; ') || 'no restriction');
  return { fields: [{ name: title, value: visible(value) }] };
};

export const LIST_EXTENSIONS: ExtensionDecoders = {
  '2.5.29.18': ['issuer alternative names', issuerNames],
  '2.5.29.20': ['CRL number', (given) => displayOnly(given, `${numberIn(given)}`)],
  [DELTA]: ['delta', (given) => displayOnly(given, `the changes since the CRL number ${numberIn(given)}`)],
  [SCOPE]: ['issuing distribution point', scope],
  '2.5.29.35': ['issuer key identifier', asType((asn1) => asn1.AuthorityKeyIdentifier)],
  '2.5.29.46': ['delta revocation lists', distributionPoints],
  '2.5.29.60': ['keeps expired ones since', asTime],
  '1.3.6.1.5.5.7.1.1': ['about the issuer', access],
  '1.3.6.1.4.1.311.21.1': ['CA version', asValue(TAGS.integer)],
  '1.3.6.1.4.1.311.21.14': ['published at', distributionPoints],
  ...NEXT_PUBLICATION,
};
