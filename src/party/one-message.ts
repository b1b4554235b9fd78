/**
 * The short fields for programs that know one message in a request: `message`, `text`, `messageHash`, `messageBytes`, and
 * the event `signature`. Programs for version 0.1.0 have no others.
 *
 * Such a program takes the fields for one message, whose SHA-256 the key itself signs. Only a plain request is that. Any other
 * request has no `message` and no hash, so that a list of allowed messages does not let more pass than it names.
 */
import { isUtf8 } from 'node:buffer';
import { toHex } from '../core/bytes.js';
import type { PartyName } from '../core/errors.js';
import { messageDigest } from '../crypto/curve/digest.js';
import type { EventSink, PartyEvent } from './events.js';
import type { ReadMessage } from './operations/operation.js';

type Message = Pick<ReadMessage, 'kind' | 'path' | 'message'>;

const PLAIN_KINDS: readonly string[] = ['bytes', 'text'];

export interface MessageFields {
  readonly messageHash?: string | undefined;
  /** Base64. */
  readonly message?: string | undefined;
  readonly text?: string | undefined;
}

/**
 * The fields for the messages of a request to sign. The `text` of a request that is not plain has every message, whatever its
 * bytes are, so that a search for forbidden words finds them. The lines around the messages keep that text from matching what
 * a program allows by its whole text, its beginning or its end.
 */
export function messageFields(messages: readonly Message[]): MessageFields {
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

/** U+FFFD stands for bytes that are not UTF-8. */
const textOf = (message: Uint8Array): string => Buffer.from(message).toString('utf8');

export interface HashFields {
  readonly messageHash?: string | undefined;
  readonly messageBytes?: number | undefined;
}

/** The hash and the length of the message of a plain request, taken from the `items` of its facts. */
export function hashFields(items: readonly string[] | undefined): HashFields {
  if (items?.length !== 1) return {};
  const [kind = '', messageHash, bytes, path] = items[0]!.split(' ');
  return path === undefined && PLAIN_KINDS.includes(kind) ? { messageHash, messageBytes: Number(bytes) } : {};
}

interface Signed {
  readonly party: PartyName;
  readonly epoch?: number | undefined;
  readonly receivers?: readonly PartyName[] | undefined;
  readonly signatures?: readonly { readonly der?: string | undefined }[] | undefined;
}

/** Hears the events of the signing of one message, and makes the event `signature` of its result. */
export class SignatureTeller {
  #quorum: readonly PartyName[] = [];

  /** The signers. Empty for a repeated call, whose quorum no event has named. */
  get quorum(): readonly PartyName[] {
    return this.#quorum;
  }

  /** A sink that passes all events on to `emit`. */
  before(emit: EventSink): EventSink {
    return (event) => {
      // The last request counts: if a party fails, a daemon asks another quorum.
      if (event.event === 'command' || event.event === 'request') this.#quorum = event.quorum ?? [];
      emit(event);
    };
  }

  /** Undefined also for a repeated order, whose quorum no event has named. */
  eventOf(signed: Signed): PartyEvent | undefined {
    return this.#quorum.length === 0 ? undefined : signatureEvent(signed, this.#quorum);
  }
}

/** The event `signature` of a result. Undefined where this party took no part, there are several signatures, or the one has no DER. */
export function signatureEvent(
  { party, epoch, receivers, signatures = [] }: Signed,
  quorum: readonly PartyName[],
): PartyEvent | undefined {
  if (epoch === undefined || receivers === undefined || signatures.length > 1) return undefined;
  if (signatures.some(({ der }) => der === undefined)) return undefined;
  return { event: 'signature', party, epoch, quorum, receivers, der: signatures[0]?.der };
}
