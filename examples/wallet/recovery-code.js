// The recovery code that the user writes down: the recovery key, the wallet's public key and a checksum.
import { bytesToHex, concatBytes, hexToBytes, sha256, stringToBytes } from 'viem';

const checksumOf = (digits) => sha256(`0x${digits}`).slice(2, 8);

export function writeCode({ recoveryKey, publicKey }) {
  // A compressed public key is half as long.
  const parity = Uint8Array.of(2 + (publicKey[64] & 1));
  const digits = bytesToHex(concatBytes([recoveryKey, parity, publicKey.subarray(1, 33)])).slice(2);
  return (digits + checksumOf(digits)).match(/.{8}/g).join(' ');
}

export function readCode(code) {
  const parts = /^([\da-f]{64})([\da-f]{66})([\da-f]{6})$/.exec(code.replace(/\s/g, '').toLowerCase());
  if (!parts) throw new Error('a recovery code has 17 groups of 8 characters, from 0 to 9 and a to f');
  const [, recoveryKey, publicKey, checksum] = parts;
  if (checksumOf(recoveryKey + publicKey) !== checksum)
    throw new Error('the recovery code is mistyped: compare it with what you wrote down');
  return { recoveryKey: hexToBytes(`0x${recoveryKey}`), publicKey: hexToBytes(`0x${publicKey}`) };
}

/** Shows the server that the user has the recovery code, but opens no backup. No browser stores it. */
export const proofOf = (recoveryKey) => sha256(concatBytes([stringToBytes('wallet owner'), recoveryKey]));

/** A wallet's id is the hash of its owner's proof, so the server can check a proof without storing it. */
export const walletOf = (proof) => sha256(proof).slice(2);
