// `sign --format`: a signature in each of its forms, on the terminal, in JSON and in a file, without daemons and through
// one, on both curves. OpenSSL verifies it, and its recovery id gives the key back.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import type { PartyName } from '#src/core/errors.js';
import { DaemonProcesses, resultIn } from '../support/daemons/daemon-processes.js';
import { clusterFolders, type PrintedResult } from '../support/processes/cluster-folder.js';
import { isSigned, recoveredKey } from '../support/protocol/signatures.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const FORMATS = ['der', 'compact', 'ethereum'] as const;
type Format = (typeof FORMATS)[number];

const MESSAGE = 'first of March';
const makeFolder = clusterFolders();

/** Checks a signature in hex by OpenSSL, and the recovery id by the key that it leads to. */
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

for (const curve of ['P-256', 'secp256k1'])
  describe(`sign --format, ${curve}`, () => {
    let daemons: DaemonProcesses;
    let key: PrintedResult;

    /** Signs at `self` in this form, once with `--json` and `--out` and once for people. */
    const sign = async (self: PartyName, format: Format, ...args: readonly string[]): Promise<void> => {
      const all = ['sign', `--message=${MESSAGE}`, `--format=${format}`, ...args];
      const file = `${self}-${format}-${++files}`;
      const printed = resultIn(await daemons.run(self, ...all, '--json', `--out=${file}`));
      assertSignature(key, format, printed.signature!, printed.recovery);
      assert.deepEqual([printed.out, printed.receivers?.includes(self)], [file, true]);
      assert.equal(readFileSync(join(daemons.cwd, file), 'hex'), printed.signature);
      const { status, stdout, stderr } = await daemons.run(self, ...all);
      assert.equal(status, 0, stderr);
      const [, signature = ''] = /^\[\w+\] {3}Signature: ([0-9a-f]+)$/m.exec(stdout) ?? [];
      assertSignature(key, format, signature);
    };
    let files = 0;

    test('without daemons, where each receiver chooses its own form', async () => {
      const fields = { curve, multiplication: 'ot' };
      const { cwd } = await makeFolder(curve, PARTIES, fields);
      daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({ approval: 'auto', presignatures: 0 }));
      const made = await Promise.all(PARTIES.map((self) => daemons.run(self, 'keygen', '--json')));
      key = resultIn(made[0]!);
      await Promise.all(PARTIES.map((self, at) => sign(self, FORMATS[at]!, '--receiver=all')));
    });

    test('through a daemon', async () => {
      await daemons.startAll();
      await Promise.all(FORMATS.map((format) => sign('alice', format)));
      await daemons.stopAll();
    });
  });
