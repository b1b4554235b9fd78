// Unauthenticated clients connect to every party throughout a ceremony. The ceremony must succeed, and the
// log must have only a few lines about those clients.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Credentials, TestAuthority } from '../support/network/certs.js';
import { flood, type Visit, visits } from '../support/network/unauthenticated.js';
import {
  assertSigned,
  doneOf,
  eitherMultiplication,
  logged,
  startParty,
} from '../support/processes/ceremonies.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { Chance, count, TORTURE } from '../support/torture.js';

const makeFolder = clusterFolders();
const FLOOD = 1_000;

/**
 * Connects to `port` repeatedly until `stop` is aborted, cycling through all types of unauthenticated client.
 * Returns the number of connections.
 */
async function knock(port: number, manners: readonly Visit[], stop: AbortSignal): Promise<number> {
  let visited = 0;
  for (; !stop.aborted; visited += 1) {
    await manners[visited % manners.length]!(port);
    await sleep(20);
  }
  return visited;
}

// In the short form, test/signer/network/unauthenticated.test.ts sends such clients to a transport.
test('a ceremony succeeds although unauthenticated clients keep connecting to every party', {
  skip: !TORTURE && 'only in the long form',
}, async (t) => {
  const chance = new Chance(t);
  const sizes = [2, 3, 4];
  for (const [round, size] of sizes.entries()) {
    const parties = ['alice', 'bob', 'charlie', 'dave'].slice(0, size);
    const { cwd, ports } = await makeFolder(`strangers-${round}`, parties);
    const pem = (name: string) => readFileSync(join(cwd, 'certs', `${name}.pem`), 'utf8');
    const authority = await TestAuthority.load({ cert: pem('rootCA'), key: pem('rootCA-key') });
    const own = new Map<string, Credentials>(
      parties.map((name) => [name, { cert: pem(`${name}-cert`), key: pem(`${name}-key`) }]),
    );
    const manners = Object.values(await visits(parties, authority, own));
    const over = new AbortController();
    const knocking = ports.map((port) => knock(port, manners, over.signal));
    const multiplication = eitherMultiplication(chance);
    const running = parties.map((party) => startParty(cwd, party, ['--receiver=all', multiplication]));
    const flooded = chance.between(0, size);
    const flooding = running[flooded]!.begins(chance.pick(['keygen', 'setup'])).then(() =>
      flood(ports[flooded]!, FLOOD, over.signal),
    );
    const allEnded = Promise.all(running.map((party) => party.ended));
    await Promise.race([allEnded, running[0]!.begins('backup-again').catch(() => {})]);
    over.abort();
    const visited = await Promise.all(knocking);
    await flooding;

    const ended = await allEnded;
    assertSigned(ended.map(doneOf));
    for (const [index, each] of ended.entries()) {
      assert.ok(visited[index]! > manners.length, 'every manner was tried');
      const lines = logged(each, 'dropped a connection');
      assert.ok(lines.length > 0 && lines.length <= 11, `${lines.length} lines`);
    }
    const came = visited.reduce((sum, number) => sum + number, FLOOD);
    count(t, 'strangers turned away', came);
    count(t, 'ceremonies ended well', 1);
  }
});
