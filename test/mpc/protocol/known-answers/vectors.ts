/** The file of known answers (docs/security/protocol.md, appendix C). Bytes, scalars and points are hex. */
import { readFileSync } from 'node:fs';

export const FILE = new URL('../../../../../test/fixtures/known-answers.json', import.meta.url);
export const CURVES = ['P-256', 'secp256k1'] as const;
export type CurveName = (typeof CURVES)[number];

export type ByParty<T> = Readonly<Record<string, T>>;

/** A policy as it is hashed: a name, or a gate's kind, its threshold if it has one, and its children. */
export type PolicyList = string | readonly (number | PolicyList)[];

export interface Inputs {
  readonly policy: PolicyList;
  /** The two signers. */
  readonly quorum: readonly string[];
  /** One signature for each presignature. */
  readonly items: readonly { readonly digest: string; readonly path: readonly number[] }[];
  /**
   * What the base transfers gave, by the multiplication's receiver: T, all k_{i,0}, all k_{i,1}, and the
   * sender's Δ.
   */
  readonly baseTransfers: ByParty<Readonly<Record<'T' | 'k0' | 'k1' | 'Delta', string>>>;
}

/** What each party draws in each session. `nonce` is that of its hello. */
export interface Drawn {
  readonly keygen: ByParty<
    Readonly<Record<'nonce' | 'a' | 'proofNonce' | 'rid' | 'blind' | 'holdingNonce', string>> & {
      readonly coefficients: readonly string[];
    }
  >;
  readonly setup: ByParty<Readonly<Record<'nonce' | 'seed' | 'blind', string>>>;
  readonly presign: ByParty<
    Readonly<Record<'nonce' | 'blind' | 'x', string> & Record<'r' | 'phi' | 'aHat', readonly string[]>>
  >;
  readonly sign: ByParty<{ readonly nonce: string }>;
}

/** What follows from the inputs and the drawn values, by session. */
export type Answers = Readonly<Record<keyof Drawn, object>>;

export interface Vectors {
  /** Only the program needs it, to draw the same values again. */
  readonly seed: string;
  readonly inputs: Inputs;
  readonly drawn: Drawn;
  readonly answers: Readonly<Record<CurveName, Answers>>;
}

export const readVectors = (): Vectors => JSON.parse(readFileSync(FILE, 'utf8')) as Vectors;

export const byParty = <T>(parties: readonly string[], of: (party: string) => T): ByParty<T> =>
  Object.fromEntries(parties.map((party) => [party, of(party)]));

export const SCHNORR_FILE = new URL('known-answers-schnorr.json', FILE);
export const SCHNORR_CURVES = ['Ed25519', 'BIP-340'] as const;
export type SchnorrCurve = (typeof SCHNORR_CURVES)[number];

export interface SchnorrInputs {
  readonly policy: PolicyList;
  /** The private key, and the coefficients that share it (§4). */
  readonly x: string;
  readonly coefficients: readonly string[];
  readonly chainCode: string;
  /** The sid of the key generation. */
  readonly keygenSid: string;
  readonly quorum: readonly string[];
  /** On BIP-340, M is the SHA-256 of the message. */
  readonly items: readonly { readonly message: string; readonly path: readonly number[] }[];
}

/** The nonce of the hello, and the fresh bytes of d_i and e_i for each signature in turn. */
export type SchnorrDrawn = ByParty<{ readonly nonce: string; readonly fresh: readonly string[] }>;

export interface SchnorrVectors {
  readonly seed: string;
  readonly inputs: SchnorrInputs;
  readonly drawn: SchnorrDrawn;
  readonly answers: Readonly<
    Record<SchnorrCurve, { readonly signatures: readonly Record<'g' | 'R', unknown>[] }>
  >;
}
