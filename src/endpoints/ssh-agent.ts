/**
 * An ssh-agent (draft-ietf-sshm-ssh-agent) for the keys that sign `ssh` or `ssh-certificate`. `ssh`, `git` and `ssh-keygen` find it
 * through SSH_AUTH_SOCK. Each signature is a request like any other. Who can open the socket can ask for one, and do nothing else.
 */

import { createServer, type Server, type Socket } from 'node:net';
import type { SshAgentPlace } from '../config/settings.js';
import { certificateTypeOf, issuedCertificate } from '../content/ssh/certificate-fields.js';
import { SESSION_BIND } from '../content/ssh/login.js';
import { Fields, keyBlob, signatureBlob, string, uint32 } from '../content/ssh/wire.js';
import { bytesToBigint, concatBytes, equalBytes, fromHex } from '../core/bytes.js';
import { UndecodableError } from '../core/codec.js';
import { CollectedBytes } from '../core/collected-bytes.js';
import { asMpcError, MpcError } from '../core/errors.js';
import { curveByName } from '../crypto/curve/curve.js';
import { keyIdOf } from '../crypto/curve/key-id.js';
import { compressed } from '../crypto/curve/public-key.js';
import { inForce } from '../party/sharings.js';
import { printId } from '../protocol/key-share.js';
import { SSH_AGENT } from '../service/clients/clients.js';
import type { Asker } from '../service/parts.js';
import type { Service } from '../service/service.js';
import type { ListedKey, PublicStore, StoredKey } from '../storage/keystore/keystore.js';
import { nameOf } from '../storage/keystore/terms.js';
import type { Notice } from './control/server.js';
import { listenAlone } from './control/socket.js';
import { Binding } from './ssh/binding.js';
import { CertificateFiles } from './ssh/certificates.js';
import { Connections } from './ssh/connections.js';

const FAILURE = 5;
const SUCCESS = 6;
const REQUEST_IDENTITIES = 11;
const IDENTITIES_ANSWER = 12;
const SIGN_REQUEST = 13;
const SIGN_RESPONSE = 14;
const EXTENSION = 27;
const EXTENSION_RESPONSE = 29;

const QUERY = 'query';
/** The flags of a request that the protocol defines. Both choose a hash for RSA, and mean nothing for other keys. */
const KNOWN_FLAGS = 0b110n;

/** Longest message, as in OpenSSH. */
const MAX_BYTES = 256 * 1024;
/** Most bytes of all that waits to be signed. A login has some hundreds. */
const MAX_SIGNING_BYTES = 16 * 1024 * 1024;
/** Clients read answers of at most {@link MAX_BYTES}. A key takes up to 152 bytes. */
const MAX_IDENTITIES = 1024;

/** A program that is connected. */
interface Client {
  readonly socket: Socket;
  readonly binding: Binding;
  readonly gone: AbortSignal;
}

export class SshAgent {
  readonly #server: Server;
  readonly #connections: Connections;
  readonly #service: Service;
  readonly #notice: Notice;
  readonly #certificates: CertificateFiles;
  #signingBytes = 0;

  private constructor({ certificates = [] }: SshAgentPlace, service: Service, notice: Notice) {
    this.#certificates = new CertificateFiles(certificates, (what) => notice(`ssh-agent: ${what}`));
    this.#service = service;
    this.#notice = notice;
    this.#connections = new Connections(service.context.clock);
    this.#server = createServer((socket) => {
      socket.on('error', () => {}); // 'close' follows.
      if (this.#connections.admit(socket)) void this.#serve(socket);
      else notice('ssh-agent: too many clients are active');
    });
  }

  /** Listens on a socket. Throws `FILE` when somebody else listens there, or others than the named group could reach it. */
  static async listen(place: SshAgentPlace, service: Service, notice: Notice): Promise<SshAgent> {
    const agent = new SshAgent(place, service, notice);
    await listenAlone(agent.#server, place.socket, place.group);
    return agent;
  }

  /** Ends at once. Requests that wait for approval are given up. */
  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.#connections.closeAll();
    await closed;
  }

  /** Answers the messages of a client one after another, as the protocol has it. */
  async #serve(socket: Socket): Promise<void> {
    const gone = new AbortController();
    socket.once('close', () => gone.abort(new MpcError('INTERRUPTED', 'the ssh client has gone')));
    const client = { socket, binding: new Binding(), gone: gone.signal };
    try {
      for await (const message of messagesOf(socket, (bytes) => this.#connections.hold(socket, bytes))) {
        this.#connections.note(socket);
        if (socket.write(string(await this.#answer(message, client)))) continue;
        // A client that does not read must not fill the memory.
        this.#connections.hold(socket, message.length + socket.writableLength + socket.readableLength);
        await drained(socket);
      }
    } catch {
      // The client has gone, or does not speak this protocol.
      socket.destroy();
    }
  }

  /** Throws for a message that lacks its fields. */
  async #answer(message: Uint8Array, client: Client): Promise<Uint8Array> {
    const body = message.subarray(1);
    switch (message[0]) {
      case REQUEST_IDENTITIES:
        return this.#answerIdentities();
      case SIGN_REQUEST:
        return await this.#answerSignRequest(body, client);
      case EXTENSION:
        return this.#answerExtension(new Fields(body), client);
      default:
        return answerOf(FAILURE);
    }
  }

  /** The keys, and then their certificates, as far as the answer has room. */
  #answerIdentities(): Uint8Array {
    const entries = this.#keys().map((key) => identityOf(blobOf(key), key));
    let room = MAX_BYTES - entries.reduce((sum, { length }) => sum + length, 5);
    for (const blob of this.#certificates.read()) {
      const key = this.#keyOf(blob);
      if (key === undefined) continue;
      const entry = identityOf(blob, key);
      room -= entry.length;
      if (room >= 0) entries.push(entry);
      else this.#notice('ssh-agent: the list of identities has no room for a certificate');
    }
    return answerOf(IDENTITIES_ANSWER, uint32(entries.length), ...entries);
  }

  #answerExtension(fields: Fields, { binding }: Client): Uint8Array {
    const name = Buffer.from(fields.string()).toString();
    // The answer repeats the name of the extension, and then lists the others.
    if (name === QUERY) return answerOf(EXTENSION_RESPONSE, ...[QUERY, SESSION_BIND].map(string));
    if (name !== SESSION_BIND) return answerOf(FAILURE);
    const objection = binding.bind(fields);
    return objection === undefined ? answerOf(SUCCESS) : this.#refuse(objection);
  }

  async #answerSignRequest(body: Uint8Array, { socket, binding, gone }: Client): Promise<Uint8Array> {
    const fields = new Fields(body);
    const [blob, data] = [fields.string(), fields.string()];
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

  /** Clients show no reason for a refusal, so it stands in the log. */
  #refuse(reason: string): Uint8Array {
    this.#notice(`ssh-agent: ${reason}`);
    return answerOf(FAILURE);
  }

  get #store(): PublicStore {
    return this.#service.context.store;
  }

  /** Authorities come last: some clients try the keys in turn, and give up at the first refusal. */
  #keys(): readonly StoredKey[] {
    const rank = ({ terms }: ListedKey): number => Number(!terms.kinds.includes('ssh'));
    return this.#store
      .list()
      .filter(signsSsh)
      .toSorted((a, b) => rank(a) - rank(b))
      .slice(0, MAX_IDENTITIES)
      .map(({ keyId }) => this.#store.key(keyId)!);
  }

  /** The key with that public key or certificate, if it signs for SSH. */
  #keyOf(identity: Uint8Array): StoredKey | undefined {
    const blob = issuedCertificate(identity)?.holder.blob ?? identity;
    // At the end of the blob stands the point.
    const isEdwards = blob.length === ED25519_BLOB_BYTES;
    const curve = curveByName(isEdwards ? 'Ed25519' : 'P-256');
    const point = curve.point(compressed(blob.subarray(isEdwards ? -32 : -65)));
    const key = point && this.#store.key(keyIdOf(curve, point));
    return key && signsSsh(key) && equalBytes(blobOf(key), blob) ? key : undefined;
  }

  async #sign(key: StoredKey, data: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const kind = certificateTypeOf(data) === undefined ? 'ssh' : 'ssh-certificate';
    const items = [{ kind, message: Buffer.from(data).toString('base64') }];
    // Whoever reaches the socket may have these kinds signed, and the agent makes the order itself.
    const asker: Asker = { emit: () => {}, signal, client: SSH_AGENT, authorise: (order) => order };
    const { outcome } = await this.#service.ask('sign', { key: printId(key.keyId), items }, asker);
    const { signatures = [] } = await outcome;
    const { r, s } = signatures[0]!;
    return signatureBlob(inForce(key).sharing.publicKey.toBytes(), fromHex(r + s)!);
  }
}

const ED25519_BLOB_BYTES = 51;

/** Only keys on P-256 and Ed25519 can have these kinds. */
const signsSsh = ({ terms }: ListedKey): boolean =>
  terms.state === 'enabled' && (terms.kinds.includes('ssh') || terms.kinds.includes('ssh-certificate'));

const blobOf = (key: StoredKey): Uint8Array => keyBlob(inForce(key).sharing.publicKey.toBytes());

const identityOf = (blob: Uint8Array, key: StoredKey): Uint8Array =>
  concatBytes(string(blob), string(nameOf(key)));

/** Judges the end of a request to sign. A request that ends before its flags has none. */
const areKnownFlags = (end: Uint8Array): boolean =>
  end.length === 0 || (end.length === 4 && (bytesToBigint(end) & ~KNOWN_FLAGS) === 0n);

const answerOf = (type: number, ...parts: readonly Uint8Array[]): Uint8Array =>
  concatBytes(Uint8Array.of(type), ...parts);

/** Returns when there is room for the next answer. */
async function drained(socket: Socket): Promise<void> {
  if (socket.destroyed) return;
  await new Promise<void>((resolve) => {
    const goOn = (): void => {
      socket.off('drain', goOn).off('close', goOn);
      resolve();
    };
    socket.on('drain', goOn).on('close', goOn);
  });
}

/**
 * Type and fields of each message. `hold` hears how many bytes wait for the rest of their message. Throws
 * {@link UndecodableError} for a message that is empty or too long.
 */
async function* messagesOf(socket: Socket, hold: (bytes: number) => void): AsyncGenerator<Uint8Array> {
  const parts = new CollectedBytes();
  /** Bytes up to the end of the next length, and then of the message after it. */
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
