/** Policies of a certificate (RFC 5280 §4.2.1.4, §4.2.1.11). The ASN.1 library cannot write all of them again. */
import { type Given, type Reader, saying } from './extension.js';
import { elementOf, identifierOf, membersOf, notDer, TAGS, valueText } from './values.js';

export interface Policy {
  readonly policyIdentifier: string;
  /** Links to the rules of the CA, and notices, as text. */
  readonly qualifiers?: string | undefined;
}

export const policiesOf = ({ der, what }: Given): readonly Policy[] =>
  membersOf(elementOf(der, what), what).map((policy) => {
    const [id, qualifiers, ...others] = membersOf(policy, what);
    if (id === undefined || others.length > 0 || (qualifiers && qualifiers.tag !== TAGS.sequence))
      throw notDer(what);
    const text = qualifiers && valueText(qualifiers, what);
    // Single quotes need no backslash in JSON.
    const readable = text?.replaceAll("'", '\\u0027').replaceAll('"', "'");
    return { policyIdentifier: identifierOf(id, what), qualifiers: readable };
  });

export const policies: Reader = (given) => saying(given, JSON.stringify(policiesOf(given)));

export const policyConstraints: Reader = (given) => {
  const { der, what } = given;
  const titles = ['requireExplicitPolicy', 'inhibitPolicyMapping'];
  const limits = membersOf(elementOf(der, what), what).map((limit, at, all) => {
    const title = titles[limit.tag - 0x80];
    if (title === undefined || limit.tag <= (all[at - 1]?.tag ?? 0)) throw notDer(what);
    return `${title} ${valueText({ ...limit, tag: TAGS.integer }, what)}`;
  });
  return saying(given, limits.join(', ') || 'none');
};
