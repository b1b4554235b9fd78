/**
 * Tests that a party's configuration files still load after an editor or email has changed their encoding or
 * line breaks.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { editSettings } from '#src/apps/cli/settings-file.js';
import { readToken } from '#src/apps/endpoints/http/token.js';
import { parseJson } from '#src/core/json-file.js';
import { savedText } from '#src/core/saved-text.js';
import { setAt } from '#src/policy/authoring/json-edits.js';
import { parseKnownHosts } from '#src/policy/catalog/known-hosts.js';
import { parseAcceptedPolicy } from '#src/policy/parse.js';
import { APPROVALS_FILE } from '#src/policy/policy.js';
import { loadIdentity } from '#src/signer/certificates/identity.js';
import { loadCluster } from '#src/signer/config/cluster.js';
import { loadSettings } from '#src/signer/config/settings.js';
import { PolicyFile } from '#src/signer/daemon/approvals/policy-file.js';
import { folderInMemory } from '#src/signer/storage/files/folder.js';
import { policyFile } from '../../support/approvals/approvals.js';
import {
  encodedForms,
  pemForms,
  savedForms,
  unmarkedForms,
  wrapped,
} from '../../support/input/saved-forms.js';
import { command } from '../../support/processes/command.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);

/**
 * Saves the file in each of the given forms, and asserts that `read` returns the same result as for the clean
 * file.
 */
function isSame(name: string, forms: typeof savedForms, read: () => unknown): void {
  const path = join(folder, name);
  const [clean, expected] = [readFileSync(path, 'utf8'), read()];
  for (const [form, saved] of forms(clean)) {
    writeFileSync(path, saved);
    assert.deepEqual(read(), expected, `${name}: ${form}`);
  }
}

test('cluster.json, settings.json, certificates and TLS keys are read however they were saved', async () => {
  const parties = ['ann', 'ben'].map((name, at) => ({
    ...{ name, address: `127.0.0.1:${8001 + at}`, cert: `${name}.pem`, key: `${name}.key` },
  }));
  const path = join(folder, 'cluster.json');
  writeFileSync(path, JSON.stringify({ ca_cert: 'ca.pem', parties }, null, 2));
  writeFileSync(join(folder, 'settings.json'), '{\n"approval": "auto"\n}\n', { mode: 0o600 });
  await command(['certs'], { cwd: folder });
  isSame('cluster.json', savedForms, () => loadCluster(path));
  isSame('settings.json', savedForms, () => loadSettings({ stateFolder: folder }));
  for (const name of ['ca.pem', 'ann.pem', 'ann.key'])
    isSame(name, pemForms, () => {
      const { sign: _, authority, ...identity } = loadIdentity(loadCluster(path), 'ann');
      return [identity, authority.raw];
    });
});

test('reads a bearer token however it was saved, and reports a token that spans several lines', () => {
  const path = join(folder, 'token');
  writeFileSync(path, `${'0a'.repeat(32)}\n`, { mode: 0o600 });
  isSame('token', savedForms, () => readToken(path));
  writeFileSync(path, wrapped('0a'.repeat(32), 40));
  assert.throws(() => readToken(path), /has several lines/);
});

test('refuses UTF-16 without a byte order mark, and names the cause', () => {
  const path = join(folder, 'unmarked');
  for (const [name, saved] of unmarkedForms('0a'.repeat(32))) {
    writeFileSync(path, saved, { mode: 0o600 });
    assert.throws(() => readToken(path), { code: 'FILE', hint: /byte order mark/ }, name);
  }
});

test('approvals.json in a state folder has the hash of the clean file in every encoding', () => {
  const text = `${JSON.stringify(policyFile(), null, 2)}\n`;
  const { hash } = parseAcceptedPolicy(text, APPROVALS_FILE);
  const state = folderInMemory();
  const context = { self: 'alice', audit: { approvalPolicy: hash }, record: assert.fail, emit: () => {} };
  for (const [name, saved] of encodedForms(text)) {
    state.replace(APPROVALS_FILE, new Uint8Array(saved));
    assert.equal(new PolicyFile(context as never, state).policy?.hash, hash, name);
  }
});

test('parsing known_hosts gives the same fingerprints as ssh-keygen, even with wrapped lines', () => {
  const expected = new Map<string, string>();
  let text = '';
  for (const type of ['ed25519', 'ecdsa', 'rsa']) {
    const path = join(folder, type);
    execFileSync('ssh-keygen', ['-q', '-t', type, '-N', '', '-C', 'a comment', '-f', path]);
    expected.set(
      execFileSync('ssh-keygen', ['-lf', path], { encoding: 'utf8' }).split(' ')[1]!,
      `${type}.example`,
    );
    text += `${type}.example ${readFileSync(`${path}.pub`, 'utf8')}`;
  }
  const forms = [
    ...savedForms(text).map(([, saved]) => savedText(saved)),
    ...[20, 64, 76].map((width) => wrapped(text, width)),
    text.replaceAll(' ', '\n'),
  ];
  for (const form of forms) {
    const hosts = parseKnownHosts(form);
    for (const [fingerprint, name] of expected) assert.equal(hosts.get(fingerprint), name, form);
  }
  assert.equal(
    parseKnownHosts(wrapped(text.replace(/^(?=.)/gm, '@revoked '), 76)).get([...expected.keys()][0]!),
    undefined,
  );
});

test('a settings file that is not JSON, or is nested too deeply, is not edited', () => {
  const path = join(folder, 'edited.json');
  for (const text of ['', '{"listen": 1,}', `{"a":${'['.repeat(100_000)}${']'.repeat(100_000)}}`]) {
    writeFileSync(path, text);
    assert.throws(() => editSettings(path, (json) => setAt(json, ['listen'], 2)), { code: 'CONFIG' });
    assert.equal(readFileSync(path, 'utf8'), text);
  }
});

test('rejects invalid JSON with the line and the cause', () => {
  for (const [text, hint] of [
    ['{"a": "http://b#\'",\n// why\n"b": 1}', /line 2 has a comment/],
    ['{"a": [1,\n]}', /line 1 has a comma before a closing bracket/],
    ['{\n\n"a": "wrap\nped"}', /line 3 has a string that does not end: its line was wrapped/],
    ['{“a”: 1}', /line 1 has other quotes/],
    ['{\u00a0"a": 1}', /line 1 has a no-break space/],
    ['{\0\0\0}', /neither UTF-8 nor UTF-16/],
  ] as const)
    assert.throws(() => parseJson(text, 'a.json'), { code: 'CONFIG', hint });
});
