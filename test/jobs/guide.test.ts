// The commands of docs/treasury.md run in one bash, in their order, while two people approve in a browser. Only the ports differ.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { freePort } from '../network/node.js';
import { Approver } from '../support/approvals/approvers.js';
import { REPOSITORY } from '../support/processes/command.js';
import { OPEN_TRANSFERS } from '../support/processes/open-transfers-env.js';
import { NO_BROWSER } from '../support/programs/browser.js';
import { foundryProgram } from '../support/programs/installed.js';
import { NPM_ENVIRONMENT } from '../support/programs/npm.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';
import { until } from '../support/until.js';

const { folder, remove } = temporaryFolder();
after(remove);

/** A user's shell in the repository. */
class Shell {
  readonly #child;
  #printed = '';

  constructor() {
    const programs = [dirname(foundryProgram('anvil')), dirname(foundryProgram('cast'))];
    const env = {
      ...NPM_ENVIRONMENT,
      ...OPEN_TRANSFERS,
      TMPDIR: folder,
      PATH: [...programs, process.env.PATH].join(':'),
    };
    // The shell leads a process group, so that a failed test can end the daemons and the node.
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

  /** The same for commands of which none may fail. */
  async run(lines: string): Promise<string> {
    const text = await this.type(lines);
    assert.ok(!/^failed: /m.test(text), text);
    return text;
  }

  end(): void {
    process.kill(-this.#child.pid!, 'SIGKILL');
  }
}

/** The page with free ports in the place of its own. */
async function pageWithFreePorts(): Promise<string> {
  let page = readFileSync(join(REPOSITORY, 'docs/treasury.md'), 'utf8');
  for (const port of [8001, 8002, 8003, 8443, 8545, 9001, 9002, 9003])
    page = page.replace(new RegExp(`\\b${port}\\b`, 'g'), `${await freePort()}`);
  return page;
}

/** Checks that `text` has each line that the page shows. `…` stands for what differs from run to run. */
function assertShows(text: string, block: string): void {
  const plain = (words: string): string => words.replace(/\s+/g, ' ').trim();
  for (const line of block.split('\n')) {
    const parts = plain(line).split('…');
    const pattern = parts.map((part) => part.replace(/[^\w ]/g, '\\$&')).join('.*');
    assert.match(plain(text), new RegExp(pattern));
  }
}

test('docs/treasury.md leads from nothing to a swap and a payment of a Safe', {
  skip: NO_BROWSER,
}, async (context) => {
  const blocks = [...(await pageWithFreePorts()).matchAll(/^```\w*\n(.*?)\n^```/gms)].map(
    ([, text = '']) => text,
  );
  /** The next block of the page, which has these words. */
  const next = (words = ''): string => {
    const block = blocks.shift();
    assert.ok(block?.includes(words), `expected ${words}, found\n${block}`);
    return block!;
  };
  const shell = new Shell();
  context.after(() => shell.end());

  // Other tests are running the build.
  await shell.run(next('make build\n').replace('make build\n', ''));
  for (const words of ['keygen', 'anvil', 'serve', 'first.json']) await shell.run(next(words));

  const faults: string[] = [];
  const [ann, bea] = [await Approver.arrive('ann', faults), await Approver.arrive('bea', faults)];
  const consoles = next('ecdsa-mpc console');
  const links = async (): Promise<string[]> => (await shell.run(consoles)).match(/http:\S+/g)!;
  for (const person of [ann, bea]) {
    const [alice = '', bob = ''] = await links();
    await person.open(alice);
    await person.makePasskey();
    await person.open(bob);
    await person.confirmPasskey();
  }
  await ann.open((await links())[0]!);
  await shell.run(next('second.json'));
  await shell.run(next('clients add'));

  for (const words of ['swapExactETHForTokens', 'execTransaction']) {
    const sent = shell.run(next(words));
    const shown = next();
    for (const { page } of [ann, bea]) {
      // A console shows a request a moment before its party has judged it.
      const request = page
        .getByRole('listitem')
        .filter({ hasText: new RegExp(`${words}.*Possible by`, 's') });
      await Promise.race([request.waitFor(), sent.then(assert.fail)]);
      assertShows(await request.innerText(), shown);
    }
    for (const person of [ann, bea]) await person.decide('Approve', /on Anvil/);
    assert.match(await sent, /^status +(1|true)/m);
    assert.equal(await shell.run(next('balanceOf')), next());
  }

  const refusal = await shell.type(next('pay 0x'));
  assert.match(refusal, /^failed: /m);
  assertShows(refusal, next());
  assert.deepEqual(faults, []);
  await shell.type(next('kill'));
  assert.deepEqual(blocks, []);
});
