// The bytes of a share: those of each release keep working, and damaged ones are refused.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { concatBytes, fromHex } from '#src/core/bytes.js';
import { hash } from '#src/core/transcript.js';
import { assertValid, errorOf, idle, noBackups, Team } from '../../support/protocol/library.js';
import { REPOSITORY } from '../../support/repository.js';

interface Fixture {
  readonly what: string;
  readonly curve: string;
  readonly threshold: number;
  readonly publicKey: string;
  readonly shares: Readonly<Record<string, string>>;
}

const fixtures: readonly Fixture[] = JSON.parse(
  readFileSync(join(REPOSITORY, 'test/fixtures/library-shares-0.6.0.json'), 'utf8'),
);

for (const { what, curve, threshold, publicKey, shares } of fixtures)
  test(`shares of 0.6.0 sign and refresh: ${what}`, async () => {
    using team = new Team(Object.keys(shares));
    for (const [name, share] of Object.entries(shares)) team.disks.set(name, fromHex(share)!);
    assertValid(curve, fromHex(publicKey)!, await team.sign(team.names.slice(-threshold)));
    assert.deepEqual(await team.refresh({ recoveryPublicKeys: noBackups(team.names) }), fromHex(publicKey));
  });

const share = fromHex(fixtures[0]!.shares.alice!)!;

/** Changes one byte, and makes the checksum fit. */
function resealed(at: number, change: (byte: number) => number): Uint8Array {
  const body = share.slice(0, -16);
  body[at] = change(body[at]!);
  return concatBytes(body, hash('library share', [body], 16));
}

test('a share with any byte changed, cut off or added is refused as damaged', () => {
  using team = new Team();
  const { publicKey } = team.at('alice');
  const damaged = [
    ...Array.from(share, (byte, at) => share.with(at, byte ^ 1)),
    ...Array.from(share, (_, length) => share.subarray(0, length)),
    concatBytes(share, Uint8Array.of(10)),
    new TextEncoder().encode(new TextDecoder().decode(share)),
  ];
  for (const bytes of damaged)
    assert.throws(() => publicKey(bytes), { code: 'FILE', message: /^the share is damaged: / });
});

test('a share whose checksum fits is still checked', () => {
  using team = new Team();
  const { publicKey } = team.at('alice');
  assert.throws(() => publicKey(resealed(15, () => 3)), {
    code: 'FILE',
    message: /has format 3/,
    hint: /upgrade/,
  });
  assert.throws(() => publicKey(resealed(15, () => 2)), {
    code: 'FILE',
    message: /recovery keys do not fit/,
  });
  assert.throws(() => publicKey(resealed(20, (byte) => byte ^ 1)), /secret does not belong to its key/);
  for (let at = 16; at < share.length - 16; at += 1) {
    const changed = resealed(at, (byte) => byte ^ 2);
    assert.throws(() => publicKey(changed), { code: /^(FILE|USAGE)$/ }, `byte ${at}`);
  }
  assert.throws(() => team.at('bob').publicKey(share), {
    code: 'USAGE',
    message: /belongs to alice, not to bob/,
  });
  assert.throws(() => publicKey(fixtures[0]!.shares.alice as never), /share is not a Uint8Array/);
});

test('a call with a damaged share saves nothing, and its peer does not wait for it', async () => {
  using team = new Team();
  await team.keygen();
  const saved = new Map(team.disks);
  const damaged = team.saved('alice').subarray(0, -1);
  for (const kind of ['signAt', 'refreshAt'] as const) {
    const session = team.newSession();
    const waiting = errorOf(team[kind]('bob', { session }));
    await idle();
    const errors = await Promise.all([waiting, errorOf(team[kind]('alice', { session, share: damaged }))]);
    assert.deepEqual(
      errors.map(({ code }) => code),
      ['PEER_ABORTED', 'FILE'],
    );
  }
  assert.deepEqual(team.disks, saved);
});

for (const first of ['keygenAt', 'refreshAt'] as const)
  test(`a share whose save has failed is not confirmed, although it can be read: ${first}`, async () => {
    using team = new Team();
    if (first === 'refreshAt') await team.keygen();
    const saveAt =
      (name: string) =>
      async (bytes: Uint8Array): Promise<void> => {
        team.disks.set(name, bytes);
        await idle();
        if (name === 'bob') throw new Error('the standby is down');
      };
    const fail = (kind: typeof first): Promise<unknown> =>
      Promise.all(team.each((name, call) => errorOf(team[kind](name, { ...call, save: saveAt(name) }))));
    await fail(first);
    const unconfirmed = team.saved('alice');
    await fail('refreshAt');
    assert.deepEqual(team.saved('alice'), unconfirmed);
    await team.refresh();
  });

test('each save names the share that it replaces, even if the caller wipes its bytes', async () => {
  using team = new Team();
  const saveAt = (name: string) => (bytes: Uint8Array, previous?: Uint8Array) => {
    assert.deepEqual(previous, team.disks.get(name));
    team.disks.set(name, bytes.slice());
    bytes.fill(0);
  };
  for (const kind of ['keygenAt', 'refreshAt'] as const)
    await Promise.all(team.each((name, call) => team[kind](name, { ...call, save: saveAt(name) })));
});
