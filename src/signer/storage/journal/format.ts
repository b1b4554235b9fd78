/**
 * The binary format of a file of the journal, the daemon's key-value store (journal.ts). A file consists of
 * "frames". Each frame holds the changes of one write: a list that describes them, and then their values.
 * Sizes in parentheses are in bytes, and numbers are big-endian. "Sealed" data consists of a random nonce,
 * the AES-256-GCM ciphertext, and the tag.
 *
 *     file   = "ecdsa-mpc journal 6\n", frame…
 *     frame  = mark (4), length of the frame (4), its complement (4), length of the list (4),
 *              sealed list, sealed value…
 *     list   = length of the previous file (6), next serial number (6), change…
 *     change = serial number (6), order (6), expiry time (8), length of the sealed value (4; 0 deletes),
 *              table, key
 *
 * Each file has its own encryption key for its lists, and the associated data of a list includes the frame's
 * offset. So nobody can move a frame, repeat it, or remove it from the middle of a file without being
 * noticed. The associated data of a value is only its serial number, table and key, so a sealed value can be
 * copied to another file unchanged.
 *
 * One encryption key seals at most 2^24 values, far fewer than the 2^32 that random nonces allow. All
 * encryption keys are derived from the file encryption key of the key store (signer/storage/keystore).
 */
import { createCipheriv, createDecipheriv } from 'node:crypto';
import { randomBytes, type Secret } from '../../../core/bytes.js';

/**
 * The versions differ only in what the stored values may contain. The frames and the encryption keys are the
 * same as in version 1.
 */
export const JOURNAL_VERSION = 6;
export const FILE_HEAD: Uint8Array = Buffer.from(`ecdsa-mpc journal ${JOURNAL_VERSION}\n`);

export const FRAME_MARK: Uint8Array = Uint8Array.of(0xf5, 0x4a, 0x52, 0xc1);
export const FRAME_HEAD_BYTES = 16;

const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const VALUES_PER_KEY = 2 ** 24;
const LIST_HEAD_BYTES = 12;
/** The size of the fixed part of a change: its numbers, and the lengths of its table name and key. */
const CHANGE_BYTES = 27;

/** A change of one table entry: either a "put", which stores a value under `key`, or a deletion. */
export interface JournalChange {
  readonly table: string;
  readonly key: string;
  /** The sequence number of this change among all changes of the journal. */
  readonly serial: number;
  /**
   * The `serial` of the put that created the entry. Overwriting the value does not change it, so it gives the
   * order in which the entries were created.
   */
  readonly order: number;
  /** When the value expires, in milliseconds since 1970. Infinity if it never expires. */
  readonly until: number;
  /** The length of the sealed value; 0 for a deletion. */
  readonly length: number;
}

/** What the first frame of a file says about the earlier files. */
export interface FileContinuation {
  /**
   * The length of the previous file. A reader compares it with the actual length, to detect a truncated file.
   */
  readonly follows: number;
  /** A serial number that is higher than those of all earlier changes. */
  readonly nextSerial: number;
}

export interface ChangeList extends FileContinuation {
  readonly changes: readonly JournalChange[];
}

export interface FramePosition {
  readonly file: string;
  readonly offset: number;
}

/** Derives the encryption key for a purpose. The caller must dispose of the key. */
export type DeriveKey = (purpose: string) => Secret;

/**
 * Parses the lengths in a frame's header. Returns undefined if `bytes` does not begin with a valid header.
 */
export function frameHead(
  bytes: Uint8Array,
): { readonly length: number; readonly listEnd: number } | undefined {
  const head = bufferOf(bytes);
  if (head.length < FRAME_HEAD_BYTES || head.compare(FRAME_MARK, 0, 4, 0, 4) !== 0) return undefined;
  const length = head.readUInt32BE(4);
  const listEnd = FRAME_HEAD_BYTES + head.readUInt32BE(12);
  return head.readInt32BE(8) === ~length && listEnd <= length ? { length, listEnd } : undefined;
}

export const bufferOf = ({ buffer, byteOffset, length }: Uint8Array): Buffer =>
  Buffer.from(buffer, byteOffset, length);

/** Encrypts and decrypts frames and values. Caches the derived keys. */
export class JournalCipher implements Disposable {
  readonly #derive: DeriveKey;
  readonly #keys = new Map<string, Secret>();

  constructor(derive: DeriveKey) {
    this.#derive = derive;
  }

  sealValue(change: Pick<JournalChange, 'table' | 'key' | 'serial'>, value: Uint8Array): Uint8Array {
    return seal(this.#valueKey(change.serial), bindingOf(change), value);
  }

  /** Decrypts a value. Returns undefined if it is damaged, or does not belong to this change. */
  openValue(
    change: Pick<JournalChange, 'table' | 'key' | 'serial'>,
    sealed: Uint8Array,
  ): Uint8Array | undefined {
    return open(this.#valueKey(change.serial), bindingOf(change), sealed);
  }

  /** Builds a frame from a list of changes and their sealed values. The values form the end of the frame. */
  sealFrame({ file, offset }: FramePosition, list: ChangeList, values: readonly Uint8Array[]): Uint8Array {
    const clear = encodeList(list);
    const head = Buffer.alloc(FRAME_HEAD_BYTES);
    const listBytes = NONCE_BYTES + clear.length + TAG_BYTES;
    const length = values.reduce((sum, value) => sum + value.length, FRAME_HEAD_BYTES + listBytes);
    head.set(FRAME_MARK);
    head.writeUInt32BE(length, 4);
    head.writeInt32BE(~length, 8);
    head.writeUInt32BE(listBytes, 12);
    return Buffer.concat([head, seal(this.#key(`file ${file}`), `${offset} ${length}`, clear), ...values]);
  }

  /**
   * Decrypts the list of changes in a frame. `length` is the length of the whole frame. Returns undefined if
   * the list is damaged, or was not written at this position.
   */
  openList({ file, offset }: FramePosition, length: number, sealed: Uint8Array): ChangeList | undefined {
    const clear = open(this.#key(`file ${file}`), `${offset} ${length}`, sealed);
    return clear && decodeList(bufferOf(clear));
  }

  #valueKey(serial: number): Secret {
    return this.#key(`values ${Math.floor(serial / VALUES_PER_KEY)}`);
  }

  #key(purpose: string): Secret {
    const known = this.#keys.get(purpose);
    if (known !== undefined) return known;
    if (this.#keys.size >= 16) this[Symbol.dispose]();
    const key = this.#derive(`journal 1 ${purpose}`);
    this.#keys.set(purpose, key);
    return key;
  }

  [Symbol.dispose](): void {
    for (const key of this.#keys.values()) key.dispose();
    this.#keys.clear();
  }
}

const bindingOf = ({ table, key, serial }: Pick<JournalChange, 'table' | 'key' | 'serial'>): string =>
  `${serial} ${table.length} ${table}${key}`;

function seal(key: Secret, binding: string, clear: Uint8Array): Uint8Array {
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv('aes-256-gcm', key.bytes, nonce, { authTagLength: TAG_BYTES });
  cipher.setAAD(Buffer.from(binding));
  return Buffer.concat([nonce, cipher.update(clear), cipher.final(), cipher.getAuthTag()]);
}

function open(key: Secret, binding: string, sealed: Uint8Array): Uint8Array | undefined {
  if (sealed.length < NONCE_BYTES + TAG_BYTES) return undefined;
  const nonce = sealed.subarray(0, NONCE_BYTES);
  const decipher = createDecipheriv('aes-256-gcm', key.bytes, nonce, { authTagLength: TAG_BYTES });
  decipher.setAAD(Buffer.from(binding));
  decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
  const clear = decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES));
  try {
    decipher.final();
    return clear;
  } catch {
    return undefined;
  }
}

function encodeList({ follows, nextSerial, changes }: ChangeList): Uint8Array {
  const bytes = Buffer.alloc(
    changes.reduce(
      (sum, { table, key }) => sum + CHANGE_BYTES + Buffer.byteLength(table) + Buffer.byteLength(key),
      LIST_HEAD_BYTES,
    ),
  );
  bytes.writeUIntBE(follows, 0, 6);
  bytes.writeUIntBE(nextSerial, 6, 6);
  let at = LIST_HEAD_BYTES;
  for (const { table, key, serial, order, until, length } of changes) {
    const tableBytes = bytes.write(table, at + CHANGE_BYTES);
    const keyBytes = bytes.write(key, at + CHANGE_BYTES + tableBytes);
    bytes.writeUIntBE(serial, at, 6);
    bytes.writeUIntBE(order, at + 6, 6);
    bytes.writeDoubleBE(until, at + 12);
    bytes.writeUInt32BE(length, at + 20);
    bytes.writeUInt8(tableBytes, at + 24);
    bytes.writeUInt16BE(keyBytes, at + 25);
    at += CHANGE_BYTES + tableBytes + keyBytes;
  }
  return bytes;
}

/**
 * Decodes a list without validating it. That is safe, because successful decryption proves that
 * {@link encodeList} wrote it.
 */
function decodeList(bytes: Buffer): ChangeList {
  const changes: JournalChange[] = [];
  for (let at = LIST_HEAD_BYTES; at < bytes.length;) {
    const keyStart = at + CHANGE_BYTES + bytes.readUInt8(at + 24);
    const end = keyStart + bytes.readUInt16BE(at + 25);
    changes.push({
      table: bytes.toString('utf8', at + CHANGE_BYTES, keyStart),
      key: bytes.toString('utf8', keyStart, end),
      serial: bytes.readUIntBE(at, 6),
      order: bytes.readUIntBE(at + 6, 6),
      until: bytes.readDoubleBE(at + 12),
      length: bytes.readUInt32BE(at + 20),
    });
    at = end;
  }
  return { follows: bytes.readUIntBE(0, 6), nextSerial: bytes.readUIntBE(6, 6), changes };
}
