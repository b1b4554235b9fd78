/** The public types of `ecdsa-mpc/protocol`. They import nothing, so they need no types of Node.js. */

/** A `Uint8Array` that web APIs accept. Before TypeScript 5.7, `Uint8Array<ArrayBuffer>` does not compile. */
type Bytes = ReturnType<Uint8Array['slice']>;

/**
 * Carries messages between parties, directly or through a relay. It must deliver the messages from one party
 * to another in order and without loss.
 */
export interface Transport {
  /** Sends a message. If it returns a promise, the next message to `to` waits for that. */
  send(to: string, message: Bytes): unknown;
  /**
   * Passes every message to `receive`, with the name of its sender. Returns a function that
   * stops this.
   */
  subscribe(receive: (from: string, message: Uint8Array | ArrayBuffer) => void): () => void;
}

export interface PartyOptions {
  /** This party's name: up to 32 lower-case letters, digits and inner hyphens. */
  readonly self: string;
  readonly transport: Transport;
}

export interface CallOptions {
  /**
   * An id that all participants give to this call, and to no other with any of these peers: up to 100
   * printable ASCII characters. It only routes messages.
   */
  readonly session: string;
  /** Ends the call with `INTERRUPTED`, or with `TIMEOUT` if it comes from `AbortSignal.timeout`. */
  readonly signal?: AbortSignal | undefined;
  /**
   * The milliseconds after which the call ends with `TIMEOUT`. Default: 60,000, or with `confirm` 300,000.
   */
  readonly timeout?: number | undefined;
}

/**
 * Stores `share` in place of the key's earlier share, atomically, and resolves when it would survive a crash.
 * A call never ends while its `save` runs.
 *
 * `previous` is the share to be replaced, or undefined for a new key. A remote store must write only if it
 * still holds that one, and otherwise throw: a write that has timed out could later overwrite a newer share.
 * After a failed call, `share` may equal `previous`, and must still be written.
 */
export type Save = (share: Bytes, previous?: Bytes | undefined) => unknown;

/** Returns the share that `save` has stored last, or undefined or null if there is none. */
export type Load = () => Uint8Array | null | undefined | PromiseLike<Uint8Array | null | undefined>;

/** Where this party keeps its share of one key. */
export interface Storage {
  readonly save: Save;
  /**
   * With it, no call overwrites a share that it does not expect, and each save is read back. Required for a
   * party's first share, unless `save` takes `previous`.
   */
  readonly load?: Load | undefined;
}

/**
 * Shows `code`, and returns whether the user sees the same one on the other devices. `signal` is aborted when
 * no answer is needed any more.
 */
export type Confirm = (code: string, signal: AbortSignal) => boolean | PromiseLike<boolean>;

export interface ConfirmOptions {
  /**
   * Required if more than two parties take part, and one of them has no share yet. A party without a screen
   * passes null, and must have a direct, authenticated connection to each of the others.
   */
  readonly confirm?: Confirm | null | undefined;
}

/** A public recovery key has the 65 bytes that the function `recoveryPublicKey` returns. Null means none. */
export interface RecoveryOptions {
  /**
   * The key to which this party's shares are backed up. Required for a party's first share, if the others
   * cannot sign without that party. A wallet's server passes null.
   */
  readonly recoveryPublicKey?: Uint8Array | null | undefined;
  /**
   * The keys of any holders, by name. A holder's key changes only if every holder's call names the new one.
   */
  readonly recoveryPublicKeys?: Readonly<Record<string, Uint8Array | null>> | undefined;
}

export interface KeygenOptions extends CallOptions, Storage, ConfirmOptions, RecoveryOptions {
  readonly curve: 'secp256k1' | 'P-256';
  /** All holders of the key, this party included, in any order. */
  readonly parties: readonly string[];
  /** How many of them sign together, at least 2. Required for three or more parties. */
  readonly threshold?: number | undefined;
}

export interface ImportOptions extends KeygenOptions {
  /** The party that has the private key. */
  readonly importer: string;
  /** The key to import, in SEC 1's encoding of 33 or 65 bytes. */
  readonly publicKey: Uint8Array;
  /** The 32 bytes of BIP-32, so that derived keys stay the same, or `'new'` for a key that has none. */
  readonly chainCode: Uint8Array | 'new';
  /** 32 bytes. Only the importer gives it. */
  readonly privateKey?: Uint8Array | undefined;
}

export interface SignOptions extends CallOptions {
  readonly share: Uint8Array;
  /** Signs with a derived key, such as `0/5` or `m/0/5`. No index can be hardened. Default: the root key. */
  readonly path?: string | undefined;
  /** The 32 bytes to sign. Each party must compute them itself, from a message that it has checked. */
  readonly digest: Uint8Array;
  /** As many holders as the threshold, this party included. Default: all, if the key needs all. */
  readonly signers?: readonly string[] | undefined;
}

export interface RefreshOptions extends CallOptions, Storage, RecoveryOptions {
  /** The bytes that were saved last. Required without `load`. */
  readonly share?: Uint8Array | undefined;
  /** Has no effect: every refresh resolves only when all holders have dropped their old shares. */
  readonly settle?: boolean | undefined;
}

export interface ReshareOptions extends CallOptions, Storage, ConfirmOptions, RecoveryOptions {
  /** All holders of the key after the call, in any order. All of them take part. */
  readonly parties: readonly string[];
  /** How many of them sign together. Required if three or more parties are not the present holders. */
  readonly threshold?: number | undefined;
  /**
   * The present holders that bring no share. The others must be a quorum. If such a name is in `parties`, a
   * new device takes its place.
   */
  readonly lost?: readonly string[] | undefined;
  /** The root key, in SEC 1's encoding of 33 or 65 bytes. A new device accepts a share of no other key. */
  readonly publicKey: Uint8Array;
  /** The bytes that were saved last, unless `load` gives them. A new device has none at its first attempt. */
  readonly share?: Uint8Array | null | undefined;
}

export interface Key {
  /** This party's secret share: the bytes that were saved last. */
  readonly share: Bytes;
  /** The 65 bytes of SEC 1's uncompressed encoding. */
  readonly publicKey: Bytes;
}

/** The whole root key. Whoever has it signs alone. */
export interface ExportedKey {
  /** 32 bytes. */
  readonly privateKey: Bytes;
  /** The 32 bytes from which BIP-32 derives the other keys. */
  readonly chainCode: Bytes;
}

/** An ECDSA signature with the smaller of its two possible `s`. It has been verified. */
export interface Signature {
  readonly der: Bytes;
  /** `r` and `s` in 32 bytes each, as Web Crypto and JWS take them. */
  readonly compact: Bytes;
  readonly r: bigint;
  readonly s: bigint;
  /** The recovery bit, which Ethereum calls `yParity`. */
  readonly recovery: number;
}

/** Every failure is an `MpcError`. Its `culprits` are the peers known to have cheated or stayed away. */
export interface Party {
  /** Creates a key with all of `parties`. */
  keygen(options: KeygenOptions): Promise<Key>;
  /** Splits an existing private key among all of `parties`. */
  importKey(options: ImportOptions): Promise<Key>;
  /** Signs a digest with all of `signers`. Each of them gets the signature. */
  sign(options: SignOptions): Promise<Signature>;
  /** Replaces the shares of all holders, and revokes the old ones. The public key stays the same. */
  refresh(options: RefreshOptions): Promise<Key>;
  /** Like `refresh`, but also adds, replaces or removes holders, or changes the threshold. */
  reshare(options: ReshareOptions): Promise<Key>;
  /** The public key of a share, as in {@link Key}. Throws `UNDECIDED` if its first call was cut off. */
  publicKey(share: Uint8Array): Bytes;
  /** The public key that `sign` uses with this `path`. */
  publicKey(share: Uint8Array, path: string | undefined): Bytes;
  /** Stops listening, ends all running calls with `INTERRUPTED`, and wipes the secrets in memory. */
  close(): void;
}
