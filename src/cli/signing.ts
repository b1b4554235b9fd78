/** What the options of `sign` ask for, and the signatures in the format that the options name. */

import type { KindName } from '../content/kind-names.js';
import { fromHex } from '../core/bytes.js';
import { invariant, type MpcError } from '../core/errors.js';
import { isEcdsa } from '../crypto/curve/names.js';
import { compressed } from '../crypto/curve/public-key.js';
import { noSuchForm } from '../crypto/schnorr/no-such-form.js';
import { usualHex } from '../crypto/signatures/fields.js';
import type { OrderOf } from '../party/operations/table.js';
import type { DescribedSignature } from '../service/schemas.js';
import { type MessageOptions, messagesOf } from './messages.js';
import type { FindKey } from './party-keys.js';

/** Signatures alone, in hex. `undefined`: the scheme has no such form. */
const ENCODINGS = {
  der: ({ der }) => der,
  compact: ({ r, s }) => r + s,
  ethereum: ({ r, s, recovery }) =>
    recovery === undefined ? undefined : r + s + (27 + recovery).toString(16),
} as const satisfies Record<string, (signature: DescribedSignature) => string | undefined>;

const onlyForEcdsa = (format: Format): MpcError =>
  noSuchForm(format, 'leave out --format, or choose compact or signed');

export type Format = keyof typeof ENCODINGS | 'signed';

export interface SigningOptions extends MessageOptions {
  readonly key?: string;
  readonly kind?: KindName;
  readonly derive?: string;
  readonly quorum?: readonly string[];
  readonly receiver?: string;
  /** Default: the usual form of the scheme. */
  readonly format?: Format | undefined;
}

/** One signature, or one signed message. */
export interface Output {
  readonly text: string;
  /** For a file. */
  readonly bytes: Uint8Array;
  /** Whether a pipe gets the bytes, too. */
  readonly isBinary?: boolean;
  /** Of a signature alone. */
  readonly recovery?: number | undefined;
}

/** Writes all signatures of a request in one format. */
export type Writer = (signatures: readonly DescribedSignature[]) => Promise<Output[]>;

export const signatureWriter =
  (format: keyof typeof ENCODINGS | undefined): Writer =>
  async (signatures) =>
    signatures.map((each) => {
      const text = format === undefined ? usualHex(each) : ENCODINGS[format](each);
      if (text === undefined) throw onlyForEcdsa(format!);
      return { text, bytes: fromHex(text)!, recovery: each.recovery };
    });

/** `publicKey` is the signer's, as users get it, hex. Throws `USAGE` if the messages have no signed form. */
export async function signedWriter(
  kind: KindName,
  messages: readonly Uint8Array[],
  publicKey: string,
): Promise<Writer> {
  const { finisherOf, isSignedInBinary } = await import('../content/signed.js');
  const finish = finisherOf(kind, messages);
  const isBinary = isSignedInBinary(kind);
  return async (signatures) => {
    const { signatureOf } = await import('../crypto/signatures/described.js');
    const texts = await finish(signatures.map(signatureOf), compressed(fromHex(publicKey)!));
    return texts.map((text) => ({ text, bytes: Buffer.from(text, isBinary ? 'base64' : 'utf8'), isBinary }));
  };
}

type Order = OrderOf<'sign'>;

export class Signing {
  readonly #options: SigningOptions;
  readonly #messages: readonly Uint8Array[];
  #writer: Writer | undefined;
  readonly order: Order;

  private constructor(options: SigningOptions, messages: readonly Uint8Array[], order: Order) {
    this.#options = options;
    this.#messages = messages;
    this.order = order;
  }

  /** Reads the messages. Throws `USAGE` or `FILE`. */
  static async of(
    options: SigningOptions,
    signal: AbortSignal,
    isForDaemon: () => Promise<boolean>,
  ): Promise<Signing> {
    const messages = await messagesOf(options, signal, isForDaemon);
    const kind = options.digest === undefined ? options.kind : 'digest';
    return new Signing(options, messages, await orderOf(options, messages, options.key, kind));
  }

  /** The order that is carried out. Throws `USAGE` if the messages cannot be written in the format. */
  readonly complete = async (findKey: FindKey): Promise<Order> => {
    const { format } = this.#options;
    if (format !== 'signed') {
      const needsEcdsa = format === 'der' || format === 'ethereum';
      if (needsEcdsa && !isEcdsa((await findKey(this.#options.key, undefined)).curve))
        throw onlyForEcdsa(format);
      this.#writer = signatureWriter(format);
      return this.order;
    }
    const { keyId, kinds, curve, publicKey } = await findKey(this.#options.key, this.#options.derive);
    const { kindOf } = await import('../party/operations/sign.js');
    const kind = kindOf(this.order.items[0]!, kinds, curve);
    const order = await orderOf(this.#options, this.#messages, keyId, kind);
    const messages = order.items.map(({ message }) => message);
    this.#writer = await signedWriter(kind, messages, publicKey);
    return order;
  };

  readonly write: Writer = (signatures) => {
    invariant(this.#writer !== undefined, 'the request was not completed');
    return this.#writer(signatures);
  };
}

/** A message of a known kind travels as plain bytes: its text may be too long for the daemon's socket. */
async function orderOf(
  { derive: path, quorum, receiver }: SigningOptions,
  messages: readonly Uint8Array[],
  key: string | undefined,
  kind: KindName | undefined,
): Promise<Order> {
  // Texts and bytes are never converted, so the command starts without the decoders.
  const isPlain = kind === undefined || kind === 'text' || kind === 'bytes';
  const plain = isPlain
    ? undefined
    : (await import('../content/content.js')).plainMessage.bind(undefined, kind);
  const items = messages.map((message) => ({ kind, message: plain?.(message) ?? message, path }));
  return { key, items, quorum: quorum && [...quorum], receiver };
}
