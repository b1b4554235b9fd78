/**
 * The state of one connected PKCS#11 application: its sessions, and the search, signing and verification
 * operations in each session. To the application, the daemon looks like a hardware security device, which
 * PKCS#11 calls a token.
 */
import type { ListedKey } from '../../../signer/storage/keystore/keystore.js';
import { readTemplate, valuesOf } from './attributes.js';
import { CKF, CKR, Pkcs11Error } from './constants.js';
import { type Pkcs11SignRequests, SIGNATURE_BYTES, SignOperation } from './signing.js';
import type { Pkcs11Token } from './token.js';
import { VerifyOperation } from './verifying.js';
import {
  byteArray,
  lengthOnly,
  NULL,
  type Pkcs11FieldReader,
  type Pkcs11ResponseField,
  ulong,
  ulongs,
} from './wire.js';

export const MAX_SESSIONS = 128;
/** The id of the only slot. In PKCS#11, a slot is the reader that holds a token. */
export const SLOT = 1;

interface Pkcs11Session {
  readonly isReadWrite: boolean;
  /** The handles that the current search has found but not yet returned. */
  found?: number[] | undefined;
  signing?: SignOperation | undefined;
  verifying?: VerifyOperation | undefined;
}

/** The fields of a response. It is a promise only if the call waits for a signature. */
export type Pkcs11Response = readonly Pkcs11ResponseField[] | Promise<readonly Pkcs11ResponseField[]>;

/**
 * Implements the PKCS#11 calls of one application. A method with a `fields` parameter reads the call's
 * arguments from it. A failed call throws {@link Pkcs11Error}.
 */
export class Pkcs11Application {
  readonly token: Pkcs11Token;
  readonly #requests: Pkcs11SignRequests;
  readonly #sessions = new Map<number, Pkcs11Session>();
  #lastHandle = 0;
  #isLoggedIn = false;

  constructor(token: Pkcs11Token, requests: Pkcs11SignRequests) {
    this.token = token;
    this.#requests = requests;
  }

  /**
   * The number of bytes that the sessions keep in memory. Messages that have already been submitted for
   * signing do not count.
   */
  get held(): number {
    let bytes = 0;
    for (const { found, signing } of this.#sessions.values())
      bytes += 8 * (found?.length ?? 0) + (signing?.held ?? 0);
    return bytes;
  }

  openSession(flags: number): Pkcs11Response {
    if (this.#sessions.size >= MAX_SESSIONS)
      throw new Pkcs11Error(CKR.SESSION_COUNT, `an application wants more than ${MAX_SESSIONS} sessions`);
    this.#lastHandle += 1;
    // Accept read-write sessions, because some libraries open every session that way. The token is still
    // read-only.
    this.#sessions.set(this.#lastHandle, { isReadWrite: (flags & CKF.RW_SESSION) !== 0 });
    return [ulong(this.#lastHandle)];
  }

  closeSession(handle: number): Awaited<Pkcs11Response> {
    this.#session(handle).signing?.withdraw();
    this.#sessions.delete(handle);
    this.#isLoggedIn &&= this.#sessions.size > 0;
    return [];
  }

  /** Closes all sessions, which withdraws all of the application's signing requests. */
  closeAll(): Awaited<Pkcs11Response> {
    for (const handle of this.#sessions.keys()) this.closeSession(handle);
    return [];
  }

  sessionInfo(handle: number): Pkcs11Response {
    const { isReadWrite } = this.#session(handle);
    // The session state, from `CKS_RO_PUBLIC_SESSION` (0) to `CKS_RW_USER_FUNCTIONS` (3).
    const state = 2 * Number(isReadWrite) + Number(this.#isLoggedIn);
    return [SLOT, state, CKF.SERIAL_SESSION | (isReadWrite ? CKF.RW_SESSION : 0), 0].map(ulong);
  }

  /**
   * Implements `C_Login` and `C_Logout`. Any PIN is accepted, because a login grants no permissions. Access
   * is controlled by the socket's file permissions.
   */
  setLoggedIn(handle: number, isLoggedIn: boolean): Pkcs11Response {
    this.#session(handle);
    this.#isLoggedIn = isLoggedIn;
    return [];
  }

  attributeValues(fields: Pkcs11FieldReader): Pkcs11Response {
    this.#session(fields.ulong());
    const attributes = this.token.attributes(fields.ulong());
    if (attributes === undefined) throw new Pkcs11Error(CKR.OBJECT_HANDLE_INVALID);
    return valuesOf(attributes, fields);
  }

  beginSearch(fields: Pkcs11FieldReader): Pkcs11Response {
    const session = this.#session(fields.ulong());
    const template = readTemplate(fields);
    session.found = template === undefined ? [] : this.token.find(template);
    return [];
  }

  nextFound(fields: Pkcs11FieldReader): Pkcs11Response {
    const { found } = this.#session(fields.ulong());
    const capacity = fields.uint32();
    if (found === undefined) throw new Pkcs11Error(CKR.OPERATION_NOT_INITIALIZED);
    return [ulongs(found.splice(0, capacity), capacity)];
  }

  endSearch(handle: number): Pkcs11Response {
    this.#session(handle).found = undefined;
    return [];
  }

  beginSigning(fields: Pkcs11FieldReader): Pkcs11Response {
    const session = this.#session(fields.ulong());
    const { mechanism, parameters, handle } = mechanismAndKey(fields);
    // A null mechanism cancels the session's current signing operation.
    if (mechanism === NULL) {
      session.signing?.withdraw();
      session.signing = undefined;
      return [];
    }
    if (session.signing !== undefined) throw new Pkcs11Error(CKR.OPERATION_ACTIVE);
    const signing = new SignOperation(handle, this.#key(handle), mechanism);
    if (parameters.length > 4)
      throw new Pkcs11Error(CKR.MECHANISM_PARAM_INVALID, 'ECDSA takes no parameters');
    session.signing = signing;
    return [];
  }

  /** Implements `C_Sign`. */
  signWhole(fields: Pkcs11FieldReader): Pkcs11Response {
    return this.#step(fields, (session, signing) => {
      const data = fields.bytes();
      const capacity = fields.bufferCapacity();
      fields.end();
      if (signing.state === 'parts') throw new Pkcs11Error(CKR.OPERATION_ACTIVE);
      if (capacity < SIGNATURE_BYTES) return [lengthOnly(SIGNATURE_BYTES)];
      signing.add(data);
      return this.#finish(session, signing);
    });
  }

  /** Implements `C_SignUpdate`. */
  addPart(fields: Pkcs11FieldReader): Pkcs11Response {
    return this.#step(fields, (_session, signing) => {
      signing.add(fields.bytes());
      fields.end();
      signing.state = 'parts';
      return [];
    });
  }

  /** Implements `C_SignFinal`. */
  signParts(fields: Pkcs11FieldReader): Pkcs11Response {
    return this.#step(fields, (session, signing) => {
      const capacity = fields.bufferCapacity();
      fields.end();
      if (capacity < SIGNATURE_BYTES) return [lengthOnly(SIGNATURE_BYTES)];
      // Java cancels an unused operation by calling `C_SignFinal` without having sent any data, and expects
      // this error code. Without this check, approvers would be asked to sign an empty message.
      if (signing.state === 'begun') throw new Pkcs11Error(CKR.OPERATION_NOT_INITIALIZED);
      return this.#finish(session, signing);
    });
  }

  beginVerifying(fields: Pkcs11FieldReader): Pkcs11Response {
    const session = this.#session(fields.ulong());
    const { mechanism, handle } = mechanismAndKey(fields);
    if (mechanism === NULL) session.verifying = undefined;
    else if (session.verifying !== undefined) throw new Pkcs11Error(CKR.OPERATION_ACTIVE);
    else session.verifying = new VerifyOperation(this.token.publicKey(handle), mechanism);
    return [];
  }

  /**
   * Implements `C_Verify` (`whole`), `C_VerifyUpdate` (`part`) and `C_VerifyFinal` (`final`). Each call ends
   * the verification, except for a `C_VerifyUpdate` that succeeds.
   */
  verify(fields: Pkcs11FieldReader, call: 'whole' | 'part' | 'final'): Pkcs11Response {
    const session = this.#session(fields.ulong());
    const { verifying } = session;
    if (verifying === undefined) throw new Pkcs11Error(CKR.OPERATION_NOT_INITIALIZED);
    session.verifying = undefined;
    if (call !== 'final') verifying.add(fields.bytes());
    if (call === 'part') session.verifying = verifying;
    else verifying.check(fields.bytes());
    return [];
  }

  /**
   * Executes one call of a signing operation. Any failure ends the operation, so that a message with a
   * missing part is never signed.
   */
  #step(
    fields: Pkcs11FieldReader,
    act: (session: Pkcs11Session, signing: SignOperation) => Pkcs11Response,
  ): Pkcs11Response {
    const session = this.#session(fields.ulong());
    const { signing } = session;
    if (signing === undefined) throw new Pkcs11Error(CKR.OPERATION_NOT_INITIALIZED);
    if (signing.state === 'asked') throw new Pkcs11Error(CKR.OPERATION_ACTIVE);
    try {
      return act(session, signing);
    } catch (error) {
      session.signing = undefined;
      throw error;
    }
  }

  async #finish(session: Pkcs11Session, signing: SignOperation): Promise<readonly Pkcs11ResponseField[]> {
    try {
      return [byteArray(await this.#requests.ask(this.#key(signing.handle), signing.take(), signing.signal))];
    } finally {
      if (session.signing === signing) session.signing = undefined;
    }
  }

  #key(handle: number): ListedKey {
    const key = this.token.key(handle);
    if (key !== undefined) return key;
    throw new Pkcs11Error(
      CKR.KEY_HANDLE_INVALID,
      'an application names a key that is unknown here, or is disabled',
    );
  }

  #session(handle: number): Pkcs11Session {
    const session = this.#sessions.get(handle);
    if (session === undefined) throw new Pkcs11Error(CKR.SESSION_HANDLE_INVALID);
    return session;
  }
}

/**
 * Reads a mechanism (the PKCS#11 word for an algorithm), its parameters and a key handle. The key handle is
 * the last 8 bytes.
 *
 * The parameters are returned as raw bytes, because their encoding varies. Applications connect through the
 * library p11-kit. Some of its releases send "no parameters" as an empty field, and others as a null pointer.
 */
function mechanismAndKey(fields: Pkcs11FieldReader): {
  mechanism: number;
  parameters: Uint8Array;
  handle: number;
} {
  return { mechanism: fields.uint32(), parameters: fields.take(fields.left - 8), handle: fields.ulong() };
}
