/** What a kind of content is: how its messages become digests, and what people and rules learn of them. */

import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { MpcError } from '../core/errors.js';
import { quoted } from '../core/untrusted.js';
import type { CurveName } from '../crypto/curve/curve.js';
import type { Path } from '../crypto/curve/derivation.js';
import type { Signature } from '../crypto/curve/ecdsa.js';
import type { Catalog, ChainId } from './catalog.js';
import type { GraveReading } from './grave.js';
import { type Mark, unmarked } from './marks.js';
import type { NetworkName } from './networks.js';

/** The key that is asked to sign, as far as readers need it; `signingKeyOf` makes it of the key of a sharing. */
export interface SigningKey {
  readonly curve: CurveName;
  /** Its Bitcoin network. Default: the main network. */
  readonly network?: NetworkName | undefined;
  /**
   * The public key at `path` in 33 bytes, SEC 1 compressed or 0xED and the key of Ed25519: this key for the empty path, else one derived from it.
   * `undefined` when there is none: the path is hardened or too long, or the key has no chain code.
   */
  readonly publicKey: (path: Path) => Uint8Array | undefined;
}

/** What a reader is given beside the message. */
export interface Context extends Partial<Catalog> {
  readonly key: SigningKey;
  /** Of the derived key that the request names. Default: the key itself. */
  readonly path?: Path | undefined;
  /** What the lists of the approval policy call addresses, by `plainAddress`. `undefined`: no such policy decides. */
  readonly names?: ReadonlyMap<string, string> | undefined;
  /** The recipients that its rules name outside the lists. */
  readonly payees?: ReadonlySet<string> | undefined;
  /** Names of SSH servers and their authorities by the fingerprints of their keys: see `parseKnownHosts`. */
  readonly hosts?: ReadonlyMap<string, string> | undefined;
}

/** One thing that an approver reads. Both texts are printable ASCII, except for display names; a value may have several lines. */
export interface Field {
  readonly name: string;
  readonly value: string;
}

/**
 * What rules judge. A fact that is not known is left out, and no rule that asks for it is met. Facts are exact: texts as
 * they are signed, amounts as decimal numbers in whole units (`"0.05"`), without sign, exponent or superfluous zeros.
 */
export interface Facts {
  /** Chain id of what is signed for an Ethereum-like chain, or `solana`. */
  readonly chain?: ChainId | undefined;
  /** What moves: `BTC`, the coin of the chain (`ETH`), or the symbol of a listed token. */
  readonly asset?: string | undefined;
  /** What happens to the asset (`transfer`, `transferFrom`, `approve`, `permit`), or the name of the function that is called. */
  readonly function?: string | undefined;
  /** Everybody who receives or may take the asset; not the key itself, to which change returns. */
  readonly to?: readonly string[] | undefined;
  /** Sum for all of `to`. */
  readonly amount?: string | undefined;
  /** The most that it costs, in the coin of the chain. */
  readonly fee?: string | undefined;
  /** The contract that is called, to which an account delegates, or for which typed data is meant. */
  readonly contract?: string | undefined;
  /** Who pays, where that is not the key itself: a Safe, for one. */
  readonly account?: string | undefined;
  /** The coin of the chain that is attached to a call or to a new contract. */
  readonly value?: string | undefined;
  /** The arguments of a call, or the values of typed data. */
  readonly arguments?: Arguments | undefined;
  /** Keccak-256 of the code that makes a new contract: `0x` and 64 hex digits. */
  readonly codeHash?: string | undefined;
  /** The site at which somebody logs in (EIP-4361). */
  readonly domain?: string | undefined;
  /** The type of typed data; of an SSH certificate `user` or `host`. */
  readonly type?: string | undefined;
  /** Every name that a certificate gives its holder, wherever it stands. */
  readonly names?: readonly string[] | undefined;
  /** For how many days a certificate is valid, or a revocation list or OCSP answer until its next update: see `lifetimeDays`. */
  readonly days?: number | undefined;
  /** Whether the holder of a certificate may issue others. */
  readonly ca?: boolean | undefined;
  /** Present if the holder's key in an X.509 or SSH certificate is weak. */
  readonly weakKey?: boolean | undefined;
  /** What the holder of a certificate may use it for, or asks for: the names of purposes.ts, else object identifiers. */
  readonly purposes?: readonly string[] | undefined;
  /** What a revocation list or an OCSP answer says of certificates: the names of x509/statuses.ts. */
  readonly statuses?: readonly string[] | undefined;
  /** The latest time of a revocation there, in seconds since 1970. Until then, some programs take that certificate for good. */
  readonly revokedFrom?: number | undefined;
  /** Of an SSH login. */
  readonly user?: string | undefined;
  /**
   * Of an SSH login: the server's names as the list of known hosts has them, else its fingerprint. If several servers share the
   * host key, all of them stand here, with spaces between them, so that the text equals the name of none.
   */
  readonly host?: string | undefined;
  /** The same of a login that names no server, where a server has signed its session. */
  readonly claimedHost?: string | undefined;
  /** Each known server with that host key, as all the names by which rules can call it, with commas between them. */
  readonly servers?: readonly string[] | undefined;
  /** Of an SSH certificate, each as `name` or `name=value`. */
  readonly criticalOptions?: readonly string[] | undefined;
  readonly extensions?: readonly string[] | undefined;
  /** The values of two of these critical options. */
  readonly forceCommand?: string | undefined;
  readonly sourceAddress?: readonly string[] | undefined;
  /** Of an SSH signature: `git`, `file`, … */
  readonly namespace?: string | undefined;
  /** Of a JWT: `iss`, `sub` and `aud`. */
  readonly issuer?: string | undefined;
  readonly subject?: string | undefined;
  readonly audience?: readonly string[] | undefined;
  /** The end of a JWT or a certificate, in seconds since 1970. */
  readonly expires?: number | undefined;
}

/**
 * Values by their names. A member of a structure is `order.receiver`. Names have no indices: one name has all values of a list, so
 * `orders.receiver` has the receiver of each order. Addresses have a checksum, integers are decimal and in the smallest unit, bytes
 * are `0x` and hex in lower case.
 */
export type Arguments = Readonly<Record<string, readonly string[]>>;

/** One of the calls that a message has inside. Wrappers, such as a batch, are none: their calls inherit from them. */
export interface InnerCall {
  /** With the `chain`, `fee` and `type` of the message. */
  readonly facts: Facts;
  /** What is grave about the call, and about the wrappers around it. */
  readonly grave: readonly GraveReading[];
  /** Calls of a message with the same number share one `value`, which any of them can spend. */
  readonly purse?: number | undefined;
}

/** One signature that is wanted. */
export interface Digest {
  /** 32 bytes, which ECDSA and BIP-340 sign as they are. Ed25519 signs the whole message, and this is its SHA-256. */
  readonly digest: Uint8Array;
  /** Of the derived key that signs it; empty: the key itself. */
  readonly path: Path;
  /** The bytes that are hashed and signed, where the message has more than these. */
  readonly part?: Uint8Array;
}

/** A message that was read completely. */
export interface Reading {
  /** What is wanted, for lists: escaped text on one line, about 100 characters. It continues "alice asks to sign". */
  readonly summary: string;
  /** The warnings and largest outflows of a long summary. A list that cuts the summary puts this text before it. */
  readonly gist?: string | undefined;
  /** All that the message says, in the order in which it should be read. */
  readonly fields: readonly Field[];
  /** The typed parts of the summary and of the values of the fields, in their order. */
  readonly marks?: Mark[] | undefined;
  /** The heading in the console, where the summary is too long for one. */
  readonly title?: string | undefined;
  readonly facts: Facts;
  /** What rules without `allow` see in the place of `facts`, if that is less. They were written for payments and permits. */
  readonly basicFacts?: Facts | undefined;
  /** All that is grave about the message, with its calls. Default: nothing. */
  readonly grave?: readonly GraveReading[] | undefined;
  /** What rules with `allow` judge in the place of `facts`, each call by itself. Never empty. */
  readonly calls?: readonly InnerCall[] | undefined;
  /** The address of the key that signs, on Ethereum or Solana. */
  readonly signer?: string | undefined;
  /** The nonce or the inputs of a transaction. Of all transactions that share one of these, the chain takes only one. */
  readonly consumes?: readonly string[] | undefined;
  /** The derived keys to which change returns. */
  readonly change?: readonly Path[] | undefined;
  readonly digests: readonly Digest[];
}

/** The function that makes the digest. Messages of kinds that share one can be mistaken for one another. */
export type HashName = 'SHA-256' | 'Keccak-256' | 'double SHA-256' | 'none';

/** A text that stands for the bytes of a message. */
export interface TextForm {
  readonly name: string;
  /** `undefined` for a text of another form. */
  readonly decode: (text: string) => Uint8Array | undefined;
}

/** How tools write the messages of a kind. */
export interface Forms {
  /** Whether bytes have the outer shape of this kind, signed or not. No text that stands for such bytes may fit. */
  readonly fits: (message: Uint8Array) => boolean;
  /** What is taken in place of those bytes, in any encoding and with any line ends. */
  readonly texts: readonly TextForm[];
  /** The message in bytes that fit, where tools write an empty frame around it. */
  readonly inner?: (bytes: Uint8Array) => Uint8Array;
}

/** What a message is finished with. */
export interface Signer {
  /** Takes the next signature. A message has one for each of its digests. */
  readonly next: () => Signature;
  /** Of the key or derived key that the request names, in 33 bytes. */
  readonly publicKey: Uint8Array;
}

/** A message together with its signatures, as the next tool takes it. */
export interface SignedForm {
  /** What the message is called, if it is one of its kind without a signed form. */
  readonly lackedBy?: (message: Uint8Array) => string | undefined;
  /** Whether the next tool takes bytes only. `write` then gives their base64. */
  readonly isBinary?: true;
  /** The reader has accepted `message`. */
  readonly write: (message: Uint8Array, signer: Signer) => string | Promise<string>;
}

export interface Kind {
  /** What a message is, for help and documentation. */
  readonly about: string;
  readonly hash: HashName;
  /** The curves on which its signatures are of use. Default: those of ECDSA. */
  readonly curves?: readonly CurveName[] | undefined;
  /** Whether its messages may be anything, so that no other kind of the same digests is safe beside it. */
  readonly anything?: true;
  /** Whether a key that signs this kind signs no other. */
  readonly alone?: true;
  /**
   * Whether somebody who is less strict than the reader might take the message for one of this kind. No other kind of the
   * same digests signs it then.
   */
  readonly resembles?: (message: Uint8Array) => boolean;
  /** `undefined`: each byte belongs to the message, so that nothing is ever converted. */
  readonly forms: Forms | undefined;
  /** `undefined`: the signature stands beside the message. */
  readonly signed: SignedForm | undefined;
  /** Reads the whole message. Throws `CONTENT` unless it understands all of it. */
  readonly read: (message: Uint8Array, context: Context) => Reading | Promise<Reading>;
}

/** A message that is refused: what is wrong with it, and what to do. */
export const refusal = (message: string, hint: string, cause?: unknown): MpcError =>
  new MpcError('CONTENT', unmarked(message), { hint, cause });

export const sha256 = (message: Uint8Array): Uint8Array =>
  new Uint8Array(createHash('sha256').update(message).digest());

/** The one digest of most kinds, signed by the key that the request names. */
export const one = (digest: Uint8Array, { path = [] }: Context): readonly Digest[] => [{ digest, path }];

/** The public key that signs, in 33 bytes. Throws `CONTENT` when the request names a derived key that is none. */
export function publicKeyOf({ key, path = [] }: Context): Uint8Array {
  const publicKey = key.publicKey(path);
  if (publicKey === undefined)
    throw refusal(
      `there is no derived key ${path.join('/')}`,
      'name another path, or none for the key itself',
    );
  return publicKey;
}

/** The text that `message` is, a byte order mark included, when it is valid UTF-8. */
export const utf8 = (message: Uint8Array): string | undefined =>
  isUtf8(message) ? new TextDecoder('utf-8', { ignoreBOM: true }).decode(message) : undefined;

/** The beginning of a text, for summaries. */
export const excerpt = (text: string): string => quoted(text, 60);

export const countOf = (count: number, unit: string): string => `${count} ${unit}${count === 1 ? '' : 's'}`;

/** A time in seconds since 1970. */
export const timeText = (seconds: number): string =>
  new Date(seconds * 1000).toISOString().replace('T', ' ').replace('.000Z', ' UTC');
