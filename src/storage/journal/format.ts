/**
 * The bytes of a file of the journal. Numbers are big-endian; "sealed" is a random nonce, AES-256-GCM, and the tag.
 *
 *     file   = "ecdsa-mpc journal 3\n", frame…
 *     frame  = mark (4), length of the frame (4), its complement (4), length of the list (4), sealed list, sealed value…
 *     list   = length of the file before (6), next serial number (6), change…
 *     change = serial number (6), order (6), end of keeping (8), length of the sealed value (4; 0 deletes), table, key
 *
 * A list is sealed under a key of its file and bound to its place there, so no frame can be dropped, repeated or moved. A value
 * is bound to its serial number, table and key, and can be copied to another file as it is. One key seals 2^24 values, far fewer
 * than the 2^32 that random nonces allow. All keys are derived from the key of the store.
 */
import { createCipheriv, createDecipheriv } from 'node:crypto';
import { randomBytes, type Secret } from '../../core/bytes.js';

/** Versions 2 and 3 have only gained values and optional fields. Frames and keys are those of version 1. */
export const JOURNAL_VERSION = 3;
export const FILE_HEAD: Uint8Array = Buffer.from(`ecdsa-mpc journal ${JOURNAL_VERSION}\n`);

export const FRAME_MARK: Uint8Array = Uint8Array.of(0xf5, 0x4a, 0x52, 0xc1);
export const FRAME_HEAD_BYTES = 16;

const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const VALUES_PER_KEY = 2 ** 24;
const LIST_HEAD_BYTES = 12;
/** The numbers of a change, and the lengths of its two names. */
const CHANGE_BYTES = 27;

/** A put or a deletion. */
export interface Change {
  readonly table: string;
  readonly key: string;
  /** The number of the change among all changes of the journal. */
  readonly serial: number;
  /** The serial number of the first put of the key. */
  readonly order: number;
  /** When the value expires, milliseconds since 1970, or infinity. */
  readonly until: number;
  /** The length of the sealed value; 0 for a deletion. */
  readonly length: number;
}

/** What the first frame of a file says of the files before it. */
export interface Start {
  /** The length of the file before. */
  readonly follows: number;
  /** No earlier change has this serial number, or a higher one. */
  readonly nextSerial: number;
}

export interface List extends Start {
  readonly changes: readonly Change[];
}

/** The place of a frame. */
export interface Place {
  readonly file: string;
  readonly offset: number;
}

/** Gives the key for a purpose, which the caller disposes. */
export type DeriveKey = (purpose: string) => Secret;

/** The lengths in the head of a frame, or `undefined` when `bytes` begin with no such head. */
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

/** Seals and opens frames and values. Keeps the keys that it has used last. */
export class Seals implements Disposable {
  readonly #derive: DeriveKey;
  readonly #keys = new Map<string, Secret>();

  constructor(derive: DeriveKey) {
    this.#derive = derive;
  }

  sealValue(change: Pick<Change, 'table' | 'key' | 'serial'>, value: Uint8Array): Uint8Array {
    return seal(this.#valueKey(change.serial), bindingOf(change), value);
  }

  /** The value, or `undefined` when it is not the one of that change. */
  openValue(change: Pick<Change, 'table' | 'key' | 'serial'>, sealed: Uint8Array): Uint8Array | undefined {
    return open(this.#valueKey(change.serial), bindingOf(change), sealed);
  }

  /** The frame with a list and the sealed values of its changes. The values are its last bytes. */
  sealFrame({ file, offset }: Place, list: List, values: readonly Uint8Array[]): Uint8Array {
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

  /** The list of the frame of that length, or `undefined` when it was not written at that place. */
  openList({ file, offset }: Place, length: number, sealed: Uint8Array): List | undefined {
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

const bindingOf = ({ table, key, serial }: Pick<Change, 'table' | 'key' | 'serial'>): string =>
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

function encodeList({ follows, nextSerial, changes }: List): Uint8Array {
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

/** Reads a list that {@link encodeList} has written: its seal shows that. */
function decodeList(bytes: Buffer): List {
  const changes: Change[] = [];
  for (let at = LIST_HEAD_BYTES; at < bytes.length; ) {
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
