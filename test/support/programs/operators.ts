/**
 * Operators who answer the questions of `ecdsa-mpc setup` on real terminals, each in a folder of their own.
 * They pass on only the text that their terminals show, and confirm only fingerprints that match.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '#src/apps/endpoints/control/client.js';
import type { CommandName, CommandParams, CommandResult } from '#src/signer/api/schemas.js';
import { CONTROL_SOCKET } from '#src/signer/config/settings.js';
import { command, type Running, startCommand } from '../processes/command.js';
import { until } from '../until.js';
import { blockIn, Terminal } from './terminal.js';

const importing = (...modules: string[]): string =>
  modules.map((name) => `--import=${import.meta.resolve(`../processes/${name}.js`)}`).join(' ');

export const SHORTCUTS: NodeJS.ProcessEnv = { NODE_OPTIONS: importing('setup-shortcuts') };

/**
 * Answers by the start of their questions. `undefined` means that the operator leaves the question to
 * another, or cannot answer it yet.
 */
export type Script = Readonly<Record<string, string | undefined | (() => string | undefined)>>;

export class Operator {
  /** The commands that this operator has typed. A run of `setup` after a kill does not count. */
  readonly commands: string[] = [];
  kills = 0;
  /** The error that this operator causes on purpose. Any other fails the test. */
  expectedError = '';
  #earlier = '';
  #terminal: Terminal | undefined;
  #daemon: Running | undefined;

  constructor(
    readonly name: string,
    readonly folder: string,
    /** All operators who are in the call. */
    private readonly team: Operator[],
  ) {
    mkdirSync(folder, { recursive: true });
    team.push(this);
  }

  /** All that `setup` has shown to this operator. */
  get text(): string {
    return this.#earlier + (this.#terminal?.text ?? '');
  }

  /** Forgets what `setup` has shown, so that nobody takes a text of an earlier procedure. */
  clearScreen(): void {
    [this.#earlier, this.#terminal] = ['', undefined];
  }

  async type(line: string, cwd = this.folder): Promise<string> {
    this.commands.push(line);
    const args = [...line.matchAll(/"(.*?)"|\S+/g)].map(([word, inner]) => inner ?? word).slice(1);
    const { status, stdout, stderr } = await command(args, { cwd, env: { ...process.env, ...SHORTCUTS } });
    assert.equal(status, 0, stdout + stderr);
    return stdout + stderr;
  }

  call<N extends CommandName>(name: N, params: CommandParams<N>): Promise<CommandResult<N>> {
    return runCommand({ socket: join(this.folder, 'state', this.name, CONTROL_SOCKET) }, name, params);
  }

  serve(): void {
    this.commands.push('ecdsa-mpc serve --passphrase-file passphrase');
    const options = { cwd: this.folder, env: { ...process.env, ...SHORTCUTS } };
    this.#daemon = startCommand(['serve', '--passphrase-file', 'passphrase'], options);
  }

  async stopDaemon(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.#daemon?.child.kill(signal);
    await this.#daemon?.ended;
    this.#daemon = undefined;
  }

  async hangUp(): Promise<void> {
    await this.#terminal?.kill();
  }

  async leave(): Promise<void> {
    await Promise.all([this.hangUp(), this.stopDaemon()]);
    if (this.team.includes(this)) this.team.splice(this.team.indexOf(this), 1);
  }

  /**
   * Runs `setup` to its end. With `isKilled`, the process is killed at each new question or wait, and after
   * each change of a file, and is then started again.
   */
  async setup(script: Script, isKilled = false): Promise<void> {
    this.commands.push('ecdsa-mpc setup');
    const met = new Set<string>();
    for (let survived = 0; ; this.kills++) {
      const before = this.#files();
      const killer = {
        NODE_OPTIONS: importing('setup-shortcuts', 'killed-after-change'),
        ECDSA_MPC_TEST_SURVIVED_CHANGES: String(survived),
      };
      this.#earlier = this.text;
      const terminal = new Terminal(this.folder, 'setup', isKilled ? killer : SHORTCUTS);
      this.#terminal = terminal;
      const isNew = (place: string): boolean => isKilled && met.size < met.add(place).size;
      const wasStopped = await this.#converse(terminal, { ...this.#usualAnswers(), ...script }, isNew);
      const status = await terminal.ends();
      if (status === 0) return;
      assert.ok(isKilled && status === 137, `${status}\n${terminal.text}`);
      if (this.#files() !== before) survived = 0;
      else if (!wasStopped) survived++;
      // The menu is shorter while the daemon starts.
      if (this.#daemon) await until(() => this.call('status', {}).catch(() => undefined), 'the daemon', 300);
    }
  }

  /** The names of the files that `setup` writes, without the dated copies that each attempt leaves. */
  #files(): string {
    const names = readdirSync(this.folder, { recursive: true, encoding: 'utf8' });
    return names
      .filter(
        (name) =>
          /^[^.]+(\.(json|pem|csr|bundle|installed|url))?$/.test(name) && !/^backups|lock|-until-/.test(name),
      )
      .sort()
      .join();
  }

  /** Returns whether it has killed the process. */
  async #converse(terminal: Terminal, script: Script, isNew: (place: string) => boolean): Promise<boolean> {
    const next = async (): Promise<'ended' | 'killed' | 'answered' | undefined> => {
      if (terminal.hasEnded) return 'ended';
      const { latest } = terminal;
      for (const [, error] of latest.matchAll(/^ecdsa-mpc: (.*)\n/gm))
        assert.equal(error, this.expectedError, terminal.text);
      const [, question, wait] = /(?:^|\n)(?:([^\n]*: )|(Waiting for [^(\n]*)[^\n]*\n)$/.exec(latest) ?? [];
      if (isNew(question ?? wait ?? '') && (question ?? wait)) {
        await terminal.kill();
        return 'killed';
      }
      if (/^ {2}ecdsa-mpc serve /m.test(latest) && this.#daemon === undefined) this.serve();
      if (/Waiting for the restart\n$/.test(latest)) {
        terminal.press('');
        await this.stopDaemon('SIGTERM');
        this.serve();
      }
      if (question === undefined) return undefined;
      const key = Object.keys(script).findLast((start) => question.startsWith(start));
      assert.ok(key !== undefined, `no answer to the last question:\n${terminal.text}`);
      const given = script[key];
      const answer = typeof given === 'function' ? given() : given;
      if (answer === undefined) return undefined;
      terminal.press(`${answer}\n`);
      return 'answered';
    };
    for (;;) {
      const outcome = await until(next, `the next question at ${this.name}`, 600).catch((error: Error) => {
        const screens = this.team.map(({ name, text }) => `--- ${name}\n${text.slice(-1500)}`);
        throw new Error([error.message, ...screens].join('\n'));
      });
      if (outcome !== 'answered') return outcome === 'killed';
    }
  }

  /** The last fingerprint with this label that the terminal has shown. */
  fingerprint(label: string): string | undefined {
    return [...this.text.matchAll(new RegExp(`^ {2}${label}: SHA-256 (\\w{64})`, 'gm'))].at(-1)?.[1];
  }

  #usualAnswers(): Script {
    const others = (): Operator[] => this.team.filter((each) => each !== this);
    const sent = (label: string): string | undefined =>
      others()
        .map(({ text }) => blockIn(text, label))
        .find(Boolean);
    const asked = (pattern: RegExp): string => pattern.exec(this.#terminal!.latest)![1]!;
    /** Says yes once one of `witnesses` shows the fingerprint that this terminal shows. */
    const compare = (label: string, witnesses: readonly Operator[]): string | undefined =>
      witnesses.some((each) => each.text.includes(`${label}: SHA-256 ${this.fingerprint(label)}`))
        ? 'yes'
        : undefined;
    return {
      'Paste the invitation': () => sent(`invitation for ${this.name}`),
      'Is that right?': 'yes',
      'Which party is this machine': this.name,
      'Paste the CSR of': () =>
        asked(/CSR of (.*), or name its file: $/)
          .split(' or ')
          .map((name) => sent(`CSR for ${name}`))
          .find(Boolean),
      'Ask by telephone: does the new machine': () =>
        compare(
          'Public key',
          others().filter(({ name }) => name === asked(/machine of (\S+) show.*$/)),
        ),
      'Paste the bundle': () => sent(`bundle for ${this.name}`),
      'Ask by telephone: do all other': () => compare('Cluster', others()),
      'Has every operator installed': () =>
        others().every(
          (each) =>
            each.text.includes(`Installed the bundle of ${each.name}`) ||
            (each.text.includes('[x] Certificate') &&
              each.fingerprint('Cluster') === this.fingerprint('Cluster')),
        )
          ? 'yes'
          : undefined,
      'Press Enter to go on without': undefined,
      'Type bundles to print': () => (/^BEGIN ecdsa-mpc bundle/m.test(this.text) ? undefined : 'bundles'),
      'To create it here': undefined,
      'To do that here': undefined,
      'Refresh all keys': 'no',
      'Name of an application': '',
    };
  }
}
