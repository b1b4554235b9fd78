/** The TLS private key of a running party must not be in the JavaScript heap. Only OpenSSL needs it. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { getHeapSnapshot } from 'node:v8';
import { loadCluster } from '#src/signer/config/cluster.js';
import { withParty } from '#src/signer/party/party.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';

const clusterFolder = clusterFolders();
const logger = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

/** Returns all live strings in this thread's heap. Long strings are truncated. */
async function livingStrings(): Promise<readonly string[]> {
  const chunks: Buffer[] = [];
  for await (const chunk of getHeapSnapshot()) chunks.push(chunk as Buffer);
  return (JSON.parse(Buffer.concat(chunks).toString()) as { strings: string[] }).strings;
}

test('the private key is not a live string after the start or after a renewal', async () => {
  const { cwd } = await clusterFolder('key', ['alice', 'bob']);
  const cluster = loadCluster(join(cwd, 'cluster.json'));
  const options = {
    cluster,
    self: 'alice',
    logger,
    emit: () => {},
    signal: new AbortController().signal,
    timeoutMillis: 60_000,
    connectTimeoutMillis: 60_000,
  };
  const found = await withParty(options, async (party) => {
    const started = await livingStrings();
    await party.renew();
    return [started, await livingStrings()];
  });
  const { keyPath, certPath } = cluster.parties[0]!;
  const bodyOf = (path: string) => readFileSync(path, 'utf8').split('\n')[1]!;
  const [key, certificate] = [bodyOf(keyPath), bodyOf(certPath)];
  for (const strings of found) {
    assert(
      strings.some((text) => text.includes(certificate)),
      'the certificate would have been found',
    );
    assert.deepEqual(strings.filter((text) => text.includes(key)).length, 0);
  }
});
