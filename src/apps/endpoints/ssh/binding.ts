/**
 * Tracks which SSH sessions use a connection to the ssh-agent. `ssh` "binds" the connection to a session with
 * the request `session-bind@openssh.com` (see OpenSSH's PROTOCOL.agent). The request contains the session id,
 * the server's host key, and the server's signature on the id.
 *
 * `ssh` sends this request before a login, and before it forwards the agent to a server.
 *
 * This folder contains the parts of the agent in `../ssh-agent.ts`.
 */

import { equalBytes } from '../../../core/bytes.js';
import {
  hasClaim,
  parseLogin,
  type ServerClaim,
  type SshLogin,
  withClaim,
} from '../../../policy/content/ssh/login.js';
import { isSignatureOf } from '../../../policy/content/ssh/verify.js';
import type { SshCursor } from '../../../policy/content/ssh/wire.js';

/**
 * With agent forwarding, one connection can be bound to several sessions: one for each server on the way.
 * `MAX_SESSIONS` limits the number of these sessions, and `MAX_ID_BYTES` limits the size of a session id.
 * Both limits are the same as in OpenSSH.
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
   * Whether the connection may have been forwarded to a server. A forwarded connection gets no signatures.
   * The client's word is enough to set this flag, because a lie would only harm that client.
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
    // Copy the fields. They are views into the client's message, and would keep that whole message in memory.
    if (!isForwarding)
      this.#login = { hostKey: hostKey.slice(), id: id.slice(), signature: signature.slice() };
    return undefined;
  }

  /**
   * Returns the reason why `data` must not be signed for this connection, or undefined if it may be signed.
   */
  objectionTo(data: Uint8Array): string | undefined {
    if (this.#mayBeForwarded) return 'a forwarded agent signs nothing';
    // A "claim" is a wrapper that `messageFor` puts around a login. The parties sign only the login inside
    // it. So a client that sent a claim would get a signature for other bytes than it sent.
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
   * Returns the message that the parties are asked to sign for `data`. This is normally `data` itself. But
   * some logins do not contain the server's host key. Such a login is wrapped in a "claim", which adds the
   * host key and signature from `session-bind`. The parties can then see which server the login is for.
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
    const hostKey = fields.string();
    const id = fields.string();
    const signature = fields.string();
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
