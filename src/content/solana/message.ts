/** The wire format of Solana: a message, legacy or of version 0, and the transaction that has signatures before it. */
import { concatBytes } from '../../core/bytes.js';
import type { MpcError } from '../../core/errors.js';
import { refusal } from '../kind.js';
import { addressOf } from './address.js';

/** Nodes take no longer transaction. */
const MAX_BYTES = 1232;
/** No more signers fit into it. */
const MAX_SIGNERS = 12;
const SIGNATURE_BYTES = 64;
/** This bit of the first byte says that the other bits are a version. */
const VERSIONED = 0x80;

export interface Instruction {
  readonly program: string;
  readonly accounts: readonly string[];
  readonly data: Buffer;
}

export interface Message {
  readonly version: 'legacy' | 0;
  /** In the order of their signatures. The first pays the fee. */
  readonly signers: readonly string[];
  /** A recent block hash, or the value of a durable nonce. */
  readonly blockHash: string;
  readonly instructions: readonly Instruction[];
}

/** How many signatures `bytes` need, if they begin like a message. */
function signersIn(bytes: Uint8Array): number | undefined {
  const [signers = 0, readOnly = 0, others = 0, accounts = 0] = bytes.subarray(bytes[0]! < VERSIONED ? 0 : 1);
  const isHeader = readOnly < signers && signers <= MAX_SIGNERS && signers + others <= accounts;
  return isHeader && bytes.length > 32 * accounts ? signers : undefined;
}

/** The parts of `bytes`, if they look like a whole transaction. */
function transactionIn(bytes: Uint8Array): { message: Uint8Array; isSigned: boolean } | undefined {
  const [count = 0] = bytes;
  const start = 1 + SIGNATURE_BYTES * count;
  const message = bytes.subarray(start);
  return signersIn(message) === count
    ? { message, isSigned: bytes.subarray(1, start).some((byte) => byte !== 0) }
    : undefined;
}

export const fits = (bytes: Uint8Array): boolean => (signersIn(bytes) ?? transactionIn(bytes)) !== undefined;

/** The message of a transaction whose signatures are all zeros. No message begins so: it would have no account. */
export function withoutEmptySignatures(bytes: Uint8Array): Uint8Array {
  const transaction = transactionIn(bytes);
  return transaction === undefined || transaction.isSigned ? bytes : transaction.message;
}

/** The transaction with the signature of `signer`. Those of other signers are zeros, as Solana's libraries leave them. */
export function transactionOf(message: Uint8Array, signer: string, signature: Uint8Array): Uint8Array {
  const { signers } = parseMessage(message);
  const signatures = signers.map((each) => (each === signer ? signature : new Uint8Array(SIGNATURE_BYTES)));
  return concatBytes(Uint8Array.of(signers.length), ...signatures, message);
}

const GIVE = 'give the message of the transaction: serializeMessage() or message.serialize() of web3.js';

const malformed = (what: string): MpcError => refusal(`the message of Solana ${what}`, GIVE);

/** Throws `CONTENT` unless `bytes` are one message in its one encoding, and name all their accounts. */
export function parseMessage(bytes: Uint8Array): Message {
  try {
    return messageOf(new Cursor(bytes));
  } catch (error) {
    const transaction = transactionIn(bytes);
    if (transaction === undefined) throw error;
    const what = transaction.isSigned ? 'a transaction that has a signature already' : 'a whole transaction';
    throw refusal(`this is ${what}, and not its message`, GIVE, error);
  }
}

function messageOf(cursor: Cursor): Message {
  const { bytes } = cursor;
  const version = (bytes[0] ?? 0) < VERSIONED ? 'legacy' : cursor.byte() - VERSIONED;
  if (version !== 'legacy' && version !== 0)
    throw refusal(
      `the message of Solana has version ${version}`,
      'build a legacy message, or one of version 0',
    );
  if (signersIn(bytes) === undefined)
    throw malformed('has no valid header, or is too short for its accounts');
  const [signers = 0] = cursor.take(3);
  const size = 1 + SIGNATURE_BYTES * signers + bytes.length;
  if (size > MAX_BYTES)
    throw refusal(
      `the transaction would have ${size} bytes, and Solana takes ${MAX_BYTES}`,
      'divide it into several transactions',
    );
  const accounts = cursor.list(() => addressOf(cursor.take(32)));
  const blockHash = addressOf(cursor.take(32));
  const compiled = cursor.list(() => ({
    program: cursor.byte(),
    places: cursor.list(() => cursor.byte()),
    data: Buffer.from(cursor.take(cursor.length())),
  }));
  if (version === 0 && cursor.length() > 0)
    throw refusal(
      'the message uses lookup tables, whose addresses are not in the signed bytes',
      'compile the message without lookup tables',
    );
  if (!cursor.isAtEnd) throw malformed('has bytes after its end');
  const twice = accounts.find((account, place) => accounts.indexOf(account) !== place);
  if (twice !== undefined) throw malformed(`lists the account ${twice} twice`);
  const used = new Set(compiled.flatMap(({ program, places }) => [program, ...places]));
  if (Math.max(...used) >= accounts.length) throw malformed('names an account that it does not list');
  const idle = accounts.find((_, place) => place >= signers && !used.has(place));
  if (idle !== undefined) throw malformed(`lists the account ${idle}, which no instruction uses`);
  const instructions = compiled.map(({ program, places, data }) => ({
    program: accounts[program]!,
    accounts: places.map((place) => accounts[place]!),
    data,
  }));
  return { version, signers: accounts.slice(0, signers), blockHash, instructions };
}

class Cursor {
  #at = 0;

  constructor(readonly bytes: Uint8Array) {}

  get isAtEnd(): boolean {
    return this.#at === this.bytes.length;
  }

  take(count: number): Uint8Array {
    if (this.#at + count > this.bytes.length) throw malformed('is cut off');
    this.#at += count;
    return this.bytes.subarray(this.#at - count, this.#at);
  }

  byte(): number {
    return this.take(1)[0]!;
  }

  /** A length has seven bits in each byte, the lowest first. Two bytes suffice for all that fits into a transaction. */
  length(): number {
    const low = this.byte();
    if (low < 0x80) return low;
    const high = this.byte();
    if (high === 0 || high >= 0x80) throw malformed('has a length that is not canonical, or too large');
    return low - 0x80 + high * 0x80;
  }

  list<T>(item: () => T): T[] {
    return Array.from({ length: this.length() }, item);
  }
}
