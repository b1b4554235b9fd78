/** Builds PSBTs with bitcoinjs-lib, for keys from @scure/bip32, and signs them with the whole private key. */
import { schnorr, secp256k1 } from '@noble/curves/secp256k1.js';
import { HDKey } from '@scure/bip32';
import { taprootTweakPrivKey } from '@scure/btc-signer/utils.js';
import { initEccLib, type Payment, Psbt, payments, Transaction } from 'bitcoinjs-lib';
import { type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { SchnorrSignature } from '#src/mpc/crypto/schnorr/signature.js';
import { decodeMessage } from '#src/policy/content/content.js';
import type { DecoderContext, SigningKey } from '#src/policy/content/message-type.js';
import { assemblerOf } from '#src/policy/content/signed.js';
import { signingKeyOf } from '#src/policy/content/signing-key.js';

export const rootOf = (seed: number): HDKey => HDKey.fromMasterSeed(new Uint8Array(32).fill(seed));

/** The key that signs, and two others. */
export const [own, ann, ben] = [rootOf(7), rootOf(8), rootOf(9)];

export const keyOf = ({ publicKey, chainCode }: HDKey, curve: CurveName = 'secp256k1'): SigningKey =>
  signingKeyOf(curveByName(curve).point(publicKey!)!, chainCode!);

export const PAYEE = 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4';

export const fingerprintOf = (root: HDKey): string => root.fingerprint.toString(16).padStart(8, '0');

/** An output script, with the PSBT fields that a wallet adds for it. */
export interface WalletScript {
  readonly script: Uint8Array;
  readonly bip32Derivation: { masterFingerprint: Uint8Array; pubkey: Uint8Array; path: string }[];
  readonly witnessScript?: Uint8Array;
}

const derivationOf = (root: HDKey, path: string) => ({
  masterFingerprint: Buffer.from(fingerprintOf(root), 'hex'),
  pubkey: root.derive(path).publicKey!,
  path,
});

const FORMS = {
  wpkh: (pubkey: Uint8Array) => payments.p2wpkh({ pubkey }),
  wrapped: (pubkey: Uint8Array) => payments.p2sh({ redeem: payments.p2wpkh({ pubkey }) }),
  pkh: (pubkey: Uint8Array) => payments.p2pkh({ pubkey }),
};

/** Returns the script of a single key, at a path such as `m/0/5`. */
export function single(path: string, form: keyof typeof FORMS = 'wpkh', root = own): WalletScript {
  const derivation = derivationOf(root, path);
  return { script: FORMS[form](derivation.pubkey).output!, bip32Derivation: [derivation] };
}

const numberOf = (bytes: Uint8Array): bigint => BigInt(`0x${Buffer.from(bytes).toString('hex')}`);

// bitcoinjs-lib requires its caller to provide the curve arithmetic for Taproot.
initEccLib({
  isXOnlyPoint: (x) => x.length === 32 && secp256k1.utils.isValidPublicKey(Uint8Array.of(2, ...x)),
  xOnlyPointAddTweak(x, tweak) {
    try {
      const sum = schnorr.utils.lift_x(numberOf(x)).add(secp256k1.Point.BASE.multiplyUnsafe(numberOf(tweak)));
      const bytes = sum.toBytes();
      return { parity: bytes[0] === 2 ? 0 : 1, xOnlyPubkey: bytes.subarray(1) };
    } catch {
      return null;
    }
  },
});

/** Returns the Taproot script of a single key, with its BIP-371 fields. */
export function taproot(path: string, root = own) {
  const derivation = derivationOf(root, path);
  const pubkey = derivation.pubkey.subarray(1);
  return {
    script: payments.p2tr({ internalPubkey: pubkey }).output!,
    tapInternalKey: pubkey,
    tapBip32Derivation: [{ ...derivation, pubkey, leafHashes: [] as Uint8Array[] }],
  };
}

interface Shape {
  readonly roots?: readonly HDKey[];
  readonly threshold?: number;
  readonly isSorted?: boolean;
  readonly isWrapped?: boolean;
}

/** Returns the script of a multisig wallet. The default is 2 of `own`, `ann` and `ben`, with sorted keys. */
export function shared(path: string, shape: Shape = {}): WalletScript {
  const { roots = [own, ann, ben], threshold = 2, isSorted = true, isWrapped = false } = shape;
  const bip32Derivation = roots.map((root) => derivationOf(root, path));
  const pubkeys = bip32Derivation.map(({ pubkey }) => pubkey);
  const redeem = payments.p2ms({ m: threshold, pubkeys: isSorted ? pubkeys.sort(Buffer.compare) : pubkeys });
  const plain: Payment = payments.p2wsh({ redeem });
  const script = (isWrapped ? payments.p2sh({ redeem: plain }) : plain).output!;
  return { script, bip32Derivation, witnessScript: redeem.output! };
}

/** The descriptor of {@link shared}. */
export function descriptorOf(shape: Shape = {}, steps = '/<0;1>/*'): string {
  const { roots = [own, ann, ben], threshold = 2, isSorted = true, isWrapped = false } = shape;
  const keys = roots.map((root) => `[${fingerprintOf(root)}]${root.publicExtendedKey}${steps}`);
  const plain = `wsh(${isSorted ? 'sorted' : ''}multi(${threshold},${keys.join(',')}))`;
  return isWrapped ? `sh(${plain})` : plain;
}

type InputFields = Psbt['data']['inputs'][number];

export interface Coin extends InputFields {
  readonly script: Uint8Array;
  /** Default: 1 BTC. */
  readonly value?: bigint;
  /** If set, the input has a `witnessUtxo` with this amount instead of the previous transaction. */
  readonly claimed?: bigint;
  readonly sequence?: number;
}

export type Output = Parameters<Psbt['addOutput']>[0];

export function psbtOf(coins: readonly Coin[], outputs: readonly Output[]): Psbt {
  const psbt = new Psbt();
  for (const [index, { script, value = 10n ** 8n, claimed, ...fields }] of coins.entries()) {
    const previous = new Transaction();
    previous.addInput(new Uint8Array(32).fill(index + 1), 0);
    previous.addOutput(script, value);
    const proof =
      claimed === undefined
        ? { nonWitnessUtxo: previous.toBuffer() }
        : { witnessUtxo: { script, value: claimed } };
    psbt.addInput({ hash: previous.getHash(), index: 0, ...proof, ...fields });
  }
  return psbt.addOutputs([...outputs]);
}

/** Decodes `psbt`, signs its digests with keys derived from `root`, and returns the signed PSBT. */
export async function signedBy(root: HDKey, psbt: Uint8Array, context: DecoderContext): Promise<string> {
  const { digests } = await decodeMessage('bitcoin', psbt, context);
  const signatures = digests.map(({ digest, path }) => {
    const { privateKey } = root.derive(['m', ...path].join('/'));
    if (context.key.curve === 'BIP-340')
      return new SchnorrSignature(schnorr.sign(digest, taprootTweakPrivKey(privateKey!)));
    const signed = secp256k1.sign(digest, privateKey!, { prehash: false, format: 'recovered' });
    const { r, s, recovery } = secp256k1.Signature.fromBytes(signed, 'recovered');
    return new Signature(r, s, recovery!);
  });
  return (await assemblerOf('bitcoin', [psbt])(signatures, root.publicKey!))[0]!;
}

/** Verifies the signatures of a PSBT with bitcoinjs-lib, and returns the final transaction. */
export function finalised(base64: string): Transaction {
  const psbt = Psbt.fromBase64(base64);
  const isValid = (pubkey: Uint8Array, digest: Uint8Array, signature: Uint8Array): boolean =>
    pubkey.length === 32
      ? schnorr.verify(signature, digest, pubkey)
      : secp256k1.verify(signature, digest, pubkey, { prehash: false });
  if (!psbt.validateSignaturesOfAllInputs(isValid)) throw new Error('a signature is wrong');
  return psbt.finalizeAllInputs().extractTransaction(true);
}
