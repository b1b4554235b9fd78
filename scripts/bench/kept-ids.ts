/** Measures what the kept ids of paid payments add to a daemon's memory and to its start. */
import { setTimeout as pause, setImmediate } from 'node:timers/promises';
import { Secret } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import { boundOf, type Claim, nameOf } from '#src/daemon/claims/claim.js';
import { ClaimStore } from '#src/daemon/claims/claim-store.js';
import { growingFolderOnDisk } from '#src/storage/files/growing-folder.js';
import { Journal } from '#src/storage/journal/journal.js';
import { Keystore } from '#src/storage/keystore/keystore.js';
import { type Daemons, PASSPHRASE } from './daemons.js';
import { cpuOfProcess, duration, memoryOfProcess, middle, printTable, QUICK, type Row } from './measure.js';
import { TURNS } from './service.js';

const IDS = QUICK ? 1_000 : 100_000;

/** The journal begins a new file only between two syncs. Without them, one file would get all ids. */
const IDS_PER_SYNC = 250;

const PARTY = 'alice';
const PROBE = ['--expose-gc', '--import', new URL('./heap-probe.js', import.meta.url).href];

/** How long a daemon is left idle after its start. */
const IDLE_MILLIS = QUICK ? 100 : 2_000;

/** Sizes are in MB, and times in milliseconds. */
type Start = Readonly<Record<'heap' | 'resident' | 'time' | 'cpu' | 'settled', number>>;

/** Adds copies of the newest payment to the journal, each with its own id and nonce, and compacts it. */
async function addIds(folder: string): Promise<void> {
  using passphrase = Secret.own(new TextEncoder().encode(PASSPHRASE));
  using keystore = await Keystore.open({ folder, party: PARTY, passphrase, create: false });
  using journal = Journal.open({
    folder: growingFolderOnDisk(folder),
    deriveKey: (purpose) => keystore.deriveKey(purpose),
    clock: systemClock,
    pause: () => setImmediate(),
    warn: (error) => console.error(error),
  });
  const store = new ClaimStore(journal, systemClock);
  const newest = store.names().at(-1)!;
  const [paid, progress] = [store.get(newest)!, store.progressOf(newest)!];
  const binding = boundOf(paid)!;
  for (let n = 1; n <= IDS; n += 1) {
    const claim: Claim = {
      ...paid,
      order: { ...paid.order, id: `kept-${n}` },
      accepted: { ballot: paid.promised, binding: { ...binding, nonce: binding.nonce + n } },
    };
    store.put(claim, PARTY);
    store.setProgress(nameOf(claim.order), progress);
    if (n % IDS_PER_SYNC === 0) journal.sync();
  }
  await journal.compact();
  journal.sync();
}

/** Starts one daemon without its peers, measures it, and stops it. */
async function measureStart(daemons: Daemons): Promise<Start> {
  const began = performance.now();
  const { child, prints, stdout, ended } = daemons.run(PARTY, ['--json', 'serve'], PROBE);
  try {
    await prints(/"event":"serving"/);
    const [time, cpu] = [performance.now() - began, cpuOfProcess(child.pid!)];
    // The daemon goes on reading its payments after it has begun to serve.
    let settled = 0;
    for (let before = -Infinity; settled - before > IDLE_MILLIS / 10; settled = cpuOfProcess(child.pid!)) {
      before = cpuOfProcess(child.pid!);
      await pause(IDLE_MILLIS);
    }
    const resident = memoryOfProcess(child.pid!);
    child.kill('SIGUSR2');
    await prints(/heap \d+ bytes/);
    return { heap: Number(/heap (\d+) bytes/.exec(stdout())![1]) / 1e6, resident, time, cpu, settled };
  } finally {
    child.kill();
    await ended;
  }
}

async function rowOf(name: string, daemons: Daemons): Promise<Row> {
  const starts: Start[] = [];
  for (let turn = 0; turn < TURNS; turn += 1) starts.push(await measureStart(daemons));
  const median = (figure: keyof Start): number => middle(starts.map((each) => each[figure]));
  const sizes = [median('heap'), median('resident')].map((megabytes) => `${Math.round(megabytes)} MB`);
  return [name, ...sizes, ...(['time', 'cpu', 'settled'] as const).map((each) => duration(median(each)))];
}

/** Stops `daemons`, which must have made one payment. */
export async function measureKeptIds(daemons: Daemons): Promise<void> {
  await daemons.stop();
  const rows = [await rowOf('1', daemons)];
  await addIds(daemons.stateFolderOf(PARTY));
  rows.push(await rowOf((IDS + 1).toLocaleString('en-US'), daemons));
  printTable(
    'Kept ids',
    ['kept ids', 'heap', 'resident memory', 'time to start', 'CPU to start', 'CPU until idle'],
    rows,
  );
}
