/** Parties of `ecdsa-mpc/protocol` with a disk each, on transports whose messages a test can change. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { toHex } from '#src/core/bytes.js';
import {
  type CallOptions,
  createParty,
  type ImportOptions,
  type Key,
  type KeygenOptions,
  MpcError,
  memoryTransports,
  type Party,
  type RefreshOptions,
  type ReshareOptions,
  type Save,
  type Signature,
  type SignOptions,
  type Storage,
  type Transport,
} from '#src/mpc/library/protocol.js';
import { readShare } from '#src/mpc/library/share.js';
import type { HeldSharing } from '#src/mpc/protocol/session/run.js';
import type { Intercept } from './memory-network.js';
import { decodeDer, isSigned, recoveredKey } from './signatures.js';

export const MESSAGE = 'pay one';
export const digestOf = (message: string): Uint8Array => createHash('sha256').update(message).digest();
export const DIGEST = digestOf(MESSAGE);

/** Checks every form of a signature with OpenSSL and noble. */
export function assertValid(
  curve: string,
  publicKey: Uint8Array,
  signature: Signature,
  message = MESSAGE,
): void {
  const key = { curve, publicKey: toHex(publicKey) };
  assert.ok(isSigned(key, message, toHex(signature.der)));
  assert.ok(isSigned(key, message, toHex(signature.compact), 'ieee-p1363'));
  const { r, s } = decodeDer(signature.der);
  assert.deepEqual([signature.r, signature.s], [r, s]);
  assert.equal(recoveredKey(curve, message, toHex(signature.compact), signature.recovery), key.publicKey);
}

export function sharingsIn(share: Uint8Array, self?: string): HeldSharing[] {
  using held = readShare(share, self);
  return held.shares.map(({ sharing: { epoch, shid } }) => ({ epoch, shid }));
}

/** Whether these shares have a sharing in common. */
export function fitTogether(shares: readonly (Uint8Array | undefined)[]): boolean {
  const [first, ...others] = shares.map((share) =>
    (share ? sharingsIn(share) : []).map(({ shid }) => toHex(shid)),
  );
  return first!.some((shid) => others.every((list) => list.includes(shid)));
}

/** Returns the error of a call that must fail. */
export async function errorOf(call: Promise<unknown>): Promise<MpcError> {
  const error: unknown = await call.then(
    () => assert.fail('the call has succeeded'),
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof MpcError, String(error));
  return error;
}

/** Resolves when the parties have nothing left to do: they use no timer and no file. */
export const idle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

const CHAIN_CODE = new Uint8Array(32).fill(9);

/** A user who does not look at the code. */
const confirm = (): boolean => true;

/** The `recoveryPublicKeys` of holders that want no backups. */
export const noBackups = (names: readonly string[]): Record<string, null> =>
  Object.fromEntries(names.map((name) => [name, null]));

/** Lets `save` pass for a conditional one, so that a test needs no `load`, and may reuse its disks. */
function trusted<T extends Storage>(options: T): T {
  const { save } = options;
  return typeof save === 'function'
    ? { ...options, save: (share, previous) => save(share, previous) }
    : options;
}

/** A `save` that stores nothing, and needs no `load`. */
export const discard: Save = (_share, _previous) => {};

export class Team implements Disposable {
  readonly names: readonly string[];
  intercept: Intercept = () => undefined;
  readonly disks = new Map<string, Uint8Array>();
  /** What a party names with its first share. The others want no backup. */
  readonly recoveryPublicKeys = new Map<string, Uint8Array>();
  /** The parties of an earlier release, which refuses the options that it does not know. */
  readonly #released = new Set<string>();
  readonly #transports: Record<string, Transport>;
  readonly #parties = new Map<string, Party>();
  #sessions = 0;

  constructor(names: readonly string[] = ['alice', 'bob']) {
    this.names = names;
    this.#transports = memoryTransports(names);
    for (const name of names) this.restart(name);
  }

  /** Replaces a party object. The old one sends nothing more. `create` may be that of a release. */
  restart(self: string, create: typeof createParty = createParty): void {
    const { send, subscribe } = this.#transports[self]!;
    const old = this.#parties.get(self);
    const party: Party = create({
      self,
      transport: {
        subscribe,
        send: (to, bytes) => {
          if (this.#parties.get(self) !== party) return;
          for (const each of this.intercept(self, to, bytes) ?? [bytes]) send(to, each.slice());
        },
      },
    });
    this.#parties.set(self, party);
    if (create === createParty) this.#released.delete(self);
    else this.#released.add(self);
    old?.close();
  }

  /** Delivers a message that no party object has sent. */
  inject(from: string, to: string, message: Uint8Array): void {
    this.#transports[from]!.send(to, message as Uint8Array<ArrayBuffer>);
  }

  at(name: string): Party {
    return this.#parties.get(name)!;
  }

  saved(name: string): Uint8Array {
    return this.disks.get(name)!;
  }

  saveAt(name: string): Save {
    return (share) => this.disks.set(name, share);
  }

  newSession(): string {
    this.#sessions += 1;
    return `session ${this.#sessions}`;
  }

  keygenAt(name: string, options: Partial<KeygenOptions> & CallOptions): Promise<Key> {
    return this.at(name).keygen(trusted({ ...this.#newKey(name, options), ...options }));
  }

  signAt(name: string, options: Partial<SignOptions> & CallOptions): Promise<Signature> {
    return this.at(name).sign({ share: this.saved(name), digest: DIGEST, ...options });
  }

  refreshAt(name: string, options: Partial<RefreshOptions> & CallOptions): Promise<Key> {
    return this.at(name).refresh({ share: this.saved(name), save: this.saveAt(name), ...options });
  }

  reshareAt(
    name: string,
    options: Partial<ReshareOptions> & CallOptions & Pick<ReshareOptions, 'publicKey'>,
  ): Promise<Key> {
    const own = { parties: this.names, share: this.disks.get(name) ?? null, save: this.saveAt(name) };
    return this.at(name).reshare(trusted({ ...own, ...this.#unlessReleased(name, { confirm }), ...options }));
  }

  /** The first party is the importer, and only it gets `privateKey`. */
  importAt(
    name: string,
    options: Partial<ImportOptions> & CallOptions & Pick<ImportOptions, 'publicKey'>,
  ): Promise<Key> {
    const importer = this.names[0]!;
    const own = { ...this.#newKey(name, options), importer, chainCode: CHAIN_CODE };
    const privateKey = name === importer ? options.privateKey : undefined;
    return this.at(name).importKey(trusted({ ...own, ...options, privateKey }));
  }

  /** Loses a device, and puts an empty one in its place. Returns the lost share. */
  lose(name: string): Uint8Array {
    const share = this.saved(name);
    this.disks.delete(name);
    this.restart(name);
    return share;
  }

  /** Starts one call at each of `names`, under a new session id. */
  each<T>(act: (name: string, options: CallOptions) => Promise<T>, names = this.names): Promise<T>[] {
    const session = this.newSession();
    return names.map((name) => act(name, { session }));
  }

  /** Returns the public key. */
  async keygen(curve: KeygenOptions['curve'] = 'P-256', threshold = this.names.length): Promise<Uint8Array> {
    const keys = await Promise.all(
      this.each((name, call) => this.keygenAt(name, { ...call, curve, threshold })),
    );
    return same(keys.map(({ publicKey }) => publicKey));
  }

  async sign(signers = this.names, message = MESSAGE): Promise<Signature> {
    const digest = digestOf(message);
    return same(
      await Promise.all(this.each((name, call) => this.signAt(name, { ...call, signers, digest }), signers)),
    );
  }

  /** Returns the public key. */
  async refresh(options: Partial<RefreshOptions> = {}): Promise<Uint8Array> {
    const keys = await Promise.all(this.each((name, call) => this.refreshAt(name, { ...options, ...call })));
    return same(keys.map(({ publicKey }) => publicKey));
  }

  /** Returns the public key. */
  async reshare(lost: readonly string[], publicKey: Uint8Array): Promise<Uint8Array> {
    const keys = await Promise.all(
      this.each((name, call) => this.reshareAt(name, { ...call, lost, publicKey })),
    );
    return same(keys.map((key) => key.publicKey));
  }

  [Symbol.dispose](): void {
    for (const party of this.#parties.values()) party.close();
  }

  /** By default, a key needs all its holders. */
  #newKey(name: string, { parties = this.names }: Partial<KeygenOptions>) {
    const recoveryPublicKey = this.recoveryPublicKeys.get(name) ?? null;
    return {
      curve: 'P-256' as const,
      parties,
      threshold: parties?.length,
      save: this.saveAt(name),
      ...this.#unlessReleased(name, {
        recoveryPublicKey,
        confirm: parties?.length > 2 ? confirm : undefined,
      }),
    };
  }

  #unlessReleased<T>(name: string, options: T): Partial<T> {
    return this.#released.has(name) ? {} : options;
  }
}

function same<T>([first, ...others]: readonly T[]): T {
  for (const other of others) assert.deepEqual(other, first);
  return first!;
}
