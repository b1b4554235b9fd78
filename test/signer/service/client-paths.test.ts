/**
 * Tests that a client with `path` can use only its own derived keys, for every message, input and change
 * output, and at every endpoint.
 */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { answerKms } from '#src/apps/endpoints/http/kms.js';
import { assembleService } from '#src/apps/serve/assemble-service.js';
import { fromHex } from '#src/core/bytes.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { signingKeyOf } from '#src/policy/content/signing-key.js';
import type { OperationResult } from '#src/signer/api/schemas.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import { inForce } from '#src/signer/party/sharings.js';
import { readClients } from '#src/signer/service/clients/clients-file.js';
import { ClientSession } from '#src/signer/service/clients/session.js';
import type { ServiceParts } from '#src/signer/service/parts.js';
import { coinAt, psbt } from '../../support/corpus/bitcoin.js';
import { ETHEREUM } from '../../support/corpus/ethereum.js';
import type { Message } from '../../support/corpus/message.js';
import { Daemons, nobody } from '../../support/daemons/daemons.js';
import { handleLine } from '../../support/daemons/params.js';
import { Homes } from '../../support/storage/stores.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob'];
const policy = parsePolicy({ and: PARTIES }, PARTIES);
const daemons = new Daemons(new Homes(PARTIES, { curve: curveByName('secp256k1'), policy, by: 'ot' }));
after(() => daemons.dispose());

/** Alice approves everything. The clients belong to bob, where alice's requests wait for a decision. */
let alice: ServiceParts;
let bob: ServiceParts;
let keyId: string;

const sendLine = (at: ServiceParts, line: object, signal?: AbortSignal) =>
  handleLine(at, line, nobody(signal)) as Promise<OperationResult>;

before(async () => {
  const approvals = new ManualApprovals();
  await daemons.start('alice');
  await daemons.start('bob', { approval: (...asked) => approvals.wait(...asked) });
  alice = { ...daemons.at('alice'), approvals: new ManualApprovals(), status: () => assert.fail() };
  bob = { ...daemons.at('bob'), approvals, status: () => assert.fail() };
  const kinds = ['ethereum', 'bitcoin', 'text'];
  keyId = (await sendLine(bob, { do: 'keygen', name: 'wallets', curve: 'secp256k1', kinds })).keyId!;
});

let clients = 0;

async function clientAt(path?: string | readonly string[]): Promise<ClientSession> {
  const name = `shop-${++clients}`;
  await sendLine(bob, { do: 'add-client', name, keys: ['wallets'], may: ['sign', 'approve'], path });
  const { accessKeyId } = bob.clients.describe().find((each) => each.name === name)!;
  const parts = assembleService(bob);
  return new ClientSession(parts, bob.clients.withId(accessKeyId)!);
}

const itemOf = ({ kind, message }: Message, path?: string) => ({
  kind,
  message: Buffer.from(message).toString('base64'),
  path,
});
const paymentAt = (path?: string) => itemOf(ETHEREUM['a payment']!, path);
const signs = async (client: ClientSession, ...items: ReturnType<typeof itemOf>[]) =>
  (await (await client.ask('sign', { items })).outcome).signatures?.length;
const forbidden = (what: string) => ({ code: 'FORBIDDEN', message: new RegExp(`may not ${what}$`) });

test('a client can sign only at its allowed paths, also in a durable request', async () => {
  const shop = await clientAt('7/*');
  assert.equal(await signs(shop, paymentAt('7/1'), paymentAt('7/0/5')), 2);
  await assert.rejects(signs(shop, paymentAt('7/1'), paymentAt('8/1')), {
    ...forbidden('sign with the derived key 8/1'),
    hint: /: 7\/\*$/,
  });
  await assert.rejects(signs(shop, paymentAt('7')), forbidden('sign with the derived key 7'));
  for (const more of [{}, { detach: true }, { idempotencyKey: 'a' }])
    await assert.rejects(
      shop.ask('sign', { items: [paymentAt()], ...more }),
      forbidden('sign with the key itself'),
    );
  assert.equal(await signs(await clientAt(['m', '8/1']), paymentAt(), paymentAt('8/1')), 2);
  assert.deepEqual(
    readClients(bob.context.store).map(({ path }) => path),
    [['7/*'], ['m', '8/1']],
  );
  await assert.rejects(clientAt("7'/*"), /is not a path of derived keys/);
});

test("every input and change output of a PSBT must be at one of the client's paths", async () => {
  const { publicKey, history } = inForce(bob.context.store.key(fromHex(keyId)!)!).sharing;
  const coin = (...path: number[]) => coinAt(path, signingKeyOf(publicKey, history?.chainCode));
  const spending = (second: number, change: number) =>
    itemOf(psbt({ inputs: [coin(0, 1), coin(0, second)], change: coin(1, change) }));
  const shop = await clientAt(['0/1', '0/2', '1/1']);
  assert.equal(await signs(shop, spending(2, 1)), 2);
  for (const ask of [(item: ReturnType<typeof itemOf>) => signs(shop, item), shop.announce.bind(shop)]) {
    await assert.rejects(ask(spending(3, 1)), forbidden('sign with the derived key 0/3'));
    await assert.rejects(ask(spending(2, 2)), forbidden('send change to the derived key 1/2'));
  }
});

test("the KMS endpoint signs with the root key only if the client's paths include it", async () => {
  const sign = { KeyId: 'alias/wallets', Message: 'aGk=', SigningAlgorithm: 'ECDSA_SHA_256' };
  for (const DryRun of [true, false])
    await assert.rejects(
      answerKms(await clientAt('7/*'), 'TrentService.Sign', { ...sign, DryRun }),
      forbidden('sign with the key itself'),
    );
  assert.ok('Signature' in (await answerKms(await clientAt('m'), 'TrentService.Sign', sign)));
});

test('a client sees only its own public keys, and an extended key only if it may use all keys below it', async () => {
  const shop = await clientAt(['m', '7/*', '8/1']);
  const isExtended = async (path?: string) => 'xpub' in (await shop.run('public-key', { path }));
  assert.deepEqual(await Promise.all(['7', '7/1', '8/1', undefined].map(isExtended)), [
    true,
    true,
    false,
    false,
  ]);
  await assert.rejects(isExtended('8'), forbidden('see the derived key 8'));
  await assert.rejects((await clientAt('7/*')).run('public-key', {}), forbidden('see the key itself'));
  assert.ok('xpub' in (await (await clientAt()).run('public-key', {})));
});

test('a client approves only at its own paths, and no risk flag that approveAlso does not list', async () => {
  const shop = await clientAt('7/*');
  const approve = async (item: object): Promise<void> => {
    const asked = sendLine(alice, { do: 'sign', key: 'wallets', items: [item] }).catch(() => {});
    const id = await until(() => bob.approvals.waiting[0], 'the request waits');
    try {
      await shop.run('approve', { id });
    } catch (error) {
      await sendLine(bob, { do: 'reject', id });
      throw error;
    } finally {
      await asked;
    }
  };
  await approve(paymentAt('7/1'));
  await assert.rejects(approve(paymentAt('8/1')), forbidden('sign with the derived key 8/1'));
  await assert.rejects(approve(itemOf(ETHEREUM['a deployment']!, '7/1')), {
    code: 'FORBIDDEN',
    hint: /adds "deployments" to approveAlso/,
  });
});
