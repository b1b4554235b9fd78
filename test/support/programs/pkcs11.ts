/**
 * A client for p11-kit's RPC protocol, which can also send messages that `p11-kit-client.so` never would. It
 * shares no code with the endpoint.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { lacks } from '../input/content.js';

/**
 * `.ci/install` puts these two libraries under /opt, because Debian 12 has a p11-kit that is too old, and has
 * the provider only in its backports.
 */
export const MODULE = process.env.P11_KIT_CLIENT ?? '/opt/p11-kit/lib/pkcs11/p11-kit-client.so';
export const PROVIDER = process.env.PKCS11_PROVIDER ?? '/opt/pkcs11-provider/pkcs11.so';

export const missing = (path: string): string | false => !existsSync(path) && `there is no ${path} here`;
/** The reason why OpenSSL cannot use the endpoint on this machine, or `false` if it can. */
export const NO_PROVIDER = missing(MODULE) || lacks('openssl') || missing(PROVIDER);

export const [ECDSA, ECDSA_SHA256] = [0x1041, 0x1044];
export const [CLASS, PRIVATE, LABEL, VALUE, SUBJECT, ID] = [0x0, 0x2, 0x3, 0x11, 0x101, 0x102];
export const [CERTIFICATE, PUBLIC_KEY, PRIVATE_KEY] = [1, 2, 3];

const join = (...parts: readonly Uint8Array[]): Buffer => Buffer.concat(parts);
export const u32 = (value: number): Buffer => Buffer.from(value.toString(16).padStart(8, '0'), 'hex');
export const u64 = (value: number): Buffer => join(u32(0), u32(value));
const sized = (value: Uint8Array | string): Buffer => join(u32(Buffer.byteLength(value)), Buffer.from(value));
const array = (value: Uint8Array | string): Buffer => join(Buffer.of(1), sized(value));

export const body = (call: number, types: string, ...fields: readonly Uint8Array[]): Buffer =>
  join(u32(call), sized(types), ...fields);
export const frame = (tag: number, content: Uint8Array, options = 'client'): Buffer =>
  join(u32(tag), u32(options.length), u32(content.length), Buffer.from(options), content);

type Wanted = readonly [type: number, value: boolean | number | string | Uint8Array];

const attribute = ([type, value]: Wanted): Buffer =>
  typeof value === 'boolean'
    ? join(u32(type), Buffer.of(1), u32(1), Buffer.of(Number(value)))
    : typeof value === 'number'
      ? join(u32(type), Buffer.of(1), u32(8), u64(value))
      : join(u32(type), Buffer.of(1), u32(Buffer.byteLength(value)), sized(value));

/** The bodies of calls. */
export const calls = {
  initialize: () =>
    body(1, 'ayyay', array('PRIVATE-GNOME-KEYRING-PKCS11-PROTOCOL-V-1'), Buffer.of(0), array('\0')),
  finalize: () => body(2, ''),
  mechanisms: () => body(7, 'ufu', u64(1), u32(8)),
  open: () => body(10, 'uu', u64(1), u64(4)),
  close: (session: number) => body(11, 'u', u64(session)),
  login: (session: number) => body(18, 'uuay', u64(session), u64(1), array('1234')),
  value: (session: number, object: number, type: number, room = 65_536) =>
    body(24, 'uufA', u64(session), u64(object), u32(1), u32(type), u32(room)),
  search: (session: number, template: readonly Wanted[]) =>
    body(26, 'uaA', u64(session), u32(template.length), ...template.map(attribute)),
  found: (session: number, room = 4096) => body(27, 'ufu', u64(session), u32(room)),
  signInit: (session: number, key: number, mechanism = ECDSA_SHA256) =>
    body(42, 'uMu', u64(session), u32(mechanism), u64(key)),
  sign: (session: number, data: Uint8Array | string, room = 64) =>
    body(43, 'uayfy', u64(session), array(data), u32(room)),
  update: (session: number, data: Uint8Array | string) => body(44, 'uay', u64(session), array(data)),
  final: (session: number, room = 64) => body(45, 'ufy', u64(session), u32(room)),
  verifyInit: (session: number, key: number, mechanism = ECDSA_SHA256) =>
    body(48, 'uMu', u64(session), u32(mechanism), u64(key)),
  verify: (session: number, data: Uint8Array | string, signature: Uint8Array) =>
    body(49, 'uayay', u64(session), array(data), array(signature)),
  verifyUpdate: (session: number, data: Uint8Array | string) => body(50, 'uay', u64(session), array(data)),
  verifyFinal: (session: number, signature: Uint8Array) => body(51, 'uay', u64(session), array(signature)),
};

/**
 * The reply to a call. `code` is the PKCS#11 return value, which is 0 on success. `fields` has the encoded
 * results.
 */
export interface Reply {
  readonly code: number;
  readonly fields: Buffer;
}

export function replyIn(answer: Uint8Array): Reply {
  const bytes = Buffer.from(answer);
  const fields = bytes.subarray(8 + bytes.readUInt32BE(4));
  return { code: bytes.readUInt32BE() === 0 ? fields.readUInt32BE(4) : 0, fields };
}

/** The numbers in a field of the type `au`. */
export const numbersIn = ({ fields }: Reply): number[] =>
  Array.from({ length: fields.readUInt32BE(1) }, (_, index) => fields.readUInt32BE(9 + 8 * index));

/** The return value for a call whose connection has closed. p11-kit uses `CKR_DEVICE_ERROR` for this. */
export const HUNG_UP = 0x30;

export class Pkcs11Client {
  readonly socket: Socket;
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  #tag = 0;

  constructor(path: string) {
    this.socket = connect({ path }).on('error', () => {});
    this.socket.write(Buffer.of(2));
    let rest: Buffer | undefined;
    this.socket.on('data', (chunk: Buffer) => {
      rest = rest === undefined ? chunk.subarray(1) : join(rest, chunk);
      while (rest.length >= 12 && rest.length >= 12 + rest.readUInt32BE(8)) {
        const end: number = 12 + rest.readUInt32BE(8);
        this.#waiting.get(rest.readUInt32BE())?.(replyIn(rest.subarray(12, end)));
        rest = rest.subarray(end);
      }
    });
    this.socket.on('close', () => {
      for (const answer of this.#waiting.values()) answer({ code: HUNG_UP, fields: Buffer.of() });
    });
  }

  call(content: Uint8Array): Promise<Reply> {
    if (this.socket.destroyed) return Promise.resolve({ code: HUNG_UP, fields: Buffer.of() });
    this.#tag += 1;
    this.socket.write(frame(this.#tag, content));
    return new Promise((resolve) => this.#waiting.set(this.#tag, resolve));
  }

  async code(content: Uint8Array): Promise<number> {
    return (await this.call(content)).code;
  }

  /** Makes a call, and asserts that it succeeds. */
  async ok(content: Uint8Array): Promise<Reply> {
    const reply = await this.call(content);
    assert.equal(reply.code, 0);
    return reply;
  }

  async session(): Promise<number> {
    return (await this.ok(calls.open())).fields.readUInt32BE(4);
  }

  async find(session: number, ...template: readonly Wanted[]): Promise<number[]> {
    await this.ok(calls.search(session, template));
    return numbersIn(await this.ok(calls.found(session)));
  }

  /** The value of an attribute that holds bytes. */
  async bytes(session: number, object: number, type: number): Promise<Buffer> {
    return (await this.ok(calls.value(session, object, type))).fields.subarray(17, -8);
  }

  /** Opens a session, and initialises a signing operation with the key that has this label. */
  async signing(label: string, mechanism?: number): Promise<number> {
    const session = await this.session();
    const [key = 0] = await this.find(session, [CLASS, PRIVATE_KEY], [LABEL, label]);
    await this.ok(calls.signInit(session, key, mechanism));
    return session;
  }
}
