// Pays in the coin and in a token through real daemons and anvil, while daemons are killed and one machine is
// lost. Each id is submitted at two parties, and every third needs two approvers, who approve whatever they
// are asked. It makes 300 payments, in the long form only: the moments of its kills cannot be repeated,
// unlike those in simulation/product.
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { rmSync } from 'node:fs';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Address, parseUnits } from 'viem';
import { asMpcError } from '#src/core/errors.js';
import { hasEnded, type Payment } from '#src/signer/public-types/payment.js';
import { CONSOLES, PEOPLE, policyFile } from '../../support/approvals/approvals.js';
import { writeRecoveryKey } from '../../support/backups/settings.js';
import { standIn } from '../../support/chain/artifacts.js';
import { Chain, call, newAddress } from '../../support/chain/chain.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { openKeystore } from '../../support/storage/stored-keys.js';
import { TORTURE } from '../../support/torture.js';

const NAMES = ['alice', 'bob', 'charlie'] as const;
const ROUNDS = 15;
const PER_ROUND = 20;
/** A crash holds payments up for about a minute. A new setup can take as long on a busy machine. */
const STANDSTILL_SECONDS = 300;

const chain = await Chain.start(1);
after(() => chain.node.stop());
const usdc = await chain.deploy(standIn('Usdc'));
const tokens = [{ chain: 1, address: usdc.address, symbol: 'USDC', decimals: 6 }];
const policy = { threshold: 2, of: NAMES };
const { cwd } = await clusterFolders()('kills', NAMES, { multiplication: 'ot', policy, tokens });
const recoveryKeys = new Map<string, string>(NAMES.map((self) => [self, writeRecoveryKey(cwd, self)]));
const settingsOf = (self: string): object => ({
  approval: 'policy',
  backup: { to: recoveryKeys.get(self) },
  nodes: [{ chain: 1, url: chain.node.url }],
});
const daemons = await DaemonProcesses.prepare(cwd, NAMES, settingsOf);

const transfers = ['ETH', 'USDC'].flatMap((asset) =>
  [
    { name: `small in ${asset}`, amount: '20', approvals: 0 },
    { name: `large in ${asset}`, amount: '50', approvals: 2 },
  ].map((rule) => ({ ...rule, operation: 'sign', chain: 1, asset, function: 'transfer', fee: '0.1' })),
);
const rules = [...transfers, { name: 'keygen', operation: 'keygen', approvals: 0 }];
const POLICY = { text: JSON.stringify({ ...policyFile(), tokens, rules }) };

interface Order {
  readonly id: string;
  readonly asset: 'ETH' | 'USDC';
  readonly amount: string;
  readonly to: Address;
}

function rethrowBugs(cause: unknown): void {
  if (['BUG', 'DISAGREEMENT'].includes(asMpcError(cause).code)) throw cause;
}

/** Repeats a payment at random parties until it has ended. A daemon that is killed gives no answer. */
async function payUntilEnded(order: Order, signal: AbortSignal): Promise<Payment | undefined> {
  while (!signal.aborted) {
    const self = NAMES[randomInt(NAMES.length)]!;
    try {
      await daemons.call(self, 'pay', { payments: [order] });
      const { payment } = await daemons.call(self, 'payment', { id: order.id, wait: 5_000 });
      if (hasEnded(payment.state)) return payment;
    } catch (cause) {
      rethrowBugs(cause);
      await sleep(500);
    }
  }
  return undefined;
}

/** The approvals that consoles have taken since the latest kill. */
const given = new Set<string>();

/** Approves all that waits for people at `self`, and returns the ids of those requests. */
async function approveAt(self: (typeof NAMES)[number]): Promise<string[]> {
  const { hash } = await daemons.call(self, 'approval-policy', {});
  const ids = (await daemons.requests(self)).flatMap(({ id, waitsForPeople }) => (waitsForPeople ? id : []));
  const person = ({ alice: 'ann', bob: 'bea', charlie: 'cleo' } as const)[self];
  for (const id of ids.filter((each) => !given.has(`${each} ${self}`))) {
    const decision = { person, decision: 'approved', until: Date.now() + 3_600_000, policy: hash! } as const;
    const approval = PEOPLE[person].approve(id, decision, { origin: CONSOLES[self] });
    await daemons.call(self, 'give-approval', { id, approval });
    given.add(`${id} ${self}`);
  }
  return ids;
}

async function run(self: string, ...args: readonly string[]): Promise<void> {
  const { status, stderr } = await daemons.run(self, ...args);
  assert.equal(status, 0, stderr);
}

async function replaceMachine(self: string): Promise<void> {
  rmSync(daemons.stateOf(self), { recursive: true });
  (await openKeystore(daemons.stateOf(self), { party: self }))[Symbol.dispose]();
  daemons.configure(self, settingsOf(self));
  await run(self, 'backup', 'recover', 'share.backup', `--recovery-key=${self}.key.pem`);
}

test('each id is paid once, although it is repeated at other parties, daemons are killed, and a machine is lost', {
  skip: !TORTURE && 'only in the long form',
}, async (t) => {
  await daemons.startAll();
  for (const self of NAMES) await daemons.call(self, 'install-approvals', POLICY);
  await daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] });
  await run('bob', 'backup', 'create', '--to=bob.pub.pem', '--out=share.backup');
  const account = (await daemons.call('alice', 'public-key', {})).ethereum as Address;
  await chain.node.fund(account, 10n ** 22n);
  await chain.send(call(usdc, 'mint', [account, 10n ** 12n]));

  const approved = new Set<string>();
  let isOver = false;
  let [count, longest, since] = [0, 0, process.uptime()];
  async function approveAndWatch(): Promise<void> {
    for (; !isOver && !t.signal.aborted; await sleep(1_000)) {
      for (const self of NAMES)
        for (const id of (await approveAt(self).catch(rethrowBugs)) ?? []) approved.add(id);
      const now = await chain.client.getTransactionCount({ address: account });
      longest = Math.max(longest, process.uptime() - since);
      if (longest > STANDSTILL_SECONDS) {
        const { payments } = await daemons.call('alice', 'payments', {});
        const open = payments.flatMap(({ id, state, reason }) => (hasEnded(state) ? [] : `${id} ${reason}`));
        assert.fail(`the account stands still at the nonce ${count}:\n${open.join('\n')}`);
      }
      if (now > count) [count, since] = [now, Math.max(since, process.uptime())];
    }
  }
  const watching = approveAndWatch();

  const calls = new Map<Order, Promise<(Payment | undefined)[]>>();
  for (let round = 0; round < ROUNDS; round += 1) {
    for (let at = 0; at < PER_ROUND; at += 1) {
      const order: Order = {
        id: `invoice-${round}-${at}`,
        asset: at % 2 ? 'ETH' : 'USDC',
        amount: (round + at) % 3 ? '1' : '50',
        to: newAddress(),
      };
      calls.set(order, Promise.all([payUntilEnded(order, t.signal), payUntilEnded(order, t.signal)]));
      await sleep(randomInt(200));
    }
    // On a busy machine, kills at fixed times would leave the daemons no time to sign.
    while (count <= round * PER_ROUND) await Promise.race([sleep(100), watching]);
    await sleep(randomInt(1_000));
    const victim = NAMES[round % NAMES.length]!;
    // Approved payments may wait for a signer that is away.
    since = Number.POSITIVE_INFINITY;
    await daemons.kill(victim);
    given.clear();
    if (round === 1) await replaceMachine(victim);
    await daemons.start(victim);
    if (round === 1) await daemons.call(victim, 'install-approvals', POLICY);
    since = process.uptime();
  }

  await Promise.race([Promise.all(calls.values()), watching]);
  isOver = true;
  await watching;
  for (const [{ id, asset, amount, to }, ended] of calls) {
    const [first, second] = await ended;
    assert.deepEqual(
      [first!.state, second!.state, first!.hash],
      ['paid', 'paid', second!.hash],
      `${id}: ${first!.reason}`,
    );
    const [token, decimals] = asset === 'USDC' ? [usdc, 6] : [undefined, 18];
    assert.equal(await chain.balance(to, token), parseUnits(amount, decimals), id);
  }
  await daemons.stopAll();
  assert.equal(await chain.client.getTransactionCount({ address: account }), calls.size);
  assert.ok(approved.size >= calls.size / 3);
  t.diagnostic(
    `${calls.size} paid, ${approved.size} requests approved for ${calls.size / 3} payments, at most ${Math.ceil(longest)} s without a transaction`,
  );
});
