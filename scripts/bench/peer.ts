/**
 * The third-party implementation that the benchmark compares against, called "the peer" here: Silence
 * Laboratories' DKLs23, as native code. Cargo fetches the vendor's crate, and builds the wrapper in ./peer
 * with it. The crate's licence allows only non-commercial use, so no part of the crate is in this repository
 * or in its release tarball. `PEER=0` skips the comparison.
 */
import { type ChildProcessByStdio, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { cpuOfProcess, QUICK, ROOT } from './measure.js';

export const PEER_BUILD = '`sl-dkls23` 1.0.1-beta, native Rust, release build';

const SOURCE = join(ROOT, 'scripts/bench/peer');
const TARGET = join(ROOT, 'dist/bench/peer-build');

/** The number of signatures in one measurement. */
const SIGNATURES = QUICK ? 10 : 100;

/** Builds the wrapper. Returns the reason if it was not built, and undefined on success. */
function build(): string | undefined {
  if (process.env.PEER === '0') return 'PEER=0 is set';
  if (spawnSync('cargo', ['--version']).status !== 0) return 'it needs cargo, the build tool of Rust';
  console.error(
    "The peer is Silence Laboratories' crate sl-dkls23. Its licence allows non-commercial use only. PEER=0 leaves the peer out.",
  );
  const args = ['build', '--quiet', '--release', '--locked', '--target-dir', TARGET];
  const { status } = spawnSync('cargo', args, { cwd: SOURCE, stdio: ['ignore', 'ignore', 'inherit'] });
  return status === 0 ? undefined : 'cargo could not build it';
}

export class Peer implements AsyncDisposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null> = spawn(join(TARGET, 'release/peer'), {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  readonly #ended = once(this.#child, 'close');
  readonly #lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();

  /** Starts the peer with a 2-of-3 key. Returns undefined if the comparison is skipped. */
  static async start(): Promise<Peer | undefined> {
    const obstacle = build();
    if (obstacle !== undefined) {
      console.log(`The peer is left out: ${obstacle}.`);
      return undefined;
    }
    const peer = new Peer();
    // Discard the first measurement, because it includes the key generation.
    await peer.cpuOfSignature();
    return peer;
  }

  /** Returns the total CPU time of both signers for one signature, in milliseconds. */
  async cpuOfSignature(): Promise<number> {
    const before = cpuOfProcess(this.#child.pid!);
    this.#child.stdin.write(`${SIGNATURES}\n`);
    if ((await this.#lines.next()).done) throw new Error('the peer has ended');
    return (cpuOfProcess(this.#child.pid!) - before) / SIGNATURES;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.stdin.end();
    await this.#ended;
  }
}
