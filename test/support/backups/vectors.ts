/** The test vectors that the package ships in examples/backup-vectors.json. */
import { join } from 'node:path';
import { REPOSITORY } from '../repository.js';

export const VECTORS_PATH: string = join(REPOSITORY, 'examples', 'backup-vectors.json');

/** `valid`, or the check of docs/security/protocol.md §10 that fails. */
export type VectorResult =
  | 'valid'
  | 'encoding'
  | 'key-id'
  | 'sharing-id'
  | 'public-key'
  | 'party'
  | 'recovery-key'
  | 'public-shares'
  | 'proof';

export interface Vector {
  readonly name: string;
  /** A name in `files`. */
  readonly file: string;
  /** Hex that occurs once in the file, and what replaces it. */
  readonly replace?: readonly [string, string];
  readonly publicKey: string;
  readonly party: string;
  /** The fingerprint of the expected recovery key. */
  readonly recoveryKey: string;
  readonly result: VectorResult;
  /** The hash `info` of a valid backup, in hex. */
  readonly info?: string;
}

export interface Vectors {
  readonly about: string;
  readonly vectors: readonly Vector[];
  readonly files: Readonly<Record<string, string>>;
}

export const hexOf = ({ files }: Vectors, { file, replace }: Vector): string =>
  replace === undefined ? files[file]! : files[file]!.replace(...replace);
