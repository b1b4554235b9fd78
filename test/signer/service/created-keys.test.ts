// Tests that a client can use the keys that it has created, and gains access to no other keys.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { assembleService } from '#src/apps/serve/assemble-service.js';
import { randomBytes } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import type { MessageTypeName } from '#src/policy/content/content.js';
import type { OperationResult } from '#src/signer/api/schemas.js';
import type { OperationName } from '#src/signer/party/operations/table.js';
import { type Client, Clients } from '#src/signer/service/clients/clients.js';
import { MAX_CREATED_KEYS, writeClients } from '#src/signer/service/clients/clients-file.js';
import { ClientSession } from '#src/signer/service/clients/session.js';
import type { ServiceParts } from '#src/signer/service/parts.js';
import { type Daemons, DaemonsWithKey, hasRequests, nobody } from '../../support/daemons/daemons.js';
import { handleLine } from '../../support/daemons/params.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

let daemons: Daemons;
let given: string;

before(async () => {
  const made = await shared.make();
  daemons = made.daemons;
  given = printId(made.sharing.keyId);
  await daemons.startAll();
});

const commands = (): ServiceParts => ({ ...daemons.at('alice') }) as unknown as ServiceParts;
const operator = (line: object) => handleLine(commands(), line, nobody()) as Promise<OperationResult>;
const add = (name: string, kinds?: MessageTypeName[]): Client =>
  commands().clients.add({ name, keys: [given], may: ['sign', 'keygen'], kinds });

function sessionOf({ accessKeyId }: Client): ClientSession {
  return new ClientSession(assembleService(commands()), commands().clients.withId(accessKeyId)!);
}

const ask = async (client: Client, operation: OperationName, params: object): Promise<OperationResult> =>
  await (await sessionOf(client).ask(operation, { ...params })).outcome;
const idsOf = (client: Client): string[] => sessionOf(client).keys.map(({ keyId }) => printId(keyId));
const items = [{ message: 'aGk=' }];

test('a client can sign with a key that it has created, also after a restart and a rename', async () => {
  const [maker, other] = [add('maker'), add('other')];
  const { keyId = '' } = await ask(maker, 'keygen', { kinds: ['text'] });
  await daemons.restart('alice');
  assert.equal((await ask(maker, 'sign', { key: keyId, items })).keyId, keyId);
  await operator({ do: 'terms', key: keyId, name: 'later' });
  assert.equal(sessionOf(maker).key('later')?.terms.name, 'later');
  assert.deepEqual(commands().clients.describe()[0]?.keys, [given, 'later']);
  // A call that names no key still refers to the key that the client was granted.
  assert.equal((await ask(maker, 'sign', { items })).keyId, given);
  assert.deepEqual(idsOf(other), [given]);
  commands().clients.remove('maker');
  assert.deepEqual(idsOf(add('maker')), [given]);
});

test('a client must be granted a key unless it may create keys', async () => {
  assert.throws(
    () => commands().clients.add({ name: 'idle', keys: [], may: ['sign'] }),
    /would have no keys/,
  );
  const client = commands().clients.add({ name: 'founder', keys: [], may: ['sign', 'keygen'] });
  await daemons.restart('alice');
  assert.deepEqual(idsOf(client), []);
  await assert.rejects(ask(client, 'sign', { items }), /does not name the key/);
  const { keyId } = await ask(client, 'keygen', { kinds: ['text'] });
  assert.equal((await ask(client, 'sign', { key: keyId, items })).keyId, keyId);
  assert.deepEqual(idsOf(client), [keyId]);
});

test('message types that the operator has chosen also restrict a key that the client has created', async () => {
  const client = add('narrow', ['bytes']);
  const { keyId } = await ask(client, 'keygen', { kinds: ['text'] });
  await assert.rejects(ask(client, 'sign', { key: keyId, items: [{ ...items[0], kind: 'text' }] }), {
    code: 'FORBIDDEN',
  });
});

test('after an interrupted keygen, a client gets the key only if it both started and completed it', async (t) => {
  const client = add('completer');
  const asClient = (name: string) => ask(client, 'keygen', { name });
  const asOperator = (name: string) => operator({ do: 'keygen', name });
  for (const [name, begin, complete, isOwn] of [
    ['theirs', asOperator, asClient, false],
    ['planted', asClient, asOperator, false],
    ['ours', asClient, asClient, true],
  ] as const) {
    const { store } = daemons.at('alice').context;
    for (const self of ['alice', 'bob'])
      t.mock.method(daemons.at(self).context.keys, 'confirm', () => {
        throw new MpcError('FILE', 'the disk is full');
      });
    await assert.rejects(begin(name), /the disk is full/);
    await hasRequests(daemons.at('bob'), 0);
    t.mock.restoreAll();
    const pending = printId(store.find(name)[0]!.keyId);
    assert.equal(sessionOf(client).key(name), undefined);
    await daemons.restart('alice');
    assert.equal((await complete(name)).keyId, pending);
    assert.equal(idsOf(client).includes(pending), isOwn, name);
  }
});

test("a client's new key is noted before its share is stored, and the note alone grants nothing", async (t) => {
  const client = add('interrupted');
  t.mock.method(daemons.at('alice').keystore, 'addSharing', () => {
    throw new MpcError('FILE', 'the disk is full');
  });
  await assert.rejects(ask(client, 'keygen', {}), /the disk is full/);
  await hasRequests(daemons.at('bob'), 0);
  const { clients } = await daemons.restart('alice');
  assert.deepEqual([clients.withId(client.accessKeyId)!.begun.length, idsOf(client)], [1, [given]]);
});

test("erased keys do not count towards a client's limit, and a client at the limit is refused immediately", (t) => {
  const { store } = daemons.at('alice').context;
  const full = { ...add('full'), made: new Array<Uint8Array>(MAX_CREATED_KEYS).fill(randomBytes(16)) };
  writeClients(store, [full]);
  const clients = new Clients(store);
  const client = clients.withId(full.accessKeyId)!;
  const stored = t.mock.method(store, 'list', (ids: Uint8Array[]) => ids.map((keyId) => ({ keyId })));
  assert.throws(() => clients.makerFor(client), { code: 'USAGE', message: /at most 100000 keys/ });
  stored.mock.restore();
  clients.makerFor(client);
  assert.deepEqual(client.made, []);
});

test('refuses to write a clients file that would be too large to read again', () => {
  const { store } = daemons.at('alice').context;
  const full = { ...add('large'), made: new Array<Uint8Array>(MAX_CREATED_KEYS).fill(randomBytes(16)) };
  assert.throws(() => writeClients(store, new Array(10).fill(full)), {
    code: 'USAGE',
    message: /too many keys/,
  });
  assert.ok(new Clients(store).withId(full.accessKeyId));
});
