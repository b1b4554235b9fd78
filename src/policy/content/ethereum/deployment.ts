/**
 * Decodes a contract deployment. The code itself cannot be decoded, so approvers compare its hash with the
 * hash of their own build.
 */
import { keccak_256 } from '@noble/hashes/sha3.js';
import { bigintToBytes, concatBytes, fromHex, toHex } from '../../../core/bytes.js';
import { countOf, refusal } from '../message-type.js';
import type { CallContext, CallEffect, EthereumCall } from './action.js';
import { coinAmount, coins } from './assets.js';
import { hexText } from './display.js';

export interface Deployment extends Omit<EthereumCall, 'to'> {
  /** The nonce of the transaction, which determines the address of the new contract. */
  readonly nonce?: bigint | undefined;
}

/** Decodes a transaction that has no recipient, and therefore creates a contract. */
export function decodeDeployment({ value, data, nonce }: Deployment, scene: CallContext): CallEffect {
  const origin = nonce === undefined ? undefined : accountAndNonce(scene.account, nonce);
  return deploymentOf(data, value, origin, scene);
}

/**
 * The address of the CREATE2 factory that Foundry and other tools use. Other contracts must be listed in the
 * configuration before their calls are decoded. The factory is exempt, because no other code can exist at
 * this address on any chain.
 */
export const FACTORY = '0x4e59b44847b379578588920cA78FbF26c0B4956C';

/** Decodes a call of the {@link FACTORY}. The call data is a 32-byte salt, followed by the creation code. */
export function decodeFactoryCall({ to, value, data }: EthereumCall, scene: CallContext): CallEffect {
  const salt = data.subarray(0, 32);
  const code = data.subarray(32);
  const origin = concatBytes(Uint8Array.of(0xff), fromHex(to.slice(2))!, salt, keccak_256(code));
  const { what, fields, facts } = deploymentOf(code, value, origin, scene);
  return {
    what,
    fields: [
      ...fields,
      { name: 'factory', value: `${to} (CREATE2)` },
      { name: 'salt', value: hexText(salt) },
    ],
    facts: { ...facts, contract: to },
    riskFlags: ['calls', 'deployments'],
  };
}

/**
 * Describes a deployment. `origin` holds the bytes from which the new contract's address is computed: the
 * address is the last 20 bytes of the Keccak-256 hash of `origin`.
 */
function deploymentOf(
  code: Uint8Array,
  value: bigint,
  origin: Uint8Array | undefined,
  scene: CallContext,
): CallEffect {
  const { chain, context, library } = scene;
  if (code.length === 0)
    throw refusal('the transaction creates a contract without code', 'name the receiver, or add the code');
  const codeHash = hexText(keccak_256(code));
  const size = countOf(code.length, 'byte');
  const attached = value === 0n ? undefined : coins(chain, value, context);
  const address = origin && library.addr.addChecksum(toHex(keccak_256(origin).subarray(12)));
  return {
    what: `a new contract of ${size}${attached === undefined ? '' : `, with ${attached} attached`}`,
    fields: [
      ...(address === undefined ? [] : [{ name: 'new contract', value: address }]),
      { name: 'code', value: `${size}, with the arguments of its constructor` },
      { name: 'codeHash', value: codeHash },
      ...(attached === undefined ? [] : [{ name: 'attached', value: attached }]),
    ],
    facts: { codeHash, value: coinAmount(value) },
    riskFlags: ['deployments'],
  };
}

/**
 * Encodes an account and a nonce as an RLP list. A nonce has at most 8 bytes (EIP-2681), so the list is
 * always short enough for a one-byte header.
 */
function accountAndNonce(account: string, nonce: bigint): Uint8Array {
  const digits = nonce === 0n ? new Uint8Array() : bigintToBytes(nonce);
  const number = nonce > 0n && nonce < 0x80n ? digits : Uint8Array.of(0x80 + digits.length, ...digits);
  return Uint8Array.of(0xc0 + 21 + number.length, 0x80 + 20, ...fromHex(account.slice(2))!, ...number);
}
