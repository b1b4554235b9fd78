/**
 * The decoders for the certificate extensions of Netscape, Microsoft, Entrust and step-ca. Some of these
 * extensions give the certificate's subject an extra name or permission. Approvers would miss it if they saw
 * only the standard extensions of RFC 5280.
 */
import {
  asName,
  asText,
  asValue,
  displayOnly,
  type ExtensionDecoder,
  type ExtensionDecoders,
  type ExtensionInput,
  parsed,
} from './extension.js';
import { nameIn } from './names.js';
import { policiesOf } from './policies.js';
import { ANY_PURPOSE, purposeName, purposeWords } from './purposes.js';
import {
  derText,
  elementOf,
  flagsIn,
  identifierOf,
  membersOf,
  notDerError,
  TAGS,
  valueText,
} from './values.js';

/**
 * OpenSSL's names for the bits of the Netscape certificate type. The first four correspond to the extended
 * key usages in `TYPE_PURPOSES`. For example, `server` allows the same use as `serverAuth`.
 */
const TYPES = ['client', 'server', 'email', 'objsign', 'reserved', 'sslCA', 'emailCA', 'objCA'];
const TYPE_PURPOSES = ['clientAuth', 'serverAuth', 'emailProtection', 'codeSigning'];

const netscapeType: ExtensionDecoder = (given) => {
  const types = flagsIn(given.der, TYPES, given.what);
  return {
    ...displayOnly(given, JSON.stringify(types)),
    caBy: types.some((type) => type.endsWith('CA')) ? "Netscape's type" : undefined,
    usages: TYPE_PURPOSES.filter((_, bit) => types.includes(TYPES[bit]!)),
  };
};

/**
 * Decodes Microsoft's application policies. They are reported as allowed uses of the certificate (`usages`),
 * because Windows reads them instead of the extended key usage.
 */
const applicationPolicies: ExtensionDecoder = (given) => {
  const policies = policiesOf(given);
  const shown = policies.map((policy) =>
    policy.qualifiers === undefined ? purposeWords(policy.policyIdentifier) : policy,
  );
  const usages = policies.map(({ policyIdentifier }) => purposeName(policyIdentifier));
  return { ...displayOnly(given, JSON.stringify(shown)), usages: usages.length > 0 ? usages : [ANY_PURPOSE] };
};

const templateName: ExtensionDecoder = (given) => {
  const template = nameIn(given.der, given.what);
  return { ...displayOnly(given, template), template };
};

/**
 * Decodes the extension that identifies a Microsoft certificate template by object identifier and version
 * numbers.
 */
const templateId: ExtensionDecoder = (given) => {
  const { der, what } = given;
  const [id] = membersOf(elementOf(der, what), what);
  if (id === undefined) throw notDerError(what);
  return { ...displayOnly(given, derText(der, what)), template: identifierOf(id, what) };
};

/**
 * Decodes the security identifier (SID) of the Active Directory account that the subject logs in as (MS-WCCE
 * §2.2.2.7.7.4).
 */
function securityIdentifier(given: ExtensionInput): string {
  const [name, ...others] = parsed(given, given.asn1.GeneralNames);
  if (name?.otherName?.typeId !== '1.3.6.1.4.1.311.25.2.1' || others.length > 0)
    throw notDerError(given.what);
  const { content } = elementOf(new Uint8Array(name.otherName.value), given.what, TAGS.octets);
  const text = Buffer.from(content).toString('latin1');
  if (!/^S(?:-\d+)+$/.test(text)) throw notDerError(given.what);
  return text;
}

/**
 * Decodes the extension in which step-ca records the provisioner (the authentication method) that authorised
 * the certificate. Its members are the provisioner's type, name and credential. Any further members are shown
 * too.
 */
const provisioner: ExtensionDecoder = (given) => {
  const { der, what } = given;
  const members = membersOf(elementOf(der, what), what);
  const titles = ['type ', 'name ', 'credential '];
  const texts = members.map((member, at) => {
    const text = Buffer.from(member.content).toString('latin1');
    const isText = member.tag === TAGS.octets && /^[ -~]*$/.test(text);
    return (titles[at] ?? '') + (isText ? JSON.stringify(text) : valueText(member, what));
  });
  return displayOnly(given, texts.join(', '));
};

export const VENDOR_EXTENSIONS: ExtensionDecoders = {
  '2.16.840.1.113730.1.1': ['Netscape type', netscapeType],
  '2.16.840.1.113730.1.2': ['Netscape base URL', asText],
  '2.16.840.1.113730.1.3': ['Netscape revocation URL', asText],
  '2.16.840.1.113730.1.4': ['Netscape CA revocation URL', asText],
  '2.16.840.1.113730.1.7': ['Netscape renewal URL', asText],
  '2.16.840.1.113730.1.8': ['Netscape policy URL', asText],
  '2.16.840.1.113730.1.12': ['Netscape server name', asName('nsSslServerName')],
  '2.16.840.1.113730.1.13': ['Netscape comment', asText],
  '1.3.6.1.4.1.311.20.2': ['template name', templateName],
  '1.3.6.1.4.1.311.21.1': ['version of the CA', asValue(TAGS.integer)],
  '1.3.6.1.4.1.311.21.2': ['previous CA certificate', asValue(TAGS.octets)],
  '1.3.6.1.4.1.311.21.7': ['template', templateId],
  '1.3.6.1.4.1.311.21.10': ['application policies', applicationPolicies],
  '1.3.6.1.4.1.311.25.2': ['SID', asName('SID', securityIdentifier)],
  '1.2.840.113533.7.65.0': ['Entrust version', asValue(TAGS.sequence)],
  '1.3.6.1.4.1.37476.9000.64.1': ['step-ca provisioner', provisioner],
};
