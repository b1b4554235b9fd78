/** `ecdsa-mpc/protocol` in Chromium, beside Node.js or an earlier version, and the size of its bundle. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { type Browser, chromium } from 'playwright-core';
import { bundle } from '#test/support/programs/bundle.js';
import { CHROMIUM } from '#test/support/programs/chromium.js';
import { stepsOf } from './library-steps.js';
import { duration, entryOf, middle, printTable, QUICK, ROOT } from './measure.js';
import { type Both, inTurns, Samples } from './samples.js';

const RUNS = QUICK ? 1 : 7;
const [WARM_UP, LATER] = QUICK ? [1, 1] : [10, 50];
const [WARM_CONNECTIONS, CONNECTIONS] = QUICK ? [1, 1] : [10, 5];
const CURVES = ['secp256k1', 'P-256'] as const;
const EXAMPLE = join(ROOT, 'examples/wallet');

const WORK = [
  'a key and its first signature',
  'a later signature',
  'a signature on a new connection',
] as const;

const PLACES = ['Node.js', 'Chromium', 'Chromium without WebAssembly'];

/** The CPU times of the {@link WORK}. */
type Times = readonly [first: number, later: number, connection: number];

/** A script that measures `steps` with the function `cpu`, and returns the {@link Times}. */
const MEASURE = `(async () => {
  const start = await cpu();
  await steps.keygen();
  await steps.sign(1);
  const first = (await cpu()) - start;
  await steps.sign(${WARM_UP});
  const warm = await cpu();
  await steps.sign(${LATER});
  const later = ((await cpu()) - warm) / ${LATER};
  await steps.signOnNewConnections(${WARM_CONNECTIONS});
  const connected = await cpu();
  await steps.signOnNewConnections(${CONNECTIONS});
  return [first, later, ((await cpu()) - connected) / ${CONNECTIONS}];
})()`;

async function printSizes(): Promise<void> {
  const rows: string[][] = [];
  for (const [what, names] of Object.entries({ '`createParty` only': '{ createParty }', everything: '*' })) {
    const code = await bundle(EXAMPLE, entryOf(ROOT, './protocol'), names);
    const sizes = [Buffer.byteLength(code), gzipSync(code).length];
    rows.push([what, ...sizes.map((size) => `${Math.ceil(size / 1000)} kB`)]);
  }
  printTable('The library: size of the bundle', ['a page imports', 'minified', 'zipped'], rows);
}

function inNode(root: string, curve: string): Times {
  const script = `const steps = (${stepsOf})(await import(${JSON.stringify(entryOf(root, './protocol'))}), '${curve}');
    const cpu = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000;
    console.log(JSON.stringify(await ${MEASURE}));`;
  return JSON.parse(
    execFileSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' }),
  );
}

/** Returns the library of the version in the folder `root`, as a script for a page. */
function scriptOf(root: string): Promise<string> {
  execFileSync('sh', [join(ROOT, 'scripts/wallet.sh')], { stdio: 'inherit' });
  return bundle(EXAMPLE, entryOf(root, './protocol'));
}

const launch = (): Promise<Browser> =>
  chromium.launch({ executablePath: CHROMIUM!, chromiumSandbox: process.getuid?.() !== 0 });

/** A new context has a new renderer process. All its threads count, as do those of Node.js. */
async function inChromium(browser: Browser, script: string, curve: string): Promise<Times> {
  const page = await browser.newPage();
  const devtools = await page.context().newCDPSession(page);
  await devtools.send('Performance.enable');
  await page.exposeFunction('cpu', async () => {
    const { metrics } = await devtools.send('Performance.getMetrics');
    return 1000 * metrics.find(({ name }) => name === 'ProcessTime')!.value;
  });
  await page.addScriptTag({ content: `${script}; const steps = (${stepsOf})(bundled, '${curve}');` });
  const times = await page.evaluate<Times>(MEASURE);
  await page.close();
  return times;
}

const titleOf = (browser: Browser): string =>
  `The library: CPU of both parties of a 2-of-2 key, in Chromium ${browser.version()}`;

export async function compareLibrary(roots: Both<string>): Promise<void> {
  const scripts = [await scriptOf(roots[0]), await scriptOf(roots[1])] as const;
  const samples = new Samples();
  const browser = await launch();
  const places = {
    'Node.js': async (which: 0 | 1, curve: string) => inNode(roots[which], curve),
    Chromium: (which: 0 | 1, curve: string) => inChromium(browser, scripts[which], curve),
  };
  try {
    for (const curve of CURVES)
      for (const [place, measure] of Object.entries(places))
        for (let run = 0; run < RUNS; run += 1) {
          const [before, now] = await inTurns(run, (which) => measure(which, curve));
          for (const [k, what] of WORK.entries())
            samples.add(`${curve}, ${place}, ${what}`, [before[k]!, now[k]!]);
        }
  } finally {
    await browser.close();
  }
  samples.print(titleOf(browser));
  await printSizes();
}

export async function benchLibrary(): Promise<void> {
  const script = await scriptOf(ROOT);
  const browser = await launch();
  const rows: string[][] = [];
  try {
    for (const curve of CURVES) {
      const runs: Times[][] = [];
      for (let run = 0; run < RUNS; run += 1)
        runs.push([
          inNode(ROOT, curve),
          await inChromium(browser, script, curve),
          await inChromium(browser, `delete globalThis.WebAssembly; ${script}`, curve),
        ]);
      for (const [k, what] of WORK.entries())
        rows.push([curve, what, ...PLACES.map((_, at) => duration(middle(runs.map((run) => run[at]![k]!))))]);
    }
  } finally {
    await browser.close();
  }
  printTable(titleOf(browser), ['curve', 'work', ...PLACES], rows);
  await printSizes();
}
