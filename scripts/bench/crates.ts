/**
 * Runs the Rust program in ./peers, which measures the crates' tasks on demand. Cargo fetches the crates. The
 * first build takes about 5 CPU minutes, in dist/bench or in `CARGO_TARGET_DIR`.
 */
import { type ChildProcessByStdio, execFileSync, spawn, spawnSync } from 'node:child_process';
import { verify } from 'node:crypto';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { ROOT } from './measure.js';

export const MESSAGE = 'Hello, MPC World!';

export type Task =
  | readonly ['dkls23', 'signature']
  | readonly ['cait-sith', 'key' | 'key-and-signature' | 'refresh-and-signature']
  | readonly ['frost-ed25519', 'key' | 'signature'];

/** Verifies a crate's signature with OpenSSL. The prefixes turn a bare public key into its DER form. */
function isValid(crate: Task[0], signed: string): boolean {
  const [publicKey = '', signature = ''] = signed.split(':');
  const [hash, prefix] =
    crate === 'frost-ed25519'
      ? [null, '302a300506032b6570032100']
      : ['sha256', '3036301006072a8648ce3d020106052b8104000a032200'];
  return verify(
    hash,
    Buffer.from(MESSAGE),
    { key: Buffer.from(prefix + publicKey, 'hex'), format: 'der', type: 'spki', dsaEncoding: 'ieee-p1363' },
    Buffer.from(signature, 'hex'),
  );
}

export class Crates implements Disposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: AsyncIterator<string, undefined>;

  private constructor(program: string) {
    this.#child = spawn(program, [MESSAGE], { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  /** Builds the program, and starts it. Returns undefined if cargo is not installed. */
  static start(): Crates | undefined {
    if (spawnSync('cargo', ['--version']).status !== 0) return undefined;
    const target = resolve(process.env.CARGO_TARGET_DIR ?? join(ROOT, 'dist/bench/peers-build'));
    execFileSync('cargo', ['build', '--release', '--locked', '--target-dir', target], {
      cwd: join(ROOT, 'scripts/bench/peers'),
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    return new Crates(join(target, 'release/peers'));
  }

  /** Returns the mean CPU time of `count` runs of a task, in milliseconds. */
  async measure([crate, task]: Task, count: number): Promise<number> {
    this.#child.stdin.write(`${crate} ${task} ${count}\n`);
    const { value } = await this.#lines.next();
    if (value === undefined) throw new Error(`the program has ended at the task ${task} of ${crate}`);
    const [millis, ...signatures] = value.split(' ');
    const valid = signatures.filter((signed) => isValid(crate, signed));
    if (valid.length !== (task === 'key' ? 0 : count))
      throw new Error(`a signature of ${crate} is missing or invalid`);
    return Number(millis) / count;
  }

  [Symbol.dispose](): void {
    this.#child.stdin.end();
  }
}
