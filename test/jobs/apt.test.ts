// Runs the commands of docs/integrations/apt.md. apt reads the repository from a folder, and has its own
// configuration and state. GnuPG and Sequoia, which apt uses from Debian 13 on, also verify the signatures.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { lacks } from '../support/input/content.js';
import { follow, startRecipe } from '../support/programs/recipe.js';
import { TORTURE } from '../support/torture.js';

const PROGRAMS = ['apt-get', 'apt-ftparchive', 'dpkg-deb', 'gpg', 'gpgv', 'sqv'];
const OPENPGP = 'node "$EXAMPLES/openpgp.mjs"';
const CONTROL =
  'Package: shop\nVersion: 1\nArchitecture: all\nMaintainer: apt@example.com\nDescription: A shop';

test('the guide docs/integrations/apt.md works', {
  skip: TORTURE ? (PROGRAMS.map(lacks).find(Boolean) ?? false) : 'only in the long form',
}, async (context) => {
  const { daemons, shell, blocks, next, approve } = await startRecipe(context, 'apt', (block, folder) =>
    block
      .replaceAll('/etc/apt', `${folder}/system/etc/apt`)
      .replaceAll('https://apt.example.com', `copy:${folder}/public`),
  );
  const read = (name: string): string => readFileSync(join(daemons.cwd, name), 'utf8');
  const write = (name: string, data: string | Uint8Array): void =>
    writeFileSync(join(daemons.cwd, name), data);
  const sign = (words: string): Promise<unknown> =>
    Promise.all([shell.run(`${OPENPGP} ${words} --key archive`), approve()]);
  const update = 'rm -rf system/var/lib/apt/lists/*; apt-get update';

  write('apt.conf', `Dir "${daemons.cwd}/system";\n`);
  await shell.run(`export APT_CONFIG=$PWD/apt.conf GNUPGHOME=$(mktemp -d)
    mkdir -p public system/etc/apt/{apt.conf,preferences,sources.list}.d system/var/{lib/apt/lists,lib/dpkg,cache/apt}
    touch system/var/lib/dpkg/status
    mkdir -p -m 755 shop/DEBIAN; echo '${CONTROL}' >shop/DEBIAN/control; dpkg-deb --build shop public`);

  const [exported] = await Promise.all([follow(shell, next('--out example.asc')), approve()]);
  await shell.run('gpg --dearmor <example.asc >example.gpg');
  const release = follow(shell, next('InRelease'));
  const request = await daemons.waiting('bob');
  await Promise.all([release, approve()]);

  await context.test('an approver gets the hash of the request only from the signed file', async () => {
    const shown = JSON.stringify(request);
    const check = next('--check')
      .replace('CODE', /check code ([\w-]+)/.exec(shown)![1]!)
      .replace('node', 'ECDSA_MPC_URL= ECDSA_MPC_SECRET= node');
    const hashOf = async (file: string): Promise<string> =>
      (await follow(shell, check.replace('Release', file))).slice(-64);
    write('Other', `Origin: other\n${read('Release')}`);
    assert.ok(shown.includes(await hashOf('Release')), shown);
    assert.ok(!shown.includes(await hashOf('Other')));
  });

  await context.test('apt accepts the repository, and downloads its package', async () => {
    await follow(shell, next('apt-get update'));
    await shell.run('apt-get download shop; cmp shop_1_all.deb public/shop_1_all.deb');
    assert.deepEqual(blocks, []);
  });

  await context.test('apt refuses a changed release, a changed index and an unknown key', async () => {
    for (const [file, from, to, refusal] of [
      ['public/InRelease', 'Date:', 'Origin: other\nDate:', /BADSIG|sqv returned an error/],
      ['public/Packages', 'Version: 1', 'Version: 2', /Hash Sum mismatch/],
      ['system/etc/apt/keyrings/example.asc', /.*/s, '', /NO_PUBKEY|sqv returned an error/],
    ] as const) {
      const original = read(file);
      write(file, original.replace(from, to));
      const printed = await shell.type(update);
      write(file, original);
      assert.match(printed, refusal);
      assert.match(printed, /^failed: apt-get update/m);
    }
  });

  await context.test('a rejection leaves the published release in place', async () => {
    const before = read('public/InRelease');
    await daemons.atRest();
    const signing = shell.type(`${OPENPGP} clearsign Other --key archive --out public/InRelease`);
    await daemons.call('bob', 'reject', { id: (await daemons.waiting('bob')).id, reason: 'not our build' });
    assert.match(await signing, /not our build.*^failed: /ms);
    assert.equal(read('public/InRelease'), before);
    await daemons.atRest();
  });

  await context.test('apt, gpgv and sqv accept Release.gpg until Release is changed', async () => {
    await shell.run('rm public/InRelease; cp Release public');
    await sign('detach-sign Release --out public/Release.gpg');
    const files = '--keyring ./example.gpg public/Release.gpg public/Release';
    assert.match(await shell.run(`gpgv ${files}`), /Good signature from "Example Archive <apt@example.com>"/);
    assert.equal(await shell.run(`sqv ${files}`), exported.slice(-40));
    await shell.run(update);
    write('public/Release', read('Other'));
    for (const command of [`gpgv ${files}`, `sqv ${files}`, update])
      assert.match(await shell.type(command), /^failed: /m);
  });

  await context.test('gpgv accepts a text with dashes, trailing spaces and mixed line ends', async () => {
    write('odd', '-----BEGIN PGP SIGNATURE-----\r\n- café \t\n\nend');
    await sign('clearsign odd --out odd.asc');
    await shell.run('gpgv --keyring ./example.gpg --output verified odd.asc');
    assert.equal(read('verified').trimEnd(), '-----BEGIN PGP SIGNATURE-----\n- café\n\nend');
  });

  await context.test('the example refuses wrong arguments', async () => {
    write('binary', Uint8Array.of(0xff));
    for (const [words, refusal] of [
      ['sign Release --key archive --out x', /^usage: /],
      ['clearsign Release --key archive', /^usage: /],
      ['clearsign Release --check abc', /whole check code/],
      ['clearsign binary --key archive --out x', /not valid for encoding utf-8/],
    ] as const)
      assert.match(await shell.type(`${OPENPGP} ${words}`), refusal);
  });
});
