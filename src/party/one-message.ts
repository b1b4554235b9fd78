/**
 * Supports approval hooks and applications that were written for version 0.1.0, and expect one message per
 * request. They know only the fields `message`, `text`, `messageHash` and `messageBytes`, and the event
 * `signature`.
 *
 * A request is *plain* if it has a single message of the type `bytes` or `text`, and uses no derived key. For
 * any other request, `message` and `messageHash` are omitted. Otherwise a hook could see one allowed message,
 * and approve a request that signs something else.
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
 * Returns the {@link MessageFields} for the messages of a signing request.
 *
 * If the request is not plain, `text` contains all messages, even binary ones. So a hook that searches `text`
 * for forbidden words still finds them.
 *
 * The messages are enclosed in the lines `[messages]` and `[end]`. Otherwise a hook that allows every text
 * that starts with "Release" would approve all messages because of the first one.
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

/**
 * Returns the hash and the length of the message of a plain request, and no fields for any other request.
 * `items` has one line for each message: its type, hash, length and optional derivation path.
 */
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

  /**
   * The parties that sign. Empty if the caller only repeated an earlier request with the same idempotency
   * key. In that case, no event names the quorum.
   */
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

  /** Like {@link signatureEvent}, but also returns undefined if {@link quorum} is empty. */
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
