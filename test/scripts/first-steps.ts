/** Takes a user's first steps in a project that has the package installed, from a tarball or a git URL. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { start } from '../support/processes/command.js';
import { startAnvil } from '../support/programs/anvil.js';
import { assertPrinted, Transcript } from '../support/programs/transcript.js';
import { assertAsInManual } from './demo-in-manual.js';

const commandIn = (project: string): string => join(project, 'node_modules/.bin/ecdsa-mpc');

async function runDemo(project: string): Promise<void> {
  const demo = start(commandIn(project), ['demo', '--timeout=10m'], { cwd: project });
  const { status, stdout, stderr } = await demo.ended;
  assert.equal(status, 0, stderr);
  assertAsInManual(stdout);
}

/** Pastes the payment that `dev` suggests, and checks the payee's balance on the chain. */
async function payThroughDev(project: string): Promise<void> {
  const anvil = await startAnvil();
  const dev = start(commandIn(project), ['dev', '--node', anvil.url], { cwd: project });
  try {
    await dev.prints(/^Ready\./m);
    const [line, payee] = /^ {2}node .* pay 1 ETH --to (\w+) .*/m.exec(dev.stdout())!;
    const { status, stderr } = await start('sh', ['-c', line], { cwd: project }).ended;
    assert.equal(status, 0, stderr);
    assert.equal(BigInt(await anvil.call<string>('eth_getBalance', payee, 'latest')), 10n ** 18n);
  } finally {
    dev.child.kill();
    await dev.ended;
    await anvil.stop();
  }
}

/** Runs the first program of a page about the library. */
async function runLibrary(project: string, path: string, program: string): Promise<void> {
  const page = new Transcript(path);
  const options = { cwd: project, input: page.blocks('js')[0]! };
  const { status, stdout, stderr } = await start(process.execPath, ['--input-type=module'], options).ended;
  assert.equal(status, 0, stderr);
  // The two parties finish in either order.
  for (const line of page.find(program).output.split('\n')) assertPrinted(stdout, line);
}

export async function takeFirstSteps(project: string): Promise<void> {
  await runDemo(project);
  await payThroughDev(project);
  await runLibrary(project, 'docs/develop/library.md', 'two-parties.mjs');
  await runLibrary(project, 'docs/develop/library-recovery.md', 'lost-phone.mjs');
}
