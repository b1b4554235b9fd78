// Tests which requests from an untrusted peer each operation refuses, and what its participants must agree
// on.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes, Secret } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { allOf, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { Presignature, type PresignatureBinding } from '#src/mpc/protocol/presign.js';
import { sharingState } from '#src/mpc/protocol/refresh.js';
import { DEFAULT_ATTRIBUTES, type KeyAttributes } from '#src/policy/key-attributes.js';
import type { ClusterConfig } from '#src/signer/config/cluster.js';
import { NO_LOG } from '#src/signer/party/key-log.js';
import { KeyRing } from '#src/signer/party/key-ring.js';
import type { KeyHolder, RunContext } from '#src/signer/party/operation.js';
import { approvals } from '#src/signer/party/operations/approvals.js';
import { importKey } from '#src/signer/party/operations/import.js';
import { completePendingKey, keygen } from '#src/signer/party/operations/keygen.js';
import { refresh } from '#src/signer/party/operations/refresh.js';
import { type SignRequest, sign } from '#src/signer/party/operations/sign.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import { signWith } from '#src/signer/party/signing/ecdsa.js';
import { presignBatch } from '#src/signer/party/signing/presign.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { errorAt, runParties, valueAt, valuesOf } from '../../support/protocol/memory-network.js';
import { keygenAt, quickSetups } from '../../support/protocol/protocols.js';
import { Homes, itemOf, signRequestOf } from '../../support/storage/stores.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const PAIR = ['alice', 'bob'];
const curve = curveByName('P-256');
const policy = parsePolicy({ threshold: 2, of: PARTIES }, PARTIES);
const homes = new Homes(PARTIES, { curve, policy, by: 'ot' });
after(() => homes.dispose());

const newKey = () => runParties(PARTIES, (party) => keygenAt(party, curve, policy));
const shares = await newKey();
const { sharing } = valueAt(shares, 'alice');
const { keyId, shid } = sharing;
const asked = { nonce: new Uint8Array(16), client: null };

interface Held {
  readonly origin?: 'keygen' | 'import';
  readonly pending?: boolean;
  readonly terms?: Partial<KeyAttributes>;
}

/** Returns a key store that holds the key, or an empty one if `held` is null. */
function storeOf(self: PartyName, held: Held | null = {}): Keystore {
  const store = Keystore.inMemory(self);
  if (held === null) return store;
  store.addSharing(valueAt(shares, self), held.origin ?? 'keygen', undefined, {
    ...DEFAULT_ATTRIBUTES,
    ...held.terms,
  });
  if (!held.pending) store.confirmSharing(keyId, shid);
  return store;
}

/** Returns the state of alice in a cluster of `parties`. */
const alice = (held: Held | null = {}, parties: readonly PartyName[] = PARTIES): KeyHolder => ({
  store: storeOf('alice', held),
  cluster: {
    path: 'cluster.json',
    parties: parties.map((name) => ({ name })),
    policy,
  } as unknown as ClusterConfig,
});

/** Runs `act` at each of `parties`. */
const at = <T>(
  parties: readonly PartyName[],
  held: Held | null,
  act: (context: RunContext, self: PartyName) => Promise<T>,
) =>
  runParties(parties, (party) => {
    const { self } = party;
    const keys = new KeyRing(storeOf(self, held), NO_LOG);
    return act(
      {
        gate: async () => {},
        session: homes.session(self, party),
        keys,
        name: 'test',
        backups: undefined,
        emit: () => {},
        clock: systemClock,
      },
      self,
    );
  });

function assertDisagreement(outcomes: Parameters<typeof errorAt>[0], field: string): void {
  const { code, message } = errorAt(outcomes, 'alice');
  assert.equal(code, 'DISAGREEMENT', message);
  assert.match(message, new RegExp(`(disagree:|;) ${field}: `));
}

// Signing

const signing = signRequestOf(keyId, { message: Buffer.from('hello'), quorum: PAIR, receivers: ['alice'] });
const text = { ...signing.items[0]!, kind: 'text' as const };

test('signing: refuses an unusable key, a wrong quorum or receiver, and a wrong message type', () => {
  assert.deepEqual(sign.participants(signing, alice()).parties, PAIR);
  const refusals: readonly (readonly [Partial<SignRequest>, KeyHolder, RegExp])[] = [
    [{}, alice(null), /alice has no key/],
    [{}, alice({ pending: true }), /is pending at alice/],
    [{}, alice({ terms: { state: 'disabled' } }), /is disabled at alice/],
    [{}, alice({}, PAIR), /charlie/],
    ...[['alice'], PARTIES, ['bob', 'alice']].map(
      (quorum) => [{ quorum }, alice(), /are not a quorum/] as const,
    ),
    [{ receivers: ['charlie'] }, alice(), /the receivers are not members of the quorum/],
    [{ items: [text] }, alice(), /signs bytes at alice, not text/],
    [{ items: [...signing.items, text] }, alice(), /signs bytes at alice, not text/],
  ];
  for (const [change, party, message] of refusals)
    assert.throws(() => sign.participants({ ...signing, ...change }, party), { message });
});

test('signing: refuses more than 64 signatures when the request is decoded', async () => {
  const read = (count: number) =>
    sign.decode!({ ...signing, items: Array(count).fill(signing.items[0]) }, alice());
  assert.equal((await read(64)).length, 64);
  await assert.rejects(read(65), { code: 'USAGE', message: /^65 signatures in one request/ });
});

test('signing: stops decoding at the message that exceeds 1,000 inner calls', async () => {
  const members = (list: string) =>
    list.split(',').map((member) => ({ type: member.split(' ')[0], name: member.split(' ')[1] }));
  const token = (at: number): string => `0x${String(at).padStart(40, '0')}`;
  const permit = JSON.stringify({
    types: {
      PermitBatchTransferFrom: members(
        'TokenPermissions[] permitted,address spender,uint256 nonce,uint256 deadline',
      ),
      TokenPermissions: members('address token,uint256 amount'),
    },
    domain: { name: 'Permit2', chainId: 1, verifyingContract: '0x000000000022D473030F116dDEE9F6B43aC78BA3' },
    message: {
      permitted: Array.from({ length: 250 }, (_, at) => ({ token: token(at), amount: 1 })),
      spender: token(1),
      nonce: 0,
      deadline: 0,
    },
  });
  const item = (json: string) => ({
    ...text,
    kind: 'ethereum-typed-data' as const,
    message: Buffer.from(json),
  });
  const made = await runParties(PARTIES, (party) => keygenAt(party, curveByName('secp256k1'), policy));
  const share = valueAt(made, 'alice');
  const store = Keystore.inMemory('alice');
  store.addSharing(share, 'keygen', undefined, DEFAULT_ATTRIBUTES);
  store.confirmSharing(share.sharing.keyId, share.sharing.shid);
  const read = (...messages: readonly string[]) =>
    sign.decode!({ ...signing, key: share.sharing.keyId, items: messages.map(item) }, { ...alice(), store });
  assert.equal((await read(...Array(4).fill(permit))).length, 4);
  await assert.rejects(read(...Array(5).fill(permit), '{}'), {
    code: 'USAGE',
    message: /more than 1000 calls/,
  });
});

/**
 * Returns a presignature with dummy values. That is enough, because these sessions end before a partial
 * signature is computed.
 */
const presignature = (change: Partial<PresignatureBinding> = {}): Presignature =>
  new Presignature(curve, { keyId, shid, quorum: PAIR, sid: new Uint8Array(32), ...change }, curve.G, {
    phi: 1n,
    u: 1n,
    v: 1n,
  });

test('signing: the signers must agree on receivers, message types, digests and presignatures', async () => {
  const differences: readonly (readonly [string, Partial<SignRequest>, Partial<PresignatureBinding>])[] = [
    ['receiver', { receivers: PAIR }, {}],
    ['kind', { items: [text] }, {}],
    ['digest 1', { items: [itemOf(Buffer.from('other'))] }, {}],
    ['presignature 1', {}, { sid: randomBytes(32) }],
  ];
  for (const [field, request, binding] of differences) {
    const outcomes = await at(PAIR, {}, (context, self) =>
      self === 'alice'
        ? signWith(context, sharing, [presignature()], signing)
        : signWith(context, sharing, [presignature(binding)], { ...signing, ...request }),
    );
    assertDisagreement(outcomes, field);
  }
});

test('signing: a presignature of another sharing or quorum is refused before the session, and consumed', async () => {
  for (const [what, binding] of [
    ['sharing', { shid: randomBytes(32) }],
    ['quorum', { quorum: PARTIES }],
  ] as const) {
    const given = presignature(binding);
    const outcomes = await at(['alice'], {}, (context) => {
      const session = { ...context.session, withSession: () => assert.fail('a session is opened') };
      return signWith({ ...context, session }, sharing, [given], signing);
    });
    assert.equal(errorAt(outcomes, 'alice').message, `a presignature was used with another ${what}`);
    assert.throws(() => given.reserve(), { code: 'BUG' });
  }
});

test('signing: refuses a presignature whose sharing is no longer stored', async () => {
  const presignatures = [presignature({ shid: randomBytes(32) })];
  const outcomes = await at(['alice'], {}, (context) => sign.run({ ...context, presignatures }, signing));
  assert.match(
    errorAt(outcomes, 'alice').message,
    /^the presignature is of a share of the key \w+ that is gone$/,
  );
});

test('presigning: the signers must agree on the key, the pairwise setup and the count', async () => {
  const [setups, otherSetups] = [quickSetups(curve, PAIR, 'ot'), quickSetups(curve, PAIR, 'ot')];
  const differences = [
    ['key', await newKey(), setups, 1],
    ['setup', shares, otherSetups, 1],
    ['count', shares, setups, 2],
  ] as const;
  for (const [field, ...atBob] of differences) {
    const outcomes = await at(PAIR, {}, ({ session }, self) => {
      const [key, setup, count] = self === 'bob' ? atBob : [shares, setups, 1];
      return presignBatch(session, 'test', sharingState(valueAt(key, self), setup.get(self)!), PAIR, count);
    });
    assertDisagreement(outcomes, field);
  }
});

// Key generation and import

const making = { ...asked, name: 'treasury', curve: curve.name, policy, kinds: ['bytes' as const] };
const generating = { ...making, operation: 'keygen' as const };
const importing = {
  ...making,
  operation: 'import' as const,
  importer: 'alice',
  publicKey: curve.G.toBytes(),
  chainCode: null,
};
const named = { terms: { name: 'treasury' } };
const DISGUISE = { kinds: ['bytes' as const, 'jwt' as const] };

test('key generation: refuses confusable message types, unknown parties, and a name that is taken', () => {
  assert.deepEqual(keygen.participants(generating, alice()).parties, PARTIES);
  assert.throws(() => keygen.participants({ ...generating, ...DISGUISE }, alice()), /in disguise/);
  assert.throws(() => keygen.participants(generating, alice(null, PAIR)), /names charlie, not a party here/);
  assert.throws(() => keygen.participants(generating, alice(named)), /has a key named treasury already/);
});

test('key generation: the parties must agree on the name and the message types', async () => {
  const outcomes = await at(PARTIES, null, (context, self) =>
    keygen.run(context, self === 'bob' ? { ...generating, kinds: ['text'] } : generating),
  );
  assertDisagreement(outcomes, 'terms');
});

test('key generation and import: a test network must be agreed on, is shown, and is refused for P-256', async () => {
  const network = 'signet';
  assert.throws(() => keygen.participants({ ...generating, network }, alice()), /P-256 cannot belong/);
  assert.throws(() => importKey.participants({ ...importing, network }, alice()), /P-256 cannot belong/);
  const outcomes = await at(PARTIES, null, (context, self) =>
    keygen.run(context, self === 'bob' ? { ...generating, network } : generating),
  );
  assertDisagreement(outcomes, 'network');
  assert.match(importKey.facts({ ...importing, network }).summary, /for test coins on Bitcoin's signet$/);
  const [read] = await importKey.decode!({ ...importing, network }, alice());
  assert.match(
    read!.fields.find(({ name }) => name === 'Bitcoin network')!.value,
    /^signet: .* also real coins/,
  );
});

test('key generation: completes a pending key only if operation, signing policy and attributes match', async () => {
  const completes = async (held: Held, wanted = policy, network?: 'signet'): Promise<boolean> => {
    const outcomes = await at(PARTIES, { ...held, pending: true }, (context) =>
      completePendingKey(
        { ...context, session: { ...context.session, policy: wanted } },
        DEFAULT_ATTRIBUTES,
        {
          operation: 'keygen',
          network,
          isWanted: () => true,
        },
      ),
    );
    return valuesOf(outcomes).some((completed) => completed !== undefined);
  };
  assert.equal(await completes({}), true);
  assert.equal(await completes({ origin: 'import' }), false);
  assert.equal(await completes({}, allOf(PARTIES)), false);
  assert.equal(await completes(named), false);
  assert.equal(await completes({}, policy, 'signet'), false);
});

test('import: refuses confusable message types, unknown parties, an importer without a share, a taken name', () => {
  assert.deepEqual(importKey.participants(importing, alice()).parties, PARTIES);
  assert.throws(() => importKey.participants({ ...importing, ...DISGUISE }, alice()), /in disguise/);
  assert.throws(
    () => importKey.participants(importing, alice(null, PAIR)),
    /names charlie, not a party here/,
  );
  assert.throws(
    () => importKey.participants({ ...importing, importer: 'dave' }, alice()),
    /would get no share/,
  );
  assert.throws(() => importKey.participants(importing, alice(named)), /has another key named treasury/);
});

test('import: refuses a key that is already held, unless an identical import created it', () => {
  const again = {
    ...importing,
    publicKey: sharing.publicKey.toBytes(),
    chainCode: sharing.history!.chainCode,
  };
  const imported = alice({ ...named, origin: 'import' });
  assert.deepEqual(importKey.participants(again, imported).parties, PARTIES);
  const held = /alice has the key \w+ already/;
  assert.throws(() => importKey.participants(again, alice(named)), held);
  for (const change of [
    { policy: allOf(PAIR) },
    { kinds: ['text' as const] },
    { name: 'other' },
    { chainCode: randomBytes(32) },
  ])
    assert.throws(() => importKey.participants({ ...again, ...change }, imported), held);
});

test('import: refuses a number that is not a valid private key', () => {
  const party = { ...alice(), clock: systemClock, random: randomBytes, fingerprintOf: () => undefined };
  for (const x of [0n, curve.q, curve.q + 1n]) {
    using privateKey = Secret.fromBigint(x, 32);
    assert.throws(
      () => importKey.requestOf({ privateKey, curve: curve.name }, party),
      /the private key is not valid on P-256/,
    );
  }
});

test('import: the parties agree on the chain code', async () => {
  const outcomes = await at(PARTIES, null, (context, self) =>
    importKey.run(context, self === 'bob' ? { ...importing, chainCode: randomBytes(32) } : importing),
  );
  assertDisagreement(outcomes, 'chainCode');
});

test('import: a party that was not given the private key refuses to act as the importer', async () => {
  const outcomes = await at(PARTIES, null, (context) => importKey.run(context, importing));
  assert.match(errorAt(outcomes, 'alice').message, /^alice was not given the private key/);
});

// The approval policy

const changing = { ...asked, operation: 'approvals' as const, parties: PARTIES, text: 'sound' };

test('approval policy: refuses a minority of the cluster, and a file that cannot follow the current one', () => {
  const checkNext = (file: string): void => {
    if (file !== 'sound') throw new MpcError('CONFIG', 'cannot follow');
  };
  const party = { ...alice(null, [...PARTIES, 'dave']), policyApprovals: { checkNext } } as KeyHolder;
  assert.deepEqual(approvals.participants(changing, party).parties, PARTIES);
  assert.throws(() => approvals.participants({ ...changing, parties: PAIR }, party), /are not a majority/);
  assert.throws(
    () => approvals.participants({ ...changing, parties: [...PAIR, 'eve'] }, party),
    /eve is not a party here/,
  );
  assert.throws(() => approvals.participants({ ...changing, text: 'other' }, party), /cannot follow/);
});

test('approval policy: takes effect only if all participants have the same file', async () => {
  const changed: PartyName[] = [];
  const change = (atBob: string) =>
    at(PARTIES, null, (context, self) =>
      approvals.run(
        {
          ...context,
          majority: () => ({
            initiator: 'alice',
            isRecordOf: () => true,
            async commit(gate) {
              await gate();
              return {
                record: { party: self, certificate: 'A', signature: 'A' },
                apply: () => changed.push(self),
              };
            },
          }),
        },
        { ...changing, text: self === 'bob' ? atBob : 'sound' },
      ),
    );
  assertDisagreement(await change('other'), 'file');
  assert.deepEqual([...changed], []);
  valuesOf(await change('sound'));
  assert.deepEqual(changed.sort(), PARTIES);
});

// Refresh

// CVE-2025-58359: frost-core let the caller of a refresh choose the threshold.
test('refresh: the signing policy is that of the stored key, and no caller, peer or cluster file sets it', () => {
  const request = { ...asked, operation: 'refresh' as const, key: keyId, epoch: 0 };
  const params = { key: 'treasury' };
  assert.ok(refresh.request.safeParse(request).success);
  assert.ok(refresh.params.safeParse(params).success);
  for (const more of [{ threshold: 2 }, { policy: { threshold: 2, of: PARTIES } }]) {
    assert.equal(refresh.request.safeParse({ ...request, ...more }).success, false);
    assert.equal(refresh.params.safeParse({ ...params, ...more }).success, false);
  }
  const { store, cluster } = alice();
  const reconfigured = { store, cluster: { ...cluster, policy: allOf(PARTIES) } };
  assert.deepEqual(refresh.participants(request, reconfigured).policy, policy);
});

// Fields

test('fields: refuses a duplicate party, an invalid name, a hardened path and an invalid public key', () => {
  const isSigning = (change: Partial<SignRequest>): boolean =>
    sign.request.safeParse({ ...signing, ...change }).success;
  assert.equal(isSigning({}), true);
  assert.equal(isSigning({ quorum: ['alice', 'alice'] }), false);
  assert.equal(isSigning({ quorum: ['alice', 'bob,charlie'] }), false);
  assert.equal(isSigning({ items: [{ ...text, path: [2 ** 31] }] }), false);
  assert.equal(importKey.request.safeEncode(importing).success, true);
  assert.equal(importKey.request.safeEncode({ ...importing, publicKey: new Uint8Array(33) }).success, false);
});

test('fields: two requests in the same millisecond have different nonces', () => {
  const party = { clock: { now: () => new Date(0) }, random: randomBytes };
  assert.notDeepEqual(newNonce(party), newNonce(party));
});
