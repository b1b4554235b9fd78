/** What real daemons take for a signature: with the default settings, under load, and over an hour. */
import { Daemons, type Load, type Setting } from './daemons.js';
import { duration, middle, printTable, QUICK, type Row, rounded } from './measure.js';

/** What `init` and `keygen` choose for four parties, and for three. */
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

/** Requests at a time in a rush. Also the size of the pool under load. */
const MANY = 64;

/** Signatures after a pause, of which the median counts. */
const SINGLES = QUICK ? 3 : 15;
const STEADY_MILLIS = QUICK ? 1_000 : 10_000;

/** The memory of the largest daemon. */
const memoryOf = ({ sizes }: Daemons): string => `${rounded(Math.max(...sizes.memory))} MB`;

export async function benchDefaults(): Promise<void> {
  const [signing, needs]: [Row[], Row[]] = [[], []];
  for (const [name, setting] of Object.entries(CLUSTERS)) {
    await using daemons = await Daemons.start(setting);
    const atStart = [duration(daemons.cpu / setting.parties), memoryOf(daemons)];
    const keygen = await daemons.keygen(setting.curve);
    // The first request makes the pool.
    await daemons.sign(1, 1);
    const singles: number[] = [];
    for (let turn = 0; turn < SINGLES; turn += 1) {
      await daemons.refilled();
      singles.push((await daemons.sign(1, 1)).time);
    }
    const row = await daemons.signFor(STEADY_MILLIS, 1);
    const rush = await daemons.signFor(STEADY_MILLIS, MANY);
    const rates = [row, rush].map(({ perSecond }) => `${rounded(perSecond)} a second`);
    signing.push([name, duration(middle(singles)), ...rates, duration(row.cpu)]);
    needs.push([name, duration(keygen), ...atStart, memoryOf(daemons)]);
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

/** Clusters that keep a large pool. */
export const LOADED: readonly Setting[] = [OF_FOUR, OF_THREE].map((each) => ({
  ...each,
  presignatures: MANY,
}));

/** Node.js goes on compiling the program for some thousands of signatures. */
const WARM_UP_MILLIS = QUICK ? 1_000 : 15_000;
/** Signatures of a sustained load: whole pools, so that about as many presignatures are ready at its end as at its start. */
const SUSTAINED = (QUICK ? 1 : 3) * MANY;

/** Makes the key, and the signatures that are not measured. */
export async function warmUp(daemons: Daemons, { curve }: Setting): Promise<void> {
  await daemons.keygen(curve);
  for (const atATime of [1, MANY]) await daemons.signFor(WARM_UP_MILLIS, atATime);
}

/** One kind of load. Each begins with a full pool. */
export interface Case {
  readonly name: string;
  readonly load: (daemons: Daemons) => Promise<Load>;
}

export const TURNS = QUICK ? 1 : 5;

export const CASES: readonly Case[] = [
  ...[1, MANY].map((atATime) => ({
    name: `burst, ${atATime} at a time`,
    load: (daemons: Daemons) => daemons.sign(MANY, atATime),
  })),
  ...[1, MANY].map((atATime) => ({
    name: `sustained, ${atATime} at a time`,
    async load(daemons: Daemons): Promise<Load> {
      // Uses up the pool, whose presignatures were paid for earlier.
      await daemons.sign(MANY, MANY);
      return await daemons.sign(SUSTAINED, atATime);
    },
  })),
];

export async function benchService(): Promise<void> {
  const rows: Row[] = [];
  for (const setting of LOADED) {
    await using daemons = await Daemons.start(setting);
    await warmUp(daemons, setting);
    for (const { name, load } of CASES) {
      const loads: Load[] = [];
      for (let turn = 0; turn < TURNS; turn += 1) {
        await daemons.refilled();
        loads.push(await load(daemons));
      }
      const of = (figure: keyof Load): number => middle(loads.map((each) => each[figure]));
      rows.push([
        policyOf(setting),
        name,
        rounded(of('perSecond')),
        duration(of('time')),
        duration(of('cpu')),
        memoryOf(daemons),
      ]);
    }
  }
  printTable(
    'A service under load',
    ['signers', 'load', 'signatures a second', 'time of a request', 'CPU of a signature', 'memory'],
    rows,
  );
}

/** Signs for `MINUTES`, an hour by default, and prints what memory and files the daemons hold. */
export async function benchLeaks(): Promise<void> {
  await using daemons = await Daemons.start({ ...OF_THREE, presignatures: MANY });
  await daemons.keygen(OF_THREE.curve);
  console.log('\nminute   signatures a second   memory of each daemon, MB   open files');
  for (let minute = 1; minute <= Number(process.env.MINUTES ?? 60); minute += 1) {
    const { perSecond } = await daemons.signFor(60_000, 32);
    const { memory, files } = daemons.sizes;
    console.log(`${minute}   ${rounded(perSecond)}   ${memory.join(' ')}   ${files.join(' ')}`);
  }
}
