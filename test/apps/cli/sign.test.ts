// Tests `sign --format` with every signature format: on the terminal, in JSON and in a file. OpenSSL must
// verify each signature, and its recovery id must yield the public key. cli/content signs through daemons.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import type { PartyName } from '#src/core/errors.js';
import { DaemonProcesses, resultIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders, type PrintedResult } from '../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { isSigned, recoveredKey } from '../../support/protocol/signatures.js';
import { either } from '../../support/torture.js';
import '../../support/shortcuts.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
const CURVES = either(['secp256k1'], ['P-256', 'secp256k1']);
const FORMATS = ['der', 'compact', 'ethereum'] as const;
type Format = (typeof FORMATS)[number];

const MESSAGE = 'first of March';
const makeFolder = clusterFolders();

/** Verifies a hex signature with OpenSSL, and checks that its recovery id yields the public key. */
function assertSignature(key: PrintedResult, format: Format, signature: string, recovery?: number): void {
  if (format === 'der') {
    assert.ok(isSigned(key, MESSAGE, signature));
    return;
  }
  const [compact, v] = [signature.slice(0, 128), signature.slice(128)];
  assert.ok(isSigned(key, MESSAGE, compact, 'ieee-p1363'));
  assert.match(v, format === 'ethereum' ? /^1[b-e]$/ : /^$/);
  const found = format === 'ethereum' ? Number.parseInt(v, 16) - 27 : recovery;
  if (found !== undefined) assert.equal(recoveredKey(key.curve, MESSAGE, compact, found), key.publicKey);
}

let daemons: DaemonProcesses;
const keys = new Map<string, PrintedResult>();
let files = 0;

before(async () => {
  const { cwd } = await makeFolder('sign', PARTIES, { multiplication: 'ot' });
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({}));
  for (const curve of CURVES) {
    const made = await Promise.all(
      PARTIES.map((self) => daemons.run(self, 'keygen', `--curve=${curve}`, '--json')),
    );
    keys.set(curve, resultIn(made[0]!));
    assert.equal(keys.get(curve)?.curve, curve);
  }
});

/** Signs at `self` in this format, once with `--json` and `--out`, and once with text output. */
async function sign(
  curve: string,
  self: PartyName,
  format: Format,
  ...args: readonly string[]
): Promise<void> {
  const key = keys.get(curve)!;
  const all = ['sign', `--key=${key.keyId}`, `--message=${MESSAGE}`, `--format=${format}`, ...args];
  const file = `${self}-${format}-${++files}`;
  const printed = resultIn(await daemons.run(self, ...all, '--json', `--out=${file}`));
  assertSignature(key, format, printed.signature!, printed.recovery);
  assert.deepEqual([printed.out, printed.receivers?.includes(self)], [file, true]);
  assert.equal(readFileSync(join(daemons.cwd, file), 'hex'), printed.signature);
  const { status, stdout, stderr } = await daemons.run(self, ...all);
  assert.equal(status, 0, stderr);
  const [, signature = ''] = /^\[\w+\] {3}Signature: ([0-9a-f]+)$/m.exec(stdout) ?? [];
  assertSignature(key, format, signature);
}

describe('sign --format without daemons, where each receiver chooses its own format', () => {
  for (const curve of CURVES)
    test(curve, async () => {
      await Promise.all(PARTIES.map((self, at) => sign(curve, self, FORMATS[at]!, '--receiver=all')));
    });
});
