/** `ecdsa-mpc/protocol` in Chromium beside Node.js, and the size of its bundle. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { chromium } from 'playwright-core';
import { bundle } from '#test/support/programs/bundle.js';
import { CHROMIUM } from '#test/support/programs/chromium.js';
import { duration, middle, printTable, QUICK, ROOT, rounded } from './measure.js';

const RUNS = QUICK ? 1 : 7;
const [WARM_UP, LATER] = QUICK ? [1, 1] : [10, 50];
const STEPS = fileURLToPath(new URL('library-steps.js', import.meta.url));
const EXAMPLE = join(ROOT, 'examples/wallet');

/** The CPU times of a key with its first signature, and of a later signature. */
type Times = readonly [first: number, later: number];

/** A script that measures `steps` with the function `cpu`, and returns the {@link Times}. */
const MEASURE = `(async () => {
  const start = await cpu();
  await steps.keygen();
  await steps.sign(1);
  const first = (await cpu()) - start;
  await steps.sign(${WARM_UP});
  const warm = await cpu();
  await steps.sign(${LATER});
  return [first, ((await cpu()) - warm) / ${LATER}];
})()`;

async function printSizes(): Promise<void> {
  const rows: string[][] = [];
  for (const [what, names] of Object.entries({ '`createParty` only': '{ createParty }', everything: '*' })) {
    const code = await bundle(EXAMPLE, join(ROOT, 'dist/library/protocol/protocol.js'), names);
    const sizes = [Buffer.byteLength(code), gzipSync(code).length];
    rows.push([what, ...sizes.map((size) => `${Math.ceil(size / 1000)} kB`)]);
  }
  printTable('The library: size of the bundle', ['a page imports', 'minified', 'zipped'], rows);
}

function inNode(curve: string): Times {
  const script = `const steps = (await import(${JSON.stringify(STEPS)})).stepsOf('${curve}');
    const cpu = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000;
    console.log(JSON.stringify(await ${MEASURE}));`;
  return JSON.parse(
    execFileSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' }),
  );
}

export async function benchLibrary(): Promise<void> {
  execFileSync('sh', [join(ROOT, 'scripts/wallet.sh')], { stdio: 'inherit' });
  const script = await bundle(EXAMPLE, STEPS);
  const browser = await chromium.launch({
    executablePath: CHROMIUM!,
    chromiumSandbox: process.getuid?.() !== 0,
  });

  /** A new context has a new renderer process. All its threads count, as do those of Node.js. */
  async function inChromium(curve: string): Promise<Times> {
    const page = await browser.newPage();
    const devtools = await page.context().newCDPSession(page);
    await devtools.send('Performance.enable');
    await page.exposeFunction('cpu', async () => {
      const { metrics } = await devtools.send('Performance.getMetrics');
      return 1000 * metrics.find(({ name }) => name === 'ProcessTime')!.value;
    });
    await page.addScriptTag({ content: `${script}; const steps = bundled.stepsOf('${curve}');` });
    const times = await page.evaluate<Times>(MEASURE);
    await page.close();
    return times;
  }

  const rows: string[][] = [];
  try {
    for (const curve of ['secp256k1', 'P-256']) {
      const runs: (readonly [Times, Times])[] = [];
      for (let run = 0; run < RUNS; run += 1) runs.push([inNode(curve), await inChromium(curve)]);
      for (const [k, what] of ['a key and its first signature', 'a later signature'].entries()) {
        const [node, page] = [0, 1].map((where) => duration(middle(runs.map((run) => run[where]![k]!))));
        rows.push([curve, what, node!, page!, rounded(middle(runs.map(([a, b]) => b[k]! / a[k]!)))]);
      }
    }
  } finally {
    await browser.close();
  }
  const title = `The library: CPU of both parties of a 2-of-2 key, in Chromium ${browser.version()}`;
  printTable(title, ['curve', 'work', 'Node.js, `openssl`', 'Chromium', 'ratio'], rows);
  await printSizes();
}
