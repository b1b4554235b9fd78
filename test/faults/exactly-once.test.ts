// A client pays over HTTPS with idempotency keys, and retries every call that fails. Daemons are killed at
// random moments, including the one that the client calls. Each payment must be signed once, and counted once
// in the spend totals.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { request } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { computeAddress, formatEther, hexlify, keccak256, parseEther, recoverAddress } from 'ethers';
import type { PartyName } from '#src/core/errors.js';
import type { DescribedSignature } from '#src/signer/api/schemas.js';
import { SPENDING_FILE, spendingSchema } from '#src/signer/approvals/spending/spending-file.js';
import { AUDIT_FILE } from '#src/signer/storage/audit/log.js';
import type { AuditRecord } from '#src/signer/storage/audit/record.js';
import { freePort } from '../signer/network/node.js';
import { policyFile } from '../support/approvals/approvals.js';
import { COIN_CURVES, COINS, type Coin, type CoinCurve } from '../support/daemons/coins.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { Chance, count, either, TORTURE } from '../support/torture.js';
import { until } from '../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
/** The number of payments for the key on each curve. */
const PAYMENTS: Readonly<Record<CoinCurve, number>> = either(
  { secp256k1: 12, Ed25519: 0, 'BIP-340': 0 },
  { secp256k1: 1000, Ed25519: 300, 'BIP-340': 300 },
);
/** The number of payments that the client has in progress at a time. */
const AT_A_TIME = 6;
/**
 * The number of payments that begin between two kills. The range includes its lower bound and excludes its
 * upper bound.
 */
const BETWEEN_KILLS = either([6, 7] as const, [6, 24] as const);
/** The groups of parties that are killed together. Every group is used once before any is used again. */
const VICTIMS = either(
  [['alice'], ['bob', 'charlie']],
  [['alice'], ['bob'], ['charlie'], ['alice', 'bob'], ['bob', 'charlie'], ['alice'], PARTIES],
);
/** How long one payment may take, including all retries. */
const LONGEST_SECONDS = 600;

const rulesFor = ({ rule }: Coin) => [
  { name: 'new keys', operation: 'keygen', approvals: 0 },
  {
    ...{ name: 'payments', operation: 'sign', ...rule, function: 'transfer' },
    ...{ amount: '1', perDay: '1000', fee: '0.01', approvals: 0 },
  },
];

/** A reply of the daemon, with its HTTP status. */
interface Reply {
  readonly status: number;
  readonly request?: string;
  readonly signatures?: readonly DescribedSignature[];
  readonly code?: string;
  readonly message?: string;
}

interface Payment {
  readonly idempotencyKey: string;
  /** The amount with 18 decimals, for every coin. */
  readonly amount: bigint;
  readonly message: Buffer;
  /** All replies of the daemon for this payment. */
  readonly replies: Reply[];
}

/**
 * Creates a payment with a unique amount. Otherwise, a payment that is counted twice could hide another that
 * is not counted at all.
 */
function paymentOf(coin: Coin, key: Uint8Array, number: number): Payment {
  const amount = BigInt(number + 1) * parseEther('0.0001');
  const message = Buffer.from(coin.payment(key, formatEther(amount)));
  return { idempotencyKey: `invoice-${number}`, amount, message, replies: [] };
}

/** A client application that uses only the HTTPS API. */
class Shop {
  readonly #url: string;
  readonly #ca: Buffer;
  readonly #authorization: string;
  repetitions = 0;

  constructor(url: string, ca: Buffer, token: string) {
    this.#url = url;
    this.#ca = ca;
    this.#authorization = `Bearer ${token}`;
  }

  /** Submits the payment repeatedly, until it is signed or its outcome is reported as unknown. */
  async pay(payment: Payment): Promise<void> {
    const deadline = performance.now() + LONGEST_SECONDS * 1000;
    for (; ; this.repetitions += 1) {
      const reply = await this.#try(payment).catch((error: NodeJS.ErrnoException) => {
        assert.match(error.code ?? error.message, /^(ECONNREFUSED|ECONNRESET|EPIPE)$/);
      });
      if (reply?.status === 200 || reply?.code === 'UNDECIDED') return;
      const said = `${payment.idempotencyKey}: ${JSON.stringify(payment.replies.at(-1))}`;
      assert.ok(reply === undefined || reply.status === 503, said);
      assert.ok(performance.now() < deadline, said);
      await sleep(either(1_000, 200));
    }
  }

  async #try(payment: Payment): Promise<Reply> {
    const params = { items: [{ message: payment.message.toString('base64') }] };
    let reply = await this.#ask(payment, '/v1/sign', params);
    while (reply.status === 202) reply = await this.#ask(payment, `/v1/requests/${reply.request}?wait=30`);
    return reply;
  }

  async #ask({ idempotencyKey, replies }: Payment, path: string, params?: object): Promise<Reply> {
    const headers = {
      authorization: this.#authorization,
      ...(params && { 'idempotency-key': idempotencyKey }),
    };
    const reply = await new Promise<Reply>((resolve, reject) => {
      request(this.#url + path, { method: params ? 'POST' : 'GET', headers, ca: this.#ca }, (response) =>
        json(response).then((body) => resolve({ ...(body as object), status: response.statusCode! }), reject),
      )
        .on('error', reject)
        .end(params && JSON.stringify(params));
    });
    replies.push(reply);
    return reply;
  }
}

/**
 * Waits until the audit log of `self` has a new `signing` record, or until `isOver` says that none will come.
 */
async function nextSigning(daemons: DaemonProcesses, self: PartyName, isOver: () => boolean): Promise<void> {
  await using log = await open(join(daemons.stateOf(self), AUDIT_FILE));
  const { size } = await log.stat();
  const buffer = Buffer.alloc(256 * 1024);
  const hasCome = async (): Promise<boolean> => {
    const { bytesRead } = await log.read(buffer, 0, buffer.length, size);
    return buffer.subarray(0, bytesRead).includes('"event":"signing"');
  };
  await until(async () => isOver() || (await hasCome()), `${self} signs`, LONGEST_SECONDS);
}

/**
 * Lets the shop make all payments, and kills daemons while they are in progress. Returns the number of kills.
 */
async function storm(
  daemons: DaemonProcesses,
  shop: Shop,
  payments: readonly Payment[],
  chance: Chance,
): Promise<number> {
  let [begun, ended, allowed, kills] = [0, 0, 0, 0];
  const pay = async (): Promise<void> => {
    // Start only as many payments as are allowed before the next kill. Otherwise, the two remaining parties
    // would sign all payments while the third restarts.
    while (
      await until(() => begun < allowed || begun === payments.length, 'the next kill', LONGEST_SECONDS)
    ) {
      if (begun === payments.length) return;
      if (begun === allowed) continue;
      await shop.pay(payments[begun++]!);
      ended += 1;
    }
  };
  const kill = async (): Promise<void> => {
    for (let turns: string[][] = []; allowed < payments.length;) {
      if (turns.length === 0) turns = chance.shuffle(VICTIMS);
      const victims = turns.pop()!;
      allowed = Math.min(payments.length, allowed + chance.between(BETWEEN_KILLS[0], BETWEEN_KILLS[1]));
      const last = allowed - chance.between(0, AT_A_TIME);
      await until(() => begun >= last, `${last} payments have begun`, LONGEST_SECONDS);
      // A signing takes only a few milliseconds, so random kills seldom hit it. Half of the kills therefore
      // wait until a partial signature is about to be sent, and in the short form all do.
      if (TORTURE && chance.between(0, 2) === 0) await sleep(chance.between(0, 80));
      else await nextSigning(daemons, either('bob', chance.pick(PARTIES)), () => ended === allowed);
      await Promise.all(victims.map((self) => daemons.kill(self)));
      kills += victims.length;
      await Promise.all(victims.map((self) => daemons.start(self)));
      await daemons.linked();
    }
  };
  await Promise.all([kill(), ...Array.from({ length: AT_A_TIME }, pay)]);
  return kills;
}

const distinct = <T>(all: readonly T[]): T[] => [...new Set(all)];

/**
 * Groups one party's audit records by payment. Payments are matched by message hash, so their request ids do
 * not matter.
 */
function recordsOf(
  records: readonly AuditRecord[],
  payments: readonly Payment[],
): Map<Payment, AuditRecord[]> {
  const byHash = new Map(
    payments.map((each) => [createHash('sha256').update(each.message).digest('hex'), each]),
  );
  const byId = new Map<string, Payment | undefined>();
  const found = new Map(payments.map((each) => [each, [] as AuditRecord[]]));
  for (const record of records) {
    if (record.event === 'requested') byId.set(record.id, byHash.get(record.items?.[0]?.split(' ')[1] ?? ''));
    const payment = 'id' in record ? byId.get(record.id) : undefined;
    if (payment !== undefined) found.get(payment)!.push(record);
  }
  return found;
}

/** Counts the signings that were in progress at some party when its daemon was killed. */
function cutOffIn(logs: readonly (readonly AuditRecord[])[]): number {
  const cutOff = new Set<string>();
  for (const records of logs) {
    const begun = new Set<string>();
    for (const record of records) {
      if (record.event === 'signing') begun.add(record.id);
      else if (record.event === 'done' || record.event === 'undecided') begun.delete(record.id);
      else if (record.event === 'opened') for (const id of begun) cutOff.add(id);
    }
  }
  return cutOff.size;
}

function sumAt(daemons: DaemonProcesses, self: PartyName): bigint {
  const folder = daemons.stateOf(self);
  if (!readdirSync(folder).includes(SPENDING_FILE)) return 0n;
  const { entries } = spendingSchema.parse(JSON.parse(readFileSync(join(folder, SPENDING_FILE), 'utf8')));
  return entries.reduce((sum, { amount }) => sum + parseEther(amount), 0n);
}

const makeFolder = clusterFolders();

async function payThroughKills(context: TestContext, curve: CoinCurve): Promise<void> {
  const coin = COINS[curve];
  const policy = { threshold: 2, of: PARTIES };
  const { cwd } = await makeFolder(`once-${curve}`, PARTIES, {
    curve: 'secp256k1',
    multiplication: 'ot',
    policy,
  });
  const port = await freePort();
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    approval: 'policy',
    presignatures: self === 'alice' ? 4 : 0,
    api: self === 'alice' ? { address: `127.0.0.1:${port}` } : undefined,
  }));
  await daemons.startAll();
  const text = JSON.stringify({ ...policyFile(), rules: rulesFor(coin) });
  for (const self of PARTIES) await daemons.call(self, 'install-approvals', { text });
  await daemons.request('alice', 'keygen', { name: 'treasury', curve, kinds: [coin.kind] });
  const key = Buffer.from((await daemons.call('alice', 'public-key', {})).publicKey, 'hex');
  const client = await daemons.call('alice', 'add-client', {
    name: 'shop',
    keys: ['treasury'],
    may: ['sign'],
  });
  const ca = readFileSync(join(cwd, 'certs', 'rootCA.pem'));
  const shop = new Shop(`https://localhost:${port}`, ca, `${client.accessKeyId}.${client.secretAccessKey}`);
  const payments = Array.from({ length: PAYMENTS[curve] }, (_, number) => paymentOf(coin, key, number));

  const kills = await storm(daemons, shop, payments, new Chance(context));
  const { repetitions } = shop;
  // Submit all payments once more, as a shop would that has lost its records.
  for (const payment of payments) await shop.pay(payment);
  await daemons.atRest();
  await daemons.stopAll();

  const logs = new Map(PARTIES.map((self) => [self, recordsOf(daemons.records(self), payments)]));
  for (const payment of payments) {
    const { idempotencyKey, message, replies } = payment;
    const records = [...logs.values()].flatMap((log) => log.get(payment)!);
    const details = `${idempotencyKey}\n${[...replies, ...records].map((each) => JSON.stringify(each)).join('\n')}`;
    const answered = replies.flatMap(({ signatures = [] }) => signatures);
    const logged = records.flatMap((record) => (record.event === 'done' && record.signatures) || []);
    const signatures = distinct([...answered.map(({ der, signature }) => der ?? signature), ...logged]);
    // No outcome may be unknown. None of the reasons for `undecided` in docs/develop/requests.md applies,
    // because all daemons restart with their own state folders.
    assert.ok(!replies.some(({ code }) => code === 'UNDECIDED'), details);
    assert.equal(signatures.length, 1, details);
    assert.ok(
      answered.length > 0 && coin.isSigned(key, message, Buffer.from(signatures[0]!, 'hex')),
      details,
    );
    for (const { r, s, recovery } of curve === 'secp256k1' ? answered : []) {
      const signature = { r: `0x${r}`, s: `0x${s}`, v: 27 + recovery! };
      assert.equal(recoverAddress(keccak256(message), signature), computeAddress(hexlify(key)), details);
    }
    const signings = records.filter((record) => record.event === 'signing');
    const ids = [...signings.map(({ id }) => id), ...replies.flatMap(({ request: id = [] }) => id)];
    assert.equal(distinct(ids).length, 1, details);
    for (const log of logs.values())
      assert.ok(log.get(payment)!.filter(({ event }) => event === 'signing').length <= 1, details);
  }
  for (const [self, log] of logs) {
    const counted = payments.filter((each) => log.get(each)!.some(({ event }) => event === 'signing'));
    const sum = counted.reduce((all, { amount }) => all + amount, 0n);
    assert.equal(sumAt(daemons, self), sum, `the sum of ${self}`);
  }
  const files = PARTIES.map((self) => join(daemons.stateOf(self), AUDIT_FILE));
  const verified = await daemons.run('alice', 'audit', 'verify', ...files);
  assert.equal(verified.status, 0, verified.stdout + verified.stderr);

  count(context, 'payments signed once', payments.length);
  count(context, 'signings that a kill has cut off', cutOffIn(PARTIES.map((self) => daemons.records(self))));
  count(context, 'payments repeated', repetitions);
  count(context, 'daemons killed', kills);
}

for (const curve of COIN_CURVES.filter((each) => PAYMENTS[each] > 0))
  test(`${PAYMENTS[curve]} payments on ${curve} are signed once each, while daemons are killed`, (context) =>
    payThroughKills(context, curve));
