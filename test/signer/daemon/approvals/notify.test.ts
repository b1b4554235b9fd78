// Tests the `notify` script, which informs approvers that a request is waiting for them.

import assert from 'node:assert/strict';
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { UserProgram } from '#src/signer/config/settings.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import { Notifier } from '#src/signer/daemon/approvals/notify.js';
import type { DecodedItem } from '#src/signer/party/operation.js';
import { countHeld } from '../../../support/secrets/collected.js';
import { until } from '../../../support/until.js';

const folder = mkdtempSync(join(tmpdir(), 'mpc-notify-'));
after(() => rmSync(folder, { recursive: true }));

function program(text: string): UserProgram {
  const path = join(folder, 'notify');
  writeFileSync(path, `#!/bin/sh\n${text}\n`);
  chmodSync(path, 0o700);
  return { program: path, args: ['ann'], folder, timeoutMillis: 10_000 };
}

const REQUEST = {
  id: 'ab'.repeat(32),
  from: 'alice',
  operation: 'refresh' as const,
  summary: 'refresh the key',
  messages: [],
};

test('runs the script for each request that starts to wait, and a failing script blocks nothing', async () => {
  const failures: string[] = [];
  const end = new AbortController();
  const options = { failed: (reason: string) => failures.push(reason), signal: end.signal };
  const notifier = new Notifier(program('cat > "$1" && mv "$1" told'), options);
  const waiting = new ManualApprovals((request) => notifier.notify(request));
  const decided = waiting.wait(REQUEST, end.signal);
  await until(() => existsSync(join(folder, 'told')), 'the program has run');
  assert.deepEqual(JSON.parse(readFileSync(join(folder, 'told'), 'utf8')), REQUEST);

  notifier.program = program('echo no mail today; exit 3');
  notifier.notify(REQUEST);
  await until(() => failures.length === 1, 'the first failure');
  notifier.program = { ...program(''), program: join(folder, 'absent') };
  notifier.notify(REQUEST);
  await until(() => failures.length === 2, 'the second failure');
  assert.deepEqual(failures, [
    'the notify command ended with status 3: no mail today',
    `the notify command cannot be run: ${join(folder, 'absent')} does not exist`,
  ]);
  waiting.approve(REQUEST.id);
  assert.equal((await decided).decision, 'approved');
});

/** Creates a request with one message of the given size. */
function requestOf(id: string, bytes = 0) {
  const read = { kind: 'bytes', path: [], summary: '', fields: [], facts: {}, digests: [] };
  const messages: DecodedItem[] = [{ ...read, message: new Uint8Array(bytes) }];
  return { ...REQUEST, id, messages };
}

test('removes a request that has ended from the queue of a slow script', async (context) => {
  const end = new AbortController();
  context.after(() => end.abort());
  const notifier = new Notifier(program('sleep 10'), { failed: assert.fail, signal: end.signal });
  const waiting = new ManualApprovals((request, over) => notifier.notify(request, over.signal));
  const decide = async (id: string): Promise<WeakRef<object>> => {
    const request = requestOf(id);
    const decided = waiting.wait(request, end.signal);
    waiting.reject(id);
    await decided;
    return new WeakRef(request);
  };
  // The first four requests occupy all slots, so later ones are queued.
  for (const id of 'abcd') await decide(id);
  assert.equal(await countHeld(await Promise.all([...'efgh'].map(decide))), 0);
});

test('limits the queue by count and by bytes, and reports a full queue only once', async () => {
  for (const [bytes, taken] of [
    [0, 6],
    [40, 2],
  ] as const) {
    const failures: string[] = [];
    const notifier = new Notifier(program('exit 3'), {
      failed: (reason) => failures.push(reason),
      signal: new AbortController().signal,
      limits: { count: 6, bytes: 100 },
    });
    const tellTen = (): void => {
      for (const id of '0123456789') notifier.notify(requestOf(id, bytes));
    };
    for (let round = 0; round < 2; round += 1) {
      tellTen();
      assert.match(failures.splice(0).join('\n'), /^the notify command is too slow[^\n]*$/);
      await until(() => failures.length === taken, 'the end of the programs');
      assert.deepEqual(new Set(failures.splice(0)), new Set(['the notify command ended with status 3']));
    }
  }
});
