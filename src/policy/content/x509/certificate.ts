/**
 * The message type `certificate`: a certificate without its signature (TBSCertificate, RFC 5280 §4.1), which
 * a CA signs with ECDSA and SHA-256.
 *
 * This folder decodes the four X.509 message types.
 */
import type { TBSCertificate } from '@peculiar/asn1-x509';
import { toHex } from '../../../core/bytes.js';
import { type DerElement, element, sequenceOf } from '../../../core/der.js';
import { lateStartText, lifetimeDays, periodText } from '../duration.js';
import { type MessageType, refusal, sha256, singleDigest, timeText } from '../message-type.js';
import { type Asn1, checkSize, ECDSA_WITH_SHA256, loadAsn1, parseExactly } from './asn1.js';
import { asUnknown, type ExtensionContent } from './extension.js';
import { checkUnsigned, inputFormatsOf, signedAs } from './forms.js';
import { hashField, holderOf } from './holder.js';
import { holderKeyOf } from './keys.js';
import { nameFields } from './names.js';
import { ANY_PURPOSE, purposesText, templatePurpose } from './purposes.js';
import { elementOf, isShortest, membersOf, notDerError, TAGS } from './values.js';

const V1 = 0;
const V3 = 2;
/**
 * RFC 5280 limits serial numbers to 20 bytes. Longer ones are accepted, because some CAs have issued them.
 */
const REGULAR_SERIAL_BYTES = 20;
const MAX_SERIAL_BYTES = 64;
/** The tag of the extensions, which are the last member of a certificate. */
const EXTENSIONS = 0xa3;
const UNIQUE_IDS = [
  [0x82, 'holder unique id'],
  [0x81, 'issuer unique id'],
] as const;
const GENERALIZED_TIME = 0x18;

export const certificate: MessageType = {
  hash: 'SHA-256',
  forms: inputFormatsOf('certificate'),
  signed: signedAs('CERTIFICATE'),
  read: async (message, context) => {
    checkUnsigned(message, 'certificate');
    const asn1 = await loadAsn1();
    const { content, extensions, identifiers } = partsOf(asn1, message);
    const { signature, issuer, subject } = content;
    if (signature.algorithm !== ECDSA_WITH_SHA256 || signature.parameters !== undefined)
      throw refusal('the certificate is not to be signed with ECDSA and SHA-256', 'set ecdsa-with-SHA256');
    const serial = serialText(new Uint8Array(content.serialNumber));
    const holder = holderOf(asn1, subject, extensions, [versionOf(content, extensions), ...identifiers]);
    const { names, ca, riskFlags } = holder;
    const from = content.validity.notBefore.getTime().getTime();
    const until = content.validity.notAfter.getTime().getTime();
    if (until < from) throw refusal('the certificate ends before it begins', 'correct its dates');
    const days = lifetimeDays((until - from) / 1000);
    const length = periodText((until - from) / 1000);
    const key = holderKeyOf(asn1, content.subjectPublicKeyInfo, context);
    const purposes = new Set([
      ...(holder.purposes.length > 0 ? holder.purposes : [ANY_PURPOSE]),
      ...holder.usages,
      // Microsoft's certificate template `DomainController` counts as a purpose, because it makes Windows
      // accept the subject as a Kerberos server. Other templates are only labels.
      ...holder.templates.filter((name) => /DomainController/i.test(name)).map(templatePurpose),
    ]);
    const title = holder.isPrecertificate ? 'precertificate' : 'certificate';
    return {
      summary: `a ${title} ${ca ? 'of a CA, ' : ''}${key.isWeak ? 'with a weak key, ' : ''}for ${holder.title}, for ${length}${lateStartText(from / 1000)}${purposesText(purposes, ca)}`,
      fields: [
        ...holder.fields,
        { name: 'valid from', value: timeText(from / 1000) },
        { name: 'valid until', value: `${timeText(until / 1000)} (${length})` },
        { name: 'key', value: key.text },
        ...nameFields('issuer', issuer),
        { name: 'serial number', value: serial },
        hashField(message),
      ],
      facts: {
        names,
        days,
        expires: until / 1000,
        ca,
        purposes: [...purposes],
        ...(key.isWeak && { weakKey: true }),
      },
      riskFlags,
      digests: singleDigest(sha256(message), context),
    };
  },
};

/**
 * Splits a certificate into the DER of its extensions, its unique identifiers, and the remaining content. The
 * ASN.1 library parses only the remaining content.
 */
function partsOf(asn1: Asn1, message: Uint8Array) {
  const what = 'the certificate';
  checkSize(message, what);
  const parts = [...membersOf(elementOf(message, what), what)];
  const extensions = parts.at(-1)?.tag === EXTENSIONS ? parts.pop()?.content : undefined;
  const identifiers = takeUniqueIds(parts);
  if (parts.length > 7 || parts.at(-1)?.tag !== TAGS.sequence) throw notDerError(what);
  if (parts.some(({ whole }) => sequenceOf(whole)?.some(isAncient)))
    throw refusal('the certificate has a date before the year 100', 'set its beginning and its end');
  const rest = element(TAGS.sequence, ...parts.map(({ whole }) => whole));
  return { content: parseExactly(asn1, rest, asn1.TBSCertificate, what), extensions, identifiers };
}

/**
 * Checks the version. A certificate of version 1 or 2 counts as a CA certificate (`caBy`). It has no
 * extension that could say "not a CA", so some verifiers let its subject issue certificates.
 */
function versionOf({ version }: TBSCertificate, extensions: Uint8Array | undefined): ExtensionContent {
  if (version === V3) return { fields: [] };
  if (!(version >= V1 && version < V3) || extensions !== undefined)
    throw refusal(
      'the certificate is not of version 3, and is not an older one without extensions',
      'create a certificate of version 3',
    );
  return { fields: [{ name: 'version', value: String(version + 1) }], caBy: `its version ${version + 1}` };
}

/**
 * Removes `issuerUniqueID` and `subjectUniqueID` from the end of `parts`, and returns them. No standard gives
 * them a meaning, so they are treated like unknown extensions.
 */
function takeUniqueIds(parts: DerElement[]): readonly ExtensionContent[] {
  return UNIQUE_IDS.flatMap(([tag, title]) =>
    parts.at(-1)?.tag === tag ? asUnknown({ title, der: parts.pop()!.content }) : [],
  );
}

/**
 * Whether a date is before the year 100. The ASN.1 library cannot parse such dates. They occur in practice,
 * because Go writes the year 1 for an unset date.
 */
const isAncient = ({ tag, content }: DerElement): boolean =>
  tag === GENERALIZED_TIME && Buffer.from(content).toString('latin1').startsWith('00');

function serialText(serial: Uint8Array): string {
  if (!isShortest(serial)) throw notDerError('the serial number');
  if (serial.length > MAX_SERIAL_BYTES)
    throw refusal(
      'the serial number is too long',
      `use a positive number of at most ${REGULAR_SERIAL_BYTES} bytes`,
    );
  const isRegular =
    serial.length <= REGULAR_SERIAL_BYTES && serial[0]! < 0x80 && serial.some((byte) => byte > 0);
  return isRegular
    ? toHex(serial)
    : `${toHex(serial)} (irregular: no positive number of at most ${REGULAR_SERIAL_BYTES} bytes)`;
}
