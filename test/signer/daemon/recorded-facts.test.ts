/**
 * Tests what daemons record in addition to the steps of a request: notes, decoded fields, and the names,
 * attributes and holders of keys.
 */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { chmodSync, copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { Secret, toHex } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import { type OperationName, operationOf, type ParamsOf } from '#src/signer/party/operations/table.js';
import { AUDIT_FILE } from '#src/signer/storage/audit/log.js';
import {
  type AuditEvent,
  type AuditEventOf,
  type AuditRecord,
  recordLine,
  startOf,
} from '#src/signer/storage/audit/record.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import { approveAt, policyWith, TWO_PEOPLE } from '../../support/approvals/people.js';
import { type Daemons, DaemonsWithKey, nobody, signContent } from '../../support/daemons/daemons.js';
import { FIXTURES } from '../../support/released/released-formats.js';
import { putLog } from '../../support/storage/audit-logs.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2);
after(() => shared[Symbol.dispose]());

const approverChecker = () => new RecordedApprovals();
const logOf = (daemons: Daemons, self: PartyName): string => join(daemons.homes.folderOf(self), AUDIT_FILE);

/**
 * Returns the records of one event type in the audit log of `self`, without their number, time and hashes.
 */
const told = <E extends AuditEvent['event']>(
  daemons: Daemons,
  self: PartyName,
  wanted: E,
): AuditEventOf<E>[] =>
  daemons.linesOf(self).flatMap((line) => {
    const { n: _n, time: _time, previous: _previous, hash: _hash, ...event } = JSON.parse(line);
    return event.event === wanted ? [event] : [];
  });

const atRest = (daemons: Daemons) =>
  until(
    () => PARTIES.every((self) => daemons.at(self).audit.unfinished().size === 0),
    'the end of all requests',
  );

async function submit<N extends OperationName>(daemons: Daemons, name: N, fields: ParamsOf<N>, more = {}) {
  const { daemon, context } = daemons.at('alice');
  const content = operationOf(name).requestOf(fields, { ...context, client: undefined, ...more });
  const outcome = await daemon.ask(content, { ...nobody(), ...more });
  await atRest(daemons);
  return outcome;
}

test('each party records notes and decoded fields only if its settings say so, even without an approval policy', async () => {
  const { daemons, sharing } = await shared.make();
  for (const self of PARTIES) await daemons.start(self, { facts: self !== 'charlie' });
  await submit(daemons, 'terms', { key: toHex(sharing.keyId), name: 'tokens', kinds: ['jwt'] });
  const claims = { iss: 'the-issuer', sub: 'b\u00e9a', exp: Math.floor(Date.now() / 1000) + 600 };
  const parts = [{ alg: 'ES256' }, claims].map((part) =>
    Buffer.from(JSON.stringify(part)).toString('base64url'),
  );
  const items = [{ message: Buffer.from(parts.join('.')) }];
  for (const peer of ['bob', 'charlie'])
    await submit(daemons, 'sign', { key: 'tokens', items, quorum: ['alice', peer] }, { note: 'the-note' });
  for (const self of ['alice', 'bob']) {
    const [read] = told(daemons, self, 'facts');
    const { issuer, subject, expires } = read!.facts[0]!;
    assert.deepEqual(
      [read!.note, issuer, subject, expires],
      ['the-note', claims.iss, claims.sub, claims.exp],
    );
    const names = told(daemons, self, 'requested').map(({ keyName, newName }) => [keyName, newName]);
    assert.deepEqual(names.slice(0, 2), [
      [undefined, 'tokens'],
      ['tokens', undefined],
    ]);
  }
  // Only the signing request has such a record. The change of key attributes has neither a note nor decoded
  // fields.
  assert.equal(told(daemons, 'bob', 'facts').length, 1);
  assert.equal(told(daemons, 'charlie', 'signing').length, 1);
  assert.doesNotMatch(daemons.linesOf('charlie').join(), /the-note|the-issuer/);
  const isPrinted = (self: PartyName) => JSON.stringify(daemons.at(self).events).includes('the-note');
  assert.deepEqual(PARTIES.map(isPrinted), [true, true, false]);
  assert.deepEqual(
    (
      await verifyLogs(
        PARTIES.map((self) => logOf(daemons, self)),
        { peopleChecker: approverChecker },
      )
    ).faults,
    [],
  );
});

test('each holder records the names, attributes and holders of its keys', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll();
  const policy = { threshold: 2, of: PARTIES };
  const key = toHex(
    (await submit(daemons, 'keygen', { name: 'test', curve: 'P-256', policy })).sharing!.keyId,
  );
  using privateKey = Secret.own(new Uint8Array(32).fill(1));
  await submit(daemons, 'import', { privateKey, curve: 'P-256', name: 'legacy', policy }, { privateKey });
  await submit(daemons, 'terms', { key, name: 'treasury', kinds: ['text'] });
  await submit(daemons, 'refresh', { key });
  await submit(daemons, 'reshare', { key, policy: { and: ['alice', 'bob'] } });
  await submit(daemons, 'delete', { key });
  for (const self of ['alice', 'bob']) {
    const [made, imported, ...reshared] = told(daemons, self, 'holders');
    assert.deepEqual(made, {
      ...{
        event: 'holders',
        key,
        origin: 'keygen',
        name: 'test',
        kinds: ['bytes'],
        epoch: 0,
        holders: PARTIES,
      },
      policy: 'Threshold(2, Leaf(alice), Leaf(bob), Leaf(charlie))',
    });
    assert.equal(told(daemons, self, 'requested')[0]?.keyName, 'test');
    assert.deepEqual([imported?.origin, imported?.name], ['import', 'legacy']);
    assert.deepEqual(
      reshared.map(({ origin, name, holders }) => [origin, name, holders]),
      [['reshare', 'treasury', ['alice', 'bob']]],
    );
    const [renamed, deleted] = told(daemons, self, 'terms');
    assert.deepEqual(renamed, {
      event: 'terms',
      key,
      name: 'treasury',
      formerName: 'test',
      kinds: ['text'],
      state: 'enabled',
    });
    assert.ok(deleted?.state === 'pending-deletion' && Date.parse(deleted.deletedAt!) > Date.now());
  }
  assert.deepEqual(
    told(daemons, 'charlie', 'erased').map(({ why, parties }) => [why, parties]),
    [['left', ['alice', 'bob']]],
  );
});

test('daemons continue audit logs from version 0.2, and the approvals in them are verified', async () => {
  const { daemons, sharing } = await shared.make();
  const logs = ['alice', 'bob'].map((self) => {
    copyFileSync(join(FIXTURES, 'audit-2', `${self}.log`), logOf(daemons, self));
    chmodSync(logOf(daemons, self), 0o600);
    return logOf(daemons, self);
  });
  const old = readFileSync(logs[1]!, 'utf8').trimEnd().split('\n').length;
  await daemons.startAll({ policy: policyWith(TWO_PEOPLE) });
  const signed = daemons.at('alice').daemon.ask(signContent(sharing), nobody());
  await approveAt(daemons.at('alice'), daemons.at('bob'));
  await signed;
  await atRest(daemons);
  daemons.linesOf('alice');
  const records = daemons.linesOf('bob').map((line): AuditRecord => JSON.parse(line));
  const {
    faults,
    missing,
    signatures,
    logs: reports,
  } = await verifyLogs(logs, { peopleChecker: approverChecker });
  assert.deepEqual([faults, missing, signatures?.confirmed, reports[1]?.olderRequests], [[], [], 2, 5]);

  const decisions = records.slice(0, old).filter((record) => record.event === 'approval');
  assert.equal(decisions.length, 6);
  for (const decision of decisions)
    for (const change of [{ until: decision.until + 1 }, { policy: 'ab'.repeat(32) }]) {
      let head = startOf('bob');
      const lines = records.map((record) => {
        const made = recordLine(
          record === decision ? { ...decision, ...change } : record,
          head,
          new Date(record.time),
        );
        head = made.head;
        return Buffer.from(made.line).toString();
      });
      const path = putLog(daemons.homes.folderOf('bob'), lines, 'forged');
      assert.equal(
        (await verifyLogs([path], { peopleChecker: approverChecker })).faults[0]?.line,
        decision.n,
      );
    }
});
