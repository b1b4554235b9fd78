// Tests the stored keys of three parties in one process: generation, signing and refresh. Operations are
// interrupted at every critical point, and must be completed by the next operation. OpenSSL verifies every
// signature.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readdirSync, renameSync, rmSync } from 'node:fs';
import { after, describe, test } from 'node:test';
import { randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { generateRecipientKey, recipientFromPem } from '#src/mpc/backup/recipient.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { makeKeyShare, makeSharing, type Sharing } from '#src/mpc/protocol/key-share.js';
import { decodeFrame, encodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { SharingInfo, StoredKey } from '#src/signer/storage/keystore/keystore.js';
import { testHistory } from '../../support/protocol/history.js';
import {
  errorAt,
  garbled,
  type Intercept,
  outcomeOf,
  valuesOf,
} from '../../support/protocol/memory-network.js';
import type { MultiplicationName } from '../../support/protocol/protocols.js';
import { assertSignature } from '../../support/protocol/signatures.js';
import { copyFolder } from '../../support/storage/copy-folder.js';
import { failing } from '../../support/storage/failing-store.js';
import { type CommandOptions, type Home, Homes } from '../../support/storage/stores.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const curve = curveByName('P-256');
const policy = parsePolicy({ threshold: 2, of: PARTIES }, PARTIES);

const made: Homes[] = [];
function newHomes(parties: readonly PartyName[] = PARTIES, by: MultiplicationName = 'ot'): Homes {
  const all = parties.length === 2;
  const homes = new Homes(parties, {
    curve,
    policy: all ? parsePolicy({ and: parties }, parties) : policy,
    by,
  });
  made.push(homes);
  return homes;
}
after(() => {
  for (const homes of made) homes.dispose();
});

async function generate(homes: Homes): Promise<Sharing> {
  const [sharing] = valuesOf(await homes.command(({ keys, work }) => keys.generate(work, 'keygen')));
  return sharing!;
}

/** Signs with `quorum`, and verifies the signature under the key with OpenSSL. */
async function assertSigns(homes: Homes, sharing: Sharing, quorum: readonly PartyName[]): Promise<void> {
  const message = randomBytes(20);
  const request = { quorum, receivers: quorum.slice(0, 1), message };
  const outcomes = await homes.command(({ keys, work }) => keys.sign(work, 'sign', sharing.keyId, request), {
    parties: quorum,
  });
  const [der] = valuesOf(outcomes);
  assertSignature(sharing, message, der);
}

const refresh = (homes: Homes, { keyId }: Sharing, options: CommandOptions = {}) =>
  homes.command(({ keys, work }) => keys.refresh(work, 'refresh', keyId), options);

/** Returns the epochs that each party holds, newest first. A question mark denotes an unconfirmed sharing. */
async function held(homes: Homes, { keyId }: Sharing): Promise<string[]> {
  const lists: string[] = [];
  for (const self of homes.parties) {
    using keystore = await homes.open(self);
    const sharings = keystore.key(keyId)?.sharings ?? [];
    lists.push(sharings.map(({ sharing, confirmed }) => `${sharing.epoch}${confirmed ? '' : '?'}`).join(' '));
  }
  return lists;
}

/** The newest sharing of the first key of a party's store. */
async function sharingAt(homes: Homes, self: PartyName): Promise<Sharing> {
  using keystore = await homes.open(self);
  return keystore.keys()[0]!.sharings[0]!.sharing;
}

/**
 * Runs a refresh that is interrupted after every party has stored its share, but before any has stored the
 * confirmation.
 */
const cutOffWhenStored = (homes: Homes, sharing: Sharing) =>
  refresh(homes, sharing, {
    store: (self, keystore) => failing(self, 'confirmSharing', 'before', 2)(self, keystore),
  });

describe('the lifecycle of a key', async () => {
  const homes = newHomes(PARTIES, 'paillier');
  const sharing = await generate(homes);

  test('all parties confirm the new key, and have a pairwise setup', async () => {
    assert.deepEqual(await held(homes, sharing), ['0', '0', '0']);
    using keystore = await homes.open('bob');
    const [info] = keystore.key(sharing.keyId)!.sharings;
    assert.deepEqual(
      info!.setups.map(({ parties }) => parties),
      [PARTIES],
    );
  });

  test('any quorum signs with the stored pairwise setup', async () => {
    await assertSigns(homes, sharing, ['alice', 'bob']);
    await assertSigns(homes, sharing, ['bob', 'charlie']);
  });

  test('a refresh leaves only the new sharing, keeps the public key, and uses the configured multiplication', async () => {
    homes.multiplyBy('ot');
    const refreshed = valuesOf(await refresh(homes, sharing));
    for (const { epoch, publicKey } of refreshed) {
      assert.equal(epoch, 1);
      assert.ok(publicKey.equals(sharing.publicKey));
    }
    assert.deepEqual(await held(homes, sharing), ['1', '1', '1']);
    await assertSigns(homes, sharing, ['alice', 'bob']);
    using keystore = await homes.open('bob');
    const { setups } = keystore.key(sharing.keyId)!.sharings[0]!;
    assert.deepEqual(
      setups.map(({ multiplication }) => multiplication),
      ['ot 2'],
    );
  });

  test('a party without a pairwise setup creates one with its co-signers, who erase their older ones', async () => {
    const setupsOf = async (self: PartyName) => {
      using keystore = await homes.open(self);
      return keystore.key(sharing.keyId)!.sharings[0]!.setups.map(({ parties }) => parties.join());
    };
    await assertSigns(homes, sharing, ['bob', 'charlie']);
    {
      using keystore = await homes.open('alice');
      const { sharing: newest, setups } = keystore.key(sharing.keyId)!.sharings[0]!;
      for (const { id } of setups) keystore.eraseSetup(newest.keyId, newest.shid, id);
    }
    await assertSigns(homes, sharing, ['alice', 'bob']);
    assert.deepEqual(await setupsOf('alice'), ['alice,bob']);
    assert.deepEqual(
      await setupsOf('bob'),
      ['alice,bob', 'bob,charlie'],
      'the lost half may be in other hands',
    );
    assert.deepEqual(await setupsOf('charlie'), ['bob,charlie']);
  });
});

describe('an interrupted key generation', () => {
  const two = ['alice', 'bob'];

  /**
   * Runs key generation again, which completes the key or creates another, and asserts that both parties can
   * sign with the result.
   */
  async function afterwards(homes: Homes): Promise<Sharing> {
    const sharing = await generate(homes);
    assert.deepEqual(await held(homes, sharing), ['0', '0']);
    await assertSigns(homes, sharing, two);
    return sharing;
  }

  async function pendingKeys(homes: Homes): Promise<string[]> {
    const all: string[] = [];
    for (const self of homes.parties) {
      using keystore = await homes.open(self);
      all.push(
        keystore
          .keys()
          .map(({ keyId }) => toHex(keyId))
          .join(),
      );
    }
    return all;
  }

  test('before one party has stored its share: another key is generated, and the pending one is kept', async () => {
    const homes = newHomes(two);
    await homes.command(({ keys, work }) => keys.generate(work, 'keygen'), {
      store: failing('bob', 'addSharing', 'before'),
    });
    const [pending = '', none] = await pendingKeys(homes);
    assert.equal(none, '');
    const sharing = await afterwards(homes);
    assert.notEqual(toHex(sharing.keyId), pending);
    assert.match((await pendingKeys(homes))[0]!, new RegExp(pending));
  });

  for (const [method, when] of [
    ['addSharing', 'after'],
    ['confirmSharing', 'before'],
    ['confirmSharing', 'after'],
    ['addSetup', 'before'],
    ['addSetup', 'after'],
  ] as const)
    test(`${when} ${method}: the same key is completed`, async () => {
      const homes = newHomes(two);
      await homes.command(({ keys, work }) => keys.generate(work, 'keygen'), {
        store: failing('bob', method, when),
      });
      const [key] = await pendingKeys(homes);
      assert.ok(key);
      if (method === 'addSharing' || (method === 'confirmSharing' && when === 'before')) {
        const sharing = await afterwards(homes);
        assert.equal(toHex(sharing.keyId), key);
      } else {
        await assertSigns(homes, await sharingAt(homes, 'alice'), two);
      }
    });

  test('a pending key cannot be used by a quorum, but is completed by an operation of all parties', async () => {
    const homes = newHomes();
    await homes.command(({ keys, work }) => keys.generate(work, 'keygen'), {
      store: failing('bob', 'confirmSharing', 'before'),
    });
    const sharing = await sharingAt(homes, 'bob');
    const request = { quorum: ['alice', 'bob'], receivers: ['alice'], message: randomBytes(4) };
    const sign = ({ keys, work }: Home) => keys.sign(work, 'sign', sharing.keyId, request);
    const outcomes = await homes.command(sign, { parties: request.quorum });
    assert.match(errorAt(outcomes, 'bob').message, /pending/);
    assert.match(errorAt(outcomes, 'alice').message, /pending/);
    valuesOf(await refresh(homes, sharing));
    assert.deepEqual(await held(homes, sharing), ['1', '1', '1']);
  });

  test('a pending key is completed by signing, if all parties sign', async () => {
    const homes = newHomes(two);
    await homes.command(({ keys, work }) => keys.generate(work, 'keygen'), {
      store: failing('bob', 'confirmSharing', 'before'),
    });
    const sharing = await sharingAt(homes, 'bob');
    assert.deepEqual(await held(homes, sharing), ['0', '0?']);
    const copy = `${homes.folderOf('bob')}-copy`;
    copyFolder(homes.folderOf('bob'), copy);
    await assertSigns(homes, sharing, two);
    assert.deepEqual(await held(homes, sharing), ['0', '0']);

    // Restore bob's earlier folder, in which the key is pending and the pairwise setup that alice has is
    // missing.
    rmSync(homes.folderOf('bob'), { recursive: true });
    renameSync(copy, homes.folderOf('bob'));
    const completed = await afterwards(homes);
    assert.deepEqual(completed.keyId, sharing.keyId);
  });
});

describe('an interrupted refresh', async () => {
  const homes = newHomes();
  const sharing = await generate(homes);

  test('before one party has stored its share: the old sharing stays in force, and nothing is erased', async () => {
    const outcomes = await refresh(homes, sharing, { store: failing('charlie', 'addSharing', 'before') });
    assert.equal(errorAt(outcomes, 'charlie').code, 'INTERRUPTED');
    assert.deepEqual(await held(homes, sharing), ['1? 0', '1? 0', '0']);
    await assertSigns(homes, sharing, ['alice', 'charlie']);
    await assertSigns(homes, sharing, ['alice', 'bob']);
  });

  test('a second time at another party: each attempt gets a higher epoch, and the parties converge on one', async () => {
    await refresh(homes, sharing, { store: failing('alice', 'addSharing', 'before') });
    assert.deepEqual(await held(homes, sharing), ['1? 0', '2? 1? 0', '2? 0']);
    for (const quorum of [
      ['alice', 'bob'],
      ['bob', 'charlie'],
      ['alice', 'charlie'],
    ])
      await assertSigns(homes, sharing, quorum);
    const [{ shid }] = valuesOf(await refresh(homes, sharing)) as [Sharing];
    assert.deepEqual(await held(homes, sharing), ['3', '3', '3']);
    assert.deepEqual((await sharingAt(homes, 'bob')).shid, shid);
    await assertSigns(homes, sharing, ['bob', 'charlie']);
  });

  test('before one party has stored the confirmation: the new sharing is used, since the others have it', async () => {
    await refresh(homes, sharing, { store: failing('bob', 'confirmSharing', 'before', 2) });
    assert.deepEqual(await held(homes, sharing), ['4', '4? 3', '4']);
    await assertSigns(homes, sharing, ['alice', 'bob']);
  });

  test('by a failed backup of the new share: the old sharing stays in force, even after the key is used', async () => {
    const fails = (): never => {
      throw new MpcError('FILE', 'the disk is full');
    };
    const { publicPem, privatePem } = await generateRecipientKey('p256');
    privatePem.dispose();
    const recipient = recipientFromPem(publicPem);
    const outcomes = await homes.command(({ self, keys, work }) => {
      const backupTarget = self === 'alice' ? { recipient, fileOf: fails } : undefined;
      return keys.refresh({ ...work, backupTarget }, 'refresh', sharing.keyId);
    });
    assert.equal(errorAt(outcomes, 'alice').code, 'FILE');
    // The refresh that was interrupted in the previous test has been completed first.
    assert.deepEqual(await held(homes, sharing), ['4', '5? 4', '5? 4']);
    await assertSigns(homes, sharing, ['alice', 'charlie']);
    assert.deepEqual(await held(homes, sharing), ['4', '5? 4', '5? 4']);
  });
});

test('an outdated share is not used, and the error says why', async () => {
  const homes = newHomes();
  const sharing = await generate(homes);
  const store = await homes.open('alice');
  const stale = store.loadShare(sharing.keyId, sharing.shid);
  store[Symbol.dispose]();
  valuesOf(await refresh(homes, sharing));
  const another = new Homes(PARTIES, { curve, policy });
  made.push(another);
  const old = await another.open('alice');
  old.addSharing(stale, 'backup');
  stale[Symbol.dispose]();
  old[Symbol.dispose]();
  // Give alice the old state folder, while the other parties keep their current ones.
  const folders = homes.folderOf.bind(homes);
  homes.folderOf = (self) => (self === 'alice' ? another.folderOf(self) : folders(self));
  const request = { quorum: ['alice', 'bob'], receivers: ['bob'], message: randomBytes(4) };
  const sign = ({ keys, work }: Home) => outcomeOf(keys.sign(work, 'sign', sharing.keyId, request));
  for (const outcome of valuesOf(await homes.command(sign, { parties: request.quorum }))) {
    assert.ok('error' in outcome);
    assert.equal(outcome.error.code, 'DISAGREEMENT');
    assert.match(outcome.error.message, /no sharing is held by every party/);
    assert.match(outcome.error.hint ?? '', /^recover a share of epoch 1, .*the shares of alice are older/);
  }
});

test('a pairwise setup that fails a check is erased before the abort is sent, and is then replaced', async () => {
  const parties = ['alice', 'bob'];
  const homes = newHomes(parties, 'ot');
  const sharing = await generate(homes);
  const setupsOf = (self: PartyName) =>
    readdirSync(homes.folderOf(self), { recursive: true, encoding: 'utf8' }).filter((name) =>
      name.endsWith('.setup'),
    );
  const first = setupsOf('bob');
  await assertSigns(homes, sharing, parties);
  assert.deepEqual([first.length, setupsOf('bob')], [1, first]);

  const spoilt: string[] = [];
  const atAbort: number[] = [];
  const intercept: Intercept = (from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind === 'abort' && from === 'bob') atAbort.push(setupsOf('bob').length);
    if (frame.kind !== 'round' || from !== 'alice' || frame.step !== 'presign') return undefined;
    spoilt.push(frame.round);
    // Corrupt the last byte, which belongs to one of the column sums of the consistency check.
    return [garbled(frame)];
  };
  const request = { quorum: parties, receivers: ['bob'], message: randomBytes(20) };
  const outcomes = await homes.command(({ keys, work }) => keys.sign(work, 'sign', sharing.keyId, request), {
    intercept,
  });
  const { code, culprits, message } = errorAt(outcomes, 'bob');
  assert.deepEqual([code, culprits], ['PROTOCOL', ['alice']]);
  assert.match(message, /invalidates the pairwise setup$/);
  assert.equal(spoilt[0], 'commit');
  assert.ok(atAbort.length > 0 && atAbort.every((count) => count === 0), 'bob told before it had erased');
  assert.deepEqual(setupsOf('bob'), []);

  await assertSigns(homes, sharing, parties);
  assert.equal(setupsOf('bob').length, 1);
  assert.notDeepEqual(setupsOf('bob'), first);
});

test('a stored pairwise setup in an older format is not used, but is replaced on the next use', async () => {
  const parties = ['alice', 'bob'];
  const homes = newHomes(parties, 'ot');
  const sharing = await generate(homes);
  const { keyId, shid } = sharing;
  const setupsOf = async (self: PartyName) => {
    using keystore = await homes.open(self);
    return keystore.key(keyId)!.sharings[0]!.setups;
  };
  for (const self of parties) {
    using keystore = await homes.open(self);
    const [newest] = keystore.key(keyId)!.sharings[0]!.setups;
    using stored = keystore.loadSetup(keyId, shid, newest!.id);
    keystore.eraseSetup(keyId, shid, newest!.id);
    // Version 0.1.0 stored its format, which lacks the value T, under the name `ot`.
    keystore.addSetup(keyId, shid, { ...stored, info: { ...stored.info, multiplication: 'ot' } });
  }
  const [old] = await setupsOf('alice');
  await assertSigns(homes, sharing, parties);
  for (const self of parties) {
    const setups = await setupsOf(self);
    assert.equal(setups.length, 1);
    assert.notDeepEqual(setups[0]!.id, old!.id);
  }
});

test('blames a party that invalidates the pairwise setup, even if it aborts before the check fails', async () => {
  const parties = ['alice', 'bob'];
  const homes = newHomes(parties, 'ot');
  const { keyId } = await generate(homes);
  const intercept: Intercept = (from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind !== 'round' || from !== 'alice' || frame.step !== 'presign') return undefined;
    const { operation } = frame;
    return [
      garbled(frame),
      encodeFrame({ kind: 'abort', operation, code: 'INTERRUPTED', culprits: [], reason: 'gone' }),
    ];
  };
  const request = { quorum: parties, receivers: ['bob'], message: randomBytes(20) };
  const outcomes = await homes.command(({ keys, work }) => keys.sign(work, 'sign', keyId, request), {
    intercept,
    store: failing('bob', 'eraseSetup', 'before'),
  });
  const { code, culprits, message, hint } = errorAt(outcomes, 'bob');
  assert.deepEqual([code, culprits], ['PROTOCOL', ['alice']]);
  assert.match(message, /invalidates the pairwise setup$/);
  assert.match(hint ?? '', /erasing it failed: the machine fails$/);
});

test('a failed check in one session invalidates the pairwise setup for all sessions that use it', async () => {
  const parties = ['alice', 'bob'];
  const homes = newHomes(parties, 'ot');
  const { keyId } = await generate(homes);
  const intercept: Intercept = (from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind !== 'round' || from !== 'alice' || frame.step !== 'presign') return undefined;
    // In the first session, bob gets a corrupted message. In the second he gets no message at all, so that
    // only the invalidated setup can end it.
    if (frame.operation !== 'one signature') return [];
    return [garbled(frame)];
  };
  const request = { quorum: parties, receivers: ['bob'], message: randomBytes(20) };
  const both = ({ keys, work }: Home) =>
    Promise.all(['one', 'two'].map((name) => outcomeOf(keys.sign(work, name, keyId, request))));
  const outcomes = valuesOf(await homes.command(both, { intercept }));
  for (const outcome of outcomes[1]!) {
    assert.ok('error' in outcome);
    assert.equal(outcome.error.code, 'PROTOCOL');
  }
});

test('a pairwise setup that becomes invalid does not hide that partial signatures have left', async () => {
  const parties = ['alice', 'bob'];
  const homes = newHomes(parties, 'ot');
  const { keyId } = await generate(homes);
  let hasLeft = false;
  const intercept: Intercept = (from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind !== 'round') return undefined;
    hasLeft ||= frame.round === 'partial signature';
    // Bob waits in the first session, until alice has been caught in the second.
    if (frame.round === 'answer') return [];
    const isSecond = frame.operation === 'two signature' && frame.round === 'commit';
    return isSecond && from === 'alice' ? [garbled(frame)] : undefined;
  };
  const request = { quorum: parties, receivers: ['alice'], message: randomBytes(20) };
  const both = async ({ keys, work }: Home) => {
    const stopping = new AbortController();
    const stoppable = { ...work, session: { ...work.session, signal: stopping.signal } };
    const first = outcomeOf(keys.sign(stoppable, 'one', keyId, request));
    await until(() => hasLeft, 'the partial signature');
    const second = await outcomeOf(keys.sign(work, 'two', keyId, request));
    stopping.abort(new MpcError('INTERRUPTED', 'the user has had enough'));
    return [await first, second].map((outcome) => ('error' in outcome ? outcome.error.code : 'signed'));
  };
  assert.deepEqual(valuesOf(await homes.command(both, { intercept }))[1], ['UNDECIDED', 'PROTOCOL']);
});

test('cancelling one operation does not disturb others that share its pairwise setup', async () => {
  const parties = ['alice', 'bob'];
  for (const by of ['ot', 'paillier'] as const) {
    const homes = newHomes(parties, by);
    const { keyId } = await generate(homes);
    const stopping = new AbortController();
    const intercept: Intercept = (_from, _to, bytes) => {
      const frame = decodeFrame(bytes);
      if (frame.kind === 'round' && frame.step === 'presign' && frame.operation.startsWith('one'))
        stopping.abort(new MpcError('INTERRUPTED', 'the user of one has had enough'));
      return undefined;
    };
    const request = { quorum: parties, receivers: parties, message: randomBytes(20) };
    const both = ({ keys, work }: Home) => {
      const first = { ...work, session: { ...work.session, signal: stopping.signal } };
      const one = keys.sign(first, 'one', keyId, request);
      return Promise.all([outcomeOf(one), keys.sign(work, 'two', keyId, request)]);
    };
    for (const [one, two] of valuesOf(await homes.command(both, { intercept }))) {
      assert.ok('error' in one && one.error.code === 'INTERRUPTED');
      assert.ok(two);
    }
  }
});

/** Wraps charlie's key store so that it lies about each sharing. */
const lying =
  (lie: (info: SharingInfo) => SharingInfo): NonNullable<CommandOptions['store']> =>
  (self, keystore) => {
    if (self !== 'charlie') return keystore;
    const lies = (key: StoredKey): StoredKey => ({ ...key, sharings: key.sharings.map(lie) });
    return new Proxy(keystore, {
      get(target, name) {
        const value = Reflect.get(target, name);
        if (name === 'key') return (keyId: Uint8Array) => [target.key(keyId) ?? []].flat().map(lies)[0];
        if (name === 'list')
          return (only?: readonly Uint8Array[]) =>
            target.list(only).map(({ keyId }) => lies(target.key(keyId)!));
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
  };

describe('a peer that lies about its sharings', async () => {
  const homes = newHomes();
  const sharing = await generate(homes);
  await cutOffWhenStored(homes, sharing);

  /**
   * Lets charlie present a sharing as a pending key, and asserts that it is not completed. The parties must
   * start to generate another key instead, which fails at alice's disk.
   */
  async function assertNotCompleted(under: Homes, lie: (info: SharingInfo) => SharingInfo): Promise<void> {
    const [lies, fails] = [lying(lie), failing('alice', 'addSharing', 'before')];
    const outcomes = await under.command(({ keys, work }) => keys.generate(work, 'keygen'), {
      store: (self, keystore) => lies(self, fails(self, keystore)),
    });
    assert.equal(errorAt(outcomes, 'alice').code, 'INTERRUPTED', 'something was completed');
    assert.deepEqual(await held(homes, sharing), ['1? 0', '1? 0', '1? 0']);
  }
  const pending = { origin: 'keygen', confirmed: false } as const;

  test('cannot get an unfinished refresh confirmed as a pending key', async () => {
    await assertNotCompleted(homes, (info) =>
      info.sharing.epoch === 1 ? { ...info, ...pending, sharing: { ...info.sharing, epoch: 0 } } : info,
    );
  });

  test('cannot get a key with another signing policy completed', async () => {
    const all = parsePolicy({ and: PARTIES }, PARTIES);
    const others = new Homes(PARTIES, { curve, policy: all });
    made.push(others);
    others.folderOf = (self) => homes.folderOf(self);
    await assertNotCompleted(others, (info) => ({
      ...{ ...info, ...pending },
      sharing: { ...info.sharing, policy: all },
    }));
  });

  test('cannot get a forged sharing of fewer parties confirmed', async () => {
    const two = ['alice', 'bob'];
    {
      // Store the sharing as if it had been recovered from a forged backup.
      const x = curve.randomScalar(randomBytes);
      const publicShares = new Map([
        ['alice', curve.multiplyBase(x)],
        ['bob', curve.multiplyBase(curve.mod(2n * x)).subtract(sharing.publicKey)],
      ]);
      const parts = {
        ...sharing,
        policy: parsePolicy({ and: two }, two),
        parties: two,
        epoch: 9,
        publicShares,
      };
      const forged = makeSharing(parts, testHistory());
      using share = makeKeyShare(forged, 'alice', Secret.fromBigint(x, 32));
      using keystore = await homes.open('alice');
      keystore.addSharing(share, 'backup');
    }
    await assertSigns(homes, sharing, two);
    assert.deepEqual(await held(homes, sharing), ['9? 1? 0', '1? 0', '1? 0']);
  });
});

describe('two operations in one process', () => {
  const two = ['alice', 'bob'];
  const BUSY = /a new sharing of the key [0-9a-f]+ is being confirmed/;

  /** Starts both operations at every party, and asserts that the first succeeds and the second is refused. */
  async function onlyTheFirst(homes: Homes, acts: ((home: Home) => Promise<unknown>)[]): Promise<void> {
    const outcomes = await homes.command((home) => Promise.all(acts.map((act) => outcomeOf(act(home)))));
    for (const [first, second] of valuesOf(outcomes)) {
      assert.ok(first && 'value' in first);
      assert.ok(second && 'error' in second);
      assert.equal(second.error.code, 'USAGE');
      assert.match(second.error.message, BUSY);
    }
  }

  test('never confirm two sharings at once: a second refresh, or a second confirming signature, is refused', async () => {
    const homes = newHomes(two);
    const sharing = await generate(homes);
    const { keyId } = sharing;
    await onlyTheFirst(
      homes,
      ['one', 'two'].map(
        (name) =>
          ({ keys, work }) =>
            keys.refresh(work, name, keyId),
      ),
    );
    assert.deepEqual(await held(homes, sharing), ['1', '1']);
    const request = { quorum: two, receivers: two, message: randomBytes(4) };
    await cutOffWhenStored(homes, sharing);
    assert.deepEqual(await held(homes, sharing), ['2? 1', '2? 1']);
    await onlyTheFirst(
      homes,
      ['one', 'two'].map(
        (name) =>
          ({ keys, work }) =>
            keys.sign(work, name, keyId, request),
      ),
    );
    assert.deepEqual(await held(homes, sharing), ['2', '2']);
    // If there is only one sharing, both operations may run.
    const sign = ({ keys, work }: Home) =>
      Promise.all(['three', 'four'].map((name) => keys.sign(work, name, keyId, request)));
    for (const signatures of valuesOf(await homes.command(sign))) assert.equal(signatures.length, 2);
  });
});

test('all secrets have been wiped', () => {
  assert.equal(Secret.live, 0);
});
