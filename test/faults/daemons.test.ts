// Several callers request signatures from four daemons over TLS, while the daemons are killed and restarted
// at random moments and the key is refreshed. Every request must end with a signature or an error, no request
// may be signed twice, and the audit logs must agree.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { asMpcError, type ErrorCode, type MpcError, type PartyName } from '#src/core/errors.js';
import type { EventSink } from '#src/signer/party/events.js';
import type { AuditRecord } from '#src/signer/storage/audit/record.js';
import { assertSigned, DaemonProcesses } from '../support/daemons/daemon-processes.js';
import type { TcpProxy } from '../support/network/proxy.js';
import { proxyLines } from '../support/processes/ceremonies.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { Chance, count, TORTURE } from '../support/torture.js';
import { until } from '../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie', 'dave'];
const makeFolder = clusterFolders();

const SIGNATURES = 150;
/** The number of callers at each party. Each sends its next request as soon as it has an answer. */
const CALLERS = 2;
/**
 * The number of requests between two kills, two refreshes, and two cut connections. Each range includes its
 * lower bound and excludes its upper bound.
 */
const BETWEEN = {
  kills: [5, 11],
  refreshes: [25, 40],
  cuts: [1, 4],
} as const;
/**
 * How long to wait for the next of these events. The limit is generous, because restarted daemons have a lot
 * of work to do.
 */
const LONGEST_SECONDS = 600;

/**
 * The error codes with which a request may fail while daemons are being killed. Either a party was gone, or a
 * party went on to use the key exclusively because it had not yet learned that another party was gone.
 */
const FAIR_ENDS: readonly ErrorCode[] = ['UNREACHABLE', 'PEER_LEFT', 'PEER_ABORTED', 'DISAGREEMENT'];

interface Asked {
  readonly self: PartyName;
  /** The message to sign. It is undefined for a refresh. */
  readonly message?: string;
  /** The request id, once the daemon has reported it. */
  id?: string;
  signature?: string;
  error?: MpcError;
}

/** Sends requests while it kills daemons, refreshes the key and cuts connections. */
class Storm {
  readonly #daemons: DaemonProcesses;
  readonly #chance: Chance;
  readonly #quorum: number;
  readonly #proxies: readonly TcpProxy[];
  readonly #configs: (self: PartyName) => readonly string[];
  readonly asked: Asked[] = [];
  /** The parties that are currently being killed or restarted. */
  readonly #down = new Set<PartyName>();
  kills = 0;
  cuts = 0;

  constructor(
    daemons: DaemonProcesses,
    chance: Chance,
    {
      quorum,
      proxies,
      configs,
    }: {
      readonly quorum: number;
      readonly proxies: readonly TcpProxy[];
      readonly configs: (self: PartyName) => readonly string[];
    },
  ) {
    this.#daemons = daemons;
    this.#chance = chance;
    this.#quorum = quorum;
    this.#proxies = proxies;
    this.#configs = configs;
  }

  /** Runs until all signatures have been requested, and every caller has its answer. */
  async rage(): Promise<void> {
    const callers = PARTIES.flatMap((self) => Array.from({ length: CALLERS }, () => this.#call(self)));
    await Promise.all([
      ...callers,
      this.#nowAndThen(BETWEEN.kills, () => this.#kill()),
      this.#nowAndThen(BETWEEN.refreshes, () => this.#refresh(this.#chance.pick(PARTIES))),
      ...(this.#proxies.length > 0 ? [this.#nowAndThen(BETWEEN.cuts, () => this.#cut())] : []),
    ]);
  }

  get #signaturesAsked(): number {
    return this.asked.filter(({ message }) => message !== undefined).length;
  }

  get #isOver(): boolean {
    return this.#signaturesAsked >= SIGNATURES;
  }

  /**
   * Runs `act` each time that a random number of further signatures has been requested, until all have been
   * requested.
   */
  async #nowAndThen([from, below]: readonly [number, number], act: () => Promise<void>): Promise<void> {
    for (let next = 0; ;) {
      next = this.#signaturesAsked + this.#chance.between(from, below);
      if (next >= SIGNATURES) return;
      await until(() => this.#signaturesAsked >= next, `${next} signatures are asked for`, LONGEST_SECONDS);
      await act();
    }
  }

  async #call(self: PartyName): Promise<void> {
    while (!this.#isOver) {
      const text = `message ${this.asked.length + 1}`;
      const quorum = this.#chance.between(0, 2) === 0 ? this.#anyQuorum(self) : undefined;
      await this.#ask({ self, message: text }, async (asked, emit) => {
        const params = { items: [{ message: Buffer.from(text) }], quorum };
        const result = await this.#daemons.request(self, 'sign', params, emit);
        assertSigned(result, text);
        asked.signature = result.signatures![0]!.der!;
      });
    }
  }

  #refresh(self: PartyName): Promise<void> {
    return this.#ask({ self }, (_asked, emit) => this.#daemons.request(self, 'refresh', {}, emit));
  }

  #anyQuorum(self: PartyName): PartyName[] {
    const others = this.#chance.shuffle(PARTIES.filter((name) => name !== self));
    return [self, ...others.slice(0, this.#quorum - 1)];
  }

  /** Sends a request as soon as its daemon is running, and records the result. */
  async #ask(asked: Asked, request: (asked: Asked, emit: EventSink) => Promise<unknown>): Promise<void> {
    await until(() => !this.#down.has(asked.self), `${asked.self} is up`, LONGEST_SECONDS);
    this.asked.push(asked);
    try {
      await request(asked, (event) => {
        if (event.event === 'request') asked.id = event.id;
      });
    } catch (error) {
      if (error instanceof assert.AssertionError) throw error;
      asked.error = asMpcError(error);
    }
  }

  async #kill(): Promise<void> {
    const victims = this.#chance.shuffle(PARTIES).slice(0, this.#chance.pick([1, 1, 1, 2]));
    await Promise.all(
      victims.map(async (self) => {
        const [before, after] = [this.#chance.between(0, 800), this.#chance.between(0, 1_500)];
        await sleep(before);
        this.#down.add(self);
        await this.#daemons.kill(self);
        this.kills += 1;
        await sleep(after);
        await this.#daemons.start(self, ...this.#configs(self));
        await this.#daemons.linked(self);
        this.#down.delete(self);
      }),
    );
  }

  async #cut(): Promise<void> {
    const proxy = this.#chance.pick(this.#proxies);
    proxy.cutAfter = this.#chance.between(0, 50_000);
    this.cuts += 1;
  }
}

const requested = (records: readonly AuditRecord[]): string[] =>
  records.flatMap((record) => (record.event === 'requested' ? [record.id] : []));

const about = (records: readonly AuditRecord[], id: string): AuditRecord[] =>
  records.filter((record) => 'id' in record && record.id === id);

const isEnd = (record: AuditRecord): boolean =>
  ['done', 'failed', 'undecided'].includes(record.event) ||
  (record.event === 'decided' && record.decision === 'rejected');

/**
 * Checks that every request has a final record in the audit logs, and that the logs agree with each other and
 * with the answers.
 */
function assertAccounted(
  asked: readonly Asked[],
  logs: ReadonlyMap<PartyName, readonly AuditRecord[]>,
): void {
  const signatures = new Map<string, string>();
  for (const [self, records] of logs) {
    for (const id of new Set(requested(records))) {
      const life = about(records, id);
      assert.ok(isEnd(life.at(-1)!), `${self}: ${id} has no end`);
      assert.ok(life.filter(({ event }) => event === 'signing').length <= 1, `${self}: ${id} began twice`);
      for (const record of life) {
        if (record.event !== 'done' || record.signatures === undefined) continue;
        const [signature] = record.signatures as [string];
        assert.equal(signatures.get(id) ?? signature, signature, `${id} has two signatures`);
        signatures.set(id, signature);
      }
    }
  }
  for (const { self, id, signature, error, message } of asked) {
    // A request has no id if its daemon was killed before it recorded anything, or refused to start the
    // request.
    if (id === undefined) assert.ok(error, `${message} has neither an id nor an error`);
    else {
      const end = about(logs.get(self)!, id).at(-1);
      assert.ok(end && isEnd(end), `${self} has forgotten ${id}`);
      if (signature !== undefined) assert.equal(signatures.get(id), signature);
    }
    if (error) assert.ok(FAIR_ENDS.includes(error.code), `${self}: ${error.code}: ${error.message}`);
  }
}

interface Kind {
  /** The number of parties, out of four, that must sign. */
  readonly quorum: number;
  readonly multiplication: 'ot' | 'paillier';
  readonly isCut?: boolean;
}

const KINDS: readonly Kind[] = [
  { quorum: 3, multiplication: 'ot' },
  { quorum: 4, multiplication: 'ot' },
  { quorum: 3, multiplication: 'paillier' },
  { quorum: 3, multiplication: 'ot', isCut: true },
];

const textOf = ({ quorum, multiplication, isCut }: Kind): string =>
  `${quorum} of four sign, ${multiplication}${isCut ? ', over connections that are cut' : ''}`;

async function endure(t: TestContext, kind: Kind): Promise<void> {
  const chance = new Chance(t);
  const { quorum, multiplication, isCut = false } = kind;
  const cluster = await makeFolder(`${quorum}-${multiplication}${isCut ? '-cut' : ''}`, PARTIES, {
    ...{ multiplication, policy: { threshold: quorum, of: PARTIES } },
  });
  const daemons = await DaemonProcesses.prepare(cluster.cwd, PARTIES, () => ({
    approval: 'auto',
    presignatures: 2,
    requestTimeout: '5m',
  }));
  await daemons.startAll();
  const { publicKey } = await daemons.request('alice', 'keygen', {});
  await daemons.atRest();

  const lines = isCut ? await proxyLines(cluster, PARTIES) : undefined;
  const configs = (self: PartyName) =>
    lines ? [lines.config(self), `--multiplication=${multiplication}`] : [];
  if (lines) {
    await daemons.stopAll();
    await daemons.startAll(configs);
  }
  const storm = new Storm(daemons, chance, { quorum, proxies: lines?.proxies ?? [], configs });
  await storm.rage();

  await daemons.atRest();
  for (const { status, stderr } of await daemons.stopAll()) assert.equal(status, 0, stderr);
  await daemons.startAll(configs);
  for (const self of PARTIES) {
    const result = await daemons.request(self, 'sign', { items: [{ message: Buffer.from(self) }] });
    assert.equal(result.publicKey, publicKey);
    assertSigned(result, self);
  }
  await daemons.atRest();
  await daemons.stopAll();
  await lines?.close();

  const { faults } = await daemons.verifyLogs();
  assert.deepEqual(faults, []);
  assertAccounted(storm.asked, new Map(PARTIES.map((self) => [self, daemons.records(self)])));
  const { asked, kills, cuts } = storm;
  const signed = asked.filter(({ signature }) => signature !== undefined).length;
  count(t, 'daemons killed', kills);
  count(t, 'signatures of daemons', signed);
  for (const code of FAIR_ENDS) {
    const ended = asked.filter(({ error }) => error?.code === code);
    count(t, `requests of daemons that ended with ${code}`, ended.length);
  }
  if (isCut) count(t, 'lines between daemons cut', cuts);
}

// In the short form, test/signer/daemon/stress.test.ts checks this with daemons in one process.
describe('every request is accounted for while daemons are killed and restarted', () => {
  for (const kind of KINDS)
    test(textOf(kind), { skip: !TORTURE && 'only in the long form' }, (t) => endure(t, kind));
});
