// Tests the conversion of people.json, and of the unsigned suspensions in it.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { Enrolments } from '#src/signer/approvals/people/enrolments.js';
import { suspend } from '#src/signer/service/approvals/approvals.js';
import { folderOnDisk } from '#src/signer/storage/files/folder.js';
import { VERSION_FILE } from '#src/signer/storage/files/folder-version.js';
import { policyWith, TWO_PEOPLE } from '../../support/approvals/people.js';
import { DaemonsWithKey, type TestDaemon } from '../../support/daemons/daemons.js';
import { until } from '../../support/until.js';
import { OldFolder } from './folders.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2);
after(() => shared[Symbol.dispose]());

const FIRST = policyWith({ name: 'changes', operation: 'approvals', approvals: 2, consoles: 2 }, TWO_PEOPLE);
const isSuspended = ({ context }: TestDaemon): boolean => context.decisions.suspended.has('cleo');

test('keeps the first uses and their invitations, and those of version 2 count as not invited', async () => {
  for (const [version, invited] of [
    [2, undefined],
    [3, true],
    [4, true],
  ] as const) {
    const old = await OldFolder.copyOf('release-0.4.0/alice');
    const path = join(old.path, 'people.json');
    const [use] = JSON.parse(readFileSync(path, 'utf8')).uses.alice;
    writeFileSync(path, JSON.stringify({ version, uses: { alice: [{ ...use, invited }] }, suspensions: [] }));
    await old.migrate();
    const { usesHere } = new Enrolments({ self: 'alice' }, folderOnDisk(old.path));
    assert.deepEqual(usesHere, [{ ...use, invited: invited ?? false }]);
  }
});

test('migrates the suspensions and liftings in a people.json of version 1', async () => {
  const { daemons } = await shared.make();
  const file = {
    version: 1,
    uses: {},
    suspended: { alice: ['ann', 'cleo'], bob: ['bea'] },
    trusted: ['ann'],
  };
  writeFileSync(join(daemons.homes.folderOf('bob'), 'people.json'), JSON.stringify(file), { mode: 0o600 });
  const { decisions } = (await daemons.start('bob', { policy: FIRST })).context;
  assert.deepEqual([...decisions.suspended], ['cleo', 'bea']);
});

test('migrates suspensions from version 0.3: their authors sign them, and overruled ones stay overruled', async () => {
  const { daemons } = await shared.make();
  const stored = {
    alice: { ann: 'stands', bea: 'stands', cleo: 'stands' },
    bob: { ann: 'lifted', bea: 'ignored', cleo: 'stands' },
  };
  for (const [self, states] of Object.entries(stored)) {
    const suspensions = Object.entries(states).map(([person, state]) => ({
      person,
      by: 'alice',
      times: 2,
      state,
    }));
    writeFileSync(
      join(daemons.homes.folderOf(self), 'people.json'),
      JSON.stringify({ version: 2, uses: {}, suspensions }),
      { mode: 0o600 },
    );
  }
  assert.ok(isSuspended(await daemons.start('bob', { policy: FIRST })));
  const bob = await daemons.restart('bob');
  assert.ok(isSuspended(bob));
  const alice = await daemons.start('alice', { policy: FIRST });
  const charlie = await daemons.start('charlie', { policy: FIRST });
  await until(() => charlie.context.decisions.suspended.size === 3, 'the suspensions at charlie');
  suspend(alice, { person: 'cleo', on: false });
  await until(() => ![alice, bob, charlie].some(isSuspended), 'the lifting');
  assert.deepEqual(
    [bob.context.decisions.suspended.size, isSuspended(await daemons.restart('alice'))],
    [0, false],
  );
});

test('an old copy of the file ends no later suspension', async () => {
  const { daemons } = await shared.make();
  const bob = await daemons.start('bob', { policy: FIRST });
  suspend(bob, { person: 'cleo', on: true });
  bob.context.sync();
  const folder = daemons.homes.folderOf('bob');
  const suspensions = [{ person: 'cleo', by: 'bob', times: 1, state: 'lifted' }];
  writeFileSync(join(folder, 'people.json'), JSON.stringify({ version: 2, uses: {}, suspensions }), {
    mode: 0o600,
  });
  rmSync(join(folder, VERSION_FILE));
  assert.ok(isSuspended(await daemons.restart('bob')));
});
