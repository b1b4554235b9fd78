// Tests long-running parties, like daemons, that are connected by TLS within one process. Covers peer events
// outside of sessions, and concurrent operations that end independently.
import assert from 'node:assert/strict';
import { getEventListeners, once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { type Completed, completePending, pendingRounds } from '#src/mpc/protocol/pending.js';
import { makeCertificates } from '#src/signer/certificates/trial-ca.js';
import { loadCluster, partiesOf } from '#src/signer/config/cluster.js';
import { type OperationLimits, type Party, withParty } from '#src/signer/party/party.js';
import { openSession } from '#src/signer/party/session.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { outcomeOf } from '../../support/protocol/memory-network.js';
import { until } from '../../support/until.js';

const clusterFolder = clusterFolders();
const { cwd } = await clusterFolder('parties', ['alice', 'bob']);
const cluster = loadCluster(join(cwd, 'cluster.json'));
const kind = { curve: curveByName('P-256'), policy: cluster.policy };
const logger = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

/** A party that keeps running until it is stopped. */
class Staying {
  readonly heard: string[] = [];
  readonly stopping = new AbortController();
  readonly ended: Promise<void>;
  party: Party | undefined;

  constructor(readonly self: PartyName) {
    const note = (what: string): void => void this.heard.push(what);
    const options = {
      cluster,
      self,
      logger,
      emit: () => {},
      signal: this.stopping.signal,
      timeoutMillis: 60_000,
      connectTimeoutMillis: 60_000,
    };
    this.ended = withParty(options, async (party) => {
      this.party = party;
      party.setPeerHandler({
        control: (from, subject, body) => note(`${from}: ${subject} ${Buffer.from(body)}`),
        lost: (peer, { code }) => note(`${peer}: ${code}`),
        link: (peer, up) => note(`${peer} is ${up ? 'up' : 'down'}`),
        refuse: (operation) =>
          operation === 'unwanted' ? new MpcError('USAGE', 'this is not wanted here') : undefined,
      });
      await once(this.stopping.signal, 'abort');
    });
  }

  hears(what: string): Promise<boolean> {
    return until(() => this.heard.includes(what), `${this.self} to hear: ${what}`);
  }

  /** Runs a trivial operation that needs both parties. */
  operation(name: string, limits: OperationLimits = {}): Promise<Completed | undefined> {
    const plan = {
      id: name,
      operation: 'test',
      parties: partiesOf(cluster),
      rounds: pendingRounds(kind.curve),
    };
    return this.party!.runWithSessions(
      kind,
      (session) =>
        openSession({ ...session, progress: () => {} }, plan, (run) =>
          completePending(run, kind.curve, {
            pending: [],
            holds: () => false,
            loadShare: () => assert.fail('nothing is pending'),
          }),
        ),
      limits,
    );
  }

  async stop(): Promise<void> {
    this.stopping.abort(new MpcError('INTERRUPTED', 'stopped'));
    await this.ended;
  }
}

describe('two long-running parties', async () => {
  const [alice, bob] = [new Staying('alice'), new Staying('bob')];
  await Promise.all([alice.hears('bob is up'), bob.hears('alice is up')]);

  test('receive control messages outside of sessions', async () => {
    await alice.party!.sendControlMessage('bob', 'greeting', Buffer.from('hello'));
    await bob.hears('alice: greeting hello');
  });

  test('run many operations at once, and each one ends independently', async () => {
    const listening = () => getEventListeners(alice.stopping.signal, 'abort').length;
    const before = listening();
    const names = Array.from({ length: 20 }, (_, k) => `operation ${k}`);
    const ending = new AbortController();
    // Only alice takes part in these three. Each fails for its own reason, which must not affect any other
    // operation.
    const alone = [
      alice.operation('given up', { signal: ending.signal }),
      alice.operation('too long', { timeoutMillis: 1 }),
      alice.operation('unwanted'),
    ].map(outcomeOf);
    const together = names.flatMap((name) => [alice.operation(name), bob.operation(name)]);
    ending.abort(new MpcError('INTERRUPTED', 'no longer wanted'));
    const errors = (await Promise.all(alone)).map((outcome) =>
      'error' in outcome ? outcome.error : undefined,
    );
    assert.deepEqual(
      errors.map((error) => error?.code),
      ['INTERRUPTED', 'TIMEOUT', 'PEER_ABORTED'],
    );
    assert.match(errors[1]!.message, /^the operation took longer than 1ms: not heard from bob/);
    assert.deepEqual(new Set(await Promise.all(together)), new Set([undefined]));
    assert.equal(listening(), before, 'ended operations still listen');
  });

  test('reconnect with a renewed certificate, but only if it is from the same CA', async () => {
    const linkAtBob = () => bob.party!.peerFacts('alice');
    const before = linkAtBob();
    assert.ok(before.up && before.certificate);
    rmSync(join(cwd, 'certs/alice-cert.pem'));
    rmSync(join(cwd, 'certs/alice-key.pem'));
    await assert.rejects(alice.party!.renew(), { code: 'CERTIFICATE' });
    assert.deepEqual(linkAtBob().connectedSince, before.connectedSince);
    await makeCertificates(cluster);
    bob.heard.length = 0;
    await alice.party!.renew();
    await bob.hears('alice is up');
    assert.notDeepEqual(linkAtBob().connectedSince, before.connectedSince);
    await Promise.all([alice.operation('renewed'), bob.operation('renewed')]);

    rmSync(join(cwd, 'certs'), { recursive: true });
    await makeCertificates(cluster);
    await assert.rejects(alice.party!.renew(), { code: 'CERTIFICATE', message: /is not the CA that/ });
    await Promise.all([alice.operation('still up'), bob.operation('still up')]);
  });

  test('are notified when the other one stops', async () => {
    await bob.stop();
    await alice.hears('bob: PEER_LEFT');
    await alice.stop();
    assert.ok(alice.heard.includes('bob is down'));
  });
});
