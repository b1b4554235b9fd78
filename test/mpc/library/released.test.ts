// The library opens the shares of the real 0.7.0, and refuses to talk to it. shares.test.ts has the shares of
// 0.6.0, and released-backups.test.ts the backups.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { p256 } from '@noble/curves/nist.js';
import {
  backupOf,
  type CallOptions,
  type createParty,
  createRecoveryKey,
  type MpcError,
  recoverShare,
  recoveryPublicKey,
} from '#src/mpc/library/protocol.js';
import { decodeFrame, encodeFrame, PROTOCOL_VERSION } from '#src/mpc/protocol/session/frames.js';
import { assertValid, errorOf, idle, Team } from '../../support/protocol/library.js';
import { buildRelease, LACKS_RELEASES } from '../../support/released/checkout.js';

const RELEASED_PROTOCOL = 6;

describe('the library of 0.7.0', { skip: LACKS_RELEASES }, () => {
  let createReleased: typeof createParty;
  before(async () => {
    const entry = join(buildRelease('0.7.0', 'library'), 'dist/library/protocol/protocol.js');
    createReleased = (await import(pathToFileURL(entry).href)).createParty;
  });

  function releasedTeam(names?: readonly string[]): Team {
    const team = new Team(names);
    for (const name of team.names) team.restart(name, createReleased);
    return team;
  }

  for (const curve of ['secp256k1', 'P-256'] as const)
    test(`its shares on ${curve} sign and refresh in this version`, async () => {
      using team = releasedTeam();
      const publicKey = await team.keygen(curve);
      await team.refresh();
      for (const name of team.names) team.restart(name);
      assertValid(curve, publicKey, await team.sign());
      const recoveryKey = createRecoveryKey();
      const recoveryPublicKeys = { alice: recoveryPublicKey(recoveryKey), bob: null };
      assert.deepEqual(await team.refresh({ recoveryPublicKeys }), publicKey);
      team.lose('alice');
      team.disks.set(
        'alice',
        await recoverShare({ backup: backupOf(team.saved('bob'), 'alice'), recoveryKey }),
      );
      assertValid(curve, publicKey, await team.sign());
    });

  test('a server signs for old apps with the old package, which refuses a share that this version has saved', async () => {
    using team = releasedTeam(['phone', 'server']);
    const publicKey = await team.keygen();
    const old = team.saved('phone');
    const use = (create?: typeof createParty): void => {
      for (const name of team.names) team.restart(name, create);
    };
    for (const create of [undefined, createReleased]) {
      use(create);
      assertValid('P-256', publicKey, await team.sign());
    }

    // The first save of a refresh still has the old sharing, with which a thief's old app could sign.
    use();
    const saved: Uint8Array[] = [];
    const recoveryPublicKeys = { phone: null, server: null };
    await Promise.all(
      team.each((name, call) => {
        const save = (share: Uint8Array) => name === 'server' && saved.push(share);
        return team.refreshAt(name, { ...call, recoveryPublicKeys, save });
      }),
    );
    assert.equal(saved.length, 2);
    use(createReleased);
    for (const share of saved) {
      const [atPhone, atServer] = await Promise.allSettled(
        team.each((name, call) => team.signAt(name, { ...call, share: name === 'server' ? share : old })),
      );
      assert.ok(atPhone?.status === 'rejected' && atServer?.status === 'rejected');
      assert.deepEqual([atServer.reason.code, atServer.reason.hint], ['FILE', 'upgrade ecdsa-mpc']);
    }
  });

  test('its shares of an import, and of a resharing that was cut off, refresh and sign in this version', async () => {
    using team = releasedTeam(['alice', 'bob', 'carol']);
    const privateKey = p256.utils.randomSecretKey();
    const publicKey = p256.getPublicKey(privateKey, false);
    await Promise.all(
      team.each((name, call) => team.importAt(name, { ...call, threshold: 2, publicKey, privateKey })),
    );
    team.disks.delete('carol');
    team.restart('carol', createReleased);
    // Twice, so that the new device has several sharings that are all pending.
    for (let k = 0; k < 2; k += 1)
      await Promise.all(
        team.each((name, call) => {
          const save = async (share: Uint8Array): Promise<void> => {
            team.disks.set(name, share);
            await idle();
            throw new Error('the disk has failed');
          };
          return assert.rejects(team.reshareAt(name, { ...call, lost: ['carol'], publicKey, save }));
        }),
      );
    for (const name of team.names) team.restart(name);
    assert.deepEqual(await team.refresh(), publicKey);
    assertValid('P-256', publicKey, await team.sign(['alice', 'carol']));
  });

  for (const first of ['alice', 'bob'])
    test(`a call with it fails at once at both parties, and saves nothing, if ${first} begins`, async () => {
      using team = releasedTeam();
      await team.keygen();
      team.restart('alice');
      const saved = new Map(team.disks);
      const recoveryPublicKeys = { alice: null, bob: null };
      const calls: readonly ((name: string, call: CallOptions) => Promise<unknown>)[] = [
        (name, call) => team.keygenAt(name, call),
        (name, call) => team.signAt(name, call),
        (name, call) => team.refreshAt(name, { ...call, ...(name === 'alice' && { recoveryPublicKeys }) }),
      ];
      for (const act of calls) {
        const call = { session: team.newSession() };
        const errors = new Map<string, MpcError>();
        for (const name of first === 'alice' ? team.names : team.names.toReversed()) {
          act(name, call).catch((error: MpcError) => errors.set(name, error));
          await idle();
        }
        // No time limit has expired yet.
        const [present, old] = [errors.get('alice')!, errors.get('bob')!];
        assert.deepEqual(
          [present.code, present.message, present.hint],
          [
            'DISAGREEMENT',
            `bob speaks version ${RELEASED_PROTOCOL} of the protocol, this party version ${PROTOCOL_VERSION}`,
            'upgrade ecdsa-mpc at bob: see "Upgrade the library" in docs/operate/upgrading.md',
          ],
        );
        assert.deepEqual(
          [old.code, old.message],
          [
            'DISAGREEMENT',
            `alice speaks version ${PROTOCOL_VERSION} of the protocol, this party version ${RELEASED_PROTOCOL}`,
          ],
        );
      }
      assert.deepEqual(team.disks, saved);
    });
});

test('the library refuses a hello that differs only in its version', async () => {
  using team = new Team();
  const version = PROTOCOL_VERSION + 1;
  team.intercept = (_from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    return frame.kind === 'hello' ? [encodeFrame({ ...frame, version })] : undefined;
  };
  const { code, message, hint } = await errorOf(team.keygen());
  assert.equal(code, 'DISAGREEMENT');
  assert.match(
    message,
    new RegExp(`version ${version} of the protocol, this party version ${PROTOCOL_VERSION}`),
  );
  assert.match(hint!, /^upgrade ecdsa-mpc here: see "Upgrade the library"/);
});
