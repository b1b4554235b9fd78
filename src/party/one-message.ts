/**
 * The convenience fields for approval hooks and applications that expect one message per request: `message`,
 * `text`, `messageHash`, `messageBytes`, and the event `signature`. Those written for version 0.1.0 know no
 * other fields.
 *
 * Such a consumer assumes a single message, whose SHA-256 is signed by the key itself and not by a derived
 * key. A request of that form is called plain. Any other request gets no `message` and no hash, so that an
 * allowlist of messages cannot let more through than it names.
 */
import { isUtf8 } from 'node:buffer';
import { toHex } from '../core/bytes.js';
import type { PartyName } from '../core/errors.js';
import { messageDigest } from '../crypto/curve/digest.js';
import type { EventSink, PartyEvent } from './events.js';
import type { DecodedItem } from './operation.js';

type MessageWithPath = Pick<DecodedItem, 'kind' | 'path' | 'message'>;

const PLAIN_KINDS: readonly string[] = ['bytes', 'text'];

export interface MessageFields {
  readonly messageHash?: string | undefined;
  /** Base64. */
  readonly message?: string | undefined;
  readonly text?: string | undefined;
}

/**
 * Returns these fields for the messages of a signing request.
 *
 * If the request is not plain, `text` contains all messages, even binary ones, so that a search for forbidden
 * words finds them. The marker lines around the messages ensure that this text cannot match an allowlist that
 * checks the whole text, its beginning or its end.
 */
export function messageFields(messages: readonly MessageWithPath[]): MessageFields {
  const [first, second] = messages;
  if (first === undefined) return {};
  if (second !== undefined || first.path.length > 0 || !PLAIN_KINDS.includes(first.kind))
    return { text: ['[messages]', ...messages.map(({ message }) => textOf(message)), '[end]'].join('\n') };
  const { message } = first;
  return {
    messageHash: toHex(messageDigest(message)),
    message: Buffer.from(message).toString('base64'),
    text: isUtf8(message) ? textOf(message) : undefined,
  };
}

/** Decodes a message as UTF-8. Invalid bytes become U+FFFD. */
const textOf = (message: Uint8Array): string => Buffer.from(message).toString('utf8');

export interface HashFields {
  readonly messageHash?: string | undefined;
  readonly messageBytes?: number | undefined;
}

/** Returns the hash and the length of a plain request's message, taken from the request's `items`. */
export function hashFields(items: readonly string[] | undefined): HashFields {
  if (items?.length !== 1) return {};
  const [kind = '', messageHash, bytes, path] = items[0]!.split(' ');
  return path === undefined && PLAIN_KINDS.includes(kind) ? { messageHash, messageBytes: Number(bytes) } : {};
}

interface SigningResultFields {
  readonly party: PartyName;
  readonly epoch?: number | undefined;
  readonly receivers?: readonly PartyName[] | undefined;
  readonly signatures?: readonly { readonly der?: string | undefined }[] | undefined;
}

/**
 * Watches the events of a request that signs one message, and builds the event `signature` from its result.
 */
export class SignatureEventBuilder {
  #quorum: readonly PartyName[] = [];

  /** The signers. Empty for a repeated call, because no event then names the quorum. */
  get quorum(): readonly PartyName[] {
    return this.#quorum;
  }

  /** Returns a sink that watches all events and passes them on to `emit`. */
  watching(emit: EventSink): EventSink {
    return (event) => {
      // Keep the latest quorum, because a daemon proposes another one if a party fails.
      if (event.event === 'command' || event.event === 'request') this.#quorum = event.quorum ?? [];
      emit(event);
    };
  }

  /**
   * Like {@link signatureEvent}, but also returns undefined for a repeated call, because no event then names
   * the quorum.
   */
  eventOf(signed: SigningResultFields): PartyEvent | undefined {
    return this.#quorum.length === 0 ? undefined : signatureEvent(signed, this.#quorum);
  }
}

/**
 * Builds the event `signature` from a result. Returns undefined if this party did not take part, if there are
 * several signatures, or if the signature has no DER form.
 */
export function signatureEvent(
  { party, epoch, receivers, signatures = [] }: SigningResultFields,
  quorum: readonly PartyName[],
): PartyEvent | undefined {
  if (epoch === undefined || receivers === undefined || signatures.length > 1) return undefined;
  if (signatures.some(({ der }) => der === undefined)) return undefined;
  return { event: 'signature', party, epoch, quorum, receivers, der: signatures[0]?.der };
}
