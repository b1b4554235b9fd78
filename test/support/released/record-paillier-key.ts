/**
 * Records test/fixtures/paillier-VERSION with the program of a release, for test/apps/cli/released-paillier.test.ts:
 *
 *     node dist/test/support/released/record-paillier-key.js VERSION
 */
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { linesOf, Product } from '../../interface/product.js';
import { freePort } from '../network/ports.js';
import { buildRelease, COMMITS, type Release } from './checkout.js';
import { FIXTURES } from './released-formats.js';
import { saveState } from './state-folders.js';

const PARTIES = ['alice', 'bob'] as const;

const version = process.argv[2] as Release;
assert.ok(Object.hasOwn(COMMITS, version), `name one of the releases ${Object.keys(COMMITS).join(', ')}`);
const fixture = join(FIXTURES, `paillier-${version}`);
assert.ok(!existsSync(fixture), `${fixture} exists, and the fixture of a release must never change`);

using product = new Product(buildRelease(version, 'program'));

/** Runs a command of the release that must succeed, and returns its standard output. */
async function run(line: string): Promise<string> {
  const { output, status } = product.start(line);
  assert.equal(await status, 0, `${line}: ${output.stdout}${output.stderr}`);
  return output.stdout;
}

const parties: object[] = [];
for (const name of PARTIES) {
  const address = `127.0.0.1:${await freePort()}`;
  parties.push({ name, address, cert: `certs/${name}.pem`, key: `certs/${name}.key` });
}
product.write('cluster.json', { ca_cert: 'certs/ca.pem', multiplication: 'paillier', parties });
await run('certs');
// With Paillier, every release makes the pairwise setup as part of the key generation.
const [made] = await Promise.all(
  PARTIES.map((self) => run(`keygen --self ${self} --json --connect-timeout 5m --timeout 10m`)),
);

for (const self of PARTIES) saveState(join(product.folder, 'state', self), join(fixture, self));
const { curve, publicKey } = linesOf(made!).at(-1);
writeFileSync(join(fixture, 'key.json'), `${JSON.stringify({ curve, publicKey }, null, 2)}\n`);
writeFileSync(
  join(fixture, 'README.md'),
  `State folders of two parties with one key and its Paillier setup, as version ${version} (commit ${COMMITS[version]}) wrote them.
Every later version must sign with this setup: never make it anew. test/support/released/record-paillier-key.ts recorded it.
The passphrase is "a passphrase for tests". It protects nothing else.
`,
);
