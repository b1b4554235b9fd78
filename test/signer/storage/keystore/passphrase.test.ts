import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, beforeEach, test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { CREDENTIAL, PASSPHRASE_VARIABLE, readPassphrase } from '#src/signer/storage/keystore/passphrase.js';
import { secretOf, temporaryFolder } from '../../../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);
let live = 0;
beforeEach(() => {
  live = Secret.live;
});
afterEach(() => assert.equal(Secret.live, live, 'secrets are left'));

function fileOf(name: string, content: string | Uint8Array, mode = 0o600): string {
  const path = join(folder, name);
  writeFileSync(path, content);
  chmodSync(path, mode);
  return path;
}

const textOf = async (sources: Parameters<typeof readPassphrase>[0]): Promise<string> => {
  using passphrase = await readPassphrase(sources);
  return Buffer.from(passphrase.bytes).toString();
};

const named = (file: string, isNew = false) => textOf({ file, environment: {}, isNew });

test('uses the first source that exists', async () => {
  const file = fileOf('named', 'from the option\n');
  const variable = fileOf('variable', 'from the variable\n');
  const credentials = join(folder, 'credentials');
  mkdirSync(credentials);
  const credential = fileOf(join('credentials', CREDENTIAL), 'from systemd', 0o440);
  const environment = { [PASSPHRASE_VARIABLE]: variable, CREDENTIALS_DIRECTORY: credentials };
  const prompt = async () => secretOf('from the terminal');
  assert.ok(credential);
  assert.equal(await textOf({ file, environment, prompt, isNew: false }), 'from the option');
  assert.equal(await textOf({ environment, prompt, isNew: false }), 'from the variable');
  const systemd = { [PASSPHRASE_VARIABLE]: '', CREDENTIALS_DIRECTORY: credentials };
  assert.equal(await textOf({ environment: systemd, prompt, isNew: false }), 'from systemd');
  // A service may have only other credentials. The prompt is then used.
  for (const none of [{}, { CREDENTIALS_DIRECTORY: folder }, { CREDENTIALS_DIRECTORY: '' }])
    assert.equal(await textOf({ environment: none, prompt, isNew: false }), 'from the terminal');
});

test('strips one final newline from the passphrase', async () => {
  for (const [content, passphrase] of [
    ['pass phrase', 'pass phrase'],
    ['pass phrase\n', 'pass phrase'],
    ['pass phrase\r\n', 'pass phrase'],
    ['pass phrase\n\n', 'pass phrase\n'],
    [' pass\nphrase \n', ' pass\nphrase '],
    ['pass phrase\r', 'pass phrase\r'],
  ] as const)
    assert.equal(await named(fileOf('newline', content)), passphrase, JSON.stringify(content));
});

test('a file that cannot be used is refused', async () => {
  const open = fileOf('open', 'passphrase', 0o640);
  await assert.rejects(named(open), {
    code: 'FILE',
    message: `${open} is open to other users`,
    hint: `run: chmod 600 ${open}`,
  });
  const link = join(folder, 'link');
  symlinkSync(open, link);
  await assert.rejects(named(link), { code: 'FILE', message: /is open to other users$/ });
  for (const empty of ['', '\n', '\r\n'])
    await assert.rejects(named(fileOf('empty', empty)), {
      code: 'FILE',
      message: /has 0 bytes, not 1 to 4096$/,
    });
  await assert.rejects(named(fileOf('long', 'x'.repeat(4097))), {
    code: 'FILE',
    message: /has 4097 bytes, not 1 to 4096$/,
  });
  assert.equal((await named(fileOf('long', 'x'.repeat(4096)))).length, 4096);
  await assert.rejects(named(join(folder, 'nowhere')), { code: 'FILE', message: /does not exist$/ });
  await assert.rejects(named(folder), { code: 'FILE' });
  const environment = { [PASSPHRASE_VARIABLE]: join(folder, 'nowhere') };
  await assert.rejects(textOf({ environment, prompt: async () => secretOf('unused'), isNew: false }), {
    code: 'FILE',
  });
});

test('a new passphrase needs eight characters, however many bytes they take', async () => {
  for (const long of ['12345678', 'päßwörtä', '🔑🔑🔑🔑🔑🔑🔑🔑'])
    assert.equal(await named(fileOf('new', long), true), long);
  for (const short of ['1234567', 'pässwor', '🔑🔑🔑']) {
    await assert.rejects(named(fileOf('new', short), true), {
      code: 'USAGE',
      message: /fewer than 8 characters$/,
    });
    assert.equal(await named(fileOf('new', short)), short);
  }
});

test('for a new folder, creates a missing passphrase file with a random passphrase', async () => {
  const file = join(folder, 'random');
  await assert.rejects(named(file), { code: 'FILE', message: /does not exist$/ });
  const made: string[] = [];
  // A file that the environment variable names is never created. Another tool provides it, so it may appear
  // later, and a file created here might not persist.
  await assert.rejects(textOf({ environment: { [PASSPHRASE_VARIABLE]: file }, isNew: true }), {
    code: 'FILE',
  });
  const sources = { file, environment: {}, isNew: true };
  const passphrase = await textOf({ ...sources, made: (path) => made.push(path) });
  assert.match(passphrase, /^[\w-]{32}$/);
  assert.ok(new Set(passphrase).size > 10);
  assert.equal(statSync(file).mode & 0o777, 0o600);
  assert.equal(await textOf({ ...sources, made: (path) => made.push(path) }), passphrase);
  assert.deepEqual(made, [file]);
  const other = join(folder, 'other');
  assert.notEqual(await named(other, true), passphrase);
  await assert.rejects(named(join(folder, 'no-folder', 'random'), true), { code: 'FILE' });
});

test('prompts twice for a new passphrase, and once for an existing one', async () => {
  const asked: string[] = [];
  const answering =
    (...answers: string[]) =>
    async (question: string): Promise<Secret> => {
      asked.push(question);
      return secretOf(answers.shift()!);
    };
  assert.equal(await textOf({ environment: {}, prompt: answering('old'), isNew: false }), 'old');
  assert.equal(asked.length, 1);
  const twice = answering('long enough', 'long enough');
  assert.equal(await textOf({ environment: {}, prompt: twice, isNew: true }), 'long enough');
  assert.equal(asked.length, 3);
  await assert.rejects(
    textOf({ environment: {}, prompt: answering('long enough', 'long enougj'), isNew: true }),
    {
      code: 'USAGE',
      message: 'the two passphrases differ',
    },
  );
  await assert.rejects(textOf({ environment: {}, prompt: answering('short', 'short'), isNew: true }), {
    code: 'USAGE',
  });
  const answers = [secretOf('long enough')];
  const broken = async (): Promise<Secret> =>
    answers.shift() ?? Promise.reject(new Error('the terminal is gone'));
  await assert.rejects(textOf({ environment: {}, prompt: broken, isNew: true }), /the terminal is gone/);
});

test('without any source, the error lists the ways to provide a passphrase', async () => {
  await assert.rejects(textOf({ environment: {}, isNew: false }), {
    code: 'USAGE',
    hint: /--passphrase-file or \$ECDSA_MPC_PASSPHRASE_FILE.* credential ecdsa-mpc-passphrase/,
  });
});
