/**
 * Measures the cost of a signature with real daemons: with the default settings, under load, and over an
 * hour.
 *
 * - `service`: a row is the median of three samples of ten seconds, after 30 seconds of warm-up. A single
 *   request finds idle daemons and a presignature, and takes two round trips. `signing` measures only the
 *   rows of docs/performance.md.
 * - `defaults` has no warm-up, and its CPU figure is for sequential requests. The start includes scrypt. A
 *   new key includes its pairwise setup, except with `ot` and two signers. With `paillier` it also includes a
 *   search for primes, whose time varies widely.
 *
 * CPU is that of all daemons, including the presignature. Memory is the resident memory of the largest.
 */
import { Daemons, type Load, type Setting } from './daemons.js';
import { duration, middle, printTable, QUICK, type Row, rounded } from './measure.js';

/** The defaults of `init` and `keygen` for four parties. {@link OF_THREE} has those for three. */
const OF_FOUR: Setting = { signers: 3, parties: 4, multiplication: 'ot', curve: 'P-256' };
const OF_THREE: Setting = { ...OF_FOUR, signers: 2, parties: 3 };

export const policyOf = ({ signers, parties }: Setting): string => `${signers} of ${parties}`;

/** The defaults first, and then one choice changed at a time. */
const CLUSTERS: Readonly<Record<string, Setting>> = {
  [policyOf(OF_FOUR)]: OF_FOUR,
  [policyOf(OF_THREE)]: OF_THREE,
  [`${policyOf(OF_FOUR)}, secp256k1`]: { ...OF_FOUR, curve: 'secp256k1' },
  [`${policyOf(OF_FOUR)}, \`paillier\``]: { ...OF_FOUR, multiplication: 'paillier' },
};

/** The number of concurrent requests in the high-load measurement. */
const MANY = 64;

/** The number of single requests to idle daemons, whose median latency is reported. */
export const SINGLES = QUICK ? 3 : 15;
export const STEADY_MILLIS = QUICK ? 1_000 : 10_000;

/** The memory of the largest daemon. */
const memoryOf = ({ sizes }: Daemons): string => `${rounded(Math.max(...sizes.memory))} MB`;

export async function benchDefaults(): Promise<void> {
  const [signing, needs]: [Row[], Row[]] = [[], []];
  for (const [name, setting] of Object.entries(CLUSTERS)) {
    await using daemons = await Daemons.start(setting);
    const atStart = [duration(daemons.cpu / setting.parties), memoryOf(daemons)];
    const keygen = await daemons.keygen(setting.curve);
    // The daemons start to fill the presignature pool only after the first request.
    await daemons.sign(1, 1);
    const lone = await daemons.lone(SINGLES);
    const row = await daemons.signFor(STEADY_MILLIS, 1);
    const rush = await daemons.signFor(STEADY_MILLIS, MANY);
    const rates = [row, rush].map(({ perSecond }) => `${rounded(perSecond)} a second`);
    signing.push([name, duration(lone), ...rates, duration(row.cpu)]);
    needs.push([name, duration(keygen.time), ...atStart, memoryOf(daemons)]);
  }
  printTable(
    'A signature with the defaults',
    ['signers', 'one request', 'one after the other', `${MANY} at a time`, 'CPU of a signature'],
    signing,
  );
  printTable(
    'What a daemon needs',
    ['signers', 'time for a new key', 'CPU to start', 'memory at the start', 'memory after the requests'],
    needs,
  );
}

/** The cluster of a wallet: the defaults for three parties, on secp256k1. */
export const WALLET: Setting = { ...OF_THREE, curve: 'secp256k1' };

/** The round-trip time between continents, in milliseconds. */
export const FAR = 80;

/**
 * The number of concurrent requests under load. With a network delay, more are needed to keep the daemons
 * busy.
 */
export const loadAt = (delay = 0): number => (delay === 0 ? 32 : 256);

/** The length of a warm-up. Node.js keeps optimising the code during the first few thousand signatures. */
const WARM_UP_MILLIS = QUICK ? 1_000 : 15_000;

/** Warms the daemons up with signatures that are not measured. */
export async function warmUp(daemons: Daemons, { delay }: Setting): Promise<void> {
  for (const atATime of [loadAt(delay), 1]) await daemons.signFor(WARM_UP_MILLIS, atATime);
}

export const TURNS = QUICK ? 1 : 3;

const WALLETS: readonly Setting[] = [WALLET, { ...WALLET, delay: FAR }];
const SERVICES: readonly Setting[] = [...WALLETS, OF_THREE, { ...OF_FOUR, curve: 'secp256k1' }];

const medianOf = (loads: readonly Load[], figure: keyof Load): number =>
  middle(loads.map((each) => each[figure]));

export const benchSigning = (): Promise<void> => benchService(WALLETS);

export async function benchService(settings: readonly Setting[] = SERVICES): Promise<void> {
  const rows: Row[] = [];
  for (const setting of settings) {
    const { curve, delay = 0 } = setting;
    await using daemons = await Daemons.start(setting);
    await daemons.keygen(curve);
    await warmUp(daemons, setting);
    const lone = duration(await daemons.lone(SINGLES));
    for (const atATime of [1, loadAt(delay)]) {
      const loads: Load[] = [];
      for (let turn = 0; turn < TURNS; turn += 1) loads.push(await daemons.steady(STEADY_MILLIS, atATime));
      rows.push([
        `${policyOf(setting)}, ${curve}`,
        `${delay} ms`,
        String(atATime),
        rounded(medianOf(loads, 'perSecond')),
        atATime === 1 ? lone : duration(medianOf(loads, 'time')),
        duration(medianOf(loads, 'cpu')),
        memoryOf(daemons),
      ]);
    }
  }
  printTable(
    'A service under load',
    [
      'key',
      'round trip',
      'at a time',
      'signatures a second',
      'time of a request',
      'CPU of a signature',
      'memory',
    ],
    rows,
  );
}

/**
 * Signs for `MINUTES` minutes, an hour by default. Prints each daemon's memory and open files once a minute.
 */
export async function benchLeaks(): Promise<void> {
  await using daemons = await Daemons.start(OF_THREE);
  await daemons.keygen(OF_THREE.curve);
  console.log('\nminute   signatures a second   memory of each daemon, MB   open files');
  for (let minute = 1; minute <= Number(process.env.MINUTES ?? 60); minute += 1) {
    const { perSecond } = await daemons.signFor(60_000, 32);
    const { memory, files } = daemons.sizes;
    console.log(`${minute}   ${rounded(perSecond)}   ${memory.join(' ')}   ${files.join(' ')}`);
  }
}
