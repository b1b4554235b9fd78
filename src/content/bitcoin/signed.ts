/**
 * Puts signatures into a PSBT, as the signer of BIP-174 and BIP-370 does. The entries are copied as bytes: a library would
 * write some of them anew, and drop others.
 */
import { concatBytes, equalBytes } from '../../core/bytes.js';
import { Cursor } from './size.js';

export const PSBT_MAGIC = Uint8Array.of(0x70, 0x73, 0x62, 0x74, 0xff);

const [GLOBAL_TX_MODIFIABLE, IN_PARTIAL_SIG, IN_REDEEM_SCRIPT] = [0x06, 0x02, 0x04];
/** The flags that let others add inputs and outputs, which a signature on the whole transaction ends. */
const MODIFIABLE = 0b11;

export interface SignedInput {
  readonly publicKey: Uint8Array;
  /** DER, and the byte of its sighash type. */
  readonly signature: Uint8Array;
  /** Of an output in P2SH. Without it nobody can finalise the input. */
  readonly redeemScript: Uint8Array | undefined;
}

/** `psbt`, which the reader has accepted, with one signature in each input. An earlier one of the same key is replaced. */
export function withSignatures(psbt: Uint8Array, inputs: readonly SignedInput[]): Uint8Array {
  const cursor = new Cursor(psbt);
  cursor.skip(PSBT_MAGIC.length);
  const global = entriesAt(cursor).map((each) =>
    equalBytes(each.key, Uint8Array.of(GLOBAL_TX_MODIFIABLE))
      ? entry(each.key, Uint8Array.of(each.value[0]! & ~MODIFIABLE))
      : each,
  );
  const signed = inputs.map(({ publicKey, signature, redeemScript }) => {
    const added = [entry(Uint8Array.of(IN_PARTIAL_SIG, ...publicKey), signature)];
    if (redeemScript !== undefined) added.push(entry(Uint8Array.of(IN_REDEEM_SCRIPT), redeemScript));
    const kept = entriesAt(cursor).filter(({ key }) => !added.some((each) => equalBytes(each.key, key)));
    return [...kept, ...added];
  });
  const maps = [global, ...signed].flatMap((map) => [...map.map(({ whole }) => whole), Uint8Array.of(0)]);
  return concatBytes(PSBT_MAGIC, ...maps, psbt.subarray(cursor.at));

  /** The entries of the next map. */
  function entriesAt(from: Cursor): Entry[] {
    const entries: Entry[] = [];
    for (;;) {
      const start = from.at;
      const key = from.bytes();
      if (key.length === 0) return entries;
      const value = from.bytes();
      entries.push({ key, value, whole: psbt.subarray(start, from.at) });
    }
  }
}

interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Both, with their lengths. */
  readonly whole: Uint8Array;
}

/** A new entry. Its key and its value are short, so that each length is one byte. */
const entry = (key: Uint8Array, value: Uint8Array): Entry => ({
  key,
  value,
  whole: Uint8Array.of(key.length, ...key, value.length, ...value),
});
