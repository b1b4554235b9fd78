/**
 * Solana's wire format. A transaction is a list of signatures, followed by the message that they sign. Two
 * message formats are supported: "legacy" and "version 0".
 */
import { concatBytes } from '../../../core/bytes.js';
import type { MpcError } from '../../../core/errors.js';
import { refusal } from '../message-type.js';
import { addressOf } from './address.js';

/** The maximum size of a transaction that nodes accept. */
const MAX_BYTES = 1232;
/** The maximum number of signers that fit into a transaction. */
const MAX_SIGNERS = 12;
const SIGNATURE_BYTES = 64;
/** If this bit of the first byte is set, the other bits are the message version. */
const VERSIONED = 0x80;

export interface Instruction {
  readonly program: string;
  readonly accounts: readonly string[];
  readonly data: Buffer;
}

export interface SolanaMessage {
  readonly version: 'legacy' | 0;
  /** The signers, in the order of their signatures. The first signer pays the fee. */
  readonly signers: readonly string[];
  /**
   * A recent block hash, which makes the transaction expire soon. A transaction that never expires has a
   * "durable nonce" here instead: a single-use value that is stored in an account.
   */
  readonly blockHash: string;
  readonly instructions: readonly Instruction[];
}

/**
 * Returns the number of required signatures if `bytes` begin with a plausible message header, and undefined
 * otherwise.
 */
function signerCountOf(bytes: Uint8Array): number | undefined {
  const [signers = 0, readOnly = 0, others = 0, accounts = 0] = bytes.subarray(bytes[0]! < VERSIONED ? 0 : 1);
  // The header has three counts: the signers, the read-only signers, and the read-only accounts that do not
  // sign. The next byte is the number of all accounts. At least one signer must be writable, because the
  // first signer pays the fee.
  const isHeader = readOnly < signers && signers <= MAX_SIGNERS && signers + others <= accounts;
  return isHeader && bytes.length > 32 * accounts ? signers : undefined;
}

/** If `bytes` look like a whole transaction, returns its message and whether it has any signature. */
function transactionIn(bytes: Uint8Array): { message: Uint8Array; isSigned: boolean } | undefined {
  const [count = 0] = bytes;
  const start = 1 + SIGNATURE_BYTES * count;
  const message = bytes.subarray(start);
  return signerCountOf(message) === count
    ? { message, isSigned: bytes.subarray(1, start).some((byte) => byte !== 0) }
    : undefined;
}

export const fits = (bytes: Uint8Array): boolean =>
  (signerCountOf(bytes) ?? transactionIn(bytes)) !== undefined;

/**
 * Extracts the message from a transaction whose signatures are all zeros. Returns any other input unchanged.
 *
 * A plain message cannot be mistaken for such a transaction. Where the zeros would be, a message has its
 * number of accounts, which is never zero.
 */
export function withoutEmptySignatures(bytes: Uint8Array): Uint8Array {
  const transaction = transactionIn(bytes);
  return transaction === undefined || transaction.isSigned ? bytes : transaction.message;
}

/**
 * Builds the transaction with the signature of `signer`. The signatures of other signers are left as zeros,
 * as Solana's libraries do.
 */
export function transactionOf(message: Uint8Array, signer: string, signature: Uint8Array): Uint8Array {
  const { signers } = parseMessage(message);
  const signatures = signers.map((each) => (each === signer ? signature : new Uint8Array(SIGNATURE_BYTES)));
  return concatBytes(Uint8Array.of(signers.length), ...signatures, message);
}

const GIVE = 'give the message of the transaction: serializeMessage() or message.serialize() of web3.js';

const malformed = (what: string): MpcError => refusal(`the message of Solana ${what}`, GIVE);

/**
 * Parses a message. Throws a `CONTENT` error unless `bytes` are exactly one canonically encoded message. The
 * message must contain the addresses of all its accounts, and must not refer to lookup tables on the chain.
 */
export function parseMessage(bytes: Uint8Array): SolanaMessage {
  try {
    return messageOf(new SolanaCursor(bytes));
  } catch (error) {
    const transaction = transactionIn(bytes);
    if (transaction === undefined) throw error;
    const what = transaction.isSigned ? 'a transaction that has a signature already' : 'a whole transaction';
    throw refusal(`this is ${what}, and not its message`, GIVE, error);
  }
}

function messageOf(cursor: SolanaCursor): SolanaMessage {
  const { bytes } = cursor;
  const version = (bytes[0] ?? 0) < VERSIONED ? 'legacy' : cursor.byte() - VERSIONED;
  if (version !== 'legacy' && version !== 0)
    throw refusal(
      `the message of Solana has version ${version}`,
      'build a legacy message, or one of version 0',
    );
  if (signerCountOf(bytes) === undefined)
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
  const twice = accounts.find((account, index) => accounts.indexOf(account) !== index);
  if (twice !== undefined) throw malformed(`lists the account ${twice} twice`);
  const used = new Set(compiled.flatMap(({ program, places }) => [program, ...places]));
  if (Math.max(...used) >= accounts.length) throw malformed('names an account that it does not list');
  const unusedAccount = accounts.find((_, index) => index >= signers && !used.has(index));
  if (unusedAccount !== undefined)
    throw malformed(`lists the account ${unusedAccount}, which no instruction uses`);
  const instructions = compiled.map(({ program, places, data }) => ({
    program: accounts[program]!,
    accounts: places.map((index) => accounts[index]!),
    data,
  }));
  return { version, signers: accounts.slice(0, signers), blockHash, instructions };
}

class SolanaCursor {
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

  /**
   * Reads a length in Solana's compact-u16 encoding. Each byte holds seven bits, the lowest bits first. The
   * top bit of a byte says that another byte follows. Two bytes are enough for any length that fits into a
   * transaction.
   */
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
