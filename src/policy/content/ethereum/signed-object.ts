/**
 * Builds the result of the JSON-RPC method `eth_signTransaction`. The result has the format `{raw, tx}`,
 * which geth returns and web3.py expects.
 */
import { loadEthSigner } from '../packages.js';
import { transactionHash } from './unsigned.js';

/** `raw` is a signed transaction in hex. Every field of `tx` is decoded from it. */
export async function signedObject(raw: string): Promise<object> {
  const { Transaction } = await loadEthSigner();
  const { type, raw: fields, sender } = Transaction.fromHex(raw);
  const { gasLimit, data, to, yParity, ...same } = fields;
  const isLegacy = type === 'legacy';
  const tx = {
    ...same,
    type: isLegacy ? 0 : Number(raw.slice(0, 4)),
    from: sender,
    to: to === '0x' ? null : to,
    gas: gasLimit,
    input: data || '0x',
    // For a legacy transaction, v includes the chain id (EIP-155).
    v: isLegacy ? 2n * same.chainId! + 35n + BigInt(yParity!) : yParity,
    yParity: isLegacy ? undefined : yParity,
    hash: await transactionHash(raw),
  };
  return { raw, tx: numbersInHex(tx) };
}

function numbersInHex(value: unknown): unknown {
  if (typeof value === 'bigint' || typeof value === 'number') return `0x${value.toString(16)}`;
  if (Array.isArray(value)) return value.map(numbersInHex);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, numbersInHex(each)]));
}
