// Tests that a certificate which is renewed on disk is put to use, and that an unusable one is reported once.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import { CertificateRenewal } from '#src/signer/daemon/renewal.js';

/** The certificate on disk: a new one, the one in use, or an error if it cannot be used. */
type OnDisk = 'other' | 'same' | MpcError;

function renewalOf(first: OnDisk) {
  const disk = { holds: first, looks: 0 };
  const told: (Date | string)[] = [];
  const expires = new Date(86_400_000);
  const renewal = new CertificateRenewal({
    party: {
      certificateExpires: expires,
      renew: async () => {
        disk.looks += 1;
        await new Promise(setImmediate);
        if (disk.holds instanceof MpcError) throw disk.holds;
        return disk.holds === 'other';
      },
    },
    renewed: (at) => told.push(at),
    unfit: ({ message }) => told.push(message),
  });
  return { renewal, disk, told, expires };
}

const unfit = (message: string) => new MpcError('CERTIFICATE', message);

test('reports a new certificate, but not the one in use', async () => {
  const { renewal, disk, told, expires } = renewalOf('same');
  using _renewal = renewal;
  await renewal.check();
  assert.deepEqual(told, []);
  disk.holds = 'other';
  await renewal.check();
  assert.deepEqual(told, [expires]);
});

test('reports each error once, and again only if it returns after a different result', async () => {
  const { renewal, disk, told } = renewalOf(unfit('expired'));
  using _renewal = renewal;
  for (const holds of [
    unfit('expired'),
    unfit('expired'),
    unfit('no key'),
    'same',
    unfit('no key'),
  ] as const) {
    disk.holds = holds;
    await renewal.check();
  }
  assert.deepEqual(told, ['expired', 'no key', 'no key']);
});

test('a check that starts during another check waits for that one', async () => {
  const { renewal, disk } = renewalOf('same');
  using _renewal = renewal;
  await Promise.all([renewal.check(), renewal.check()]);
  assert.equal(disk.looks, 1);
  await renewal.check();
  assert.equal(disk.looks, 2);
});

test('checks every minute until it is disposed', async ({ mock }) => {
  mock.timers.enable({ apis: ['setInterval'] });
  const { renewal, disk } = renewalOf('same');
  const minute = async () => {
    mock.timers.tick(60_000);
    for (let i = 0; i < 5; i += 1) await new Promise(setImmediate);
  };
  await minute();
  await minute();
  assert.equal(disk.looks, 2);
  renewal[Symbol.dispose]();
  await minute();
  assert.equal(disk.looks, 2);
});
