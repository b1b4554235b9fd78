import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { passkeyDomain } from '#src/signer/approvals/console/console-addresses.js';
import { checkConsole } from '#src/signer/approvals/console/own-console.js';
import { consoleSchema } from '#src/signer/config/endpoint-settings.js';
import { writeWebCertificate } from '../../support/network/web-certificate.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);
const domainOf = (alice: string, bob: string): string =>
  passkeyDomain(new Map(Object.entries({ alice, bob })));

test('the passkey domain is the longest domain that all consoles share', () => {
  assert.equal(domainOf('http://localhost:1', 'https://localhost:2'), 'localhost');
  assert.equal(domainOf('https://a.mpc.example.co.uk', 'https://b.example.co.uk:9443'), 'example.co.uk');
  assert.equal(domainOf('https://a.tail1.ts.net', 'https://b.tail1.ts.net'), 'tail1.ts.net');
});

test('rejects console addresses at which a shared passkey cannot work', () => {
  for (const [url, why] of Object.entries({
    'https://192.0.2.1': /IP address/,
    'https://[::1]:9443': /IP address/,
    'http://a.example.org': /plain HTTP/,
    'a.example.org:9443': /not an https URL/,
    'https://a.example.org/console': /more than a host/,
    'https://alice': /not a full domain/,
    'http://localhost:9001': /no common domain/,
    'https://b.example.org': /same address/,
  }))
    assert.throws(() => domainOf(url, 'https://b.example.org'), why);
  for (const suffix of ['org', 'local', 'co.uk', 'duckdns.org', 'compute-1.amazonaws.com'])
    assert.throws(() => domainOf(`https://a.${suffix}`, `https://b.${suffix}`), /only the public suffix/);
});

test("the console's certificate must cover its host name and be currently valid", (t) => {
  writeWebCertificate(folder, '*.example.org');
  const check = (origin: string): void =>
    checkConsole(
      'alice',
      consoleSchema(folder).parse({
        address: '127.0.0.1:1',
        origin,
        cert: 'web.pem',
        key: join(folder, 'web.key'),
      }),
    );
  check('https://a.example.org');
  assert.throws(() => check('https://a.b.example.org'), /does not cover a\.b\.example\.org/);
  assert.throws(() => check('http://localhost'), /plain HTTP/);
  t.mock.method(Date, 'now', () => Date.UTC(2200, 0));
  assert.throws(() => check('https://a.example.org'), /is valid only from/);
});
