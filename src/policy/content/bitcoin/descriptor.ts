/**
 * Parses the output descriptor of a Bitcoin multisig wallet. A descriptor is a text from which all addresses
 * of a wallet can be derived (BIP-380 to BIP-383, BIP-389). The supported forms are `wsh(multi(…))` and
 * `wsh(sortedmulti(…))`, optionally inside `sh(…)`.
 *
 * A party runs this code at startup, to validate its configuration. So this file imports no Bitcoin library,
 * because loading one would slow the start. Error messages never quote a key, because the user may have
 * pasted a private key.
 */
import { fromHex } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { MAX_PATH_LENGTH, type Path } from '../../../mpc/crypto/curve/derivation.js';
import { base58Payload } from '../checksums.js';
import { descriptorChecksum } from '../descriptors.js';
import type { KeyOrigin } from './scripts.js';
import { fingerprintOf, HARDENED, uncompressed } from './scripts.js';

export interface Cosigner {
  /** The compressed public key. */
  readonly publicKey: Uint8Array;
  /**
   * The BIP-32 chain code, which is needed to derive child keys. Empty if the descriptor gives this cosigner
   * as a plain public key in hex. That one key is then used for all addresses.
   */
  readonly chainCode: Uint8Array;
  readonly origin: KeyOrigin;
  /** The derivation paths below the key: the first for receiving addresses, the second for change. */
  readonly branches: readonly [Path, Path];
  /** Whether the path ends with the wildcard `*`, which stands for the index of an address. */
  readonly isRanged: boolean;
}

export interface MultisigDescriptor {
  readonly threshold: number;
  readonly cosigners: readonly Cosigner[];
  readonly isSorted: boolean;
  /** Whether the P2WSH script is wrapped in P2SH. */
  readonly isWrapped: boolean;
  readonly checksum: string;
}

const MAX_LENGTH = 8192;
/** The maximum number of keys that OP_CHECKMULTISIG accepts. */
const MAX_COSIGNERS = 20;

const COPY_AGAIN = 'copy the descriptor again from the wallet';

/**
 * Creates a `CONFIG` error. `what` is a sentence without a subject, such as "has a wrong checksum". The code
 * that catches the error puts the name of the configuration field in front of it.
 */
const descriptorError = (what: string, hint: string): MpcError => new MpcError('CONFIG', what, { hint });

/**
 * Parses a descriptor. Throws a `CONFIG` error if the descriptor is invalid (see {@link descriptorError}).
 */
export function parseDescriptor(text: string): MultisigDescriptor {
  if (text.length > MAX_LENGTH) throw descriptorError(`has more than ${MAX_LENGTH} characters`, COPY_AGAIN);
  const [body = '', ...checksums] = text.trim().split('#');
  const [, wrapper, sorted, list, end] =
    /^(sh\()?wsh\((sorted)?multi\(([ -'*-~]*)\)\)(\)?)$/.exec(body) ?? [];
  if (list === undefined || (wrapper === undefined) !== (end === ''))
    throw descriptorError(
      'is not a descriptor of P2WSH multisig',
      'give one descriptor wsh(sortedmulti(…)) or wsh(multi(…)), also inside sh(…); a wallet of one key needs no entry',
    );
  const checksum = descriptorChecksum(body);
  if (checksum === undefined || checksums.some((each) => each !== checksum))
    throw descriptorError('has a wrong checksum', COPY_AGAIN);
  // Some wallets have their own notation: Specter writes `{0,1}` for `<0;1>`, and Ledger writes `/**` for
  // `/<0;1>/*`.
  const [count = '', ...keys] = list
    .replaceAll(' ', '')
    .replaceAll('{0,1}', '<0;1>')
    .replaceAll('/**', '/<0;1>/*')
    .split(',');
  const threshold = /^\d+$/.test(count) ? Number(count) : 0;
  if (threshold < 1 || threshold > keys.length || keys.length > MAX_COSIGNERS)
    throw descriptorError(
      'has a wrong number of signers or keys',
      `write how many must sign, and then at least that many keys, at most ${MAX_COSIGNERS}`,
    );
  return {
    threshold,
    cosigners: withBothBranches(keys.map((key, index) => cosignerOf(key, `key ${index + 1}`))),
    isSorted: sorted !== undefined,
    isWrapped: wrapper !== undefined,
    checksum,
  };
}

const KEY = /^(?:\[([0-9a-f]{8})((?:\/\d+['h]?)*)\])?([0-9a-z]+)((?:\/[^/]+)*)$/i;
const STEPS = /^((?:\/\d+)*)(?:\/<(\d+);(\d+)>((?:\/\d+)*))?(\/\*)?$/;

function cosignerOf(text: string, which: string): Cosigner {
  const [, fingerprint, originSteps = '', key, steps = ''] = KEY.exec(text) ?? [];
  if (key === undefined)
    throw descriptorError(`has a ${which} that cannot be read`, 'write [fingerprint/path]xpub…/<0;1>/*');
  const { publicKey, chainCode } = keyOf(key, which);
  const [known, before = '', receiving, change, after = '', star] = STEPS.exec(steps) ?? [];
  const branch = (step: string | undefined): Path =>
    stepsOf(step === undefined ? before : `${before}/${step}${after}`, which);
  const branches = [branch(receiving), branch(change)] as const;
  if (
    known === undefined ||
    branches[0].length >= MAX_PATH_LENGTH ||
    (chainCode.length === 0 && steps !== '')
  )
    throw descriptorError(
      `has steps after ${which} that cannot be derived`,
      `end an extended key with /<0;1>/* or /0/*; steps with ' or h need the private key`,
    );
  return {
    publicKey,
    chainCode,
    origin: {
      fingerprint: fingerprint === undefined ? fingerprintOf(publicKey) : Number.parseInt(fingerprint, 16),
      path: stepsOf(originSteps, which),
    },
    branches,
    isRanged: star !== undefined,
  };
}

/** Parses a derivation path such as `/48h/0/5`. */
function stepsOf(text: string, which: string): Path {
  const stepOf = (step: string): number => {
    const index = Number.parseInt(step, 10);
    if (index >= HARDENED) throw descriptorError(`has a step of 2^31 or more at ${which}`, COPY_AGAIN);
    return /\d$/.test(step) ? index : index + HARDENED;
  };
  return text.split('/').slice(1).map(stepOf);
}

/**
 * Parses a compressed public key in hex, or an extended public key. The extended key may have any prefix:
 * `xpub`, `tpub`, or a prefix from SLIP-0132, such as `zpub`.
 */
function keyOf(text: string, which: string): Pick<Cosigner, 'publicKey' | 'chainCode'> {
  const extended = base58Payload(text, 78);
  // A private key in wallet import format (WIF) has 34 bytes. An extended private key has a zero at byte 45,
  // where a public key has 2 or 3.
  const isPrivate = extended === undefined ? base58Payload(text, 34) !== undefined : extended[45] === 0;
  if (isPrivate)
    throw descriptorError(
      `has a private key as ${which}`,
      'take it out of the file, and export the public descriptor',
    );
  const publicKey = extended?.subarray(45) ?? fromHex(text.toLowerCase());
  if (publicKey === undefined || uncompressed(publicKey) === undefined)
    throw descriptorError(
      `has a ${which} that is neither an extended public key nor a compressed one`,
      COPY_AGAIN,
    );
  return { publicKey, chainCode: extended?.subarray(13, 45) ?? new Uint8Array() };
}

/**
 * Extends a descriptor to cover both the receiving addresses (`/0/*`) and the change addresses (`/1/*`), if
 * it covers only one of the two. Wallets export a separate descriptor for each, and some wallets export only
 * `/0/*`.
 */
function withBothBranches(cosigners: readonly Cosigner[]): readonly Cosigner[] {
  const allEndWith = (step: number): boolean =>
    cosigners.every(({ isRanged, branches }) => !isRanged || branches.every((path) => path.at(-1) === step));
  if (!allEndWith(0) && !allEndWith(1)) return cosigners;
  return cosigners.map((cosigner) => {
    const [path] = cosigner.branches;
    return cosigner.isRanged ? { ...cosigner, branches: [path.with(-1, 0), path.with(-1, 1)] } : cosigner;
  });
}
