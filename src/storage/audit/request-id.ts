/**
 * The id of a request (docs/security/protocol.md §12). The audit log records everything that the id is computed from, and no message.
 * So whoever reads the log can tie each approval of a person to the hashes of the messages.
 */
import { createHash } from 'node:crypto';
import { toHex } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';

/** What a request is, with a hash in the place of each message, note and policy text. Hashes and the nonce are hex. */
export interface Identity {
  readonly from: PartyName;
  readonly operation: string;
  readonly nonce: string;
  readonly client?: string | undefined;
  readonly key?: string | undefined;
  /** Set when any quorum may sign: one party, or `all`. Then `quorum` and `receivers` are a proposal, outside the id. */
  readonly receiver?: string | undefined;
  readonly quorum?: readonly PartyName[] | undefined;
  readonly receivers?: readonly PartyName[] | undefined;
  readonly items?: readonly string[] | undefined;
  readonly noteHash?: string | undefined;
  /** The hash of the operation's further fields. Some of these hold a chain code, which no log may have. */
  readonly details?: string | undefined;
}

/** 32 bytes, hex. To approve the id is to approve this content, asked for by this party. */
export function requestId(identity: Identity): string {
  const { from, operation, nonce, client, key, receiver, items = [], noteHash, details } = identity;
  const { quorum = [], receivers = [] } = receiver === undefined ? identity : {};
  const optional = [client, key, receiver, noteHash, details].map((field) => field ?? '');
  return toHex(hash('request/3', [from, operation, nonce, optional, quorum, receivers, items]));
}

/** SHA-256, hex. */
export const hashOfContent = (content: string | Uint8Array): string =>
  createHash('sha256').update(content).digest('hex');

/** When the request with this nonce was made, as its initiator says: milliseconds since 1970. */
export const madeOf = (nonce: string): number => Number.parseInt(nonce.slice(0, 12), 16);
