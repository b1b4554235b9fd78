// Tests resharing while the daemons run: different holders, a different signing policy, and a new machine
// that replaces a lost one.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { after, describe, test } from 'node:test';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import { type OperationRequest, operationOf, type ParamsOf } from '#src/signer/party/operations/table.js';
import type { SharingInfo } from '#src/signer/storage/keystore/keystore.js';
import {
  always,
  ask,
  assertAgreement,
  assertSigned,
  type DaemonSettings,
  Daemons,
  failure,
  nobody,
  refreshContent,
  settled,
} from '../../../support/daemons/daemons.js';
import { type Intercept, valuesOf } from '../../../support/protocol/memory-network.js';
import { Homes } from '../../../support/storage/stores.js';
import { TORTURE } from '../../../support/torture.js';
import { until } from '../../../support/until.js';

const ALL = ['alice', 'bob', 'charlie', 'dave', 'erin', 'frank'];
const HOLDERS = ALL.slice(0, 4);
const kind = {
  curve: curveByName('secp256k1'),
  policy: parsePolicy({ threshold: 3, of: HOLDERS }, HOLDERS),
  by: 'ot',
} as const;
const NEW = { threshold: 2, of: ['alice', 'erin', 'frank'] };

const homes = new Homes(ALL, kind);
const generated = homes
  .command(({ keys, work }) => keys.generate(work, 'keygen'), { parties: HOLDERS })
  .then((outcomes) => valuesOf(outcomes)[0]!);
const made: Daemons[] = [];
after(() => {
  for (const daemons of made) daemons.dispose();
  homes.dispose();
});

/** Starts the daemons in `running`, with a key that any 3 of alice, bob, charlie and dave can use. */
async function start(
  running: readonly PartyName[] = ALL,
  settings: DaemonSettings = {},
  intercept?: Intercept,
): Promise<{ readonly daemons: Daemons; readonly sharing: Sharing }> {
  const sharing = await generated;
  const daemons = new Daemons(homes.copy(), intercept);
  made.push(daemons);
  for (const self of running) await daemons.start(self, settings);
  return { daemons, sharing };
}

const contentOf = (daemons: Daemons, self: PartyName, params: ParamsOf<'reshare'>): OperationRequest =>
  operationOf('reshare').requestOf(params, { ...daemons.at(self).context, client: undefined });

async function reshare(daemons: Daemons, self: PartyName, params: ParamsOf<'reshare'>): Promise<Sharing> {
  const { sharing } = await daemons.at(self).daemon.ask(contentOf(daemons, self, params), nobody());
  await settled();
  return sharing!;
}

/** Returns the parties that have a share of the key, each with the epochs that it holds. */
const held = (daemons: Daemons, { keyId }: Sharing, parties: readonly PartyName[] = ALL): string[] =>
  parties.flatMap((self) => {
    const key = daemons.at(self).keystore.key(keyId);
    return key === undefined ? [] : [`${self} ${key.sharings.map(({ sharing }) => sharing.epoch).join('+')}`];
  });

test('reshares 3 of 4 to 2 of 3, with one old holder offline and two new holders, and the same key signs', async () => {
  const present = ALL.filter((name) => name !== 'dave');
  const { daemons, sharing } = await start(present);
  const then = await reshare(daemons, 'alice', { policy: NEW });
  assert.ok(then.publicKey.equals(sharing.publicKey));
  assert.deepEqual(then.history!.chainCode, sharing.history!.chainCode);
  assert.deepEqual(held(daemons, sharing, present), ['alice 1', 'erin 1', 'frank 1']);
  assertSigned(sharing, await ask(daemons, 'erin', then, { quorum: ['erin', 'frank'] }));
  assertSigned(sharing, await ask(daemons, 'alice', then, { quorum: ['alice', 'frank'] }));

  // dave comes back online. His old share is useless, and he erases it when his operator runs `keys forget`.
  const dave = await daemons.start('dave');
  await failure(ask(daemons, 'dave', sharing, { quorum: ['alice', 'bob', 'dave'] }));
  const enabling = operationOf('terms').requestOf(
    { state: 'enabled' },
    { ...dave.context, client: undefined },
  );
  assert.match((await failure(dave.daemon.ask(enabling, nobody()))).hint ?? '', /ecdsa-mpc keys forget/);
  assert.deepEqual(held(daemons, sharing, ['dave']), ['dave 0']);
  await dave.daemon.confirmations.forget(dave.keystore.key(sharing.keyId)!, new AbortController().signal);
  assert.deepEqual(held(daemons, sharing, ['dave']), []);
  await daemons.at('erin').daemon.ask(refreshContent(then), nobody());
  await settled();
  assert.deepEqual(held(daemons, sharing), ['alice 2', 'erin 2', 'frank 2']);
  await assertAgreement(daemons);
});

test('a party that has lost everything joins again, without a backup', async () => {
  const { daemons, sharing } = await start();
  daemons.kill('dave');
  rmSync(daemons.homes.folderOf('dave'), { recursive: true });
  await daemons.start('dave');
  const { message } = await failure(daemons.at('alice').daemon.ask(refreshContent(sharing), nobody()));
  assert.match(message, /dave refused the request: dave has no key/);
  const then = await reshare(daemons, 'alice', { lost: ['dave'] });
  assert.deepEqual(held(daemons, sharing, HOLDERS), ['alice 1', 'bob 1', 'charlie 1', 'dave 1']);
  assertSigned(sharing, await ask(daemons, 'dave', then, { quorum: ['alice', 'charlie', 'dave'] }));
});

test('refuses a resharing if the absent holders form a quorum, unless they are declared lost', async () => {
  const { daemons, sharing } = await start();
  const two = await reshare(daemons, 'alice', { policy: { threshold: 2, of: HOLDERS } });
  for (const self of ['charlie', 'dave']) daemons.kill(self);
  const params = { policy: { and: ['alice', 'erin'] } };
  const { message, hint } = await failure(reshare(daemons, 'alice', params));
  assert.match(message, /charlie, dave are not here, and could use their shares of epoch 1/);
  assert.match(hint ?? '', /--lost/);
  assert.deepEqual(held(daemons, sharing, ['alice', 'bob', 'erin']), ['alice 1', 'bob 1']);
  const then = await reshare(daemons, 'alice', { ...params, lost: ['charlie', 'dave'] });
  assert.ok(then.epoch > two.epoch);
  assertSigned(sharing, await ask(daemons, 'alice', then, { quorum: ['alice', 'erin'] }));
});

test('refuses a resharing if too few holders are online, or a new holder is unreachable', async () => {
  const { daemons } = await start(['alice', 'bob', 'erin']);
  assert.throws(() => contentOf(daemons, 'alice', { policy: NEW }), {
    code: 'UNREACHABLE',
    message: /^only alice, bob can bring their shares, and .* are needed$/,
  });
  await daemons.start('charlie');
  assert.throws(() => contentOf(daemons, 'alice', { policy: NEW }), {
    code: 'UNREACHABLE',
    message: 'frank cannot be reached, and would get a share',
  });
});

test('shows approvers who gets the key, with which certificate, and who keeps an old share', async () => {
  const shown: string[] = [];
  const { daemons } = await start(
    ALL.filter((name) => name !== 'dave'),
    {
      approval: (request, signal) => {
        for (const { fields } of request.messages)
          shown.push(fields.map(({ name, value }) => `${name}: ${value}`).join('\n'));
        return always(request, signal);
      },
    },
  );
  await reshare(daemons, 'alice', { policy: NEW });
  assert.equal(shown.length, 4);
  for (const words of [
    /^held now by: Threshold\(3, /m,
    /^held then by: Threshold\(2, Leaf\(alice\), Leaf\(erin\), Leaf\(frank\)\)$/m,
    /^leaves, and erases its share: bob$/m,
    /^not here, and keeps an old share: dave$/m,
    /known by its certificate only.*: erin SHA256:[0-9a-f]{64}$/m,
    /backups of epoch 0/,
  ])
    assert.match(shown[0]!, words);
});

test('refuses a new holder that presents a different certificate to one party', async () => {
  const { daemons } = await start();
  const { context } = daemons.at('bob');
  Object.assign(context, { fingerprintOf: () => 'ab'.repeat(32) });
  const { message } = await failure(reshare(daemons, 'alice', { policy: NEW }));
  assert.match(message, /erin shows bob a certificate other than the one named/);
});

test('a holder whose disk fails at the end of a resharing takes the new holders later', async ({ mock }) => {
  const { daemons, sharing } = await start();
  const storing = mock.method(daemons.at('alice').keystore, 'confirmSharing', () => {
    throw new MpcError('FILE', 'the disk is full');
  });
  await reshare(daemons, 'charlie', { policy: NEW }).catch((error: MpcError) => error);
  await until(() => storing.mock.callCount() > 1, 'a confirmation from a peer');
  await settled();
  assert.deepEqual(held(daemons, sharing, ['alice']), ['alice 1+0']);
  storing.mock.restore();
  await until(() => held(daemons, sharing, ['alice']).join() === 'alice 1', 'the end of the old share');
});

/** Whether this is a new sharing that the party has seen confirmed. */
const isInForce = ({ confirmed, sharing }: SharingInfo): boolean => confirmed && sharing.epoch > 0;

// The rounds of a resharing. The tests kill a party just before it sends its message of one of these rounds.
const ROUNDS = [
  ['reshare', 'known'],
  ['old share', 'confirm'],
  ['reshare', 'commit'],
  ['reshare', 'open'],
  ['reshare', 'noted'],
  ['reshare', 'confirm'],
  ['reshare', 'confirmed'],
] as const;

describe('a party crashes during a resharing', () => {
  const all = ['alice', 'bob', 'erin'].flatMap((victim) => ROUNDS.map((round) => [victim, round] as const));
  // The victims are a holder that stays, one that leaves and a new one. Without `TORTURE`, three cases cover
  // each victim and each of the last three rounds once.
  for (const [victim, [step, round]] of TORTURE ? all : [all[5]!, all[13]!, all[18]!])
    test(`${victim}, before its message ${step}/${round}: the key still gets its new holders`, async () => {
      let isDone = false;
      const intercept: Intercept = (from, _to, bytes) => {
        const frame = decodeFrame(bytes);
        if (from !== victim || frame.kind !== 'round' || frame.step !== step || frame.round !== round)
          return undefined;
        if (isDone) return undefined;
        isDone = true;
        daemons.kill(victim);
        return [];
      };
      const { daemons, sharing } = await start(ALL, {}, intercept);
      const first = reshare(daemons, 'charlie', { policy: NEW }).catch((error: MpcError) => error);
      await until(() => isDone, `the end of ${victim}`);
      await daemons.start(victim);
      await first;
      const isFinished = () => held(daemons, sharing).every((each) => /^(alice|erin|frank) \d$/.test(each));
      // Once any party has the confirmation, the others get it automatically. If no party has it, the
      // operator must repeat the request.
      const isConfirmed = () =>
        NEW.of.some((self) => daemons.at(self).keystore.key(sharing.keyId)?.sharings.some(isInForce));
      if (!isConfirmed()) await reshare(daemons, 'charlie', { policy: NEW });
      await until(isFinished, 'three holders');
      const then = daemons.at('erin').keystore.key(sharing.keyId)!.sharings[0]!.sharing;
      assertSigned(sharing, await ask(daemons, 'frank', then, { quorum: ['alice', 'frank'] }));
    });
});
