/**
 * Tests that each daemon applies the rules by its own name for a key, and that no operation can evade a rule
 * by changing that name.
 */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { isKeyName } from '#src/policy/key-attributes.js';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import {
  type OperationName,
  type OperationRequest,
  operationOf,
  type ParamsOf,
} from '#src/signer/party/operations/table.js';
import { explain } from '#src/signer/service/approvals/approvals.js';
import type { AuditRecord } from '#src/signer/storage/audit/record.js';
import {
  CHANGES,
  NEEDS,
  REHEARSALS,
  type Rule,
  side,
  TREASURY,
} from '../../../support/approvals/named-keys.js';
import { decisionAt, policyWith, waitingAt } from '../../../support/approvals/people.js';
import {
  type Daemons,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
} from '../../../support/daemons/daemons.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2);
after(() => shared[Symbol.dispose]());

/** Starts daemons whose key is named `treasury`. */
async function start(...rules: Rule[]) {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: policyWith(...rules) });
  const call = (self: PartyName, name: string): void => {
    const { keystore } = daemons.at(self);
    keystore.changeAttributes(sharing.keyId, { ...keystore.key(sharing.keyId)!.terms, name });
  };
  for (const self of PARTIES) call(self, 'treasury');
  const nameAt = (self: PartyName) => daemons.at(self).keystore.key(sharing.keyId)?.terms.name;
  return { daemons, sharing, call, nameAt };
}

const contentOf = <N extends OperationName>(
  daemons: Daemons,
  name: N,
  params: ParamsOf<N>,
): OperationRequest =>
  operationOf(name).requestOf(params, { ...daemons.at('alice').context, client: undefined });
const askFor = <N extends OperationName>(daemons: Daemons, name: N, params: ParamsOf<N>) =>
  daemons.at('alice').daemon.ask(contentOf(daemons, name, params), nobody());

test('one approver cannot evade a rule by renaming a key, as `explain` and `audit verify` confirm', async () => {
  const both = { ...TREASURY, key: ['treasury', 'rehearsal'] };
  const { daemons, nameAt } = await start(side('terms'), both, REHEARSALS, CHANGES);
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const renamed = askFor(daemons, 'terms', { key: 'treasury', name: 'rehearsal' });
  const id = await waitingAt(bob);
  alice.context.decisions.decide(id, decisionAt(alice, 'ann', id));
  await until(
    () => bob.context.decisions.ofApprovers.approvalsOf(id).length === 1,
    'bob has the approval of ann',
  );
  for (const at of [alice, bob]) {
    const { decision, verdicts } = explain(at, { id });
    assert.deepEqual(
      [decision, verdicts[0]?.reasons[0]],
      ['waiting', `${NEEDS} treasury and the name rehearsal`],
    );
  }
  bob.context.decisions.decide(id, decisionAt(bob, 'bea', id));
  await renamed;
  assert.equal(nameAt('alice'), 'rehearsal');

  const records = recordsOf(daemons, 'bob').map((line) => JSON.parse(line) as AuditRecord);
  const faultsIn = (all: readonly AuditRecord[]): string => {
    const checker = new RecordedApprovals();
    return all.flatMap((record) => checker.problemOf(record) ?? []).join('\n');
  };
  assert.equal(faultsIn(records), '');
  const withoutBea = records.filter((record) => record.event !== 'approval' || record.person !== 'bea');
  assert.match(
    faultsIn(withoutBea),
    /without the approvals that its rule needs; "side": also needs the approvers of a rule for approvals/,
  );
  assert.match(faultsIn(withoutBea), /names bea as an approver of \w+, without an approval/);
  // The audit logs of earlier versions do not record which names a request changed, and must still verify.
  assert.equal(
    faultsIn(
      withoutBea.map((record) => ({
        ...record,
        names: undefined,
        ...(record.event === 'committed' && { rule: undefined }),
      })),
    ),
    '',
  );
  const otherRule = records.map((record) =>
    record.event === 'decided' ? { ...record, rule: 'rehearsals' } : record,
  );
  assert.match(faultsIn(otherRule), /by "rehearsals", which is not a rule for terms$/);
});

test('a deletion that frees a name used in a rule also needs the approvers for policy changes', async () => {
  const { daemons } = await start(side('delete', { approvals: 0 }), TREASURY);
  assert.match(
    (await failure(askFor(daemons, 'delete', { key: 'treasury' }))).message,
    new RegExp(`${NEEDS} treasury`),
  );
});

test('a policy that renames a limited rule is refused, unless it says whose totals the rule has', async () => {
  const daily = { name: 'daily', operation: 'sign', chain: 1, asset: 'ETH', perDay: '1', approvals: 0 };
  const { daemons } = await start(daily, CHANGES);
  const approvals = daemons.at('alice').context.policyApprovals;
  const first = approvals.file.policy!;
  const next = (rule: Rule, previous: string | null = first.hash): string =>
    JSON.stringify({ ...JSON.parse(policyWith({ ...daily, name: 'new', ...rule }, CHANGES)), previous });
  const refusal = /the rule "new" would forget what "daily" has used/;
  for (const rule of [{}, { perDay: undefined, perMonth: '9' }]) {
    assert.throws(() => approvals.checkNext(next(rule)), refusal);
    for (const previous of [first.hash, null])
      assert.throws(() => approvals.install(next(rule, previous)), refusal);
  }
  for (const rule of [{ totals: 'daily' }, { totals: 'new' }, { chain: 10 }]) approvals.checkNext(next(rule));
  const namesake = JSON.parse(policyWith({ ...daily, name: 'new' }, { ...daily, chain: 10 }, CHANGES));
  assert.throws(() => approvals.checkNext(JSON.stringify({ ...namesake, previous: first.hash })), refusal);
  approvals.install(next({ totals: 'new' }));
  // Neither the earlier policy nor a later one of the other parties can be edited.
  approvals.install(first.text);
  approvals.install(next({}, 'ab'.repeat(32)));
});

test('a rule that names a key also applies at a new holder', async () => {
  const { daemons, nameAt } = await start(side('reshare', { key: 'treasury', approvals: 0 }));
  const reshare = (of: string[]) =>
    askFor(daemons, 'reshare', { key: 'treasury', policy: { threshold: 2, of } });
  await reshare(['alice', 'bob']);
  await until(() => nameAt('charlie') === undefined, 'charlie has left');
  await reshare(PARTIES);
  assert.equal(nameAt('charlie'), 'treasury');
});

test('holders ignore or refuse a false name in a resharing, and the key is not renamed', async () => {
  const wide = side('reshare', { approvals: 0 });
  const { daemons, call, nameAt } = await start({ ...wide, key: 'rehearsal' }, TREASURY);
  call('alice', 'rehearsal');
  const reshare = (of: string[]) =>
    askFor(daemons, 'reshare', { key: 'rehearsal', policy: { threshold: 2, of } });
  assert.match((await failure(reshare(['alice', 'bob']))).message, /no rule covers/);
  // One party's different name for the key does not block a resharing that adds no holder.
  for (const self of PARTIES) daemons.at(self).context.policyApprovals.install(policyWith(wide, TREASURY));
  await reshare(['alice', 'bob']);
  await until(() => nameAt('charlie') === undefined, 'charlie has left');
  assert.match(
    (await failure(reshare(PARTIES))).message,
    /bob has different attributes for the key: treasury/,
  );
  assert.deepEqual([nameAt('bob'), nameAt('charlie')], ['treasury', undefined]);
});

test('evaluates an import by the name that it assigns, and refuses a name that looks like a key id', async () => {
  const { daemons, sharing } = await start(side('import', { key: 'legacy', approvals: 0 }));
  using privateKey = Secret.own(new Uint8Array(32).fill(1));
  const content = (name: string) => contentOf(daemons, 'import', { privateKey, curve: 'P-256', name });
  const ask = (name: string) => daemons.at('alice').daemon.ask(content(name), { ...nobody(), privateKey });
  assert.equal(operationOf('import').nameAfter(content('other')), 'other');
  assert.match((await failure(ask('other'))).message, /no rule covers/);
  await ask('legacy');
  const id = `a${Buffer.from(sharing.keyId).toString('hex').slice(1)}`;
  assert.equal(isKeyName(id), false);
  for (const request of [content(id), contentOf(daemons, 'terms', { key: 'treasury', name: id })])
    assert.equal(operationOf(request.operation).request.safeParse(request).success, false);
});
