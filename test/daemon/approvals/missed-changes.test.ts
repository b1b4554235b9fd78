// Changes of the approval policy in which a party has taken no part: one peer alone brings only what is as good as a request.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { PersonalApproval } from '#src/approvals/assertion.js';
import { decodeAs } from '#src/core/codec.js';
import { encodeControl, encodeRequest } from '#src/daemon/control-messages.js';
import { describeRequest } from '#src/daemon/requests/validate-request.js';
import { approvals } from '#src/party/operations/approvals.js';
import { requestSchema } from '#src/party/operations/table.js';
import { Authenticator, policyFile } from '../../support/approvals/approvals.js';
import { decisionAt, firstUseAt, policyWith, waitingAt } from '../../support/approvals/people.js';
import { DaemonsWithKey, recordsOf } from '../../support/daemons/daemons.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const FIRST = policyWith({ name: 'changes', operation: 'approvals', approvals: 2, consoles: 2 });

/** bob, and a change by alice on which ann and bea have decided. */
async function missed(fields: object = {}, decided: Partial<PersonalApproval> = {}) {
  const { daemons } = await shared.make();
  const bob = await daemons.start('bob', { policy: FIRST });
  const { policyApprovals } = bob.context;
  const previous = policyApprovals.file.policy!.hash;
  const text = JSON.stringify({ ...JSON.parse(FIRST), previous, ...fields });
  const content = approvals.requestOf({ text }, { ...bob.context, isUp: () => true });
  const request = encodeRequest(content);
  const id = describeRequest('alice', decodeAs(requestSchema, request, request.length)).id;
  const given = [
    decisionAt(bob, 'ann', id, decided),
    decisionAt({ ...bob, self: 'alice' }, 'bea', id, decided),
  ];
  /** Whether the change is in force after `peer` has brought it. */
  const bring = (peer: string): boolean => {
    policyApprovals.takeMissed(peer, { from: 'alice', request, approvals: given });
    return policyApprovals.file.policy!.text === text;
  };
  return { daemons, bob, content, text, bring };
}

test('one peer brings a change whose approvals still count', async () => {
  assert.equal((await missed()).bring('alice'), true);
});

test('no peer brings a change again that the operator has undone by hand', async () => {
  const { bob, bring } = await missed();
  bring('alice');
  bob.context.policyApprovals.install(FIRST);
  assert.deepEqual(['alice', 'charlie'].map(bring), [false, false]);
});

test('rejections approve no change', async () => {
  const { bring } = await missed({}, { decision: 'rejected' });
  assert.throws(() => bring('alice'), {
    message: /is not approved: closest rule "changes": waits for 2 more/,
  });
});

test('most parties must hold a change with an unknown passkey', async () => {
  const people = { ...policyFile().people, dora: { passkeys: [new Authenticator().passkey] } };
  const { bring } = await missed({ people });
  assert.deepEqual(['alice', 'charlie'].map(bring), [false, true]);
});

test('a passkey is unknown until it was used at two consoles', async () => {
  const phone = new Authenticator();
  const { bob, text } = await missed({
    people: { ...policyFile().people, dora: { passkeys: [phone.passkey] } },
  });
  const { policyApprovals } = bob.context;
  for (const self of ['alice', 'charlie']) {
    assert.throws(() => policyApprovals.checkNext(text), { message: /^a new passkey of dora was not used/ });
    policyApprovals.enrol(self, firstUseAt({ ...bob, self }, 'dora', phone));
  }
  policyApprovals.checkNext(text);
});

test('most parties must hold a change that a suspended person has approved', async () => {
  const { bob, bring } = await missed();
  bob.context.statements.prohibitions.suspend('ann', true);
  assert.deepEqual(['alice', 'alice', 'charlie'].map(bring), [false, false, true]);
});

test('most parties must hold a change that a person has rejected', async () => {
  const { bob, content, bring } = await missed();
  void bob.daemon.receive('alice', 'request', encodeControl('request', { content }));
  const id = await waitingAt(bob);
  bob.context.statements.decide(id, decisionAt(bob, 'cleo', id, { decision: 'rejected' }));
  assert.deepEqual(['alice', 'charlie'].map(bring), [false, true]);
});

test('a file that was changed on the disk is in the audit log when it comes into force', async () => {
  const { daemons, bob, text } = await missed();
  writeFileSync(join(daemons.homes.folderOf('bob'), 'approvals.json'), text);
  bob.context.policyApprovals.read();
  const texts = recordsOf(daemons, 'bob', 'approval-policy').map((line) => JSON.parse(line).text);
  assert.deepEqual(texts, [FIRST, text]);
});
