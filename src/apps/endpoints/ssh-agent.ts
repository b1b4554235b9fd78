/**
 * An ssh-agent (draft-ietf-sshm-ssh-agent). It offers the keys that may sign the message type `ssh` or
 * `ssh-certificate`. `ssh`, `git` and `ssh-keygen` find the agent through `SSH_AUTH_SOCK`. Each signature is
 * an ordinary signing request. Anyone who can open the socket can request signatures, but cannot change
 * anything.
 */

import { createServer, type Server, type Socket } from 'node:net';
import { bytesToBigint, concatBytes, equalBytes, fromHex } from '../../core/bytes.js';
import { UndecodableError } from '../../core/codec.js';
import { CollectedBytes } from '../../core/collected-bytes.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { curveByName } from '../../mpc/crypto/curve/curve.js';
import { keyIdOf } from '../../mpc/crypto/curve/key-id.js';
import { compressed } from '../../mpc/crypto/curve/public-key.js';
import { printId } from '../../mpc/protocol/key-share.js';
import { certificateTypeOf, issuedCertificate } from '../../policy/content/ssh/certificate-fields.js';
import { SESSION_BIND } from '../../policy/content/ssh/login.js';
import { keyBlob, SshCursor, signatureBlob, string, uint32 } from '../../policy/content/ssh/wire.js';
import { nameOf } from '../../policy/key-attributes.js';
import { SSH_AGENT } from '../../signer/api/client-schemas.js';
import type { SshAgentSettings } from '../../signer/config/settings.js';
import { inForce } from '../../signer/party/sharings.js';
import type { Requester } from '../../signer/service/parts.js';
import type { Service } from '../../signer/service/service.js';
import type { ListedKey, PublicStore, StoredKey } from '../../signer/storage/keystore/keystore.js';
import type { ProblemReporter } from './control/server.js';
import { listenExclusively } from './control/socket.js';
import { SessionBinding } from './ssh/binding.js';
import { CertificateFiles } from './ssh/certificates.js';
import { drained, SocketConnections } from './ssh/connections.js';

const FAILURE = 5;
const SUCCESS = 6;
const REQUEST_IDENTITIES = 11;
const IDENTITIES_ANSWER = 12;
const SIGN_REQUEST = 13;
const SIGN_RESPONSE = 14;
const EXTENSION = 27;
const EXTENSION_RESPONSE = 29;

const QUERY = 'query';
/**
 * The two flags that the protocol defines for a sign request. Both select a hash for RSA, and have no meaning
 * for other keys.
 */
const KNOWN_FLAGS = 0b110n;

/** The maximum size of a message in the agent protocol, the same as in OpenSSH. */
const MAX_BYTES = 256 * 1024;
/**
 * The maximum total size of the data that waits to be signed. For comparison, the data of an SSH login is a
 * few hundred bytes.
 */
const MAX_SIGNING_BYTES = 16 * 1024 * 1024;
/**
 * The maximum number of keys that the agent lists. A key takes up to 152 bytes, and clients accept responses
 * of at most {@link MAX_BYTES}.
 */
const MAX_IDENTITIES = 1024;

interface AgentClient {
  readonly socket: Socket;
  readonly binding: SessionBinding;
  readonly gone: AbortSignal;
}

export class SshAgent {
  readonly #server: Server;
  readonly #connections: SocketConnections;
  readonly #service: Service;
  readonly #notice: ProblemReporter;
  readonly #certificates: CertificateFiles;
  #signingBytes = 0;

  private constructor({ certificates = [] }: SshAgentSettings, service: Service, notice: ProblemReporter) {
    this.#certificates = new CertificateFiles(certificates, (what) => notice(`ssh-agent: ${what}`));
    this.#service = service;
    this.#notice = notice;
    this.#connections = new SocketConnections(service.context.clock);
    this.#server = createServer((socket) => {
      socket.on('error', () => {}); // A 'close' event always follows.
      if (this.#connections.admit(socket)) void this.#serve(socket);
      else notice('ssh-agent: too many clients are active');
    });
  }

  /**
   * Listens on the socket. Throws `FILE` if another process is listening there. Also throws it if other users
   * could access the socket, apart from the members of the configured group.
   */
  static async listen(
    settings: SshAgentSettings,
    service: Service,
    notice: ProblemReporter,
  ): Promise<SshAgent> {
    const agent = new SshAgent(settings, service, notice);
    await listenExclusively(agent.#server, settings.socket, settings.group);
    return agent;
  }

  /** Closes the agent immediately. Requests that wait for approval are withdrawn. */
  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.#connections.closeAll();
    await closed;
  }

  /** Answers a client's messages one at a time, as the protocol requires. */
  async #serve(socket: Socket): Promise<void> {
    const gone = new AbortController();
    socket.once('close', () => gone.abort(new MpcError('INTERRUPTED', 'the ssh client has gone')));
    const client = { socket, binding: new SessionBinding(), gone: gone.signal };
    try {
      for await (const message of messagesOf(socket, (bytes) => this.#connections.hold(socket, bytes))) {
        this.#connections.note(socket);
        if (socket.write(string(await this.#answer(message, client)))) continue;
        // Wait for the socket to drain, so that a client that does not read cannot fill the memory.
        this.#connections.hold(socket, message.length + socket.writableLength + socket.readableLength);
        await drained(socket);
      }
    } catch {
      // The client has disconnected, or has sent something that is not the agent protocol.
      socket.destroy();
    }
  }

  /** Returns the response to one message. Throws if the message is truncated. */
  async #answer(message: Uint8Array, client: AgentClient): Promise<Uint8Array> {
    const body = message.subarray(1);
    switch (message[0]) {
      case REQUEST_IDENTITIES:
        return this.#answerIdentities();
      case SIGN_REQUEST:
        return await this.#answerSignRequest(body, client);
      case EXTENSION:
        return this.#answerExtension(new SshCursor(body), client);
      default:
        return answerOf(FAILURE);
    }
  }

  /** Lists the keys, followed by as many of their certificates as fit into the response. */
  #answerIdentities(): Uint8Array {
    const entries = this.#keys().map((key) => identityOf(blobOf(key), key));
    // The response starts with 5 bytes: its type and the number of entries.
    let remainingBytes = MAX_BYTES - entries.reduce((sum, { length }) => sum + length, 5);
    for (const blob of this.#certificates.read()) {
      const key = this.#keyOf(blob);
      if (key === undefined) continue;
      const entry = identityOf(blob, key);
      remainingBytes -= entry.length;
      if (remainingBytes >= 0) entries.push(entry);
      else this.#notice('ssh-agent: the list of identities has no room for a certificate');
    }
    return answerOf(IDENTITIES_ANSWER, uint32(entries.length), ...entries);
  }

  #answerExtension(fields: SshCursor, { binding }: AgentClient): Uint8Array {
    const name = Buffer.from(fields.string()).toString();
    // The response to `query` starts with the name `query` itself, and then lists the supported extensions.
    if (name === QUERY) return answerOf(EXTENSION_RESPONSE, ...[QUERY, SESSION_BIND].map(string));
    if (name !== SESSION_BIND) return answerOf(FAILURE);
    const objection = binding.bind(fields);
    return objection === undefined ? answerOf(SUCCESS) : this.#refuse(objection);
  }

  async #answerSignRequest(body: Uint8Array, { socket, binding, gone }: AgentClient): Promise<Uint8Array> {
    const fields = new SshCursor(body);
    const blob = fields.string();
    const data = fields.string();
    const key = this.#keyOf(blob);
    if (key === undefined) return answerOf(FAILURE);
    if (!areKnownFlags(body.subarray(8 + blob.length + data.length)))
      return this.#refuse('the request has flags that are not known');
    const objection = binding.objectionTo(data);
    if (objection !== undefined) return this.#refuse(objection);
    if (this.#signingBytes + data.length > MAX_SIGNING_BYTES)
      return this.#refuse('too many requests wait to be signed');
    this.#signingBytes += data.length;
    this.#connections.note(socket, true);
    this.#connections.hold(socket, 0);
    try {
      return answerOf(SIGN_RESPONSE, string(await this.#sign(key, binding.messageFor(data), gone)));
    } catch (error) {
      return this.#refuse(asMpcError(error).message);
    } finally {
      this.#signingBytes -= data.length;
      this.#connections.note(socket);
    }
  }

  /**
   * Returns a failure response and logs the reason. The protocol's failure response cannot carry a reason, so
   * the log is the only place for it.
   */
  #refuse(reason: string): Uint8Array {
    this.#notice(`ssh-agent: ${reason}`);
    return answerOf(FAILURE);
  }

  get #store(): PublicStore {
    return this.#service.context.store;
  }

  /**
   * Returns the keys to offer. Keys that cannot sign logins come last, because some clients try the keys in
   * order and give up at the first refusal.
   */
  #keys(): readonly StoredKey[] {
    const rank = ({ terms: attributes }: ListedKey): number => Number(!attributes.kinds.includes('ssh'));
    return this.#store
      .list()
      .filter(signsSsh)
      .toSorted((a, b) => rank(a) - rank(b))
      .slice(0, MAX_IDENTITIES)
      .map(({ keyId }) => this.#store.key(keyId)!);
  }

  /**
   * Returns the stored key for `identity`, if that key can sign for SSH. `identity` is a public key or a
   * certificate in SSH's binary encoding (a blob).
   */
  #keyOf(identity: Uint8Array): StoredKey | undefined {
    const blob = issuedCertificate(identity)?.holder.blob ?? identity;
    // The curve point is at the end of the blob.
    const isEdwards = blob.length === ED25519_BLOB_BYTES;
    const curve = curveByName(isEdwards ? 'Ed25519' : 'P-256');
    const point = curve.point(compressed(blob.subarray(isEdwards ? -32 : -65)));
    const key = point && this.#store.key(keyIdOf(curve, point));
    return key && signsSsh(key) && equalBytes(blobOf(key), blob) ? key : undefined;
  }

  async #sign(key: StoredKey, data: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const kind = certificateTypeOf(data) === undefined ? 'ssh' : 'ssh-certificate';
    const items = [{ kind, message: Buffer.from(data).toString('base64') }];
    // No permission check is needed. Anyone who can open the socket may request these message types, and the
    // agent builds the call's parameters itself.
    const requester: Requester = { emit: () => {}, signal, client: SSH_AGENT, authorise: (params) => params };
    const { outcome } = await this.#service.ask('sign', { key: printId(key.keyId), items }, requester);
    const { signatures = [] } = await outcome;
    const { r, s } = signatures[0]!;
    return signatureBlob(inForce(key).sharing.publicKey.toBytes(), fromHex(r + s)!);
  }
}

const ED25519_BLOB_BYTES = 51;

/**
 * Whether the agent offers a key. The curve needs no check, because only P-256 and Ed25519 keys can have the
 * message type `ssh` or `ssh-certificate`.
 */
const signsSsh = ({ terms: attributes }: ListedKey): boolean =>
  attributes.state === 'enabled' &&
  (attributes.kinds.includes('ssh') || attributes.kinds.includes('ssh-certificate'));

const blobOf = (key: StoredKey): Uint8Array => keyBlob(inForce(key).sharing.publicKey.toBytes());

const identityOf = (blob: Uint8Array, key: StoredKey): Uint8Array =>
  concatBytes(string(blob), string(nameOf(key)));

/**
 * Whether a sign request has only known flags. `end` is the rest of the request after the data to sign. A
 * request that omits the flags field counts as having no flags.
 */
const areKnownFlags = (end: Uint8Array): boolean =>
  end.length === 0 || (end.length === 4 && (bytesToBigint(end) & ~KNOWN_FLAGS) === 0n);

const answerOf = (type: number, ...parts: readonly Uint8Array[]): Uint8Array =>
  concatBytes(Uint8Array.of(type), ...parts);

/**
 * Yields each message from the socket, without its length prefix. Reports to `hold` how many bytes of an
 * incomplete message are buffered. Throws {@link UndecodableError} if a message is empty or too long.
 */
async function* messagesOf(socket: Socket, hold: (bytes: number) => void): AsyncGenerator<Uint8Array> {
  const parts = new CollectedBytes();
  /**
   * The number of bytes needed for the next step: first the 4 bytes of the length prefix, then the prefix
   * plus the message.
   */
  let needed = 4;
  for await (const part of socket as AsyncIterable<Buffer>) {
    parts.add(part);
    hold(parts.length);
    if (parts.length < needed) continue;
    let bytes = Buffer.from(parts.take());
    while (bytes.length >= needed && !socket.destroyed) {
      if (needed === 4) {
        const size = bytes.readUInt32BE();
        if (size === 0 || size > MAX_BYTES) throw new UndecodableError('not a message to an ssh-agent');
        needed += size;
      } else {
        yield new Uint8Array(bytes.subarray(4, needed));
        bytes = bytes.subarray(needed);
        needed = 4;
      }
    }
    parts.add(bytes);
    hold(parts.length);
  }
}
