/**
 * Fuzzes SSH certificates and logins. The decoders must refuse a mutated message, or show every change in it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import * as fc from 'fast-check';
import { parseKnownHosts } from '#src/policy/catalog/known-hosts.js';
import { decodeMessage, describe, type MessageTypeName } from '#src/policy/content/content.js';
import { isInNetworks } from '#src/policy/rules/networks.js';
import { keyOn, refused } from '../support/input/content.js';
import { anythingFor, cases, refusalWith, spoiledText } from '../support/input/fuzz.js';
import {
  certificateContent,
  edwardsKey,
  FOR_HOST,
  keyBlob,
  loginContent,
  options,
  principals,
  string,
  strings,
} from '../support/programs/ssh.js';

const point = p256.Point.BASE.multiply(7n).toBytes(false);
const blob = keyBlob(point);
const server = edwardsKey();
const context = { key: keyOn('P-256', 7n), hosts: parseKnownHosts(`@cert-authority * ${server.line}`) };
const isRefusal = refusalWith('CONTENT');

/** Returns the complete text that an approver sees, or undefined if the message is refused. */
async function shown(kind: MessageTypeName, message: Uint8Array): Promise<string | undefined> {
  try {
    const lines = describe(await decodeMessage(kind, message, context));
    for (const line of lines) assert.ok(/^[ -~]*$/.test(line) && line.length <= 80, line);
    return lines.join('\n');
  } catch (error) {
    if (isRefusal(error)) return undefined;
    throw error;
  }
}

const certificate = certificateContent(blob, {
  principals: principals('deploy', 'ann'),
  criticalOptions: options('force-command=backup', 'source-address=10.0.0.0/8'),
  extensions: options('login@github.com=ann', 'permit-pty'),
});

test('a mutated message is refused or shown, and is never valid as both message types', async () => {
  const issued = (content: Uint8Array) => Buffer.concat([content, string(server.sign(content))]);
  const algorithm = string('ecdsa-sha2-nistp256-cert-v01@openssh.com');
  const own = issued(certificateContent(server.blob, { algorithm, key: strings('nistp256', point) }));
  const plain = loginContent(blob, undefined);
  const honest = [
    certificate,
    plain,
    strings('session-bind@openssh.com', server.blob, server.sign(Buffer.alloc(32, 9)), plain),
    loginContent(own, issued(certificateContent(server.blob, FOR_HOST)), { algorithm }),
  ];
  const readers = async (message: Uint8Array): Promise<number> =>
    [await shown('ssh', message), await shown('ssh-certificate', message)].filter(Boolean).length;
  for (const message of honest) assert.equal(await readers(message), 1);
  await fc.assert(
    fc.property(anythingFor(fc.constantFrom(...honest)), async (message) => (await readers(message)) < 2),
    cases(),
  );
});

test('every bit of a certificate except its nonce affects the text that is shown', async () => {
  const before = await shown('ssh-certificate', certificate);
  const nonce = certificate.indexOf(Buffer.alloc(32, 1));
  for (let bit = 0; bit < 8 * certificate.length; bit += 1) {
    const [at, message] = [bit >> 3, Buffer.from(certificate)];
    message[at]! ^= 1 << (bit & 7);
    const isSame = (await shown('ssh-certificate', message)) === before;
    assert.equal(isSame, at >= nonce && at < nonce + 32, `byte ${at}`);
  }
});

test('a million principals or options are refused because of their size', async () => {
  const many = string(Buffer.alloc(8_000_000));
  for (const field of ['principals', 'criticalOptions', 'extensions'])
    await refused(
      'ssh-certificate',
      certificateContent(blob, { [field]: many }),
      context,
      /65536 are allowed/,
    );
});

test('a mutated network is within 10.0.0.0/8 only if its text says so', async () => {
  const isAllowed = isInNetworks(['10.0.0.0/8']);
  const texts = spoiledText(fc.constantFrom('10.1.0.0/16', '10.2.3.4', '::ffff:10.0.0.1/128'));
  await fc.assert(
    fc.property(texts, (text) => !isAllowed(text) || /^10(\.\d+){3}(\/([89]|[123]\d))?$/.test(text)),
    cases(),
  );
});
