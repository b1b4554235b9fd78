/**
 * Trustees as users write them, in JSON, and in their binary form, which every hash and backup file holds.
 */

import { z } from 'zod';
import { equalBytes } from '../../core/bytes.js';
import { decode, encode, UndecodableError } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { jsonOf } from '../../core/json.js';
import { describeJsonMistake } from '../../core/json-mistakes.js';
import {
  leaves,
  type Policy,
  parseTrusteePolicy,
  policyFromPlain,
  policyToPlain,
} from '../crypto/access/policy.js';
import {
  type Recipient,
  type RecoveryKeyRecipient,
  recipientFromPem,
  recipientFromShortForm,
  recipientFromSpki,
  shortForm,
} from './recipient.js';
import { hasRepeatedKey, isTrusteeScheme, makeTrustees, type Trustees } from './trustees.js';

/** The maximum number of trustees. Each trustee with an RSA key adds 7.5 KB to a backup. */
export const MAX_TRUSTEES = 16;
const MAX_BYTES = 16 * 1024;

const refusal = (message: string, hint: string): MpcError => new MpcError('FILE', message, { hint });

const trusteesFileSchema = z.strictObject({
  policy: z.unknown(),
  keys: z.record(z.string(), z.string()),
});

/**
 * Whether the text of a recipient is a list of trustees, and not the PEM of a recovery key. The text may
 * begin with a comment.
 */
export const isTrusteesText = (text: string): boolean =>
  text.trimStart().startsWith('{') || /"(?:policy|keys)"\s*:/.test(text);

/**
 * Parses the text of trustees.json. The values in `keys` are file names or the PEM itself. `source` names the
 * file in errors. Throws `FILE`.
 */
export function parseTrusteesFile(
  text: string,
  source = 'the list of trustees',
): z.output<typeof trusteesFileSchema> {
  const json = jsonOf(text, source, 'FILE');
  try {
    return trusteesFileSchema.parse(json);
  } catch {
    const slip = json === undefined ? describeJsonMistake(text) : undefined;
    throw refusal(
      `the list of trustees is not JSON with the fields "policy" and "keys"${slip ? `: ${slip}` : ''}`,
      'write {"policy": {"threshold": 3, "of": ["ann", …]}, "keys": {"ann": "ann.pub.pem", …}}',
    );
  }
}

/**
 * The recipient in `text`: the PEM of a public recovery key, or trustees with the PEM of their keys. Throws
 * `FILE`.
 */
export const recipientFromText = (text: string): Recipient =>
  isTrusteesText(text) ? trusteesFromText(text) : recipientFromPem(text);

function trusteesFromText(text: string): Trustees {
  const file = parseTrusteesFile(text);
  const policy = parseTrusteePolicy(file.policy);
  const names = leaves(policy);
  const extra = Object.keys(file.keys).find((name) => !names.includes(name));
  if (extra !== undefined || names.length > MAX_TRUSTEES)
    throw refusal(
      `the list of trustees has keys that its policy does not name, or more than ${MAX_TRUSTEES} trustees`,
      'name each trustee once in "policy" and once in "keys"',
    );
  const keys = new Map<PartyName, RecoveryKeyRecipient>();
  for (const name of names) {
    const pem = Object.hasOwn(file.keys, name) ? file.keys[name] : undefined;
    if (pem === undefined)
      throw refusal(`the list of trustees has no key of ${name}`, 'add its file to "keys"');
    keys.set(name, keyOfTrustee(name, pem));
  }
  if (hasRepeatedKey([...keys.values()]))
    throw refusal(
      'two trustees have the same key',
      'let each trustee create a key: `ecdsa-mpc backup keygen`',
    );
  return trusteesOf(policy, keys);
}

function keyOfTrustee(name: PartyName, pem: string): RecoveryKeyRecipient {
  try {
    return recipientFromPem(pem);
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    throw new MpcError('FILE', `the key of the trustee ${name}: ${error.message}`, { hint: error.hint });
  }
}

const trusteesOf = (policy: Policy, keys: ReadonlyMap<PartyName, RecoveryKeyRecipient>): Trustees =>
  makeTrustees(encode([policyToPlain(policy), ...[...keys.values()].map(shortForm)]), policy, keys);

/** The trustees of exactly this binary form. Throws {@link UndecodableError} for anything else. */
function trusteesFromBytes(encoded: Uint8Array): Trustees {
  const plain = decode(encoded, MAX_BYTES);
  const [policyPlain = null, ...listed] = Array.isArray(plain) ? plain : [];
  const policy: Policy = policyFromPlain(policyPlain, true);
  const names = leaves(policy);
  if (names.length > MAX_TRUSTEES || names.length !== listed.length)
    throw new UndecodableError('trustees: not one key for each');
  const keys = listed.map((key) => (key instanceof Uint8Array ? recipientFromShortForm(key) : undefined));
  if (!keys.every((key) => key !== undefined)) throw new UndecodableError('trustees: not a recovery key');
  if (hasRepeatedKey(keys)) throw new UndecodableError('trustees: a key is repeated');
  return trusteesOf(policy, new Map(names.map((name, index) => [name, keys[index]!])));
}

/**
 * Decodes the recipient of a backup file. Throws {@link UndecodableError} if `encoded` is not a recipient of
 * this scheme.
 */
export function recipientFromBytes(scheme: Recipient['scheme'], encoded: Uint8Array): Recipient {
  const recipient = isTrusteeScheme(scheme) ? trusteesFromBytes(encoded) : recipientFromSpki(encoded);
  if (recipient?.scheme !== scheme || !equalBytes(recipient.encoded, encoded))
    throw new UndecodableError(`not a key for ${scheme}`);
  return recipient;
}
