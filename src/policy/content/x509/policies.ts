/**
 * Decodes certificate policies and policy constraints (RFC 5280 §4.2.1.4, §4.2.1.11).
 *
 * They are decoded by hand, because `parseExactly` in `asn1.ts` would reject some valid ones. That function
 * requires the ASN.1 library to serialise a parsed value back to the same bytes, and for some of these values
 * the library cannot.
 */
import { displayOnly, type ExtensionDecoder, type ExtensionInput } from './extension.js';
import { elementOf, identifierOf, membersOf, notDerError, TAGS, valueText } from './values.js';

export interface CertificatePolicy {
  readonly policyIdentifier: string;
  /** The policy qualifiers as text: links to the CA's practice statement, and user notices. */
  readonly qualifiers?: string | undefined;
}

export const policiesOf = ({ der, what }: ExtensionInput): readonly CertificatePolicy[] =>
  membersOf(elementOf(der, what), what).map((policy) => {
    const [id, qualifiers, ...others] = membersOf(policy, what);
    if (id === undefined || others.length > 0 || (qualifiers && qualifiers.tag !== TAGS.sequence))
      throw notDerError(what);
    const text = qualifiers && valueText(qualifiers, what);
    // Use single quotes, because the text is shown inside JSON, where double quotes would need backslashes.
    const readable = text?.replaceAll("'", '\\u0027').replaceAll('"', "'");
    return { policyIdentifier: identifierOf(id, what), qualifiers: readable };
  });

export const policies: ExtensionDecoder = (given) => displayOnly(given, JSON.stringify(policiesOf(given)));

export const policyConstraints: ExtensionDecoder = (given) => {
  const { der, what } = given;
  const titles = ['requireExplicitPolicy', 'inhibitPolicyMapping'];
  const limits = membersOf(elementOf(der, what), what).map((limit, at, all) => {
    const title = titles[limit.tag - 0x80];
    if (title === undefined || limit.tag <= (all[at - 1]?.tag ?? 0)) throw notDerError(what);
    return `${title} ${valueText({ ...limit, tag: TAGS.integer }, what)}`;
  });
  return displayOnly(given, limits.join(', ') || 'none');
};
