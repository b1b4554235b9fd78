// Tests that a recovery key is refused while its private half is on the party's machine.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { checkPrivateKeyIsAway } from '#src/apps/cli/actions/exposed-recovery-key.js';
import { readRecipientText } from '#src/signer/party/backups/recipient-text.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';

const { folder: root, remove } = temporaryFolder();
after(remove);

const newPair = () => generateKeyPairSync('ec', { namedCurve: 'P-256' });
const [{ publicKey, privateKey }, other] = [newPair(), newPair()];
const PUBLIC = publicKey.export({ type: 'spki', format: 'pem' });
const PRIVATE = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
const ENCRYPTED = privateKey.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'p' });

function folderWith(files: Readonly<Record<string, string | Uint8Array>>): string {
  const folder = mkdtempSync(join(root, 'folder-'));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
  return folder;
}

const check = (file: string, ...folders: string[]): void =>
  checkPrivateKeyIsAway(file, readRecipientText(file), folders);
const exposed = (name: string) => ({ code: 'FILE', message: new RegExp(`/?${name}$`) });

test('finds the private key beside the public one, under any name and in any usual form', () => {
  for (const [name, content] of Object.entries({
    'notes.txt': PRIVATE,
    sec1: privateKey.export({ type: 'sec1', format: 'pem' }),
    'r.key': privateKey.export({ type: 'pkcs8', format: 'der' }),
    windows: Buffer.from(`\ufeff${PRIVATE.replaceAll('\n', '\r\n')}`, 'utf16le'),
    'r.key.pem': ENCRYPTED,
  }))
    assert.throws(
      () => check(join(folderWith({ 'r.pub.pem': PUBLIC, [name]: content }), 'r.pub.pem')),
      exposed(name),
    );
});

test("finds it in the working folder, in the party's folders, behind a link, and for a trustee", (t) => {
  const file = join(folderWith({ 'r.pub.pem': PUBLIC }), 'r.pub.pem');
  const safe = folderWith({ 'r.pub.pem': PUBLIC, secret: PRIVATE });
  assert.throws(() => check(file, safe), exposed('secret'));
  const link = join(folderWith({}), 'link');
  symlinkSync(join(safe, 'r.pub.pem'), link);
  assert.throws(() => check(link), exposed('secret'));
  const trustees = {
    policy: { and: ['ann', 'ben'] },
    keys: { ann: 'ann.pem', ben: join(safe, 'r.pub.pem') },
  };
  const ann = other.publicKey.export({ type: 'spki', format: 'pem' });
  assert.throws(
    () => check(join(folderWith({ list: JSON.stringify(trustees), 'ann.pem': ann }), 'list')),
    exposed('secret'),
  );
  const cwd = process.cwd();
  t.after(() => process.chdir(cwd));
  process.chdir(safe);
  assert.throws(() => check(file), exposed('secret'));
});

test('accepts other keys, pipes, dead links and missing folders', () => {
  const folder = folderWith({
    'r.pub.pem': PUBLIC,
    'r.key.pem': other.privateKey.export({ type: 'pkcs8', format: 'pem' }),
    'web.key': ENCRYPTED,
  });
  execFileSync('mkfifo', [join(folder, 'r.key')]);
  symlinkSync('nowhere', join(folder, 'r.pem'));
  assert.doesNotThrow(() => check(join(folder, 'r.pub.pem'), join(folder, 'missing')));
});

test('finds a file that is named like a key among more files than it reads', () => {
  const many = Object.fromEntries(Array.from({ length: 600 }, (_, at) => [`${at}.backup`, '']));
  const folder = folderWith({ ...many, 'r.pub.pem': PUBLIC, 'zz-private': PRIVATE });
  assert.throws(() => check(join(folder, 'r.pub.pem')), exposed('zz-private'));
});
