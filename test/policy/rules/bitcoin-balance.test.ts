/**
 * A property test with random rules and PSBTs. The oracle is a model of the wallet's balance, which knows
 * where each coin is and does not use the decoder. The cost of an allowed request to the wallet must be
 * within the rule's limits, and must match the summary.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { address } from 'bitcoinjs-lib';
import { formatUnits, parseUnits } from 'viem';
import { type DecodedMessage, decodeMessage } from '#src/policy/content/content.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { policyFile } from '../../support/approvals/approvals.js';
import {
  ann,
  type Coin,
  descriptorOf,
  keyOf,
  own,
  psbtOf,
  shared,
  single,
  taproot,
} from '../../support/input/psbts.js';
import { Chance, count, either } from '../../support/torture.js';

type Form = 'wpkh' | 'wrapped' | 'pkh' | 'taproot' | 'multisig' | 'foreign';
type Holding = readonly [form: Form, path: string, value: bigint];

interface Transaction {
  readonly inputs: readonly Holding[];
  readonly outputs: readonly Holding[];
}

const scripts = new Map<string, Coin>();

function scriptOf(form: Form, path: string): Coin {
  if (form === 'taproot') return taproot(path);
  if (form === 'multisig') return shared(path);
  // A foreign output falsely claims to be change: it has the wallet's derivation data, but another key's
  // script.
  return form === 'foreign'
    ? { ...single(path), script: single(path, 'wpkh', ann).script }
    : single(path, form);
}

function coinOf([form, path, value]: Holding): Coin & { value: bigint } {
  if (!scripts.has(form + path)) scripts.set(form + path, scriptOf(form, path));
  return { ...scripts.get(form + path)!, value };
}

const addressOf = (holding: Holding): string => address.fromOutputScript(coinOf(holding).script);
const total = (holdings: readonly Holding[]): bigint =>
  holdings.reduce((sum, [, , value]) => sum + value, 0n);
const btc = (satoshi: bigint): string => formatUnits(satoshi, 8);

const [ECDSA, SCHNORR] = [keyOf(own), keyOf(own, 'BIP-340')];
const wallets = [{ descriptor: descriptorOf() }];

const read = ({ inputs, outputs }: Transaction): Promise<DecodedMessage> =>
  decodeMessage('bitcoin', psbtOf(inputs.map(coinOf), outputs.map(coinOf)).toBuffer(), {
    key: inputs[0]![0] === 'taproot' ? SCHNORR : ECDSA,
    wallets,
  });

/** Returns the range of addresses that contains `path`, such as `m/7/0-1/*`. */
const rangeOf = (path: string): string => path.replace(/\/\d+$/, '/*').replace(/\/[01]\/\*$/, '/0-1/*');

const isTooFar = (path: string): boolean => Number(path.split('/').at(-1)) > 1e6;

/**
 * Returns the outputs that leave the wallet, which are those that docs/integrations/bitcoin.md does not count
 * as change.
 */
function lost({ inputs, outputs }: Transaction): readonly Holding[] {
  const family = (form: Form): Form => (form === 'wrapped' || form === 'pkh' ? 'wpkh' : form);
  return outputs.filter(([form, path]) => {
    if (family(form) !== family(inputs[0]![0]) || isTooFar(path)) return true;
    const range = rangeOf(path);
    if (form === 'multisig') return range !== 'm/0-1/*';
    const standard = /^m$|^(m(?:\/\d\d?)?)\/0-1\/\*$/.exec(range);
    if (standard !== null && (form === 'wpkh' || form === 'taproot'))
      return path !== 'm' && !inputs.some(([, other]) => /^(.*)\/\d+\/\d+$/.exec(other)?.[1] === standard[1]);
    const isThere = (other: Holding): boolean => other[0] === form && rangeOf(other[1]) === range;
    return (
      total(outputs.filter((each) => isThere(each) && !isTooFar(each[1]))) > total(inputs.filter(isThere))
    );
  });
}

const PAYEES = ['m/0/1', 'm/1/1'];
const ACCOUNTS = ['m', 'm', 'm/99', 'm/100', 'm/1/1902113358'];
const SIZES = [546n, 100_000n, 10n ** 8n, 10n ** 10n];

function transactionBy(chance: Chance): Transaction {
  const forms = chance.pick<readonly Form[]>([
    ['wpkh'],
    ['wpkh', 'wrapped'],
    ['wpkh', 'pkh'],
    ['taproot'],
    ['multisig'],
  ]);
  const accounts = [chance.pick(ACCOUNTS), chance.pick(ACCOUNTS)];
  const anyPath = (): string =>
    chance.pick(accounts) +
    chance.pick(['/0/5', '/0/5', '/1/6', '/1/1000000', '/1/1000001', '/2/5', '/3/5', '']);
  const some = <T>(make: () => T): T[] => Array.from({ length: chance.between(1, 4) }, make);
  const inputs = some(
    (): Holding => [chance.pick(forms), forms[0] === 'multisig' ? 'm/0/5' : anyPath(), chance.pick(SIZES)],
  );
  const places = some((): readonly [Form, string] => {
    const [form, path] = chance.pick(inputs);
    return chance.pick<readonly [Form, string]>([
      [form, path],
      [chance.pick(forms), path],
      [form, anyPath()],
      [chance.pick(['wpkh', 'wrapped', 'pkh', 'taproot', 'multisig', 'foreign'] as const), path],
    ]);
  });
  let left = total(inputs);
  const take = (wanted: bigint): bigint => {
    const taken = wanted < left ? wanted : left / 2n;
    left -= taken;
    return taken;
  };
  const paid: Holding = ['foreign', chance.pick(PAYEES), take(chance.pick(SIZES.slice(0, 3)))];
  const fee = chance.pick([1n, 10n, 10n, 20_000n, 10n ** 7n]);
  const others = places.map(([form, path], at): Holding => {
    const isRest = at === places.length - 1 && left > fee;
    return [form, path, take(isRest ? left - fee : chance.pick(SIZES))];
  });
  return { inputs, outputs: chance.shuffle([paid, ...others].filter(([, , value]) => value > 0n)) };
}

function checkSummary(transaction: Transaction, { summary }: DecodedMessage): void {
  const gone = lost(transaction);
  const received = (payee: string): bigint => total(gone.filter((each) => addressOf(each) === payee));
  const [, first = '', payee = ''] = /([\d.]+) BTC to (\w+)/.exec(summary) ?? [];
  const [, rest = '0'] = /([\d.]+) BTC to \d+ more/.exec(summary) ?? [];
  assert.equal(first, btc(received(payee)), summary);
  assert.ok(
    gone.every((each) => received(addressOf(each)) <= received(payee)),
    summary,
  );
  assert.equal(rest, btc(total(gone) - received(payee)), summary);
  assert.ok(
    summary.includes(`fee ${btc(total(transaction.inputs) - total(transaction.outputs))} BTC`),
    summary,
  );
}

test("an allowed request costs the wallet no more than the rule's limits, and exactly what the summary says", async (context) => {
  const chance = new Chance(context);
  const pool: (readonly [Transaction, DecodedMessage])[] = [];
  while (pool.length < either(120, 500)) {
    const transaction = transactionBy(chance);
    pool.push([transaction, await read(transaction)]);
    checkSummary(...pool.at(-1)!);
  }
  const limit = (): string | undefined => chance.pick([undefined, '0.0002', '0.001', '1', '2.5']);
  const payees = PAYEES.map((path) => addressOf(['foreign', path, 0n]));
  let allowed = 0;
  for (let day = 0; day < pool.length; day += 1) {
    const limits = { amount: limit(), perDay: limit(), fee: limit(), feesPerDay: limit() };
    const budget = { name: 'it', assets: [{ asset: 'BTC' }], perDay: limit() ?? '21000000' };
    const to = chance.pick([undefined, payees, payees.slice(1)]);
    const path = chance.pick([undefined, undefined, ['0/*', '1/*'], ['99/*']]);
    const allow = chance.pick([undefined, ['other-scripts']]);
    const rules = [{ name: 'it', operation: 'sign', approvals: 0, asset: 'BTC', to, path, allow, ...limits }];
    const policy = parseApprovalPolicy(JSON.stringify({ ...policyFile(), rules, budgets: [budget] }), 'it');
    const counted = { amount: 0n, fee: 0n, budget: 0n };
    const cost = { amount: 0n, fee: 0n, perDay: 0n, feesPerDay: 0n };
    for (let turn = 0; turn < 20; turn += 1) {
      // Treat each request as if it spent different coins, so that no request replaces another.
      const asked = Array.from({ length: chance.pick([1, 1, 2]) }, () => chance.pick(pool));
      const messages = asked.map(([, { facts, riskFlags, change, digests }]) => ({
        kind: 'bitcoin',
        facts,
        riskFlags,
        change,
        digests,
      }));
      const { decision, counts } = evaluatePolicy(
        policy,
        { from: 'alice', operation: 'sign', messages },
        [],
        {
          now: undefined,
          spent: (_rule, sum) => btc(counted[sum]),
        },
      );
      if (decision !== 'approved') continue;
      allowed += 1;
      for (const { sum = 'amount', amount } of counts) counted[sum] += parseUnits(amount, 8);
      const [inputs, outputs] = [
        asked.flatMap(([each]) => each.inputs),
        asked.flatMap(([each]) => each.outputs),
      ];
      const gone = asked.flatMap(([each]) => lost(each));
      const what = `${JSON.stringify(rules)} allows ${inputs.join(' ')} -> ${outputs.join(' ')}`;
      [cost.amount, cost.fee] = [total(gone), total(inputs) - total(outputs)];
      cost.perDay += cost.amount;
      cost.feesPerDay += cost.fee;
      for (const name of ['amount', 'perDay', 'fee', 'feesPerDay'] as const)
        assert.ok(cost[name] <= parseUnits(limits[name] ?? '21000000', 8), `${name}: ${what}`);
      assert.ok(cost.perDay <= parseUnits(budget.perDay, 8), `budget: ${what}`);
      for (const each of gone) assert.ok(to?.includes(addressOf(each)) ?? true, what);
      for (const [, at] of [...inputs, ...outputs.filter((each) => !gone.includes(each))])
        assert.ok(path?.some((pattern) => at.startsWith(`m/${pattern.slice(0, -1)}`)) ?? true, what);
    }
  }
  assert.ok(allowed > pool.length / 2, `only ${allowed} requests were allowed`);
  count(context, 'allowed Bitcoin requests', allowed);
});

test('outputs to an unusual branch count as change only up to the value of the inputs from that branch', async () => {
  const changeOf = async (form: Form, path: string, ...outputs: Holding[]): Promise<string> => {
    const { change = [] } = await read({
      inputs: [
        ['wpkh', 'm/0/5', 10n ** 8n],
        [form, path, 1000n],
      ],
      outputs,
    });
    return change.map((each) => ['m', ...each].join('/')).join(' ');
  };
  for (const [form, from, to] of [
    ['wpkh', 'm/100/0/5', 'm/100/1/6'],
    ['wpkh', 'm/1/1/0/5', 'm/1/1/1/6'],
    ['wpkh', 'm/2/5', 'm/2/6'],
    ['wpkh', 'm/5', 'm/6'],
    ['wrapped', 'm/0/5', 'm/1/6'],
    ['pkh', 'm/0/5', 'm/1/6'],
    ['wrapped', 'm', 'm'],
  ] as const) {
    assert.equal(await changeOf(form, from, [form, from, 400n], [form, to, 600n]), `${to} ${from}`);
    assert.equal(await changeOf(form, from, [form, from, 400n], [form, to, 601n]), '');
  }
  assert.equal(await changeOf('wpkh', 'm/99/0/5', ['wpkh', 'm/99/1/6', 5000n]), 'm/99/1/6');
  assert.equal(await changeOf('wpkh', 'm/100/2/5', ['wpkh', 'm/100/1/6', 600n]), '');
});
