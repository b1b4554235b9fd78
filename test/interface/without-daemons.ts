/**
 * The part of the interface script that needs no daemon: certificates, the ceremony, commands that all
 * parties run together, and backups.
 */
import { freePort } from '../support/network/ports.js';
import { until } from '../support/until.js';
import type { Product } from './product.js';

/** A long timeout, so that no step times out even on a busy machine. */
export const PATIENT = '--timeout 10m';

/** Writes a cluster file whose signing policy lets any two parties sign. */
export async function writeCluster(product: Product, file: string, names: readonly string[]): Promise<void> {
  const parties = [];
  for (const name of names)
    parties.push({
      name,
      address: `127.0.0.1:${await freePort()}`,
      cert: `certs/${name}.pem`,
      key: `certs/${name}.key`,
    });
  const policy = { threshold: 2, of: names };
  product.write(file, { ca_cert: 'certs/ca.pem', multiplication: 'ot', policy, parties });
}

export async function certificatesAndCeremony(product: Product): Promise<void> {
  const run = (line: string) => product.run(`${line} --config ceremony/cluster.json`);
  await writeCluster(product, 'ceremony/cluster.json', ['alice', 'bob']);
  await run('certs check --self alice');
  await run('certs ca');
  await run('certs request --self alice');
  await run('certs sign ceremony/certs/alice.csr --out ceremony/new.pem --days 30');
  await run('certs install ceremony/new.pem --self alice');
  await run('certs');
  await run('certs check --self alice');
  await run('certs check --self alice --within 60d');

  await product.run('backup keygen --type p256 --out ceremony/recovery');
  const ceremony = `${PATIENT} --threads 1 --backup-key ceremony/recovery.pub.pem`;
  const saving = product.start(`--self alice --json --config ceremony/cluster.json ${ceremony}`, {
    SAVE_BACKUP: '1',
  });
  await Promise.all([product.ended('the default command', saving), run(`run --self bob ${ceremony}`)]);
  const demo = product.start(
    `demo --message hello --receiver all --json --config ceremony/cluster.json ${ceremony}`,
  );
  await product.ended('demo', demo, false);

  await run('run --self alice --connect-timeout 100ms --threads 1');
  await run('run --self nobody');
  await product.run('run --self alice --config missing.json');
  await product.run('sign --no-such-flag');
  await product.run('sign --message hi');
  product.write('new/.keep', '');
  await product.run(
    'init --self alice --config new/cluster.json --parties alice=127.0.0.1:8001,bob=127.0.0.1:8002',
  );
}

/** The names of the recovery keys, because the drill fails if one of them opens a quorum. */
const RECOVERY_KEYS = { alice: 'stored/recovery', bob: 'stored/bob' };

export async function storedKeysAndBackups(product: Product): Promise<void> {
  const run = (line: string, input?: string) => product.run(`${line} --config stored/cluster.json`, input);
  const both = (line: string) =>
    Promise.all(['alice', 'bob'].map((self) => run(`${line} --self ${self} ${PATIENT}`)));
  await writeCluster(product, 'stored/cluster.json', ['alice', 'bob']);
  await run('certs');
  for (const self of ['alice', 'bob'])
    product.write(`stored/state/${self}/settings.json`, { backup: { to: null } });
  const [{ keyId, publicKey }] = await both('keygen --name stored');
  product.name(keyId, '<key stored>');
  product.name(publicKey, '<public key of stored>');
  await both('sign --message hello --out stored/hello.der');
  await run('sign --self alice --message hello --out stored/hello.der');
  await run('sign --self alice --message hello --key other');
  await run('keys --self alice');
  await run('keys export-public --self alice --out stored/public.pem');
  await run('status --self alice');
  await run('requests --self alice');

  for (const name of Object.values(RECOVERY_KEYS)) await run(`backup keygen --type p256 --out ${name}`);
  const key = '--recovery-key stored/recovery.key.pem';
  await Promise.all(
    Object.entries(RECOVERY_KEYS).map(([self, name]) =>
      run(`refresh --self ${self} ${PATIENT} --backup-to ${name}.pub.pem --backup-out stored/${self}.backup`),
    ),
  );
  await run('backup inspect stored/alice.backup');
  await run('backup verify stored/alice.backup --public-key stored/public.pem --share-of alice');
  await run('backup verify stored/alice.backup stored/bob.backup');
  await run('backup verify stored/alice.backup --share-of bob');
  await run(`backup recover stored/alice.backup ${key} --check`);
  await run(`backup recover stored/alice.backup ${key} --out stored/share.hex`);
  await run(`backup recover stored/alice.backup ${key} --self alice --state stored/recovered`);
  await run(
    `backup export stored/alice.backup stored/bob.backup --out stored/whole.pem ${key} stored/bob.key.pem`,
    `${keyId.slice(0, 8)}\n`,
  );

  product.write('stored/trustees.json', {
    policy: { threshold: 1, of: ['ann'] },
    keys: { ann: 'recovery.pub.pem' },
  });
  await run('backup create --self alice --to stored/trustees.json --out stored/trustees.backup');
  const recovering = product.start('backup recover stored/trustees.backup --check --json');
  const request = await until(
    () => /--request (\S+)\n/.exec(recovering.output.stderr)?.[1],
    'the request',
    600,
  );
  const { answer } = await run(`backup open stored/trustees.backup --request ${request} ${key}`, 'yes\n');
  recovering.child.stdin.end(`${answer}\n`);
  await product.ended('backup recover with trustees', recovering);
}

/** Continues with the key of {@link storedKeysAndBackups}. */
export async function maintenance(product: Product): Promise<void> {
  const run = (line: string) => product.run(`${line} --config stored/cluster.json`);
  for (const [self, name] of Object.entries(RECOVERY_KEYS)) {
    // `backup setup` refuses a recovery key while its private half is there.
    const privateKey = product.read(`${name}.key.pem`);
    product.write(`${name}.key.pem`, '');
    await run(`backup setup ${name}.pub.pem --self ${self}`);
    product.write(`${name}.key.pem`, privateKey);
  }
  await run('backup verify stored/backups/alice stored/backups/bob');
  await run('backup verify stored/backups/alice');
  await run('backup verify stored/backups/alice/bob');
  await run(
    'backup recover stored/backups/bob --recovery-key stored/bob.key.pem --self bob --state stored/restored',
  );
  await run('keys freeze stored --self alice');
  await run('keys unfreeze stored --self alice');
  await run('console setup http://localhost:9001 --self alice');
  await run('notifications test --self alice');
  await run('reload --self alice');
  product.write('stored/passphrase', 'another passphrase for tests\n');
  await run('passphrase change --self alice --new-passphrase-file stored/passphrase');
  await run('passphrase check --self alice --passphrase-file stored/passphrase');
  await run('passphrase check --self alice');
}
