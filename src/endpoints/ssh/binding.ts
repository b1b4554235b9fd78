/**
 * The SSH sessions that a connection to the agent belongs to (OpenSSH's PROTOCOL.agent, `session-bind@openssh.com`). `ssh` binds
 * a connection before it logs in with it, and before it forwards it to a server.
 */
import { type Claim, hasClaim, type Login, parseLogin, withClaim } from '../../content/ssh/login.js';
import { isSignatureOf } from '../../content/ssh/verify.js';
import type { Fields } from '../../content/ssh/wire.js';
import { equalBytes } from '../../core/bytes.js';

/** The limits of OpenSSH: hops of a forwarded connection, and bytes of the id of a session. */
const MAX_SESSIONS = 16;
const MAX_ID_BYTES = 128;
/** A certificate with hundreds of names is shorter. */
const MAX_KEY_BYTES = 16 * 1024;

interface Session extends Claim {
  readonly id: Uint8Array;
}

export class Binding {
  /** The session in which the client logs in. */
  #login: Session | undefined;
  #count = 0;
  #wasTried = false;
  /** A client's word is enough for this: it only takes rights away. */
  #mayBeForwarded = false;

  /** Takes the fields of a `session-bind`. Returns why they are refused, or nothing. */
  bind(fields: Fields): string | undefined {
    this.#wasTried = true;
    const request = requestOf(fields);
    this.#mayBeForwarded ||= request?.isForwarding ?? true;
    if (request === undefined) return 'a session-bind cannot be read';
    const { hostKey, id, signature, isForwarding } = request;
    if (this.#login !== undefined) return 'the connection is bound to a login already';
    if (this.#count === MAX_SESSIONS) return `the connection is bound to ${MAX_SESSIONS} sessions already`;
    if (id.length > MAX_ID_BYTES || hostKey.length + signature.length > MAX_KEY_BYTES)
      return 'a session-bind is too long';
    if (!isSignatureOf(hostKey, id, signature))
      return "the server's signature in a session-bind does not verify";
    this.#count += 1;
    // The copies let go of the message.
    if (!isForwarding)
      this.#login = { hostKey: hostKey.slice(), id: id.slice(), signature: signature.slice() };
    return undefined;
  }

  /** Why `data` must not be signed for this connection, or nothing. */
  objectionTo(data: Uint8Array): string | undefined {
    if (this.#mayBeForwarded) return 'a forwarded agent signs nothing';
    // Its signature would be one on other bytes than the client has sent.
    if (hasClaim(data)) return 'only the agent adds a claim to a login';
    if (this.#login === undefined)
      return this.#wasTried ? 'a connection whose session-bind was refused signs nothing' : undefined;
    const login = loginOf(data);
    if (login === undefined) return undefined;
    const { session, hostKey = this.#login.hostKey } = login;
    return equalBytes(session, this.#login.id) && equalBytes(hostKey, this.#login.hostKey)
      ? undefined
      : 'the login is for another session or server than the connection is bound to';
  }

  /** The message by which `data` is asked for. A login that names no server gets the claim of the bound one. */
  messageFor(data: Uint8Array): Uint8Array {
    const login = loginOf(data);
    const isPlain = login !== undefined && login.hostKey === undefined;
    return isPlain && this.#login !== undefined ? withClaim(data, this.#login) : data;
  }
}

interface BindRequest extends Session {
  readonly isForwarding: boolean;
}

function requestOf(fields: Fields): BindRequest | undefined {
  try {
    const [hostKey, id, signature] = [fields.string(), fields.string(), fields.string()];
    const isForwarding = fields.byte() !== 0;
    fields.end();
    return { hostKey, id, signature, isForwarding };
  } catch {
    return undefined;
  }
}

function loginOf(data: Uint8Array): Login | undefined {
  try {
    return parseLogin(data);
  } catch {
    return undefined;
  }
}
