/**
 * Measures what the hardening flags of Node.js add to the CPU time of a signature. One cluster for each set
 * of flags signs at the same time as one without flags, so that all see the same load on the machine.
 *
 * The key is 2 of 2 on secp256k1, and there are seven samples. Services leave out a flag that costs more than
 * 5 %.
 */
import { Daemons } from './daemons.js';
import { duration, QUICK } from './measure.js';
import { Samples } from './samples.js';
import { loadAt, WALLET } from './service.js';

const GROUPS: readonly (readonly string[])[] = [
  ['--disallow-code-generation-from-strings', '--disable-proto=delete', '--disable-sigusr1', '--no-addons'],
  ['--frozen-intrinsics'],
];

const TURNS = QUICK ? 1 : 7;
const WARM_UP_TURNS = QUICK ? 0 : 4;

/** Returns the CPU time of one signature, including the presignature that replaces the used one. */
async function cpuOfSignature(daemons: Daemons, atATime: number): Promise<number> {
  const count = Math.max(32, 3 * atATime);
  const before = daemons.cpu;
  await daemons.sign(count, atATime);
  await daemons.refilled();
  return (daemons.cpu - before) / count;
}

export async function benchHardening(): Promise<void> {
  const clusters: Daemons[] = [];
  const samples = new Samples();
  try {
    // A pool of a fixed size makes every turn compute the same number of presignatures.
    for (const nodeFlags of [[], ...GROUPS])
      clusters.push(await Daemons.start({ ...WALLET, parties: 2, presignatures: 32, nodeFlags }));
    await Promise.all(clusters.map((daemons) => daemons.keygen(WALLET.curve)));
    for (let turn = -WARM_UP_TURNS; turn < TURNS; turn += 1)
      for (const atATime of [loadAt(), 1]) {
        const [plain, ...hardened] = await Promise.all(clusters.map((each) => cpuOfSignature(each, atATime)));
        if (turn < 0) continue;
        for (const [i, flags] of GROUPS.entries())
          samples.add(`\`${flags.join(' ')}\`, ${atATime} at a time`, [plain!, hardened[i]!]);
      }
  } finally {
    await Promise.all(clusters.map((daemons) => daemons[Symbol.asyncDispose]()));
  }
  samples.print('CPU of a signature, 2 of 2 on secp256k1', duration, ['without', 'with']);
}
