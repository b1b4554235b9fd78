/**
 * Builds the signing request from the options of `sign`, and encodes the signatures in the requested format.
 */

import { fromHex } from '../../core/bytes.js';
import { invariant, type MpcError } from '../../core/errors.js';
import { isEcdsa } from '../../mpc/crypto/curve/names.js';
import { compressed } from '../../mpc/crypto/curve/public-key.js';
import { noSuchForm } from '../../mpc/crypto/schnorr/no-such-form.js';
import { usualHex } from '../../mpc/crypto/signatures/fields.js';
import type { MessageTypeName } from '../../policy/content/message-type-names.js';
import type { DescribedSignature } from '../../signer/api/schemas.js';
import type { ParamsOf } from '../../signer/party/operations/table.js';
import { type MessageOptions, messagesOf } from './messages.js';
import type { FindKey } from './party-keys.js';

/**
 * The formats that show a signature without its message. Each function returns the signature in hex, or
 * undefined if the format does not apply: for example, Ed25519 has no `der`.
 */
const ENCODINGS = {
  der: ({ der }) => der,
  compact: ({ r, s }) => r + s,
  ethereum: ({ r, s, recovery }) =>
    recovery === undefined ? undefined : r + s + (27 + recovery).toString(16),
} as const satisfies Record<string, (signature: DescribedSignature) => string | undefined>;

const onlyForEcdsa = (format: SignatureFormat): MpcError =>
  noSuchForm(format, 'leave out --format, or choose compact or signed');

export type SignatureFormat = keyof typeof ENCODINGS | 'signed';

export interface SigningOptions extends MessageOptions {
  readonly key?: string;
  readonly kind?: MessageTypeName;
  readonly derive?: string;
  readonly quorum?: readonly string[];
  readonly receiver?: string;
  /** The output format. Default: the usual format of the signature scheme. */
  readonly format?: SignatureFormat | undefined;
}

/**
 * One signature, or one signed message. A signed message is a message combined with its signature, such as a
 * transaction that is ready to send.
 */
export interface SignatureOutput {
  readonly text: string;
  /** The bytes to write to a file. */
  readonly bytes: Uint8Array;
  /** Whether to write `bytes` instead of `text` when standard output is not a terminal. */
  readonly isBinary?: boolean;
  /** The ECDSA recovery id. It is set only if the output is a signature without its message. */
  readonly recovery?: number | undefined;
}

/** Encodes all signatures of a request in one format. It does not print or save them. */
export type SignatureWriter = (signatures: readonly DescribedSignature[]) => Promise<SignatureOutput[]>;

export const signatureWriter =
  (format: keyof typeof ENCODINGS | undefined): SignatureWriter =>
  async (signatures) =>
    signatures.map((each) => {
      const text = format === undefined ? usualHex(each) : ENCODINGS[format](each);
      if (text === undefined) throw onlyForEcdsa(format!);
      return { text, bytes: fromHex(text)!, recovery: each.recovery };
    });

/**
 * Returns a writer that combines the messages with their signatures. `publicKey` is the public key of the
 * signing key, in the hex form that is shown to users. Throws `USAGE` if the format of a message has no place
 * for a signature.
 */
export async function signedWriter(
  kind: MessageTypeName,
  messages: readonly Uint8Array[],
  publicKey: string,
): Promise<SignatureWriter> {
  const { assemblerOf, isSignedInBinary } = await import('../../policy/content/signed.js');
  const finish = assemblerOf(kind, messages);
  const isBinary = isSignedInBinary(kind);
  return async (signatures) => {
    const { signatureOf } = await import('../../mpc/crypto/signatures/described.js');
    const texts = await finish(signatures.map(signatureOf), compressed(fromHex(publicKey)!));
    return texts.map((text) => ({ text, bytes: Buffer.from(text, isBinary ? 'base64' : 'utf8'), isBinary }));
  };
}

type SignParams = ParamsOf<'sign'>;

export class SignCommandRequest {
  readonly #options: SigningOptions;
  readonly #messages: readonly Uint8Array[];
  #writer: SignatureWriter | undefined;
  readonly params: SignParams;

  private constructor(options: SigningOptions, messages: readonly Uint8Array[], params: SignParams) {
    this.#options = options;
    this.#messages = messages;
    this.params = params;
  }

  /** Reads the messages. Throws `USAGE` or `FILE`. */
  static async of(
    options: SigningOptions,
    signal: AbortSignal,
    isForDaemon: () => Promise<boolean>,
  ): Promise<SignCommandRequest> {
    const messages = await messagesOf(options, signal, isForDaemon);
    const kind = options.digest === undefined ? options.kind : 'digest';
    return new SignCommandRequest(options, messages, await paramsOf(options, messages, options.key, kind));
  }

  /**
   * Returns the final parameters of the request, and chooses the writer for its signatures. Throws `USAGE` if
   * the output format does not apply to the key or the messages.
   */
  readonly complete = async (findKey: FindKey): Promise<SignParams> => {
    const { format } = this.#options;
    if (format !== 'signed') {
      const needsEcdsa = format === 'der' || format === 'ethereum';
      if (needsEcdsa && !isEcdsa((await findKey(this.#options.key, undefined)).curve))
        throw onlyForEcdsa(format);
      this.#writer = signatureWriter(format);
      return this.params;
    }
    const { keyId, kinds, curve, publicKey } = await findKey(this.#options.key, this.#options.derive);
    const { kindOf } = await import('../../signer/party/operations/sign.js');
    const kind = kindOf(this.params.items[0]!, kinds, curve);
    const params = await paramsOf(this.#options, this.#messages, keyId, kind);
    const messages = params.items.map(({ message }) => message);
    this.#writer = await signedWriter(kind, messages, publicKey);
    return params;
  };

  readonly write: SignatureWriter = (signatures) => {
    invariant(this.#writer !== undefined, 'the request was not completed');
    return this.#writer(signatures);
  };
}

/**
 * Builds the parameters of the `sign` call.
 *
 * The user may give a message in a text form, such as hex. That form is longer than the raw bytes, and may
 * exceed the size limit of the daemon's socket. So if the message type is known, this function converts the
 * message to raw bytes before it is sent.
 */
async function paramsOf(
  { derive: path, quorum, receiver }: SigningOptions,
  messages: readonly Uint8Array[],
  key: string | undefined,
  kind: MessageTypeName | undefined,
): Promise<SignParams> {
  // The types `text` and `bytes` need no conversion, so the command does not load the decoders for them.
  const isPlain = kind === undefined || kind === 'text' || kind === 'bytes';
  const plain = isPlain
    ? undefined
    : (await import('../../policy/content/content.js')).plainMessage.bind(undefined, kind);
  const items = messages.map((message) => ({ kind, message: plain?.(message) ?? message, path }));
  return { key, items, quorum: quorum && [...quorum], receiver };
}
