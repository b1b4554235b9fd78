/**
 * A built checkout as its users reach it: by the program of `bin`, by sockets, and over HTTP. Notes what each
 * step gives.
 */
import assert from 'node:assert/strict';
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { request as httpRequest, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text as readAll } from 'node:stream/consumers';
import { REPOSITORY } from '../support/processes/command.js';
import type { Json, Step, Transcript } from './transcript.js';

// biome-ignore lint/suspicious/noExplicitAny: the script must not know the types of the product
export type Answer = any;

export interface Started {
  readonly child: ChildProcessWithoutNullStreams;
  readonly output: { stdout: string; stderr: string };
  readonly status: Promise<number | null>;
}

export interface Reply {
  readonly status: number;
  readonly type: string | undefined;
  readonly text: string;
}

/** Whether these events come depends on timing. */
const isRacy = ({ event, up }: Answer): boolean => event === 'waiting' || (event === 'link' && !up);

/** The lines of JSON in an output. Any other line is noted as such. */
export const linesOf = (output: string): Answer[] =>
  output
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => (line.startsWith('{') ? JSON.parse(line) : { notJson: true }));

const wordsOf = (line: string): string[] => line.split(' ').filter(Boolean);

/** The ports of this process: a block of its own, beside those of other tests. */
const FIRST_PORT = 5_000 + 100 * (process.pid % 30);
let portsTaken = 0;

export async function freePort(): Promise<number> {
  for (;;) {
    const port = FIRST_PORT + (portsTaken++ % 100);
    const server = createServer().listen(port, '127.0.0.1');
    if (!(await once(server, 'listening').catch(() => false))) continue;
    await once(server.close(), 'close');
    return port;
  }
}

/** Runs a command to its end. */
export type Runner = (
  args: readonly string[],
  options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv; readonly input: string },
) => Promise<{ readonly status: number | null; readonly stdout: string }>;

export class Product implements Disposable {
  readonly folder = realpathSync(mkdtempSync(join(tmpdir(), 'mpc-interface-')));
  readonly manifest: Answer;
  readonly #steps = new Map<string, Step>();
  /** Names for values that differ from run to run, and that the transcript is to tell apart. */
  readonly #names = new Map<string, string>();
  readonly #running = new Set<ChildProcessWithoutNullStreams>();

  /** Without `runner`, each command has a process of its own. */
  constructor(
    readonly checkout: string,
    private readonly runner?: Runner,
  ) {
    this.manifest = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
    this.name(this.folder, '<folder>');
    this.name(`"${this.manifest.version}"`, '"<version>"');
    this.write('passphrase', 'a passphrase for tests\n');
  }

  name(value: string, name: string): void {
    this.#names.set(value, name);
  }

  write(file: string, content: string | object, mode = 0o600): void {
    const path = join(this.folder, file);
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content), { mode });
  }

  read(file: string): string {
    return readFileSync(join(this.folder, file), 'utf8');
  }

  /** Notes a step, and returns its last line. A name that comes again gets a number. */
  note(name: string, lines: readonly Answer[], status?: number | null, endsWithResult = true): Answer {
    let unique = name;
    for (let count = 2; this.#steps.has(unique); count++) unique = `${name} (${count})`;
    const kept = lines
      .filter((line) => !isRacy(line))
      .map((line) =>
        line.event === 'progress' ? { ...line, done: typeof line.done, total: typeof line.total } : line,
      );
    this.#steps.set(unique, { status, lines: kept as Json[], endsWithResult });
    return lines.at(-1);
  }

  get transcript(): Transcript {
    const all = JSON.stringify([...this.#steps]);
    return new Map(
      JSON.parse([...this.#names].reduce((text, [value, name]) => text.replaceAll(value, name), all)),
    );
  }

  get #environment(): NodeJS.ProcessEnv {
    return { ...process.env, ECDSA_MPC_PASSPHRASE_FILE: join(this.folder, 'passphrase') };
  }

  /** Runs the program with the words of `line` to its end, and notes nothing. */
  async output(line: string, input = ''): ReturnType<Runner> {
    if (this.runner)
      return await this.runner(wordsOf(line), { cwd: this.folder, env: this.#environment, input });
    const { child, output, status } = this.start(line);
    child.stdin.end(input);
    return { status: await status, stdout: output.stdout };
  }

  /** Starts the program with the words of `line`. */
  start(line: string, environment: Readonly<Record<string, string>> = {}): Started {
    const program = join(this.checkout, this.manifest.bin['ecdsa-mpc']);
    const isOwnDaemon = this.checkout === REPOSITORY && line.startsWith('serve ');
    const checks = isOwnDaemon ? ['--import', import.meta.resolve('../support/network/openapi.js')] : [];
    const child = spawn(process.execPath, [...checks, program, ...wordsOf(line)], {
      cwd: this.folder,
      env: { ...this.#environment, ...environment },
    });
    this.#running.add(child);
    const output = { stdout: '', stderr: '' };
    for (const stream of ['stdout', 'stderr'] as const)
      child[stream].setEncoding('utf8').on('data', (part) => {
        output[stream] += part;
      });
    child.stdin.on('error', () => {});
    const status = once(child, 'close').then(([code]) => {
      this.#running.delete(child);
      return code;
    });
    return { child, output, status };
  }

  /** Notes what a program has given by its end. */
  async ended(name: string, { output, status }: Started, endsWithResult = true): Promise<Answer> {
    const code = await status;
    return this.note(name, linesOf(output.stdout), code, endsWithResult);
  }

  /**
   * Runs a command with --json. Long hex arguments differ from run to run, and are left out of the name of
   * the step.
   */
  async run(line: string, input = ''): Promise<Answer> {
    const { status, stdout } = await this.output(`${line} --json`, input);
    return this.note(line.replace(/\b[0-9a-f]{32,}\b/g, 'HEX'), linesOf(stdout), status);
  }

  /** The answer of a control socket, which is not noted. */
  async ask(party: string, params: object | string): Promise<Answer[]> {
    const socket = connect(join(this.folder, 'state', party, 'control.sock'));
    socket.write(`${typeof params === 'string' ? params : JSON.stringify(params)}\n`);
    return linesOf(await readAll(socket));
  }

  /** Notes the answer of a control socket, and returns its result or its error. */
  async order(party: string, params: Answer, name: string = params.do): Promise<Answer> {
    const lines = await this.ask(party, params);
    if (lines.at(-1)?.event !== 'error') assert.deepEqual(lines.pop(), { event: 'end' }, name);
    return this.note(`socket of ${party}: ${name}`, lines);
  }

  /**
   * Sends a request to a port of this machine: a POST if there is a body, and over TLS if there is a `ca`.
   */
  async fetch(
    port: number,
    path: string,
    {
      headers = {},
      body,
      ca,
    }: { headers?: OutgoingHttpHeaders; body?: object | undefined; ca?: string } = {},
  ): Promise<Reply> {
    const method = body === undefined ? 'GET' : 'POST';
    const options = {
      host: '127.0.0.1',
      port,
      path,
      method,
      agent: false,
      headers: { host: `localhost:${port}`, ...headers },
    };
    const request = ca === undefined ? httpRequest(options) : httpsRequest({ ...options, ca });
    const [response] = (await once(request.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
    const type = response.headers['content-type']?.split(';')[0];
    return { status: response.statusCode!, type, text: await readAll(response) };
  }

  [Symbol.dispose](): void {
    for (const child of this.#running) child.kill('SIGKILL');
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 });
  }
}
