/**
 * Decodes the X.509 extensions that contain general names: name constraints, CRL distribution points,
 * information access, and issuer alternative names. A general name is a name with a type, such as a DNS name
 * or a URI.
 */
import type { DistributionPointName, GeneralName, GeneralSubtree } from '@peculiar/asn1-x509';
import { displayOnly, type ExtensionDecoder, type ExtensionInput, jsonOf, parsed } from './extension.js';

const FORMS: Readonly<Record<string, string>> = {
  dNSName: 'DNS name',
  iPAddress: 'IP address',
  rfc822Name: 'email address',
  uniformResourceIdentifier: 'URI',
  directoryName: 'directory name',
  registeredID: 'registered id',
  otherName: 'other name',
};

/** Formats a general name. The value is quoted, so that it cannot be mistaken for the surrounding words. */
const nameWords = (given: ExtensionInput, name: GeneralName): string =>
  Object.entries(name)
    .filter(([, value]) => value !== undefined)
    .map(([form, value]) => `${FORMS[form] ?? form} ${jsonOf(given, value)}`)
    .join(', ');

const namesWords = (given: ExtensionInput, names: readonly GeneralName[]): string =>
  Array.from(names, (name) => nameWords(given, name)).join(', ') || 'no name';

const clauses = (parts: readonly (string | undefined)[], mark: string): string =>
  parts.filter(Boolean).join(mark) || 'none';

function subtreeWords(given: ExtensionInput, { base, minimum, maximum }: GeneralSubtree): string {
  const isWhole = minimum === 0 && maximum === undefined;
  return nameWords(given, base) + (isWhole ? '' : ` (levels ${minimum} to ${maximum ?? 'any'})`);
}

export const constraints: ExtensionDecoder = (given) => {
  const { permittedSubtrees, excludedSubtrees } = parsed(given, given.asn1.NameConstraints);
  const list = (verb: string, subtrees: readonly GeneralSubtree[] | undefined): string | undefined =>
    subtrees &&
    `${verb} ${Array.from(subtrees, (each) => subtreeWords(given, each)).join(', ') || 'an empty list'}`;
  return displayOnly(
    given,
    clauses([list('permits', permittedSubtrees), list('excludes', excludedSubtrees)], '; '),
  );
};

export const pointWords = (given: ExtensionInput, point: DistributionPointName): string =>
  point.fullName === undefined
    ? `at the issuer's name with ${jsonOf(given, point.nameRelativeToCRLIssuer)}`
    : `at ${namesWords(given, point.fullName)}`;

export const distributionPoints: ExtensionDecoder = (given) => {
  const points = Array.from(
    parsed(given, given.asn1.CRLDistributionPoints),
    ({ distributionPoint, reasons, cRLIssuer }) =>
      clauses(
        [
          distributionPoint && pointWords(given, distributionPoint),
          reasons && `only for ${reasons.toJSON().join(', ') || 'no reason'}`,
          cRLIssuer && `signed by ${namesWords(given, cRLIssuer)}`,
        ],
        ', ',
      ),
  );
  return displayOnly(given, clauses(points, '; '));
};

const METHODS: Readonly<Record<string, string>> = {
  '1.3.6.1.5.5.7.48.1': 'OCSP',
  '1.3.6.1.5.5.7.48.2': 'certificate',
  '1.3.6.1.5.5.7.48.3': 'time stamps',
  '1.3.6.1.5.5.7.48.5': 'repository',
};

/**
 * Decodes the authority information access or the subject information access. Both extensions have the same
 * syntax.
 */
export const access: ExtensionDecoder = (given) => {
  const locations = Array.from(
    parsed(given, given.asn1.AuthorityInfoAccessSyntax),
    ({ accessMethod, accessLocation }) =>
      `${METHODS[accessMethod] ?? accessMethod} at ${nameWords(given, accessLocation)}`,
  );
  return displayOnly(given, clauses(locations, '; '));
};

export const issuerNames: ExtensionDecoder = (given) =>
  displayOnly(given, namesWords(given, parsed(given, given.asn1.IssueAlternativeName)));
