/** Follows a guide in docs as a reader would: in one bash session, and with two approvers in browsers. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../signer/network/node.js';
import { Approver } from '../approvals/approvers.js';
import { OPEN_TRANSFERS } from '../processes/open-transfers-env.js';
import { REPOSITORY } from '../repository.js';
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

  /** Types commands, and returns what they print. `answer` is the line that they can read. */
  async type(lines: string, answer?: string): Promise<string> {
    this.#printed = '';
    const input = answer === undefined ? '</dev/null' : `<<<${answer}`;
    this.#child.stdin.write(`{ ${lines}\n} ${input}; echo '(end)'\n`);
    await until(
      () => this.#printed.endsWith('(end)\n') || this.#child.signalCode,
      `the end of ${lines}`,
      300,
    );
    return this.#printed.slice(0, -'(end)\n'.length).trimEnd();
  }

  /** Like {@link type}, but asserts that no command fails. */
  async run(lines: string, answer?: string): Promise<string> {
    const text = await this.type(lines, answer);
    assert.ok(!/^failed: /m.test(text), text);
    return text;
  }

  /** Waits until the running commands have printed `pattern`, and returns its last group. */
  prints(pattern: RegExp): Promise<string> {
    return until(() => {
      assert.doesNotMatch(this.#printed, /^ecdsa-mpc: /m);
      return pattern.exec(this.#printed)?.at(-1);
    }, String(pattern));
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
 * Enrols ann and bea with `commands`, which run `approvals setup` at all parties and print what `sample`
 * shows. Afterwards, ann is signed in at the console of alice, and bea at that of bob.
 */
export async function enrol(
  shell: Shell,
  commands: string,
  sample: string,
  faults: string[],
): Promise<[Approver, Approver]> {
  const [ann, bea] = [await Approver.arrive('ann', faults), await Approver.arrive('bea', faults)];
  const [alice = '', bob = ''] = sample.match(/http:\/\/[^/]+/g)!;
  const accept = async (approver: Approver): Promise<string> => {
    const invitation = (origin: string) =>
      shell.prints(new RegExp(`^${approver.name} .*(${origin}/\\S+)\n`, 'm'));
    await approver.accept(await invitation(alice), 'Create');
    return `${await approver.accept(await invitation(bob), 'Confirm')} ${approver.name}`;
  };
  const [printed, ...fingerprints] = await Promise.all([
    shell.run(commands, 'yes'),
    accept(ann),
    accept(bea),
  ]);
  assertShows(printed, [sample, ...fingerprints, 'decides at alice'].join('\n'));
  assert.doesNotMatch(printed, /^ecdsa-mpc: /m);
  await ann.signIn(alice);
  await bea.signIn(bob);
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
