// Tests the import of an existing private key. The key signs as before, is permanently marked as imported,
// and leaves the importing party only as shares. An interrupted import can be repeated.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { afterEach, describe, test } from 'node:test';
import { getBytes, verifyMessage, Wallet } from 'ethers';
import { bigintToBytes, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import type { MpcError, PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import type { Status } from '#src/signer/api/schemas.js';
import { type OperationRequest, operationOf } from '#src/signer/party/operations/table.js';
import { describeKey } from '#src/signer/service/describe/describe.js';
import { policyFile } from '../../../support/approvals/approvals.js';
import {
  assertAgreement,
  type DaemonSettings,
  Daemons,
  failure,
  nobody,
  refreshContent,
  settled,
  signContent,
} from '../../../support/daemons/daemons.js';
import { handleLine } from '../../../support/daemons/params.js';
import { errorAt, type Intercept, valuesOf } from '../../../support/protocol/memory-network.js';
import { assertSignature } from '../../../support/protocol/signatures.js';
import { Searched, soughtOf } from '../../../support/secrets/secret-search.js';
import { failing } from '../../../support/storage/failing-store.js';
import { type CommandOptions, type Home, Homes } from '../../../support/storage/stores.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const policy = parsePolicy({ threshold: 2, of: PARTIES }, PARTIES);
const curve = curveByName('P-256');
const kind = { curve, policy, by: 'ot' } as const;
const made: Disposable[] = [];
afterEach(() => {
  for (const each of made.splice(0)) each[Symbol.dispose]();
});

async function start(settings: DaemonSettings = {}, homes = new Homes(PARTIES, kind), intercept?: Intercept) {
  const daemons = new Daemons(homes, intercept);
  made.push({ [Symbol.dispose]: () => daemons.dispose() });
  await daemons.startAll(settings);
  return daemons;
}

/** Runs the `import` command at the daemon of `self`, as its operator would. */
async function runImport(daemons: Daemons, self: PartyName, fields: object) {
  const { waiting: approvals, ...daemon } = daemons.at(self);
  const status = async () => ({}) as Status;
  const caller = { emit: daemon.context.emit, signal: new AbortController().signal };
  const result = await handleLine({ ...daemon, approvals, status }, { do: 'import', ...fields }, caller);
  await settled();
  return result as { readonly keyId: string };
}

const newKey = () => {
  const x = curve.randomScalar(randomBytes);
  return { x, fields: { privateKey: toHex(bigintToBytes(x, 32)), curve: 'P-256' } };
};

test('an imported Ethereum key signs under its old address, and only shares leave the importer', async () => {
  const sent: Uint8Array[] = [];
  const two = ['alice', 'bob'];
  const both = { ...kind, curve: curveByName('secp256k1'), policy: parsePolicy({ and: two }, two) };
  const daemons = await start({}, new Homes(two, both), (_from, _to, bytes) => {
    sent.push(bytes);
    return undefined;
  });
  const wallet = Wallet.createRandom();
  const privateKey = wallet.privateKey.slice(2);
  const kinds = ['ethereum-message'];
  const { keyId } = await runImport(daemons, 'alice', { privateKey, curve: 'secp256k1', name: 'old', kinds });

  for (const self of two) {
    const [key, ...others] = daemons.at(self).keystore.keys();
    const { share, onceWhole, name, parties } = describeKey(key!);
    assert.deepEqual([share, onceWhole, name, parties, others.length], ['complete', true, 'old', two, 0]);
    assert.equal(toHex(key!.keyId), keyId);
  }
  const { sharing } = daemons.at('bob').keystore.keys()[0]!.sharings[0]!;
  const text = 'still mine';
  const items = [{ kind: 'ethereum-message' as const, path: [], message: new TextEncoder().encode(text) }];
  const request = signContent(sharing, { receivers: ['bob'], items });
  const { signatures } = await daemons.at('bob').daemon.ask(request, nobody());
  assert.equal(verifyMessage(text, `0x${toHex(signatures![0]!.ethereum)}`), wallet.address);

  // The mark for imported keys survives a refresh, and a holder of the key refuses to import it again.
  const { sharing: refreshed } = await daemons.at('bob').daemon.ask(refreshContent(sharing), nobody());
  assert.equal(refreshed!.history!.onceWhole, true);
  const again = await failure(runImport(daemons, 'alice', { privateKey, curve: 'secp256k1' }));
  assert.match(`${again.message}; ${again.hint}`, /alice has the key [0-9a-f]+ already; .*ecdsa-mpc reshare/);
  await assertAgreement(daemons);

  const sought = soughtOf(getBytes(wallet.privateKey));
  const events = JSON.stringify(two.map((self) => daemons.at(self).events));
  assert.ok(sent.length > 50 && events.includes(keyId));
  for (const output of [...sent, events]) assert.equal(new Searched(output).find(sought), undefined);
});

test('shows approvers in plain words what an import means', async () => {
  const daemons = await start();
  const { x } = newKey();
  const { context } = daemons.at('alice');
  using privateKey = Secret.fromBigint(x, 32);
  const asked = { privateKey, curve: 'P-256' } as const;
  const content = operationOf('import').requestOf(asked, { ...context, client: undefined });
  const [message] = (await operationOf('import').decode!(content, daemons.at('bob').context))!;
  const fields = Object.fromEntries(message!.fields.map(({ name, value }) => [name, value]));
  assert.equal(fields.from, 'alice');
  assert.equal(fields['public key'], `${toHex(curve.multiplyBase(x).toUncompressed())} on P-256`);
  assert.equal(fields['held then by'], 'Threshold(2, Leaf(alice), Leaf(bob), Leaf(charlie))');
  assert.match(fields.careful!, /existed in one piece: whoever has a copy signs alone, whatever the policy/);

  // bob submits a request that names alice as the importer, but alice's operator has not supplied a private
  // key.
  const { message: refusal } = await failure(
    daemons.at('bob').daemon.ask(content as OperationRequest, nobody()),
  );
  assert.match(refusal, /alice was not given the private key/);
});

test('a failed import leaves no copy of the private key in memory, whatever the cause', async () => {
  const rules = [{ name: 'new keys', operation: 'keygen', approvals: 0 }];
  const daemons = await start({ policy: JSON.stringify({ ...policyFile(), rules }) });
  const { fields } = newKey();
  const fails = async (reason: RegExp, more: object = {}): Promise<MpcError> => {
    // The count is that of the whole process, so no work in the background may change it meanwhile.
    await settled();
    const before = Secret.live;
    const error = await failure(runImport(daemons, 'alice', { ...fields, ...more }));
    assert.match(error.message, reason);
    assert.equal(Secret.live, before);
    return error;
  };
  assert.equal((await fails(/no rule covers this operation/)).code, 'REJECTED');
  await fails(/would get no share/, { policy: { and: ['bob', 'charlie'] } });
  await fails(/private key is not valid on P-256/, { privateKey: 'ff'.repeat(32) });
  await fails(/private key is not valid on P-256/, { privateKey: '00'.repeat(32) });
  for (const self of PARTIES) assert.deepEqual(daemons.at(self).keystore.list(), []);
});

describe('an interrupted import can be repeated', () => {
  type ImportRequest = Extract<OperationRequest, { readonly operation: 'import' }>;
  const importKey = operationOf('import');

  /** Runs one attempt at the request, with all parties. */
  const attempt = (
    homes: Homes,
    number: number,
    content: OperationRequest,
    x: bigint,
    options: CommandOptions = {},
  ) =>
    homes.command(async ({ self, keys, work }: Home) => {
      using privateKey = self === 'alice' ? Secret.fromBigint(x, 32) : undefined;
      const context = {
        ...work,
        keys: keys.ring,
        clock: systemClock,
        name: `attempt ${number}`,
        privateKey,
        setsUpAhead: true,
      };
      return (await importKey.run(context, content)).sharing!;
    }, options);

  test('but a completed key is not imported again just because one party claims to have no share', async () => {
    const homes = new Homes(PARTIES, kind);
    made.push({ [Symbol.dispose]: () => homes.dispose() });
    const { x } = newKey();
    const content: ImportRequest = {
      ...{ operation: 'import', nonce: randomBytes(16), client: null, importer: 'alice' },
      ...{ curve: 'P-256', publicKey: curve.multiplyBase(x).toBytes(), policy },
      ...{ name: 'old', kinds: ['bytes'], chainCode: null },
    };
    const [{ keyId }] = valuesOf(await attempt(homes, 1, content, x)) as [Sharing];
    await homes.command(async ({ keystore }) => keystore.eraseKey(keyId), { parties: ['bob'] });
    assert.match(
      errorAt(await attempt(homes, 2, content, x), 'alice').message,
      /^alice has the key \w+ already$/,
    );
  });

  for (const [victim, when, method] of [
    ['alice', 'before', 'addSharing'],
    ['bob', 'after', 'addSharing'],
    ['alice', 'before', 'confirmSharing'],
    ['bob', 'before', 'confirmSharing'],
    ['alice', 'after', 'confirmSharing'],
    ['bob', 'before', 'addSetup'],
  ] as const)
    test(`${victim}, ${when} ${method}`, async () => {
      const homes = new Homes(PARTIES, kind);
      made.push({ [Symbol.dispose]: () => homes.dispose() });
      const { x } = newKey();
      const content: ImportRequest = {
        ...{ operation: 'import', nonce: randomBytes(16), client: null, importer: 'alice' },
        ...{ curve: 'P-256', publicKey: curve.multiplyBase(x).toBytes(), policy },
        ...{ name: 'old', kinds: ['bytes'], chainCode: randomBytes(32) },
      };
      const cutOff = await attempt(homes, 1, content, x, { store: failing(victim, method, when) });
      assert.ok('error' in cutOff.get(victim)!);
      const sharings = valuesOf(await attempt(homes, 2, content, x));
      const [sharing] = sharings as [Sharing];
      for (const { shid } of sharings) assert.deepEqual(shid, sharing.shid);
      assert.deepEqual(sharing.history!.chainCode, content.chainCode);
      await homes.command(async ({ keystore }) => {
        const stored = keystore.keys().flatMap((key) => key.sharings);
        assert.deepEqual(
          stored.map(({ confirmed }) => confirmed),
          [true],
        );
      });
      const message = randomBytes(20);
      const request = { quorum: ['bob', 'charlie'], receivers: ['bob'], message };
      const signed = await homes.command(
        ({ keys, work }) => keys.sign(work, 'sign', sharing.keyId, request),
        { parties: request.quorum },
      );
      assertSignature(sharing, message, valuesOf(signed)[0]);
    });
});
