/**
 * Drives a built checkout only through its public interfaces: the executable in the package's `bin` field,
 * the control sockets, and HTTP. Records the output of each step in a transcript.
 */
import assert from 'node:assert/strict';
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { request as httpRequest, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text as readAll } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { SERVICE_FLAGS } from '../support/processes/command.js';
import { REPOSITORY } from '../support/repository.js';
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

/** Whether an event is one that appears or not, depending on timing. */
const isRacy = ({ event, up }: Answer): boolean => event === 'waiting' || (event === 'link' && !up);

/** Parses output that has one JSON object on each line. Any other line becomes `{ notJson: true }`. */
export const linesOf = (output: string): Answer[] =>
  output
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => (line.startsWith('{') ? JSON.parse(line) : { notJson: true }));

const wordsOf = (line: string): string[] => line.split(' ').filter(Boolean);

/** Runs a command, and waits until it finishes. */
export type Runner = (
  args: readonly string[],
  options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv; readonly input: string },
) => Promise<{ readonly status: number | null; readonly stdout: string }>;

export class Product implements Disposable {
  readonly folder = realpathSync(mkdtempSync(join(tmpdir(), 'mpc-interface-')));
  readonly manifest: Answer;
  readonly #steps = new Map<string, Step>();
  /**
   * Placeholders for values that differ between runs, but that the transcript must still distinguish from
   * each other.
   */
  readonly #names = new Map<string, string>();
  readonly #running = new Set<ChildProcessWithoutNullStreams>();

  /** Without `runner`, each command runs in a new process. */
  constructor(
    readonly checkout: string,
    private readonly runner?: Runner,
  ) {
    this.manifest = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
    this.name(this.folder, '<folder>');
    this.name(`"${this.manifest.version}"`, '"<version>"');
    this.write('passphrase', 'a passphrase for tests\n');
    this.write('load.mjs', 'export const load = (name) => import(name);');
    mkdirSync(join(this.folder, 'node_modules'));
    symlinkSync(checkout, join(this.folder, 'node_modules', 'ecdsa-mpc'));
  }

  /** Imports an entry of the package, as an application does that has installed it. */
  async load(name: string): Promise<Answer> {
    const { load } = await import(pathToFileURL(join(this.folder, 'load.mjs')).href);
    return await load(name);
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

  /** Records a step, and returns its last line. If the step's name is already taken, a number is appended. */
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

  /** Runs ecdsa-mpc with the arguments in `line`, and returns its output without recording it. */
  async output(line: string, input = ''): ReturnType<Runner> {
    if (this.runner)
      return await this.runner(wordsOf(line), { cwd: this.folder, env: this.#environment, input });
    const { child, output, status } = this.start(line);
    child.stdin.end(input);
    return { status: await status, stdout: output.stdout };
  }

  /** Starts the ecdsa-mpc of `checkout` with the arguments in `line`. */
  start(line: string, environment: Readonly<Record<string, string>> = {}, checkout = this.checkout): Started {
    const program = join(checkout, this.manifest.bin['ecdsa-mpc']);
    const isOwnDaemon = checkout === REPOSITORY && line.startsWith('serve ');
    const flags = isOwnDaemon
      ? [...SERVICE_FLAGS, '--import', import.meta.resolve('../support/network/openapi.js')]
      : [];
    const child = spawn(process.execPath, [...flags, program, ...wordsOf(line)], {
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

  /** Waits until a started process exits, and records its output and exit status. */
  async ended(name: string, { output, status }: Started, endsWithResult = true): Promise<Answer> {
    const code = await status;
    return this.note(name, linesOf(output.stdout), code, endsWithResult);
  }

  /**
   * Runs a command with --json, and records it. Long hex arguments differ between runs, so the step's name
   * has a placeholder for them.
   */
  async run(line: string, input = ''): Promise<Answer> {
    const { status, stdout } = await this.output(`${line} --json`, input);
    return this.note(line.replace(/\b[0-9a-f]{32,}\b/g, 'HEX'), linesOf(stdout), status);
  }

  /** Makes a call on a party's control socket, and returns the answer without recording it. */
  async ask(party: string, params: object | string): Promise<Answer[]> {
    const socket = connect(join(this.folder, 'state', party, 'control.sock'));
    socket.write(`${typeof params === 'string' ? params : JSON.stringify(params)}\n`);
    return linesOf(await readAll(socket));
  }

  /** Makes a call on a party's control socket, records the answer, and returns the result or the error. */
  async call(party: string, params: Answer, name: string = params.do): Promise<Answer> {
    const lines = await this.ask(party, params);
    if (lines.at(-1)?.event !== 'error') assert.deepEqual(lines.pop(), { event: 'end' }, name);
    return this.note(`socket of ${party}: ${name}`, lines);
  }

  /**
   * Sends an HTTP request to a local port. It is a POST if there is a body, and uses TLS if `ca` is given.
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
