// Commands without a daemon record what they do, and `audit verify` counts it.
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { withCommandGate } from '#src/signer/party/command-gate.js';
import { CommandLog } from '#src/signer/party/key-log.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';

test('records a command on the disk at its gate, and the audit counts its signatures and unknown outcomes', async (context) => {
  const parties = ['alice', 'bob'];
  const command = { operation: 'sign', parties, key: '00'.repeat(16) } as const;
  const facts = (n: number) => ({
    keyId: new Uint8Array(16),
    epoch: 0,
    quorum: parties,
    receivers: ['alice'],
    digests: [new Uint8Array(32)],
    presignatures: [new Uint8Array(32).fill(n)],
  });
  const logs: string[] = [];
  for (const party of parties) {
    const folder = mkdtempSync(join(tmpdir(), 'command-gate-'));
    context.after(() => rmSync(folder, { recursive: true }));
    logs.push(join(folder, 'audit.log'));
    using log = new CommandLog({ folder, party }, '0.0.0', () => {});
    await withCommandGate(log, command, async (gate) => {
      await gate(facts(1));
      assert.match(
        readFileSync(logs.at(-1)!, 'utf8'),
        /"event":"command","operation":"sign","rulesApplied":false/,
      );
      return {};
    });
    await assert.rejects(
      withCommandGate(log, command, (gate) => gate(facts(2)).then(() => assert.fail('cut off'))),
      /cut off/,
    );
  }
  const { faults, signatures } = await verifyLogs(logs);
  assert.deepEqual([faults, signatures], [[], { made: 1, confirmed: 1, undecided: ['02'.repeat(32)] }]);
});

test("records only the hash of a token's signature", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), 'command-gate-'));
  context.after(() => rmSync(folder, { recursive: true }));
  using log = new CommandLog({ folder, party: 'alice' }, '0.0.0', () => {});
  const parties = ['alice', 'bob'];
  const bytes = new Uint8Array(64).fill(0xab);
  for (const isBearer of [true, false]) {
    await withCommandGate(log, { operation: 'sign', parties, isBearer }, async (gate) => {
      const digests = [new Uint8Array(32)];
      const keyId = new Uint8Array(16);
      await gate({ keyId, epoch: 0, quorum: parties, receivers: parties, digests, presignatures: digests });
      return { signatures: [{ bytes } as Signature] };
    });
    log.sync();
    assert.equal(readFileSync(join(folder, 'audit.log'), 'utf8').includes('ab'.repeat(64)), !isBearer);
  }
});
