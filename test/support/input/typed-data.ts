/** What tests of typed data have in common. */
import { TypedDataEncoder } from 'ethers';
import { hashTypedData } from 'viem';
import type { DecodedMessage } from '#src/content/message-type.js';
import { toHex } from '#src/core/bytes.js';
import { utf8 } from './content.js';

export const json = (data: unknown): Uint8Array =>
  utf8(JSON.stringify(data, (_, value) => (typeof value === 'bigint' ? String(value) : value)));

export const digestOf = ({ digests }: DecodedMessage): string => `0x${toHex(digests[0]!.digest)}`;

/** The members in `address to,uint256 amount`, as JSON has them. */
export const membersOf = (list: string): { name: string; type: string }[] =>
  [...list.matchAll(/([^ ,]+) ([^,]+)/g)].map(([, type, name]) => ({ name: name!, type: type! }));

/** The different digests that viem and ethers compute of typed data. A library that refuses it gives none. */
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
