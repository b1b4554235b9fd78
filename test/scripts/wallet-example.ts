/**
 * Runs examples/wallet as a user of the package does: from the release tarball, with Vite's defaults, in
 * Chromium, and on anvil.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import type { Page } from 'playwright-core';
import { freePort } from '../support/network/ports.js';
import { REPOSITORY } from '../support/processes/command.js';
import { newBrowser, newPage } from '../support/programs/browser.js';
import { foundryProgram } from '../support/programs/installed.js';
import { NPM_ENVIRONMENT } from '../support/programs/npm.js';
import { TORTURE } from '../support/torture.js';

/** Unpacks the example from the tarball, and installs the tarball for it. Returns the example's folder. */
function install(folder: string, tarball: string): string {
  const run = (cwd: string, program: string, ...args: string[]) =>
    execFileSync(program, args, { cwd, env: NPM_ENVIRONMENT, stdio: ['ignore', 'ignore', 'inherit'] });
  run(folder, 'tar', '-xzf', tarball, '--strip-components=2', 'package/examples/wallet');
  const example = join(folder, 'wallet');
  cpSync(join(REPOSITORY, 'examples/wallet/package-lock.json'), join(example, 'package-lock.json'));
  const flags = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--loglevel=error'];
  if (TORTURE) run(example, 'npm', 'install', tarball, ...flags);
  else {
    // npm is slow to write the thousands of files of viem and the tarball, so it installs only the rest.
    run(example, 'npm', 'uninstall', 'viem', ...flags);
    const modules = join(example, 'node_modules');
    symlinkSync(join(REPOSITORY, 'node_modules/viem'), join(modules, 'viem'));
    run(modules, 'tar', '-xzf', tarball);
    renameSync(join(modules, 'package'), join(modules, 'ecdsa-mpc'));
  }
  return example;
}

/** Runs `npm start`. Returns the link that it prints, and a function that stops it as Ctrl-C does. */
async function startExample(cwd: string, port: number) {
  const env = {
    ...process.env,
    PORT: `${port}`,
    PATH: `${process.env.PATH}:${dirname(foundryProgram('anvil'))}`,
  };
  const child = spawn('npm', ['start', '--silent'], {
    cwd,
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const ended = once(child, 'close');
  const lines = createInterface(child.stdout);
  const [line] = await Promise.race([
    once(lines, 'line'),
    ended.then(() => assert.fail('the example has ended')),
  ]);
  const stop = async (): Promise<void> => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, 'SIGINT');
    await ended;
  };
  return { link: /http:\S+/.exec(line)![0], stop };
}

/** Waits until the page is no longer at work, and returns its status. */
async function statusOf(page: Page): Promise<string> {
  await page.locator('fieldset:not([disabled])').waitFor({ state: 'attached' });
  return (await page.getByRole('status').textContent()) ?? '';
}

async function press(page: Page, name: string): Promise<string> {
  await page.getByRole('button', { name }).click();
  return await statusOf(page);
}

export async function tryWallet(t: TestContext, tarball: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-wallet-'));
  let server: Awaited<ReturnType<typeof startExample>> | undefined;
  t.after(async () => {
    await server?.stop();
    rmSync(folder, { recursive: true });
  });
  const example = install(folder, tarball);
  const port = await freePort();
  server = await startExample(example, port);

  const assets = join(example, 'dist/assets');
  const worker = readFileSync(join(assets, readdirSync(assets).find((name) => name.startsWith('worker'))!));
  assert.ok(gzipSync(worker).length <= 180_000);
  assert.doesNotMatch(worker.toString(), /['"`]node:|vite-browser-external|SharedArrayBuffer\(/);

  const faults: string[] = [];
  const page = await newPage(await newBrowser(), faults);
  await page.goto(server.link);
  await statusOf(page);
  assert.match(await press(page, 'Create a key'), /^The key is ready/);
  assert.equal(page.workers().length, 1);
  const address = await page.locator('#address').textContent();
  assert.match(await press(page, 'Pay'), /^Paid in block 1: 0x/);
  assert.match((await page.locator('#balance').textContent())!, /^9\.899\d+ ETH$/);

  const share = (): Buffer => {
    const names = readdirSync(join(example, 'state')).filter((name) => name !== 'token');
    assert.equal(names.length, 1);
    return readFileSync(join(example, 'state', names[0]!));
  };
  const old = share();
  assert.match(await press(page, 'Refresh the shares'), /^Both shares are new/);
  assert.notDeepEqual(share(), old);

  // The fee counts towards the limit.
  await page.getByLabel('Amount in ETH').fill('1');
  assert.match(await press(page, 'Pay'), /^Failed: the server refuses: it signs only .* at most 1 ETH/);
  await page.getByLabel('To', { exact: true }).fill(' ');
  assert.match(await press(page, 'Pay'), /^Failed: Address "" is invalid/);

  await server.stop();
  server = await startExample(example, port);
  await page.reload();
  await statusOf(page);
  assert.equal(await page.locator('#address').textContent(), address);
  assert.match(await press(page, 'Pay'), /^Paid in block 1: 0x/);
  assert.deepEqual(faults, []);

  const stranger = await newPage(await newBrowser(), []);
  await stranger.goto(server.link.replace(/#.*/, '#guess'));
  assert.match(await statusOf(stranger), /^Failed: no connection/);
}
