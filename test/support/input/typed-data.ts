/** Shared helpers for tests of EIP-712 typed data. */
import { TypedDataEncoder } from 'ethers';
import { hashTypedData } from 'viem';
import { toHex } from '#src/core/bytes.js';
import type { DecodedMessage } from '#src/policy/content/message-type.js';
import { utf8 } from './content.js';

export const json = (data: unknown): Uint8Array =>
  utf8(JSON.stringify(data, (_, value) => (typeof value === 'bigint' ? String(value) : value)));

export const digestOf = ({ digests }: DecodedMessage): string => `0x${toHex(digests[0]!.digest)}`;

/** Converts a list such as `address to,uint256 amount` to the JSON form of a type's members. */
export const membersOf = (list: string): { name: string; type: string }[] =>
  [...list.matchAll(/([^ ,]+) ([^,]+)/g)].map(([, type, name]) => ({ name: name!, type: type! }));

/**
 * Returns the distinct digests that viem and ethers compute for the typed data. A library that rejects the
 * data contributes no digest.
 */
export function digestsOfLibraries(bytes: Uint8Array): readonly string[] {
  const data = JSON.parse(Buffer.from(bytes).toString());
  const { EIP712Domain: _, ...types } = data.types;
  const digests = [() => hashTypedData(data), () => TypedDataEncoder.hash(data.domain, types, data.message)];
  return [...new Set(digests.flatMap(unlessRefused))];
}

function unlessRefused(hash: () => string): readonly string[] {
  try {
    return [hash()];
  } catch {
    return [];
  }
}
