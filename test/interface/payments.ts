/**
 * The part of the interface script that covers payments, from 0.5.0 on: the commands, the REST API and the
 * SDK. It uses a cluster of `startCluster()`, and a node whose blocks it mines itself.
 */
import { join } from 'node:path';
import { parse } from 'csv-parse/sync';
import { StandInNode } from '../support/network/stand-in-node.js';
import { eventually } from './daemons.js';
import { type Answer, linesOf, type Product } from './product.js';

const TO = `0x${'35'.repeat(20)}`;
const PAYS = { operation: 'sign', chain: 1, asset: 'ETH', function: 'transfer', fee: '0.1' };
const RULES = [
  { ...PAYS, name: 'small', amount: '1', perDay: '100', feesPerDay: '1', approvals: 0 },
  { ...PAYS, name: 'large', amount: '10', approvals: 2 },
];
const BUDGETS = [{ name: 'ether', assets: [{ chain: 1, asset: 'ETH' }], perDay: '1000' }];

const orderOf = (id: string, amount = '0.5'): object => ({ id, amount, asset: 'ETH', to: TO, note: 'rent' });

interface Parts {
  readonly product: Product;
  readonly cluster: Answer;
  readonly node: StandInNode;
  /** The key in the SDK. */
  readonly key: Answer;
}

export async function payments(product: Product): Promise<void> {
  using node = await StandInNode.start();
  const { startCluster } = await product.load('ecdsa-mpc/testing');
  const lists = { payees: [{ address: TO, name: 'Acme Ltd' }] };
  const cluster = await startCluster({
    keys: ['secp256k1'],
    nodes: [node.address],
    rules: RULES,
    lists,
    budgets: BUDGETS,
  });
  try {
    product.name(cluster.folder, '<cluster>');
    const { connect } = await product.load('ecdsa-mpc');
    const key = await (await connect({ url: cluster.url, secret: cluster.secret })).key('secp256k1');
    for (const part of [commands, routes, library, retriesAndLedger, batches])
      await part({ product, cluster, node, key });
  } finally {
    await cluster.stop();
  }
}

/** Leaves the payment `id` in the node's pool while `step` runs, and then until it has a final block. */
async function whileUnmined(
  { node: { ledger }, key }: Parts,
  id: string,
  step: () => Promise<unknown>,
): Promise<void> {
  ledger.isAutomatic = false;
  await key.pay(orderOf(id), { detach: true });
  await eventually(() => ledger.pool.length > 0, `${id} is sent`);
  await step();
  ledger.isAutomatic = true;
  ledger.mine();
  ledger.finalise();
  await eventually(async () => (await key.payment(id)).final, `${id} is final`);
}

/** Calls `replace`, and waits until the node has the new transaction. */
async function replacing({ node: { ledger } }: Parts, replace: () => Promise<unknown>): Promise<void> {
  const [before] = ledger.pool;
  await replace();
  await eventually(() => ledger.pool[0] !== before, 'the replacement is sent');
}

/** A replacement is answered after two seconds at the latest, so its progress depends on the machine. */
const withoutProgress = ({ id, state, replacement }: Answer): object => ({
  id,
  state,
  replacement: { kind: replacement.kind },
});

/** Returns a function that records a command's last line. The states before it depend on the machine. */
function runnerOf({
  product,
  cluster,
}: Parts): (line: string, shown?: (last: Answer) => Answer) => Promise<void> {
  const where = `--config ${join(cluster.folder, 'cluster.json')} --self alice --json`;
  return async (line, shown = (last) => last) => {
    const { status, stdout } = await product.output(`${line} ${where}`);
    product.note(`payments: ${line}`, [shown(linesOf(stdout).at(-1))], status);
  };
}

const pay = (amount: string, id: string): string => `pay ${amount} ETH --to ${TO} --id ${id}`;

async function commands(parts: Parts): Promise<void> {
  const { product } = parts;
  const run = runnerOf(parts);
  await run('balances');
  await run('nodes');
  await run(`${pay('0.5', 'one')} --dry-run`);
  await run(`${pay('0.5', 'one')} --note rent`);
  await run(pay('0.6', 'one'));
  await run(pay('11', 'denied'));
  await run(pay('ten', 'wrong'));
  await run('payments one');
  await run('payments unknown');
  await run('payments --state failed');
  await run('history --payment one', ({ messages: [{ payment }] }) => ({ payment }));
  product.write('payroll.csv', `id,to,amount,asset\nrow-1,Acme Ltd,0.1,ETH\nrow-2,${TO},0.2,ETH\n`);
  await run('pay --file payroll.csv');
  await whileUnmined(parts, 'stuck', async () => {
    await run('payments stuck');
    for (const command of ['speed-up', 'cancel'])
      await replacing(parts, () => run(`payments ${command} stuck`, withoutProgress));
  });
  await run('payments stuck --wait');
}

async function routes(parts: Parts): Promise<void> {
  const { product, cluster, key } = parts;
  const call = async (
    path: string,
    what = '',
    body?: object,
    shown = (all: Answer): Answer => all,
  ): Promise<void> => {
    const headers = { authorization: `Bearer ${cluster.secret}` };
    const { status, text } = await product.fetch(Number(new URL(cluster.url).port), path, { headers, body });
    product.note(
      `payments: ${body ? 'POST' : 'GET'} ${path} ${what}`.trim(),
      [shown(JSON.parse(text))],
      status,
    );
  };
  const waiting = '/v1/payments?wait=60s';
  await call('/v1/balances');
  await call(waiting, 'as a dry run', { ...orderOf('rest'), dryRun: true });
  await call(waiting, '', orderOf('rest'));
  await call(waiting, 'with another amount', orderOf('rest', '0.6'));
  await call(waiting, 'that is denied', orderOf('rest-denied', '11'));
  await call(waiting, 'for several', { payments: [orderOf('rest'), orderOf('rest-2')] });
  await key.pay(orderOf('rest-large', '5'), { detach: true });
  await cluster.nextRequest();
  await call('/v1/payments?wait=0s', 'that waits', orderOf('rest-large', '5'));
  await call('/v1/payments?state=waiting');
  await call('/v1/payments/rest-large/cancel', '', {});
  await call('/v1/payments?wait=0s', 'that has failed', orderOf('rest-large', '5'));
  await call('/v1/payments/rest');
  await call('/v1/payments/unknown');
  await whileUnmined(parts, 'rest-stuck', () =>
    replacing(parts, () => call('/v1/payments/rest-stuck/speed-up', '', {}, withoutProgress)),
  );
}

async function library({ product, cluster, key }: Parts): Promise<void> {
  const { PaymentError } = await product.load('ecdsa-mpc');
  const note = async (name: string, call: Promise<unknown>): Promise<void> => {
    const line = await call.then(
      (returns) => ({ returns }),
      (error) => ({
        isPaymentError: error instanceof PaymentError,
        code: error.code,
        payment: error.payment,
      }),
    );
    product.note(`payments: ${name}`, [line]);
  };
  await note('balances()', key.balances());
  await note('dryRunPayment()', key.dryRunPayment(orderOf('sdk', '5')));
  const approved = key.pay(orderOf('sdk', '5'));
  const next = cluster.nextRequest();
  await note('nextRequest()', next);
  for (const approver of ['ann', 'bea'])
    await note(`approve() by ${approver}`, cluster.approve((await next).id, approver));
  await note('pay()', approved);
  await note('pay() with another amount', key.pay(orderOf('sdk')));
  const rejected = note('pay() that is rejected', key.pay(orderOf('sdk-rejected', '5')));
  await cluster.reject((await cluster.nextRequest()).id, 'cleo');
  await rejected;
  await note('payAll()', key.payAll([orderOf('sdk-1'), orderOf('sdk-2')]));
  await note('waitForPayment()', key.waitForPayment('sdk-1'));
  await note('payment() that is unknown', key.payment('unknown'));
  await note('payments()', key.payments({ state: 'failed', limit: 1 }));
  await note('cancelPayment() that is too late', key.cancelPayment('sdk-1'));
}

/** From 0.6.0 on. These steps come last, because a payment changes the nonces and totals of later ones. */
async function retriesAndLedger(parts: Parts): Promise<void> {
  const { product, cluster, key, node } = parts;
  const run = runnerOf(parts);
  await run(`${pay('0.7', 'denied')} --retry --max-fee 0.05 --tip 3`);
  node.ledger.finalise();
  await run('payments denied --final');
  await run('payments cancel stuck');
  await run('payments confirm-ids');
  const headers = { authorization: `Bearer ${cluster.secret}` };
  const { status, text } = await product.fetch(Number(new URL(cluster.url).port), '/v1/payments.csv', {
    headers,
  });
  const latestIn = (csv: string): object[] => parse(csv, { columns: true, bom: true, to: 1 });
  product.note('payments: GET /v1/payments.csv', latestIn(text), status);
  let csv = '';
  for await (const piece of key.paymentsCsv({ since: '2000', to: 'Acme Ltd' })) csv += piece;
  product.note('payments: paymentsCsv()', latestIn(csv));
}

/** From 0.8.0 on. */
async function batches(parts: Parts): Promise<void> {
  const { product, cluster, key } = parts;
  const run = runnerOf(parts);
  const save = (...rows: string[]): void =>
    product.write('june.csv', `id,to,amount,asset\n${rows.map((id) => `${id},Acme Ltd,2,ETH\n`).join('')}`);
  save('june-1', 'june-2', 'june-3');
  await run('pay --file june.csv --detach');
  save('june-1', 'june-2');
  await run('pay --file june.csv --detach');
  await run('pay --file june.csv --replace --dry-run');
  await run('pay --file june.csv --replace --detach');
  await run('payments cancel --file june.csv');
  await run('payments --state failed --limit 1');

  const order = { ...orderOf('sdk-rejected', '4'), invoice: 'INV 007' };
  const { retry, earlier } = await key.dryRunPayment(order, { retry: true });
  product.note('payments: dryRunPayment() of a retry', [{ retry, earlier }]);
  const retried = await key.pay(order, { retry, detach: true });
  product.note('payments: pay() as a retry', [retried]);
  const call = async (what: string, path: string, body?: object): Promise<void> => {
    const headers = { authorization: `Bearer ${cluster.secret}` };
    const { status, text } = await product.fetch(Number(new URL(cluster.url).port), path, { headers, body });
    product.note(`payments: ${what}`, [JSON.parse(text)], status);
  };
  const replacement = { ...order, amount: '3', replace: retried.batch };
  await call('POST /v1/payments as a replacement', '/v1/payments?wait=0s', replacement);
  await call('GET /v1/payments/ID with a batch', `/v1/payments/sdk-rejected?batch=${retried.batch}`);
}
