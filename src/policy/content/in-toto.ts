/**
 * Decodes in-toto statements (versions 0.1 and 1). A statement is a JSON document about software. It lists
 * artifacts with their digests. Its "predicate" makes a claim about these artifacts, such as how they were
 * built.
 *
 * Below, a "consumer" is a program that reads the signed statement.
 */
import type { JsonPath } from '../../core/json.js';
import { quoted, visible } from '../../core/untrusted.js';
import { isObject, type Json, type JsonObject } from './json.js';
import { jsonLines } from './json-lines.js';
import { countOf, type DecodedMessage, type DisplayField, excerpt, refusal } from './message-type.js';

/** The decoded payload of a DSSE envelope, which is the signed container of a statement (see `dsse.ts`). */
export type DecodedPayload = Pick<DecodedMessage, 'summary' | 'fields' | 'facts'>;

const PAYLOAD_TYPE = /^application\/vnd\.in-toto(?:\.[\w.-]+)?\+json$/;
const VERSIONS: readonly Json[] = ['https://in-toto.io/Statement/v1', 'https://in-toto.io/Statement/v0.1'];
const MAX_SUBJECTS = 1024;
const MAX_NAME = 1024;

const SPECIFICATION = 'write the statement as https://in-toto.io/Statement/v1 has it';

/**
 * Normalises the name of a JSON member, so that `predicateType`, `PredicateType` and `predicate_type` give
 * the same result. Lenient consumers treat such names as equal.
 */
const normalizedMemberName = (name: string): string => name.toUpperCase().toLowerCase().replaceAll('_', '');

/**
 * Matches the names of the objects in a predicate that hold build variables, such as `parameters` and `env`.
 * The build chooses the member names inside these objects freely.
 */
const VARIABLE_CONTAINERS =
  /^(?:(?:external|internal)?parameters|build_?(?:config|args)|env(?:ironment)?|arg(?:ument)?s|var(?:iable)?s|annotations|labels)$/i;

/**
 * Whether the JSON member at this path is a build variable: a member of the predicate whose name ends with
 * `_proxy`, or that is inside one of the `VARIABLE_CONTAINERS`.
 *
 * The parser in `json.ts` normally rejects two names that differ only in case. Build variables are exempt, so
 * that a statement can have both `HTTP_PROXY` and `http_proxy`. The exemption is safe, because approvers see
 * both variables, and no approval rule evaluates them.
 */
export const isVariable = ([first, ...rest]: JsonPath): boolean =>
  first === 'predicate' &&
  (/_proxy$/i.test(String(rest.pop())) || rest.some((name) => VARIABLE_CONTAINERS.test(String(name))));

/**
 * Whether a consumer could treat the payload as an in-toto statement. The older in-toto document types,
 * `link` and `layout`, are not statements.
 */
export function isStatement(payloadType: string, json: Json | undefined): json is JsonObject {
  if (!isObject(json)) return false;
  const names = Object.keys(json).map(normalizedMemberName);
  if (names.includes('predicatetype')) return true;
  const isOlder = (json._type === 'link' || json._type === 'layout') && !names.includes('subject');
  return /in-toto/i.test(payloadType) && !isOlder;
}

export function decodeStatement(payloadType: string, statement: JsonObject): DecodedPayload {
  const { _type: version = null, subject, predicateType: type, predicate, ...others } = statement;
  if (!PAYLOAD_TYPE.test(payloadType))
    throw refusal(
      `the payload looks like an in-toto statement, and its type is ${excerpt(payloadType)}`,
      'give the payload type application/vnd.in-toto+json',
    );
  const rest = otherFields('statement', others, ['type', 'subject', 'predicatetype', 'predicate']);
  if (!VERSIONS.includes(version))
    throw refusal('the _type of the statement is not that of version 1 or 0.1', SPECIFICATION);
  if (typeof type !== 'string' || type.length > MAX_NAME || !/^[a-z][a-z\d+.-]*:[!-~]+$/i.test(type))
    throw refusal('the predicateType of the statement is not a URI', SPECIFICATION);
  if (!Array.isArray(subject) || subject.length === 0)
    throw refusal('the statement has no subject', 'list the artifacts in `subject`, each with its digest');
  if (subject.length > MAX_SUBJECTS)
    throw refusal(`the statement has more than ${MAX_SUBJECTS} subjects`, 'make several statements');
  const artifacts = subject.map(decodeArtifact);
  const names = artifacts.flatMap(({ name }) => name ?? []);
  const more = artifacts.length > 1 ? ` and ${countOf(artifacts.length - 1, 'other artifact')}` : '';
  return {
    summary: `an attestation of ${artifacts[0]!.title}${more}, of type ${excerpt(type)}`,
    fields: [
      ...artifacts.flatMap(({ fields }) => fields),
      { name: 'predicate type', value: visible(type) },
      { name: 'predicate', value: predicate === undefined ? 'none' : jsonLines(predicate) },
      ...rest,
      { name: 'statement', value: String(version) },
    ],
    // Omit `names` unless every artifact has a name. Otherwise an approval rule would check only the named
    // artifacts, and would allow the unnamed ones along with them.
    facts: { type, names: names.length === artifacts.length ? names : undefined },
  };
}

interface Artifact {
  readonly name: string | undefined;
  /** The artifact's short description for the summary. */
  readonly title: string;
  readonly fields: readonly DisplayField[];
}

/** The number of hex digits of each well-known digest algorithm. */
const HEX_DIGITS = new Map(Object.entries({ sha1: 40, sha224: 56, sha256: 64, sha384: 96, sha512: 128 }));

function decodeArtifact(subject: Json, index: number): Artifact {
  const label = `artifact ${index + 1}`;
  if (!isObject(subject)) throw refusal(`${label} of the statement is not an object`, SPECIFICATION);
  const { name = '', digest, ...others } = subject;
  const rest = otherFields(label, others, ['name', 'digest']);
  if (typeof name !== 'string' || name.length > MAX_NAME)
    throw refusal(`the name of ${label} is not a string of at most ${MAX_NAME} characters`, SPECIFICATION);
  const digests = Object.entries(isObject(digest) ? digest : {}).map((entry) => digestText(label, ...entry));
  if (digests.length === 0)
    throw refusal(`${label} of the statement has no digest`, 'add "digest": {"sha256": HEX}');
  const short = quoted(digests[0]!, 26).slice(1, -1);
  return {
    name: name === '' ? undefined : name,
    title: name === '' ? short : `${excerpt(name)} (${short})`,
    fields: [
      { name: label, value: name === '' ? 'without a name' : visible(JSON.stringify(name)) },
      ...digests.map((text) => ({ name: 'digest', value: visible(text) })),
      ...rest,
    ],
  };
}

function digestText(label: string, algorithm: string, value: Json): string {
  const digits = HEX_DIGITS.get(algorithm.toLowerCase());
  if (!/^[\w.-]{1,64}$/.test(algorithm) || typeof value !== 'string' || !/^[!-~]{1,1024}$/.test(value))
    throw refusal(`the digest ${excerpt(algorithm)} of ${label} is not an ASCII word`, SPECIFICATION);
  if (digits !== undefined && !(value.length === digits && /^[\da-f]+$/i.test(value)))
    throw refusal(
      `the digest ${algorithm} of ${label} does not have ${digits} hex digits`,
      'give the whole digest in hex, without a prefix',
    );
  return `${algorithm}:${value}`;
}

/**
 * Formats `others` as one field for approvers. `others` holds the JSON members that the decoder does not
 * interpret. Throws `CONTENT` if a lenient consumer could mistake one of their names for a name in `known`,
 * for example `Subject` for `subject`.
 */
function otherFields(label: string, others: JsonObject, known: readonly string[]): DisplayField[] {
  const names = Object.keys(others);
  const lookalike = names.find((name) => known.includes(normalizedMemberName(name)));
  if (lookalike !== undefined)
    throw refusal(
      `the name ${excerpt(lookalike)} in the ${label} can be mistaken for another`,
      SPECIFICATION,
    );
  return names.length === 0 ? [] : [{ name: `more of ${label}`, value: jsonLines(others) }];
}
