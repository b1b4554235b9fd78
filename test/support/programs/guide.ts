/** Follows a guide in docs as a reader would: in one bash session, and with two approvers in browsers. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../network/node.js';
import { Approver } from '../approvals/approvers.js';
import { REPOSITORY } from '../processes/command.js';
import { OPEN_TRANSFERS } from '../processes/open-transfers-env.js';
import { until } from '../until.js';
import { NPM_ENVIRONMENT } from './npm.js';

/** A user's shell in the repository. */
export class Shell {
  readonly #child;
  #printed = '';

  /** `mktemp` creates its folders in `folder`. `programs` are extra folders for the PATH. */
  constructor(folder: string, programs: readonly string[] = []) {
    const PATH = [...programs, process.env.PATH].join(':');
    const env = { ...NPM_ENVIRONMENT, ...OPEN_TRANSFERS, TMPDIR: folder, PATH };
    // The shell gets its own process group, so that a failed test can kill the daemons and the node together
    // with it.
    this.#child = spawn('bash', { cwd: REPOSITORY, env, detached: true });
    this.#child.stdin.write('exec 2>&1; set -o pipefail; trap \'echo "failed: $BASH_COMMAND"\' ERR\n');
    this.#child.stdout.setEncoding('utf8').on('data', (part) => {
      this.#printed += part;
    });
  }

  /** Types commands, and returns what they print. */
  async type(lines: string): Promise<string> {
    this.#printed = '';
    this.#child.stdin.write(`{ ${lines}\n} </dev/null; echo '(end)'\n`);
    await until(
      () => this.#printed.endsWith('(end)\n') || this.#child.signalCode,
      `the end of ${lines}`,
      300,
    );
    return this.#printed.slice(0, -'(end)\n'.length).trimEnd();
  }

  /** Like {@link type}, but asserts that no command fails. */
  async run(lines: string): Promise<string> {
    const text = await this.type(lines);
    assert.ok(!/^failed: /m.test(text), text);
    return text;
  }

  end(): void {
    process.kill(-this.#child.pid!, 'SIGKILL');
  }
}

/**
 * Returns the code blocks of a page in docs, with the page's ports replaced by free ones. `next` removes and
 * returns the first remaining block, and asserts that it contains `words`.
 */
export async function blocksOf(
  name: string,
): Promise<{ blocks: string[]; next: (words?: string) => string }> {
  let page = readFileSync(join(REPOSITORY, 'docs', name), 'utf8');
  for (const port of [8001, 8002, 8003, 8443, 8545, 9001, 9002, 9003])
    page = page.replace(new RegExp(`\\b${port}\\b`, 'g'), `${await freePort()}`);
  const blocks = [...page.matchAll(/^```\w*\n(.*?)\n^```/gms)].map(([, text = '']) => text);
  const next = (words = ''): string => {
    const block = blocks.shift();
    assert.ok(block?.includes(words), `expected ${words}, found\n${block}`);
    return block!;
  };
  return { blocks, next };
}

/**
 * Enrols passkeys for ann and bea. `commands` must print sign-in links for two consoles. Afterwards, ann has
 * the first console open, and bea the second.
 */
export async function enrol(shell: Shell, commands: string, faults: string[]): Promise<[Approver, Approver]> {
  const [ann, bea] = [await Approver.arrive('ann', faults), await Approver.arrive('bea', faults)];
  const links = async (): Promise<string[]> => (await shell.run(commands)).match(/http:\S+/g)!;
  for (const person of [ann, bea]) {
    const [alice = '', bob = ''] = await links();
    await person.open(alice);
    await person.makePasskey();
    await person.open(bob);
    await person.confirmPasskey();
  }
  await bea.goTo('Requests');
  await ann.open((await links())[0]!);
  return [ann, bea];
}

/**
 * Checks that `text` contains each line of a guide's sample output. In `block`, `…` matches any text that
 * differs between runs.
 */
export function assertShows(text: string, block: string): void {
  const plain = (words: string): string => words.replace(/\s+/g, ' ').trim();
  for (const line of block.split('\n')) {
    const parts = plain(line).split('…');
    const pattern = parts.map((part) => part.replace(/[^\w ]/g, '\\$&')).join('.*');
    assert.match(plain(text), new RegExp(pattern));
  }
}
