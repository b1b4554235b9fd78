/** What the options of `sign` ask for, and the signatures in the format that the options name. */

import { type KindName, plainMessage } from '../content/content.js';
import { finisherOf, isSignedInBinary } from '../content/signed.js';
import { fromHex } from '../core/bytes.js';
import { invariant } from '../core/errors.js';
import { Signature } from '../crypto/curve/ecdsa.js';
import { kindOf } from '../party/operations/sign.js';
import type { OrderOf } from '../party/operations/table.js';
import type { DescribedSignature } from '../service/schemas.js';
import { type MessageOptions, messagesOf } from './messages.js';
import type { FindKey } from './party-keys.js';

/** Signatures alone, in hex. */
const ENCODINGS = {
  der: ({ der }: DescribedSignature) => der,
  compact: ({ r, s }: DescribedSignature) => r + s,
  ethereum: ({ r, s, recovery }: DescribedSignature) => r + s + (27 + recovery).toString(16),
} as const;

export type Format = keyof typeof ENCODINGS | 'signed';

export interface SigningOptions extends MessageOptions {
  readonly key?: string;
  readonly kind?: KindName;
  readonly derive?: string;
  readonly quorum?: readonly string[];
  readonly receiver?: string;
  readonly format: Format;
}

/** One signature, or one signed message. */
export interface Output {
  readonly text: string;
  /** For a file. */
  readonly bytes: Uint8Array;
  /** Whether a pipe gets the bytes, too. */
  readonly isBinary?: boolean;
  /** Of a signature alone. */
  readonly recovery?: number;
}

/** Writes all signatures of a request in one format. */
export type Writer = (signatures: readonly DescribedSignature[]) => Promise<Output[]>;

export const signatureWriter =
  (format: keyof typeof ENCODINGS): Writer =>
  async (signatures) =>
    signatures.map((each) => {
      const text = ENCODINGS[format](each);
      return { text, bytes: fromHex(text)!, recovery: each.recovery };
    });

/** `publicKey` is the signer's, SEC 1 uncompressed, hex. Throws `USAGE` if the messages have no signed form. */
export function signedWriter(kind: KindName, messages: readonly Uint8Array[], publicKey: string): Writer {
  const finish = finisherOf(kind, messages);
  const isBinary = isSignedInBinary(kind);
  return async (signatures) => {
    const texts = await finish(
      signatures.map(({ r, s, recovery }) => new Signature(BigInt(`0x${r}`), BigInt(`0x${s}`), recovery)),
      compressed(fromHex(publicKey)!),
    );
    return texts.map((text) => ({ text, bytes: Buffer.from(text, isBinary ? 'base64' : 'utf8'), isBinary }));
  };
}

type Order = OrderOf<'sign'>;

export class Signing {
  readonly #options: SigningOptions;
  readonly #messages: readonly Uint8Array[];
  #writer: Writer | undefined;
  readonly order: Order;

  private constructor(options: SigningOptions, messages: readonly Uint8Array[]) {
    this.#options = options;
    this.#messages = messages;
    this.order = this.#orderOf(options.key, options.digest === undefined ? options.kind : 'digest');
  }

  /** Reads the messages. Throws `USAGE` or `FILE`. */
  static async of(options: SigningOptions, signal: AbortSignal): Promise<Signing> {
    return new Signing(options, await messagesOf(options, signal));
  }

  /** The order that is carried out. Throws `USAGE` if the messages cannot be written in the format. */
  readonly complete = async (findKey: FindKey): Promise<Order> => {
    const { format } = this.#options;
    if (format !== 'signed') {
      this.#writer = signatureWriter(format);
      return this.order;
    }
    const { keyId, kinds, publicKey } = await findKey(this.#options.key, this.#options.derive);
    const kind = kindOf(this.order.items[0]!, kinds);
    const order = this.#orderOf(keyId, kind);
    const messages = order.items.map(({ message }) => message);
    this.#writer = signedWriter(kind, messages, publicKey);
    return order;
  };

  readonly write: Writer = (signatures) => {
    invariant(this.#writer !== undefined, 'the order was not completed');
    return this.#writer(signatures);
  };

  /** A message of a known kind travels as plain bytes: its text may be too long for the daemon's socket. */
  #orderOf(key: string | undefined, kind: KindName | undefined): Order {
    const { derive: path, quorum, receiver } = this.#options;
    const items = this.#messages.map((message) => ({
      kind,
      message: kind === undefined ? message : plainMessage(kind, message),
      path,
    }));
    return { key, items, quorum: quorum && [...quorum], receiver };
  }
}

/** SEC 1 §2.3.3. */
const compressed = (point: Uint8Array): Uint8Array =>
  Uint8Array.of(2 + (point[64]! & 1), ...point.subarray(1, 33));
