/** Installs and runs examples/wallet as a user does: with Vite's defaults, in Chromium, and on anvil. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';
import type { Page } from 'playwright-core';
import { freePort } from '../support/network/ports.js';
import { newBrowser, newPage } from '../support/programs/browser.js';
import { foundryProgram } from '../support/programs/installed.js';
import { NPM_ENVIRONMENT } from '../support/programs/npm.js';
import { REPOSITORY } from '../support/repository.js';
import { TORTURE } from '../support/torture.js';

function run(cwd: string, program: string, ...args: string[]): void {
  execFileSync(program, args, { cwd, env: NPM_ENVIRONMENT, stdio: ['ignore', 'ignore', 'inherit'] });
}

function npm(example: string, ...args: string[]): void {
  cpSync(join(REPOSITORY, 'examples/wallet/package-lock.json'), join(example, 'package-lock.json'));
  run(example, 'npm', ...args, '--ignore-scripts', '--prefer-offline', '--no-audit', '--loglevel=error');
}

/** Installs all packages of a copy of the example, except for ecdsa-mpc. */
export function installPackages(example: string): void {
  // npm is slow to write the thousands of files of viem, so it installs only the rest.
  npm(example, 'uninstall', 'viem');
  symlinkSync(join(REPOSITORY, 'node_modules/viem'), join(example, 'node_modules/viem'));
}

/** Unpacks the example from the tarball, and installs the tarball for it. Returns the example's folder. */
function install(folder: string, tarball: string): string {
  run(folder, 'tar', '-xzf', tarball, '--strip-components=2', 'package/examples/wallet');
  const example = join(folder, 'wallet');
  if (TORTURE) npm(example, 'install', tarball);
  else {
    installPackages(example);
    const modules = join(example, 'node_modules');
    run(modules, 'tar', '-xzf', tarball);
    renameSync(join(modules, 'package'), join(modules, 'ecdsa-mpc'));
  }
  return example;
}

/** Runs `npm start`. Returns the link that it prints, and a function that stops it as Ctrl-C does. */
export async function startExample(cwd: string, port: number) {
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
export async function statusOf(page: Page): Promise<string> {
  await page.locator('fieldset:not([disabled])').waitFor({ state: 'attached' });
  return (await page.getByRole('status').textContent()) ?? '';
}

export async function press(page: Page, name: string): Promise<string> {
  await page.getByRole('button', { name }).click();
  return await statusOf(page);
}

/** Runs the example from the release tarball. wallet-example.test.ts tests what it does. */
export async function tryWallet(t: TestContext, tarball: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-wallet-'));
  let server: Awaited<ReturnType<typeof startExample>> | undefined;
  t.after(async () => {
    await server?.stop();
    rmSync(folder, { recursive: true });
  });
  server = await startExample(install(folder, tarball), await freePort());
  const faults: string[] = [];
  const page = await newPage(await newBrowser(), faults);
  await page.goto(server.link);
  await statusOf(page);
  await press(page, 'Create a key');
  assert.match(await press(page, 'I have written it down'), /^The wallet is ready/);
  assert.match(await press(page, 'Pay'), /^Paid in block 1: 0x/);
  assert.deepEqual(faults, []);
}
