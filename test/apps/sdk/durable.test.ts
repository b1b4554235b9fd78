// Tests durable requests in the SDK, over the control socket and over HTTPS. alice submits the requests, and
// bob's operator decides on them.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { createPublicKey, verify } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { connect, type Key, type Service, type Signature } from '#src/apps/sdk/connect.js';
import { freePort } from '../../signer/network/node.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { until } from '../../support/until.js';

interface TestEndpoint {
  readonly name: string;
  readonly service: Service;
  readonly key: Key;
}

const makeFolder = clusterFolders();
let daemons: DaemonProcesses;
const endpoints: TestEndpoint[] = [];

before(async () => {
  const parties = ['alice', 'bob'];
  const { cwd } = await makeFolder('lasting', parties, { multiplication: 'ot' });
  const port = await freePort();
  daemons = await DaemonProcesses.prepare(cwd, parties, (self) => ({
    presignatures: 0,
    api: self === 'alice' ? { address: `127.0.0.1:${port}` } : undefined,
  }));
  await daemons.startAll();
  await Promise.all([daemons.request('alice', 'keygen', { name: 'main' }), daemons.approve(['bob'])]);
  const secrets = await daemons.call('alice', 'add-client', { name: 'shop', keys: ['main'], may: ['sign'] });
  const ca = readFileSync(join(cwd, 'certs', 'rootCA.pem'), 'utf8');
  for (const [name, address] of Object.entries({
    socket: { socket: daemons.socketOf('alice') },
    https: { url: `https://localhost:${port}`, ca, ...secrets },
  })) {
    const service = await connect(address);
    endpoints.push({ name, service, key: await service.key('main') });
  }
});
after(() => daemons.stopAll());

function assertSigned({ publicKey }: Key, message: string, { der }: Signature): void {
  assert.ok(verify('sha256', Buffer.from(message), createPublicKey(publicKey), der));
}

const openAtBob = (count: number): Promise<string[]> =>
  until(async () => {
    const ids = (await daemons.requests('bob')).map(({ id }) => id);
    return ids.length === count ? ids : undefined;
  }, `${count} requests at bob`);

test('calls keep waiting while the daemon is stopped or killed, and a repeated call gets the same signature', async () => {
  const options = { idempotencyKey: 'invoice-17', note: 'rent for März' };
  const signed = endpoints.map(async ({ name, service, key }) => {
    const { id, state } = await key.signAll([{ message: 'one' }, { message: name }], { detach: true });
    assert.equal(state, 'waiting');
    const [[one, two], three] = await Promise.all([service.wait(id), key.sign({ message: name }, options)]);
    assertSigned(key, 'one', one!);
    assertSigned(key, name, two!);
    assertSigned(key, name, three);
    assert.deepEqual((await key.sign({ message: name }, options)).der, three.der);
    assert.deepEqual((await service.wait(id))[1]!.der, two!.der);
    await assert.rejects(key.sign({ message: 'other' }, options), { name: 'MpcError', code: 'DISAGREEMENT' });
  });
  const decide = async (): Promise<void> => {
    const ids = await openAtBob(4);
    assert.equal((await daemons.requests('bob')).filter(({ note }) => note === options.note).length, 2);
    // Make one more round trip, to ensure that the calls above have received their request ids before alice
    // stops.
    for (const { service } of endpoints) await service.requests();
    for (const end of ['stop', 'kill'] as const) {
      await daemons[end]('alice');
      await daemons.start('alice');
    }
    assert.deepEqual((await openAtBob(4)).sort(), ids.sort());
    for (const id of ids) await daemons.call('bob', 'approve', { id });
  };
  await Promise.all([...signed, decide()]);
});

test('aborting the signal ends the wait but leaves the request open, and `cancel` ends the request', async () => {
  for (const { service, key } of endpoints) {
    const { id } = await key.sign({ message: 'left' }, { detach: true, note: 'a note' });
    await assert.rejects(service.wait(id, { signal: AbortSignal.timeout(50) }), { name: 'TimeoutError' });
    // This one is aborted before the daemon has said what kind of request it is.
    const early = new AbortController();
    const unanswered = service.wait(id, { signal: early.signal });
    early.abort();
    await assert.rejects(unanswered, { name: 'AbortError' });
    const { state, note, key: keyId, ended } = await service.request(id);
    assert.deepEqual([state, note, keyId, ended], ['waiting', 'a note', key.id, undefined]);
    const waiting = assert.rejects(service.wait(id), { name: 'MpcError', message: /wrong amount/ });
    await service.cancel(id, { reason: 'wrong amount' });
    await waiting;
    assert.equal((await service.request(id)).state, 'cancelled');
  }
});

test('`wait` throws REJECTED if a party refuses the request', async () => {
  await daemons.atRest();
  for (const { service, key } of endpoints) {
    const { id } = await key.sign({ message: 'refused' }, { detach: true });
    await openAtBob(1);
    await daemons.call('bob', 'reject', { id, reason: 'no' });
    await assert.rejects(service.wait(id), { name: 'MpcError', code: 'REJECTED' });
  }
});

test('the operator lists all durable requests, and a client lists only its own', async () => {
  const [operator, client] = endpoints.map(({ service }) => service) as [Service, Service];
  const own = await client.requests();
  assert.deepEqual(
    own.map(({ state }) => state),
    ['done', 'done', 'cancelled', 'rejected'],
  );
  assert.deepEqual(await client.requests({ after: own[1]!.id, key: 'main' }), own.slice(2));
  const [other, seen] = await operator.requests({ state: 'rejected' });
  assert.deepEqual(seen, own[3]);
  for (const call of ['request', 'wait', 'cancel'] as const)
    await assert.rejects(client[call](other!.id), { name: 'MpcError', code: 'USAGE' });
});

test('refuses invalid calls over both endpoints', async () => {
  for (const { service, key } of endpoints) {
    const sign = (options: object) => () => key.sign({ message: 'x' }, options);
    for (const [call, message] of [
      [sign({ note: 5 }), /note is not a string/],
      [sign({ note: 'n'.repeat(501) }), /note has more than 500/],
      [sign({ idempotencyKey: 17 }), /idempotency key is not a string/],
      [sign({ idempotencyKey: '' }), /idempotencyKey cannot be used/],
      [sign({ detach: 'yes' }), /neither true nor false/],
      [() => service.wait('../keys'), /not 64 hex digits/],
      [() => service.wait('a'.repeat(64)), /that id/],
      [() => service.requests({ state: 'open' as never }), /state/],
      [() => service.requests({ status: 'done' } as never), /no option "status"/],
    ] as const)
      await assert.rejects(call, { name: 'MpcError', code: 'USAGE', message }, String(message));
  }
});
