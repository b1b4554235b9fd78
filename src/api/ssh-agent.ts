/**
 * An ssh-agent (draft-ietf-sshm-ssh-agent) for the keys that sign `ssh`. `ssh`, `git` and `ssh-keygen` find it through
 * SSH_AUTH_SOCK. Each signature is a request like any other. Who can open the socket can ask for one, and do nothing else.
 */

import { createServer, type Server, type Socket } from 'node:net';
import type { SshAgentPlace } from '../config/settings.js';
import { Fields, integer, keyBlob, string } from '../content/ssh.js';
import { concatBytes, equalBytes, fromHex } from '../core/bytes.js';
import { UndecodableError } from '../core/codec.js';
import { CollectedBytes } from '../core/collected-bytes.js';
import { asMpcError, MpcError } from '../core/errors.js';
import { curveByName } from '../crypto/curve/curve.js';
import { keyIdOf } from '../crypto/curve/key-id.js';
import { inForce } from '../party/key-ring.js';
import { printId } from '../protocol/key-share.js';
import type { Keystore, ListedKey, StoredKey } from '../storage/keystore/keystore.js';
import { nameOf } from '../storage/keystore/terms.js';
import { SSH_AGENT } from './clients/clients.js';
import { type CommandContext, handleCommand } from './commands.js';
import type { Notice } from './control/server.js';
import { listenAlone } from './control/socket.js';
import type { OperationResult } from './schemas.js';

const FAILURE = 5;
const SUCCESS = 6;
const REQUEST_IDENTITIES = 11;
const IDENTITIES_ANSWER = 12;
const SIGN_REQUEST = 13;
const SIGN_RESPONSE = 14;
const EXTENSION = 27;

/** Longest message, as in OpenSSH. */
const MAX_BYTES = 256 * 1024;
/** Connections for which nothing is being signed. Programs may keep them for days. Further ones push out older ones. */
const MAX_IDLE = 64;
const MAX_CONNECTIONS = 1024;
/** Most bytes of all that waits to be signed. A login has some hundreds. */
const MAX_SIGNING_BYTES = 16 * 1024 * 1024;
/** Clients read no longer answer than {@link MAX_BYTES}. An identity takes up to 152 bytes. */
const MAX_IDENTITIES = 1024;

export class SshAgent {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /** Those for which nothing is being signed, the longest idle first. */
  readonly #idle = new Set<Socket>();
  readonly #commands: CommandContext;
  readonly #notice: Notice;
  #signingBytes = 0;

  private constructor(commands: CommandContext, notice: Notice) {
    this.#commands = commands;
    this.#notice = notice;
    this.#server = createServer((socket) => {
      this.#sockets.add(socket);
      socket.on('error', () => {}); // 'close' follows.
      socket.once('close', () => {
        this.#sockets.delete(socket);
        this.#idle.delete(socket);
      });
      this.#rests(socket);
      void this.#serve(socket);
    });
    this.#server.maxConnections = MAX_CONNECTIONS;
  }

  /** Listens on a socket. Throws `FILE` when somebody else listens there, or others than the named group could reach it. */
  static async listen(place: SshAgentPlace, commands: CommandContext, notice: Notice): Promise<SshAgent> {
    const agent = new SshAgent(commands, notice);
    await listenAlone(agent.#server, place.socket, place.group);
    return agent;
  }

  /** Ends at once. Requests that wait for approval are given up. */
  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  #rests(socket: Socket): void {
    this.#idle.delete(socket);
    if (!socket.destroyed) this.#idle.add(socket);
    const [longest] = this.#idle;
    if (longest === undefined || this.#idle.size <= MAX_IDLE) return;
    this.#idle.delete(longest);
    longest.destroy();
  }

  /** Answers the messages of a client one after another, as the protocol has it. */
  async #serve(socket: Socket): Promise<void> {
    const gone = new AbortController();
    socket.once('close', () => gone.abort(new MpcError('INTERRUPTED', 'the ssh client has gone')));
    let isForwarded = false;
    try {
      for await (const message of messagesOf(socket)) {
        const fields = new Fields(message.subarray(1));
        if (message[0] === EXTENSION && fields.text() === 'session-bind@openssh.com') {
          // The server's key, the session and its signature come first.
          for (let skipped = 0; skipped < 3; skipped += 1) fields.string();
          isForwarded ||= fields.byte() !== 0;
          await send(socket, SUCCESS);
        } else if (message[0] === REQUEST_IDENTITIES) {
          const entries = this.#keys().map((key) => concatBytes(string(blobOf(key)), string(nameOf(key))));
          await send(socket, IDENTITIES_ANSWER, uint32(entries.length), ...entries);
        } else if (message[0] === SIGN_REQUEST && !isForwarded) {
          this.#idle.delete(socket);
          const signature = await this.#sign(fields.string(), fields.string(), gone.signal);
          this.#rests(socket);
          if (signature === undefined) await send(socket, FAILURE);
          else await send(socket, SIGN_RESPONSE, string(signature));
        } else await send(socket, FAILURE);
      }
    } catch {
      // The client has gone, or does not speak this protocol.
      socket.destroy();
    }
  }

  get #store(): Keystore {
    return this.#commands.context.store;
  }

  #keys(): readonly StoredKey[] {
    return this.#store
      .list()
      .filter(signsSsh)
      .slice(0, MAX_IDENTITIES)
      .map(({ keyId }) => this.#store.key(keyId)!);
  }

  /** The key with that public key, if it signs `ssh`. */
  #keyOf(blob: Uint8Array): StoredKey | undefined {
    // At the end of the blob stand the coordinates of the point.
    const [x, y] = [blob.subarray(-64, -32), blob.subarray(-32)];
    const point = P256.point(concatBytes(Uint8Array.of(2 + ((y.at(-1) ?? 0) & 1)), x));
    const key = point && this.#store.key(keyIdOf(P256, point));
    return key && signsSsh(key) && equalBytes(blobOf(key), blob) ? key : undefined;
  }

  /** Clients show no reason for a refusal, so it stands in the log. */
  async #sign(blob: Uint8Array, data: Uint8Array, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const key = this.#keyOf(blob);
    if (key === undefined) return undefined;
    if (this.#signingBytes + data.length > MAX_SIGNING_BYTES) {
      this.#notice('ssh-agent: too much waits to be signed');
      return undefined;
    }
    const items = [{ kind: 'ssh', message: Buffer.from(data).toString('base64') }];
    const order = { do: 'sign', key: printId(key.keyId), items };
    this.#signingBytes += data.length;
    try {
      const caller = { emit: () => {}, signal, client: SSH_AGENT };
      const { signatures = [] } = (await handleCommand(this.#commands, order, caller)) as OperationResult;
      const [r, s] = [signatures[0]!.r, signatures[0]!.s].map((hex) => integer(fromHex(hex)!));
      return concatBytes(string('ecdsa-sha2-nistp256'), string(concatBytes(r!, s!)));
    } catch (error) {
      this.#notice(`ssh-agent: ${asMpcError(error).message}`);
      return undefined;
    } finally {
      this.#signingBytes -= data.length;
    }
  }
}

const P256 = curveByName('P-256');

/** Only keys on P-256 can have the kind. */
const signsSsh = ({ terms }: ListedKey): boolean => terms.state === 'enabled' && terms.kinds.includes('ssh');

const blobOf = (key: StoredKey): Uint8Array => keyBlob(inForce(key).sharing.publicKey.toBytes());

function uint32(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, value);
  return bytes;
}

/** Returns when there is room for the next answer: a client that does not read must not fill the memory. */
async function send(socket: Socket, type: number, ...parts: readonly Uint8Array[]): Promise<void> {
  if (socket.write(string(concatBytes(Uint8Array.of(type), ...parts)))) return;
  if (socket.destroyed) return;
  await new Promise<void>((resolve) => {
    const goOn = (): void => {
      socket.off('drain', goOn).off('close', goOn);
      resolve();
    };
    socket.on('drain', goOn).on('close', goOn);
  });
}

/** Type and fields of each message. Throws {@link UndecodableError} for one that is empty or too long. */
async function* messagesOf(socket: Socket): AsyncGenerator<Uint8Array> {
  const parts = new CollectedBytes();
  /** Bytes up to the end of the next length, and then of the message after it. */
  let needed = 4;
  for await (const part of socket as AsyncIterable<Buffer>) {
    parts.add(part);
    if (parts.length < needed) continue;
    let bytes = Buffer.from(parts.take());
    while (bytes.length >= needed) {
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
  }
}
