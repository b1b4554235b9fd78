/**
 * Compares the CPU time of a Schnorr signature with that of an ECDSA signature including its presignature,
 * for the same message type.
 *
 * Two 2-of-3 clusters run at the same time, one for each scheme. The ratio is the median of three samples.
 */
import { randomBytes } from 'node:crypto';
import { Address, OutScript, Transaction } from '@scure/btc-signer';
import type { CurveName } from '#src/mpc/crypto/curve/names.js';
import { Daemons } from './daemons.js';
import { duration, middle, printTable, type Row } from './measure.js';
import { loadAt, STEADY_MILLIS, TURNS, WALLET, warmUp } from './service.js';

const PAIRS = [
  ['Ed25519', 'bytes'],
  ['BIP-340', 'bitcoin'],
] as const;

const PAYEE = 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4';

/** A payment from a new coin at `address`. */
function paymentFrom(address: string): Uint8Array {
  const witnessUtxo = { script: OutScript.encode(Address().decode(address)!), amount: 100_000n };
  const transaction = new Transaction();
  transaction.addInput({ txid: randomBytes(32), index: 0, witnessUtxo });
  transaction.addOutputAddress(PAYEE, 99_000n);
  return transaction.toPSBT();
}

async function prepare(daemons: Daemons, curve: CurveName, kind: string): Promise<void> {
  await daemons.keygen(curve, [kind]);
  const { bitcoin } = await daemons.ask({ do: 'public-key' });
  if (kind === 'bitcoin') daemons.message = () => paymentFrom(String(bitcoin));
  await warmUp(daemons, WALLET);
}

export async function benchSchemes(): Promise<void> {
  const rows: Row[] = [];
  for (const [curve, kind] of PAIRS) {
    await using schnorr = await Daemons.start(WALLET);
    await using ecdsa = await Daemons.start(WALLET);
    await Promise.all([prepare(schnorr, curve, kind), prepare(ecdsa, WALLET.curve, kind)]);
    for (const atATime of [1, loadAt()]) {
      // Both clusters run at the same time, so that they see the same load on the machine.
      const turns: (readonly number[])[] = [];
      for (let turn = 0; turn < TURNS; turn += 1) {
        const loads = await Promise.all([schnorr, ecdsa].map((each) => each.steady(STEADY_MILLIS, atATime)));
        turns.push(loads.map(({ cpu }) => cpu));
      }
      const times = [0, 1].map((at) => duration(middle(turns.map((cpus) => cpus[at]!))));
      const ratio = middle(turns.map(([own, other]) => own! / other!));
      rows.push([`${curve}, \`${kind}\``, String(atATime), ...times, ratio.toFixed(2)]);
    }
  }
  printTable(
    'Schnorr signatures',
    ['key, message type', 'at a time', 'CPU of a signature', 'ECDSA on secp256k1', 'ratio'],
    rows,
  );
}
