/**
 * Compares the CPU time to create and verify a backup of one share with that of an earlier version, for both
 * types of recovery key. The rows have the arithmetic and curve of a wallet's daemon, and those of the ceremony.
 * Both versions are loaded into this process, each with its own modules, and take turns after a warm-up.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { ArithmeticName } from '#src/core/arithmetic-choice.js';
import type { Scheme } from '#src/mpc/backup/recipient.js';
import type { CurveName } from '#src/mpc/crypto/curve/curve.js';
import { cpuMillisOf, QUICK } from './measure.js';
import { type Both, inTurns, Samples } from './samples.js';

const [WARM_UP, TURNS] = QUICK ? [0, 1] : [3, 15];

const USES: readonly (readonly [ArithmeticName, CurveName])[] = [
  ['openssl', 'secp256k1'],
  ['typescript', 'P-256'],
];
const SCHEMES: readonly Scheme[] = ['hpke-p256', 'rsa-oaep'];

/** The modules of a version, by their paths in `dist`. */
interface Modules {
  'core/arithmetic-choice': typeof import('#src/core/arithmetic-choice.js');
  'core/bytes': typeof import('#src/core/bytes.js');
  'mpc/backup/backup': typeof import('#src/mpc/backup/backup.js');
  'mpc/backup/backup-file': typeof import('#src/mpc/backup/backup-file.js');
  'mpc/protocol/compute/inline': typeof import('#src/mpc/protocol/compute/inline.js');
  'test/support/protocol/backups': typeof import('#test/support/protocol/backups.js');
}

type Times = readonly [create: number, verify: number];

/** Makes a share and a recovery key with the version in the folder `root`. Returns a function that measures. */
async function prepare(
  root: string,
  [arithmetic, curve]: (typeof USES)[number],
  scheme: Scheme,
): Promise<() => Promise<Times>> {
  // In 0.7.0, `mpc/protocol` and `mpc/backup` are one folder.
  const pathIn = (path: string): string =>
    existsSync(join(root, 'src/mpc')) ? path : path.replace(/^mpc\/(protocol\/)?/, 'protocol/');
  const load = <P extends keyof Modules>(path: P): Promise<Modules[P]> =>
    import(pathToFileURL(join(root, 'dist', `${pathIn(path)}.js`)).href);
  (await load('core/arithmetic-choice')).chooseArithmetic(arithmetic);
  const { randomBytes, Secret } = await load('core/bytes');
  const { createBackup, verifyBackup } = await load('mpc/backup/backup');
  const { parseBackup } = await load('mpc/backup/backup-file');
  const { newRecoveryKey, sharedKey } = await load('test/support/protocol/backups');
  const compute = (await load('mpc/protocol/compute/inline')).inlineCompute(randomBytes);
  const { subject, x } = sharedKey(curve);
  const { recipient } = await newRecoveryKey(scheme);
  return async () => {
    using share = Secret.own(Uint8Array.from(x));
    let file: Uint8Array;
    const create = await cpuMillisOf(async () => {
      file = await createBackup(compute, subject, share, recipient);
    });
    return [create, await cpuMillisOf(() => verifyBackup(compute, parseBackup(file)))];
  };
}

export async function compareBackups(roots: Both<string>): Promise<void> {
  const samples = new Samples();
  for (const use of USES)
    for (const scheme of SCHEMES) {
      const versions = [await prepare(roots[0], use, scheme), await prepare(roots[1], use, scheme)] as const;
      const name = `\`${use[0]}\`, ${use[1]}, ${scheme}`;
      for (let turn = 0; turn < WARM_UP + TURNS; turn += 1) {
        const [before, now] = await inTurns(turn, (which) => versions[which]());
        if (turn < WARM_UP) continue;
        samples.add(`${name}: create`, [before[0], now[0]]);
        samples.add(`${name}: verify`, [before[1], now[1]]);
        samples.add(`${name}: both`, [before[0] + before[1], now[0] + now[1]]);
      }
    }
  samples.print('CPU of a backup: a ratio below 1 is a gain');
}
