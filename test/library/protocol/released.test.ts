// Installed apps cannot upgrade with their server, so this library must work with the real one of 0.6.0.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { p256 } from '@noble/curves/nist.js';
import type { CallOptions, createParty } from '#src/library/protocol/protocol.js';
import { decodeFrame, encodeFrame, PROTOCOL_VERSION } from '#src/protocol/session/frames.js';
import { assertValid, errorOf, idle, Team } from '../../support/protocol/library.js';
import { buildRelease, LACKS_RELEASES } from '../../support/released/checkout.js';

describe('the library of 0.6.0', { skip: LACKS_RELEASES }, () => {
  let createReleased: typeof createParty;
  before(async () => {
    const entry = join(buildRelease('0.6.0', 'library'), 'dist/library/protocol/protocol.js');
    createReleased = (await import(pathToFileURL(entry).href)).createParty;
  });

  // The order of the names decides the parties' roles, so each version takes both.
  for (const [old, present, curve] of [
    ['alice', 'bob', 'secp256k1'],
    ['bob', 'alice', 'P-256'],
  ] as const)
    test(`generates a key, signs and refreshes as ${old}, and each version reads the other's share`, async () => {
      using team = new Team();
      team.restart(old, createReleased);
      const publicKey = await team.keygen(curve);
      assertValid(curve, publicKey, await team.sign());
      assert.deepEqual(await team.refresh(), publicKey);
      assertValid(curve, publicKey, await team.sign());
      team.restart(old);
      team.restart(present, createReleased);
      assertValid(curve, publicKey, await team.sign());
    });

  test('a call that it lacks fails at once with the reason, and changes no share', async () => {
    using team = new Team(['alice', 'bob', 'carol']);
    team.restart('bob', createReleased);
    const publicKey = await team.keygen('secp256k1', 2);
    const saved = new Map(team.disks);
    const signers = ['alice', 'bob'];
    type Act = (call: CallOptions) => Promise<unknown>;
    const calls: readonly (readonly [RegExp, Act, Act])[] = [
      [
        /path: bob has "nothing", this party "0\/5"/,
        (call) => team.signAt('alice', { ...call, signers, path: '0/5' }),
        (call) => team.signAt('bob', { ...call, signers }),
      ],
      [
        /settle: bob has "nothing"/,
        (call) => team.refreshAt('alice', { ...call, settle: true }),
        (call) => team.refreshAt('bob', call),
      ],
      [
        /call: bob has "refresh", this party "reshare"/,
        (call) => team.reshareAt('alice', { ...call, lost: ['carol'], publicKey }),
        (call) => team.refreshAt('bob', call),
      ],
      [
        /call: bob has "keygen", this party "importKey"/,
        (call) => team.importAt('carol', { ...call, curve: 'secp256k1', publicKey }),
        (call) => team.keygenAt('bob', { ...call, curve: 'secp256k1' }),
      ],
    ];
    for (const [message, atPresent, atOld] of calls) {
      const call = { session: team.newSession() };
      const [present] = await Promise.all([
        errorOf(atPresent(call)),
        assert.rejects(atOld(call), { code: 'DISAGREEMENT' }),
      ]);
      assert.equal(present.code, 'DISAGREEMENT');
      assert.match(present.message, message);
      assert.match(present.hint!, /need version 0\.7/);
    }
    assert.deepEqual(team.disks, saved);
  });

  test('it signs and refreshes with the shares of an import, and of a resharing that was cut off', async () => {
    using team = new Team(['alice', 'bob', 'carol']);
    const privateKey = p256.utils.randomSecretKey();
    const publicKey = p256.getPublicKey(privateKey, false);
    await Promise.all(
      team.each((name, call) => team.importAt(name, { ...call, threshold: 2, publicKey, privateKey })),
    );
    team.lose('carol');
    // Twice, so that the new device has several sharings that are all pending.
    for (let k = 0; k < 2; k += 1)
      await Promise.all(
        team.each((name, call) => {
          const save = async (share: Uint8Array): Promise<void> => {
            team.disks.set(name, share);
            await idle();
            throw new Error('the disk has failed');
          };
          return errorOf(team.reshareAt(name, { ...call, lost: ['carol'], publicKey, save }));
        }),
      );
    for (const name of team.names) team.restart(name, createReleased);
    assert.deepEqual(await team.refresh(), publicKey);
    assertValid('P-256', publicKey, await team.sign(['alice', 'carol']));
  });
});

test("the library refuses a hello with the daemons' protocol version", async () => {
  using team = new Team();
  team.intercept = (_from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    return frame.kind === 'hello' ? [encodeFrame({ ...frame, version: PROTOCOL_VERSION })] : undefined;
  };
  const { code, message } = await errorOf(team.keygen());
  assert.equal(code, 'DISAGREEMENT');
  assert.match(message, new RegExp(`version ${PROTOCOL_VERSION} of the protocol, this party version 6`));
});
