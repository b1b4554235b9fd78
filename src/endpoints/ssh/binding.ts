/**
 * Tracks the SSH sessions that a connection to the agent is bound to (`session-bind@openssh.com` in OpenSSH's
 * PROTOCOL.agent). `ssh` binds a connection before it uses the connection to log in, and before it forwards
 * the connection to a server.
 *
 * This folder contains the parts of the agent in `../ssh-agent.ts`: session binding (this file), connection
 * limits (`connections.ts`), and certificate files (`certificates.ts`).
 */
import { hasClaim, parseLogin, type ServerClaim, type SshLogin, withClaim } from '../../content/ssh/login.js';
import { isSignatureOf } from '../../content/ssh/verify.js';
import type { SshCursor } from '../../content/ssh/wire.js';
import { equalBytes } from '../../core/bytes.js';

/**
 * The maximum number of hops of a forwarded connection, and the maximum size of a session id. Both limits are
 * the same as in OpenSSH.
 */
const MAX_SESSIONS = 16;
const MAX_ID_BYTES = 128;
/**
 * The maximum combined size of a host key and its signature. Even a host certificate with hundreds of names
 * is smaller.
 */
const MAX_KEY_BYTES = 16 * 1024;

interface SshSession extends ServerClaim {
  readonly id: Uint8Array;
}

export class SessionBinding {
  /** The session in which the client logs in. */
  #login: SshSession | undefined;
  #count = 0;
  #wasTried = false;
  /**
   * Whether the connection may be forwarded. The client's claim is accepted without proof, because it can
   * only remove permissions.
   */
  #mayBeForwarded = false;

  /**
   * Processes the fields of a `session-bind` request. Returns the reason if the request is refused, and
   * undefined if it is accepted.
   */
  bind(fields: SshCursor): string | undefined {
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
    // Copy the fields, so that the whole message is not kept in memory.
    if (!isForwarding)
      this.#login = { hostKey: hostKey.slice(), id: id.slice(), signature: signature.slice() };
    return undefined;
  }

  /**
   * Returns the reason why `data` must not be signed for this connection, or undefined if it may be signed.
   */
  objectionTo(data: Uint8Array): string | undefined {
    if (this.#mayBeForwarded) return 'a forwarded agent signs nothing';
    // A claim is the wrapper that `messageFor` puts around a login. If the client supplied a wrapper itself,
    // only the login inside would be signed, and not the bytes that the client sent.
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

  /**
   * Returns the message to submit for signing `data`. A login that does not name its server is wrapped in a
   * claim, which shows the parties the server that this connection is bound to.
   */
  messageFor(data: Uint8Array): Uint8Array {
    const login = loginOf(data);
    const isPlain = login !== undefined && login.hostKey === undefined;
    return isPlain && this.#login !== undefined ? withClaim(data, this.#login) : data;
  }
}

interface BindRequest extends SshSession {
  readonly isForwarding: boolean;
}

function requestOf(fields: SshCursor): BindRequest | undefined {
  try {
    const [hostKey, id, signature] = [fields.string(), fields.string(), fields.string()];
    const isForwarding = fields.byte() !== 0;
    fields.end();
    return { hostKey, id, signature, isForwarding };
  } catch {
    return undefined;
  }
}

function loginOf(data: Uint8Array): SshLogin | undefined {
  try {
    return parseLogin(data);
  } catch {
    return undefined;
  }
}
