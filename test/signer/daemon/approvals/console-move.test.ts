// Tests moving the consoles to another domain while a party is offline and other policy changes happen in
// between.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setAt } from '#src/policy/authoring/json-edits.js';
import { enrolmentId } from '#src/policy/passkey-id.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { finishMove, startMove } from '#src/signer/approvals/console/move.js';
import { approvals } from '#src/signer/party/operations/approvals.js';
import { describeApprovalPolicy } from '#src/signer/service/approvals/approvals.js';
import { Authenticator } from '../../../support/approvals/approvals.js';
import { approveAt, firstUseAt, policyWith } from '../../../support/approvals/people.js';
import { DaemonsWithKey, nobody, settled, type TestDaemon } from '../../../support/daemons/daemons.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2);
after(() => shared[Symbol.dispose]());

const FIRST = policyWith({ name: 'changes', operation: 'approvals', approvals: 2, consoles: 2 });
const rpId = 'example.org';
const served = new Map(PARTIES.map((party) => [party, `https://${party}.${rpId}`]));
const policyOf = ({ context }: TestDaemon): ApprovalPolicy => context.policyApprovals.file.policy!;

for (const how of ['catches up', 'installs the policy by hand'])
  test(`a party that has missed the enrolments and a later change ${how}, and can finish the move`, async () => {
    const { daemons } = await shared.make();
    const alice = await daemons.start('alice', { policy: FIRST });
    const bob = await daemons.start('bob', { policy: FIRST });
    await settled();
    const change = async (text: string): Promise<void> => {
      const changed = alice.daemon.ask(approvals.requestOf({ text }, alice.context), nobody());
      await approveAt(alice, bob);
      await changed;
      await until(() => policyOf(bob).text === text, 'the change at bob');
    };
    await change(startMove(FIRST, served));
    const { people, hash, text } = policyOf(alice);
    const passkeys = [...people.keys()].map((person) => {
      const phone = new Authenticator();
      const { passkey } = phone;
      const decided = { person, decision: 'approved', until: 1, policy: hash } as const;
      for (const { self, daemon } of [alice, bob]) {
        const proof = phone.approve(enrolmentId(person, passkey), decided, {
          origin: served.get(self)!,
          rpId,
        });
        daemon.exchange.enrol({ person, passkey, proof });
      }
      return { person, passkey };
    });
    await change(setAt(text, ['previous'], hash));
    daemons.kill('bob');
    const refused: string[] = [];
    const charlie = await daemons.start(
      'charlie',
      how === 'catches up' ? { policy: FIRST } : { warned: (reason) => refused.push(reason) },
    );
    if (how !== 'catches up') {
      await until(() => refused.length >= people.size, 'the enrolments that came too early');
      charlie.context.policyApprovals.install(policyOf(alice).text);
    }
    await until(() => policyOf(charlie).hash === policyOf(alice).hash, 'both changes at charlie');
    await daemons.start('bob');
    const { policyApprovals } = charlie.context;
    await until(
      () =>
        policyApprovals.people.enrolments(rpId).filter(({ seenAt }) => seenAt.length === 2).length ===
        people.size,
      'all enrolments at charlie',
    );
    policyApprovals.checkNext(finishMove(policyOf(charlie).text, { passkeys, served }));
  });

test('correcting one new console address keeps the other new addresses', () => {
  const bob = `https://robert.${rpId}`;
  const { next } = JSON.parse(startMove(startMove(FIRST, served), new Map([['bob', bob]])));
  assert.deepEqual(next, { rpId, consoles: { ...Object.fromEntries(served), bob } });
});

test('a move within the same domain needs no new passkeys, so unrelated enrolments cannot block it', async () => {
  const { daemons } = await shared.make();
  const policy = startMove(FIRST, new Map([['bob', 'http://localhost:1']]), 'draft');
  const bob = await daemons.start('bob', { policy });
  bob.daemon.exchange.enrol(firstUseAt(bob, 'ann', new Authenticator()));
  const { enrolments, nextEnrolments } = describeApprovalPolicy(bob);
  assert.deepEqual([enrolments.length, nextEnrolments], [1, []]);
});
