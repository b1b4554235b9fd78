// Tests daemons that get more requests than they can run at once. Only the scheduling is tested, so the
// signing protocol is replaced by a stub that causes the same audit records.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { RunContext } from '#src/signer/party/operation.js';
import { type SignRequest, sign } from '#src/signer/party/operations/sign.js';
import {
  ask,
  assertAgreement,
  DaemonsWithKey,
  hasRequests,
  recordsOf,
  shareFacts,
} from '../../../support/daemons/daemons.js';
import { either } from '../../../support/torture.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

const IN_A_ROW = either(300, 1000);

test(`signs 300 concurrent requests, and then ${IN_A_ROW} sequential ones`, async (context) => {
  const { daemons, sharing } = await shared.make();
  context.mock.method(sign, 'run', async (run: RunContext, request: SignRequest) => {
    await run.gate(shareFacts(sharing, request));
    return { sharing };
  });
  await daemons.startAll();
  await Promise.all(Array.from({ length: 300 }, () => ask(daemons, 'alice', sharing)));
  for (let i = 0; i < IN_A_ROW; i += 1) await ask(daemons, 'alice', sharing);
  await hasRequests(daemons.at('bob'), 0);
  for (const self of ['alice', 'bob']) assert.equal(recordsOf(daemons, self, 'done').length, 300 + IN_A_ROW);
  await assertAgreement(daemons);
});
