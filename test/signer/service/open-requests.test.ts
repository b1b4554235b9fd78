import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Daemon } from '#src/signer/daemon/daemon.js';
import { idBeginningWith } from '#src/signer/service/open-requests.js';

test('resolves an id prefix only if exactly one request begins with it', () => {
  const open = (id: string) => ({ list: () => [{ request: { id } }] });
  const durable = { after: () => [{ id: 'aaaa01' }, { id: 'bbbb02' }] };
  const daemon = { initiator: open('aaaa01'), participant: open('bbbb01'), durable } as unknown as Daemon;
  for (const id of ['aaaa01', 'bbbb01', 'bbbb02']) assert.equal(idBeginningWith(daemon, id), id);
  assert.equal(idBeginningWith(daemon, 'aaaa'), 'aaaa01');
  assert.throws(() => idBeginningWith(daemon, 'bbbb'), { code: 'USAGE', message: /several requests/ });
  assert.throws(() => idBeginningWith(daemon, 'aaa0'), { code: 'USAGE', message: /no open or durable/ });
});
