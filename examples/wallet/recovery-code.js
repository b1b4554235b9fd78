// The recovery code that the user writes down: the wallet's id, its address, the recovery key and a checksum.
import { bytesToHex, getAddress, hexToBytes, sha256 } from 'viem';

const checksumOf = (digits) => sha256(`0x${digits}`).slice(2, 10);

export function writeCode({ wallet, address, recoveryKey }) {
  const digits = [wallet, address, bytesToHex(recoveryKey)].join('').replace(/-|0x/g, '').toLowerCase();
  return (digits + checksumOf(digits)).match(/.{8}/g).join(' ');
}

export function readCode(code) {
  const parts = /^([\da-f]{32})([\da-f]{40})([\da-f]{64})([\da-f]{8})$/.exec(
    code.replace(/\s/g, '').toLowerCase(),
  );
  if (!parts) throw new Error('a recovery code has 18 groups of 8 characters, from 0 to 9 and a to f');
  const [, id, address, key, checksum] = parts;
  if (checksumOf(id + address + key) !== checksum)
    throw new Error('the recovery code is mistyped: compare it with what you wrote down');
  return {
    wallet: id.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
    address: getAddress(`0x${address}`),
    recoveryKey: hexToBytes(`0x${key}`),
  };
}
