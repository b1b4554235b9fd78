// The commands of docs/deploy/production.md, in their order, print what it shows. The four machines are folders here. What runs as root
// is tried in scripts/package.test.ts.
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { CONTROL_SOCKET } from '#src/config/settings.js';
import { runCommand } from '#src/endpoints/control/client.js';
import { LAUNCHER, REPOSITORY, withoutMachineCas } from '../support/processes/command.js';
import { OPEN_TRANSFERS } from '../support/processes/open-transfers-env.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';
import { until } from '../support/until.js';

const { folder: root, remove } = temporaryFolder();
const daemons: ChildProcess[] = [];
after(async () => {
  await Promise.all(
    daemons.map((child) => {
      const ended = new Promise((resolve) => child.once('close', resolve));
      child.kill();
      return ended;
    }),
  );
  remove();
});

const PARTIES = ['alice', 'bob', 'charlie', 'dave'];
const [alice = '', ...others] = PARTIES;
const folderOf = (party: string): string => join(root, party);
const bin = join(root, 'bin');
mkdirSync(bin);
symlinkSync(LAUNCHER, join(bin, 'ecdsa-mpc'));

/** Each machine has an address of its own, as on the page. */
const here = (text: string): string =>
  text.replace(/mpc-([a-d])\.example\.org/g, (_, letter: string) => `127.0.43.${letter.charCodeAt(0) - 96}`);

/** Starts what a user types on the machine of `party`. */
function start(party: string, line: string, more: NodeJS.ProcessEnv = {}): ChildProcess {
  const env = { ...withoutMachineCas(), ...more, PATH: `${bin}:${process.env.PATH}` };
  return spawn('bash', ['-c', `exec 2>&1; ${here(line)}`], { cwd: folderOf(party), env });
}

/** Runs it to its end, and answers what it asks. Returns all that it prints. */
async function run(party: string, line: string, answer = ''): Promise<string> {
  const child = start(party, line);
  child.stdin?.end(answer);
  let text = '';
  child.stdout?.setEncoding('utf8').on('data', (part) => {
    text += part;
  });
  const status = await new Promise((resolve) => child.once('close', resolve));
  assert.equal(status, 0, `${line}\n${text}`);
  return text;
}

/** The status of the daemon of `party`, if that is up. To ask its socket costs far less than a command. */
const statusOf = (party: string) =>
  runCommand({ socket: join(folderOf(party), 'state', party, CONTROL_SOCKET) }, 'status', {}).catch(
    () => undefined,
  );

/** The text without what is another one each time, and without what the user types. */
const lasting = (text: string): string =>
  here(text)
    .replace('Type yes or no: yes\n', 'Type yes or no: ')
    // How often a command says so depends on how long the others take.
    .replace(/^.* Waiting for .*\n/gm, '')
    .replace(/\d{4}-\d\d-\d\d(T[\d:.]+Z)?/g, 'DATE')
    .replace(/[0-9a-f]{12,}/g, 'HEX')
    .trimEnd();

test('docs/deploy/production.md leads from nothing to a signature, and the program in README makes another', async () => {
  const page = readFileSync(join(REPOSITORY, 'docs', 'deploy/production.md'), 'utf8');
  const blocks = [...page.matchAll(/^```\n(.*?)^```/gms)].map(([, text = '']) => text.trimEnd());
  /** The next lines of the page, which begin like this. */
  const next = (beginning: string): string[] => {
    const block = blocks.shift() ?? '';
    assert.ok(block.startsWith(beginning), `expected ${beginning}, found\n${block}`);
    return block.split('\n');
  };
  /** The page shows this as the output of the last command. */
  const shows = (text: string): void => assert.equal(lasting(text), lasting(blocks.shift() ?? ''));
  const asRoot = (): void => {
    for (const line of next('sudo ')) assert.match(line, /^sudo /);
  };

  next('make package');
  asRoot();

  const [init = ''] = next('ecdsa-mpc init --self alice ');
  for (const party of PARTIES) {
    mkdirSync(folderOf(party));
    const text = await run(party, init.replace('--self alice', `--self ${party}`));
    if (party === alice) shows(text);
  }

  for (const party of others)
    cpSync(join(folderOf(party), 'certs', `${party}.csr`), join(folderOf(alice), 'certs', `${party}.csr`));
  const signed: string[] = [];
  for (const line of next('ecdsa-mpc certs ca')) signed.push(await run(alice, line));
  shows(signed.join(''));
  const [install = ''] = next('ecdsa-mpc certs install bob.bundle');
  for (const party of PARTIES) {
    const bundle = `${party}.bundle`;
    if (party !== alice) cpSync(join(folderOf(alice), bundle), join(folderOf(party), bundle));
    const text = await run(party, install.replace('bob', party));
    if (party === 'bob') shows(text);
  }

  asRoot();
  for (const [index, party] of PARTIES.entries()) {
    // Consoles of other tests have the usual ports.
    const settings = join(folderOf(party), 'state', party, 'settings.json');
    const text = readFileSync(settings, 'utf8').replace(/127\.0\.0\.1:\d+/, `127.0.0.1:${9431 + index}`);
    writeFileSync(settings, text);
    const daemon = start(party, 'exec ecdsa-mpc serve --passphrase-file passphrase', OPEN_TRANSFERS);
    daemon.stdout?.resume();
    daemons.push(daemon);
  }
  for (const party of PARTIES)
    await until(async () => (await statusOf(party))?.links.every(({ up }) => up), `links of ${party}`);
  assert.equal((await run(alice, 'ecdsa-mpc status')).match(/ is up/g)?.length, others.length);

  const [recoveryKey = ''] = next('ecdsa-mpc backup keygen ');
  const [setup = ''] = next('ecdsa-mpc backup setup ');
  for (const party of PARTIES) {
    await run(party, recoveryKey.replace(alice, party));
    const text = await run(party, setup.replace(alice, party));
    if (party === alice) shows(text);
  }

  /** One party asks, and others approve as the page says. */
  const ask = async (question: string, approve: string, approvers: readonly string[]): Promise<string[]> => {
    const answered = run(alice, question);
    const texts: string[] = [];
    for (const party of approvers) {
      await until(async () => (await statusOf(party))?.waitingHere, `a request at ${party}`);
      if (question === keygen && party === 'bob')
        assert.match(await run(party, 'ecdsa-mpc requests'), /waits for bob/);
      texts.push(await run(party, approve, 'yes\n'));
    }
    return [await answered, ...texts];
  };
  const [keygen = ''] = next('ecdsa-mpc keygen ');
  const [approve = ''] = next('ecdsa-mpc approve');
  const [made = '', approved = ''] = await ask(keygen, approve, others);
  shows(approved);
  shows(made);
  const [sign = ''] = next('ecdsa-mpc sign ');
  const [signature = ''] = await ask(sign, approve, ['bob', 'charlie']);
  shows(signature);
  assert.deepEqual(blocks, []);

  const readme = readFileSync(join(REPOSITORY, 'README.md'), 'utf8');
  const [, program = ''] = /^```js\n(.*?import .*?)^```/ms.exec(readme)!;
  writeFileSync(join(folderOf(alice), 'program.mjs'), program);
  mkdirSync(join(folderOf(alice), 'node_modules'));
  symlinkSync(REPOSITORY, join(folderOf(alice), 'node_modules', 'ecdsa-mpc'));
  const [printed = ''] = await ask('node program.mjs', approve, ['bob', 'charlie']);
  assert.match(printed, /^30[0-9a-f]{130,142}\n$/);
});
