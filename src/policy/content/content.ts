/**
 * This folder decodes the messages that ecdsa-mpc signs. A requester names a message type and supplies the
 * whole message. Every party decodes the message itself, and computes the digests to sign from it. A party
 * signs nothing if its decoder rejects the message.
 *
 * {@link decodeMessage} is the entry point. Its result has:
 *
 * - `summary`: one line for lists of requests.
 * - `fields`: the details that an approver has to see. {@link describe} formats them.
 * - `facts`: the decoded values that approval rules evaluate.
 * - `digests`: the hashes to sign, each with the derivation path of its key.
 *
 * To add a message type, create a file for it and add a line to {@link MESSAGE_TYPES}.
 * docs/reference/message-types.md describes all types.
 */

import { MpcError } from '../../core/errors.js';
import { block, folded, WIDTH } from '../../core/untrusted.js';
import type { CurveName } from '../../mpc/crypto/curve/curve.js';
import { ECDSA_CURVES } from '../../mpc/crypto/curve/names.js';
import { bitcoinMessage } from './bitcoin/message.js';
import { bitcoin } from './bitcoin/psbt.js';
import { bytes } from './bytes.js';
import { digest } from './digest.js';
import { dsse } from './dsse.js';
import { ethereumAuthorization } from './ethereum/authorization.js';
import { ethereumMessage } from './ethereum/message.js';
import { ethereum } from './ethereum/transaction.js';
import { ethereumTypedData } from './ethereum/typed-data.js';
import { decodeInputText, formatProblemOf, textIn } from './forms.js';
import { jwt } from './jwt.js';
import { withMarks } from './marks.js';
import {
  type DecodedMessage,
  type DecoderContext,
  type InputFormats,
  type MessageType,
  refusal,
} from './message-type.js';
import type { MessageTypeName } from './message-type-names.js';
import { solana } from './solana/message-type.js';
import { sshCertificate } from './ssh/certificate.js';
import { ssh } from './ssh.js';
import { text } from './text.js';
import { certificate } from './x509/certificate.js';
import { certificateRequest } from './x509/certificate-request.js';
import { crl } from './x509/crl.js';
import { ocsp } from './x509/ocsp.js';

export type { Token } from './catalog.js';
export type {
  DecodedFields,
  DecodedMessage,
  DecoderContext,
  DigestToSign,
  DisplayField,
  MessageType,
  SigningKey,
} from './message-type.js';
export { isMessageTypeName, type MessageTypeName } from './message-type-names.js';

export const MESSAGE_TYPES = {
  bytes,
  text,
  jwt,
  dsse,
  certificate,
  'certificate-request': certificateRequest,
  crl,
  ocsp,
  ssh,
  'ssh-certificate': sshCertificate,
  ethereum,
  'ethereum-message': ethereumMessage,
  'ethereum-typed-data': ethereumTypedData,
  'ethereum-authorization': ethereumAuthorization,
  bitcoin,
  'bitcoin-message': bitcoinMessage,
  solana,
  digest,
} satisfies Readonly<Record<MessageTypeName, MessageType>>;

/**
 * The message types that a new key signs by default, unless it is a BIP-340 key. Keys created by version
 * 0.1.0 also sign these types.
 */
const DEFAULT_KINDS: readonly MessageTypeName[] = ['bytes'];

export const defaultKindsOn = (curve: CurveName): MessageTypeName[] =>
  curve === 'BIP-340' ? ['bitcoin'] : [...DEFAULT_KINDS];

export const curvesOf = ({ curves = ECDSA_CURVES }: MessageType): readonly CurveName[] => curves;

const MESSAGE_TYPE_ENTRIES = Object.entries(MESSAGE_TYPES) as readonly (readonly [
  MessageTypeName,
  MessageType,
])[];

/**
 * Converts a message from an input format that its type accepts, such as hex, to raw bytes. A message in any
 * other format is returned unchanged, and the decoder then accepts or rejects it. Only the party at which a
 * request starts calls this function. Its peers receive the raw bytes.
 */
export function plainMessage(name: MessageTypeName, message: Uint8Array): Uint8Array {
  const { forms }: MessageType = MESSAGE_TYPES[name];
  if (forms === undefined) return message;
  const bytes = forms.fits(message) ? message : (decodeInputText(forms, textIn(message)) ?? message);
  return forms.inner?.(bytes) ?? bytes;
}

/**
 * Guesses the type of `message` from its shape, in any input format. The guess is used only in error
 * messages, and never selects the type that is signed.
 */
export function guessMessageType(message: Uint8Array): MessageTypeName | undefined {
  const text = textIn(message);
  // `fits` tests the shape of raw bytes. Skip that test for the type `digest`, because every 32-byte message
  // would pass it.
  const isOf = (name: MessageTypeName, forms: InputFormats) =>
    (name !== 'digest' && forms.fits(message)) || decodeInputText(forms, text) !== undefined;
  return MESSAGE_TYPE_ENTRIES.find(([name, { forms }]) => forms !== undefined && isOf(name, forms))?.[0];
}

/**
 * Adds a likely cause to a decoder's error: the message looks like another type, or its text encoding is
 * malformed.
 */
function withLikelyCause(error: MpcError, name: MessageTypeName, message: Uint8Array): MpcError {
  const { forms }: MessageType = MESSAGE_TYPES[name];
  const other = guessMessageType(message);
  if (other === name) return error;
  if (other !== undefined)
    return refusal(
      `${error.message}; the message looks like one of type ${other}`,
      other === 'digest'
        ? 'give the whole message, not its hash'
        : `sign it as type ${other}, with a key that allows this message type`,
      error,
    );
  const text = textIn(message);
  const problem = forms === undefined || text === undefined ? undefined : formatProblemOf(forms, text);
  return problem === undefined
    ? error
    : new MpcError('CONTENT', `${error.message}; ${problem}`, { hint: error.hint, cause: error });
}

/**
 * Decodes `message` as the message type `name`. The caller must have checked that the key may sign that type.
 * Throws `CONTENT` if the type's decoder rejects the message. Also throws `CONTENT` if the signature could be
 * misused, for example as the signature of a Bitcoin payment or of another message type.
 */
export async function decodeMessage(
  name: MessageTypeName,
  message: Uint8Array,
  context: DecoderContext,
): Promise<DecodedMessage> {
  const kind: MessageType = MESSAGE_TYPES[name];
  const { curve } = context.key;
  if (!curvesOf(kind).includes(curve))
    throw refusal(`no key on ${curve} signs ${name}`, `use a key on ${curvesOf(kind).join(' or ')}`);
  if (kind.hash === 'SHA-256' && curve === 'secp256k1' && message.length === 32)
    throw refusal(
      'the message has 32 bytes: its signature could be a payment on Bitcoin, which signs the hash of a hash',
      'sign a longer or shorter message; sign Bitcoin payments as type bitcoin',
    );
  // Ed25519 signs the message itself, without hashing it first. So refuse a message of 32 or 64 bytes: it
  // could be the hash of a payment or a file, and another system could accept the signature for that payment
  // or file. There are two exceptions:
  //
  // - Types that sign arbitrary bytes anyway (`anything`).
  // - SSH messages and JWTs. So many of their bytes are prescribed that nobody can find a hash of that form.
  const isStructured = name === 'ssh' || name === 'jwt';
  if (curve === 'Ed25519' && !kind.anything && !isStructured && [32, 64].includes(message.length))
    throw refusal(
      `the message has ${message.length} bytes, like a hash: other systems take its signature for that of a payment or a file`,
      'sign a longer or shorter message, or use a key that signs the message type bytes',
    );
  for (const [other, { hash, resembles }] of MESSAGE_TYPE_ENTRIES)
    if (other !== name && !kind.anything && !kind.alone && hash === kind.hash && resembles?.(message))
      throw refusal(`the message could be mistaken for one of type ${other}`, `sign it as type ${other}`);
  try {
    return withMarks(await kind.read(message, context));
  } catch (error) {
    const hasWrongShape = error instanceof MpcError && error.code === 'CONTENT' && !kind.forms?.fits(message);
    throw hasWrongShape ? withLikelyCause(error, name, message) : error;
  }
}

/**
 * Validates the list of message types for one key. Throws `USAGE` if the list is empty, has a duplicate, has
 * a type that `curve` does not support, or has types that must not share a key.
 *
 * For example, `bytes` and `jwt` must not share a key. Both use SHA-256, and every JWT is also valid as
 * `bytes`. A requester could submit a JWT as `bytes`, and so bypass the approval rules for JWTs.
 */
export function checkKinds(names: readonly MessageTypeName[], curve: CurveName): void {
  const refuse = (message: string, hint: string) => new MpcError('USAGE', message, { hint });
  if (names.length === 0) throw refuse('a key must sign something', 'name at least one message type');
  for (const [index, name] of names.entries()) {
    const { anything, alone, hash }: MessageType = MESSAGE_TYPES[name];
    const curves = curvesOf(MESSAGE_TYPES[name]);
    if (names.indexOf(name) !== index)
      throw refuse(`the message type ${name} is named twice`, 'name each message type once');
    if (!curves.includes(curve))
      throw refuse(`a key on ${curve} cannot sign ${name}`, `create a key on ${curves.join(' or ')}`);
    if (alone && names.some((other) => other !== name))
      throw refuse(
        `a key that signs ${name} must sign no other message type: the signature of other bytes could be a payment`,
        `create a key for ${name} alone`,
      );
    const conflictingType = names.find(
      (other) => other !== name && (hash === 'none' || MESSAGE_TYPES[other].hash === hash),
    );
    if (anything && conflictingType !== undefined)
      throw refuse(
        `a key that signs ${name} must not sign ${conflictingType}: a message of type ${name} can be one of type ${conflictingType} in disguise`,
        'create a separate key for each message type',
      );
  }
  // A `dsse` message (an attestation) is also a valid text. A requester could submit it as `text`, and so
  // bypass the approval rules for attestations.
  if (names.includes('dsse') && names.includes('text'))
    throw refuse(
      'a key that signs dsse must not sign text: an attestation is a text, too',
      'create a separate key for each message type',
    );
}

/**
 * Field values are aligned after the longest field name. Names that are longer than this limit are ignored
 * for the alignment.
 */
const MAX_COLUMN = 26;

/**
 * Formats a decoded message as lines of at most `width` characters: first the summary, then the fields. All
 * lines after the first are indented. Each line of a multi-line value also starts with a marker character, so
 * that text from the message cannot be mistaken for output of ecdsa-mpc.
 */
export function describe(
  { summary, fields }: Pick<DecodedMessage, 'summary' | 'fields'>,
  width = WIDTH,
): string[] {
  const column = fields.reduce(
    (widest, { name }) => (name.length <= MAX_COLUMN ? Math.max(widest, name.length) : widest),
    0,
  );
  return [
    ...folded(summary, '', '  > ', width),
    ...fields.flatMap(({ name, value }) => {
      const line = `  ${`${name}: `.padEnd(column + 2)}${value}`;
      return value.includes('\n') || line.length > width
        ? [...folded(`${name}:`, '  ', '  > ', width), ...block(value, '    ', width)]
        : [line];
    }),
  ];
}
