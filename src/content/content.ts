/**
 * What can be signed. Whoever asks for a signature names a kind and gives the whole message; every signer reads it here
 * for itself, and gets the digests only of what it could read completely:
 *
 *     const key = signingKeyOf(X, chainCode);
 *     const reading = await readContent('ethereum', message, { key, tokens });
 *     reading.summary                                   // one line, for lists
 *     for (const line of describe(reading)) …           // all that an approver has to see
 *     reading.facts                                     // what rules judge
 *     for (const { digest, path } of reading.digests) … // what is signed, by which derived key
 *
 * A new kind is a file beside this one and a line in {@link KINDS}. docs/reference/message-types.md describes all of them.
 */

import { MpcError } from '../core/errors.js';
import { block, folded, WIDTH } from '../core/untrusted.js';
import type { CurveName } from '../crypto/curve/curve.js';
import { ECDSA_CURVES } from '../crypto/curve/names.js';
import { bitcoinMessage } from './bitcoin/message.js';
import { bitcoin } from './bitcoin/psbt.js';
import { bytes } from './bytes.js';
import { digest } from './digest.js';
import { dsse } from './dsse.js';
import { ethereumAuthorization } from './ethereum/authorization.js';
import { ethereumMessage } from './ethereum/message.js';
import { ethereum } from './ethereum/transaction.js';
import { ethereumTypedData } from './ethereum/typed-data.js';
import { decoded, faultOf, textIn } from './forms.js';
import { jwt } from './jwt.js';
import { type Context, type Forms, type Kind, type Reading, refusal } from './kind.js';
import type { KindName } from './kind-names.js';
import { withMarks } from './marks.js';
import { solana } from './solana/kind.js';
import { sshCertificate } from './ssh/certificate.js';
import { ssh } from './ssh.js';
import { text } from './text.js';
import { certificate } from './x509/certificate.js';
import { certificateRequest } from './x509/certificate-request.js';
import { crl } from './x509/crl.js';
import { ocsp } from './x509/ocsp.js';

export type { Token } from './catalog.js';
export type { Context, Digest, Facts, Field, Kind, Reading, SigningKey } from './kind.js';
export { isKindName, type KindName } from './kind-names.js';

export const KINDS = {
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
} satisfies Readonly<Record<KindName, Kind>>;

/** What a key signs unless its users say otherwise, and what keys of version 0.1.0 sign. */
export const DEFAULT_KINDS: readonly KindName[] = ['bytes'];

export const defaultKindsOn = (curve: CurveName): KindName[] =>
  curve === 'BIP-340' ? ['bitcoin'] : [...DEFAULT_KINDS];

export const curvesOf = ({ curves = ECDSA_CURVES }: Kind): readonly CurveName[] => curves;

const ALL = Object.entries(KINDS) as readonly (readonly [KindName, Kind])[];

/**
 * The bytes of a message of kind `name` that a tool has written in one of its forms, such as hex. Any other message comes
 * back as it is, for the reader to judge. Only the party that asks converts: its peers get the result.
 */
export function plainMessage(name: KindName, message: Uint8Array): Uint8Array {
  const { forms }: Kind = KINDS[name];
  if (forms === undefined) return message;
  const bytes = forms.fits(message) ? message : (decoded(forms, textIn(message)) ?? message);
  return forms.inner?.(bytes) ?? bytes;
}

/** The kind that `message` has the shape of, in any form. For errors only: no kind is ever chosen by looks. */
export function kindByLooks(message: Uint8Array): KindName | undefined {
  const text = textIn(message);
  // Any 32 bytes fit a digest.
  const isOf = (name: KindName, forms: Forms) =>
    (name !== 'digest' && forms.fits(message)) || decoded(forms, text) !== undefined;
  return ALL.find(([name, { forms }]) => forms !== undefined && isOf(name, forms))?.[0];
}

/** A reader's refusal, with the cause that the shape of the message shows. */
function explained(error: MpcError, name: KindName, message: Uint8Array): MpcError {
  const { forms }: Kind = KINDS[name];
  const other = kindByLooks(message);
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
  const fault = forms === undefined || text === undefined ? undefined : faultOf(forms, text);
  return fault === undefined
    ? error
    : new MpcError('CONTENT', `${error.message}; ${fault}`, { hint: error.hint, cause: error });
}

/**
 * What `message` is as one of `name`. The caller has checked that the key signs that kind.
 * Throws `CONTENT` when the reader does not understand all of it, or when it could pass for something else.
 */
export async function readContent(name: KindName, message: Uint8Array, context: Context): Promise<Reading> {
  const kind: Kind = KINDS[name];
  const { curve } = context.key;
  if (!curvesOf(kind).includes(curve))
    throw refusal(`no key on ${curve} signs ${name}`, `use a key on ${curvesOf(kind).join(' or ')}`);
  if (kind.hash === 'SHA-256' && curve === 'secp256k1' && message.length === 32)
    throw refusal(
      'the message has 32 bytes: its signature could be a payment on Bitcoin, which signs the hash of a hash',
      'sign a longer or shorter message; sign Bitcoin payments as type bitcoin',
    );
  // These kinds fix so many bytes that nobody can find a hash which their decoders accept.
  const isStructured = name === 'ssh' || name === 'jwt';
  if (curve === 'Ed25519' && !kind.anything && !isStructured && [32, 64].includes(message.length))
    throw refusal(
      `the message has ${message.length} bytes, like a hash: other systems take its signature for that of a payment or a file`,
      'sign a longer or shorter message, or use a key that signs the message type bytes',
    );
  for (const [other, { hash, resembles }] of ALL)
    if (other !== name && !kind.anything && !kind.alone && hash === kind.hash && resembles?.(message))
      throw refusal(`the message could be mistaken for one of type ${other}`, `sign it as type ${other}`);
  try {
    return withMarks(await kind.read(message, context));
  } catch (error) {
    const isMisfit = error instanceof MpcError && error.code === 'CONTENT' && !kind.forms?.fits(message);
    throw isMisfit ? explained(error, name, message) : error;
  }
}

/**
 * Judges the kinds that one key is to sign. Kinds whose messages are hashed alike must not be able to stand in for one
 * another: whoever may have one of them signed would get the others past their rules.
 * Throws `USAGE` for no kind, one that is named twice or is of no use on `curve`, and kinds that must not stand together.
 */
export function checkKinds(names: readonly KindName[], curve: CurveName): void {
  const refuse = (message: string, hint: string) => new MpcError('USAGE', message, { hint });
  if (names.length === 0) throw refuse('a key must sign something', 'name at least one message type');
  for (const [index, name] of names.entries()) {
    const { anything, alone, hash }: Kind = KINDS[name];
    const curves = curvesOf(KINDS[name]);
    if (names.indexOf(name) !== index)
      throw refuse(`the message type ${name} is named twice`, 'name each message type once');
    if (!curves.includes(curve))
      throw refuse(`a key on ${curve} cannot sign ${name}`, `create a key on ${curves.join(' or ')}`);
    if (alone && names.some((other) => other !== name))
      throw refuse(
        `a key that signs ${name} must sign no other message type: the signature of other bytes could be a payment`,
        `create a key for ${name} alone`,
      );
    const rival = names.find((other) => other !== name && (hash === 'none' || KINDS[other].hash === hash));
    if (anything && rival !== undefined)
      throw refuse(
        `a key that signs ${name} must not sign ${rival}: a message of type ${name} can be one of type ${rival} in disguise`,
        'create a separate key for each message type',
      );
  }
  // A text can hold all that an attestation says, and would be judged by other rules.
  if (names.includes('dsse') && names.includes('text'))
    throw refuse(
      'a key that signs dsse must not sign text: an attestation is a text, too',
      'create a separate key for each message type',
    );
}

/** Longest name beside which the values of the others are aligned. */
const MAX_COLUMN = 26;

/**
 * All of a reading as lines of at most `width` characters, the summary first. Lines after the first are indented, and
 * marked where they hold a longer text of others, so that none can be taken for one of the program's own.
 */
export function describe({ summary, fields }: Pick<Reading, 'summary' | 'fields'>, width = WIDTH): string[] {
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
