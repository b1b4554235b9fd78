// Tests what `pay` and `payments` print, and their exit statuses. The test plays the daemon on the control
// socket, so that it decides when a payment ends and when the daemon restarts.
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { whenAborted } from '#src/core/abort-signal.js';
import { MpcError } from '#src/core/errors.js';
import { ControlServer } from '#src/endpoints/control/server.js';
import { command, LAUNCHER, start, startCommand } from '../support/processes/command.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';

reuseProcesses();
const { folder: cwd, remove } = temporaryFolder();
mkdirSync(join(cwd, 'state', 'alice'), { recursive: true, mode: 0o700 });

interface Call {
  readonly do: string;
  readonly id: string;
  readonly payments: readonly { readonly id: string; readonly to: string }[];
}
type Answer = (call: Call, signal: AbortSignal) => object | Promise<object>;

let answers: Answer[] = [];
let calls: Call[] = [];
let paymentIdProblems: object[] = [];
const listen = (): Promise<ControlServer> =>
  ControlServer.listen({
    path: join(cwd, 'state', 'alice', 'control.sock'),
    party: 'alice',
    handle: async (call, { signal }) => {
      if ((call as Call).do === 'status') return { event: 'status', paymentIdProblems };
      calls.push(call as Call);
      return { party: 'alice', ...(await answers.shift()!(call as Call, signal)) };
    },
  });
let server = await listen();
after(async () => {
  await server.close();
  remove();
});

const content = { from: '0x1', chain: 1, asset: 'USDC', amount: '250.5', to: '0x2' };
const since = new Date(0).toISOString();
const paymentOf = (id: string, state: string) => ({
  ...content,
  id,
  state,
  reason: 'why',
  key: 'k',
  party: 'bob',
  since,
});
const submitted =
  (state: string): Answer =>
  ({ payments }) => ({ event: 'payments', payments: payments.map(({ id }) => paymentOf(id, state)) });
const found =
  (state: string): Answer =>
  ({ id }) => ({ event: 'payment', payment: paymentOf(id, state) });
const silent: Answer = (_call, signal) => new Promise((_resolve, reject) => whenAborted(signal, reject));
const restart: Answer = (call, signal) => {
  void server.close().then(async () => (server = await listen()));
  return silent(call, signal);
};

const PAY = 'pay 250.5 USDC --to Acme --id a';
function run(line: string, ...given: Answer[]) {
  [answers, calls] = [given, []];
  return command([...line.split(' '), '--self', 'alice'], { cwd });
}

test('the exit status of `pay` tells paid, failed, undecided and open apart', async () => {
  for (const [state, expected] of Object.entries({ paid: 0, failed: 4, undecided: 6 })) {
    const { status, stdout } = await run(PAY, submitted('waiting'), found(state));
    assert.equal(status, expected);
    assert.match(stdout, new RegExp(`not paid twice\n"a" waiting: why\n"a" ${state}`));
  }
  const late = await run(`${PAY} --timeout 1s --json`, submitted('sent'), silent);
  assert.equal(late.status, 3);
  assert.match(
    late.stdout,
    /"code":"TIMEOUT","message":"[^}]* (goes|may go) on","hint":"it is safe to repeat/,
  );
  assert.equal((await run(`${PAY} --detach`, submitted('waiting'))).status, 0);
  assert.equal((await run(`${PAY} --detach`, submitted('failed'))).status, 4);
});

test('`pay` outlasts restarts of the daemon, before and after its answer', async () => {
  const { status, stderr } = await run(PAY, restart, submitted('sent'), restart, found('paid'));
  assert.equal(status, 0, stderr);
  assert.match(stderr, /Waiting for the daemon to come back/);
});

test('an interrupted `pay` says that the payment goes on', async () => {
  answers = [submitted('waiting'), silent];
  const started = startCommand([...PAY.split(' '), '--self', 'alice'], { cwd });
  await started.prints(/waiting/);
  started.child.kill('SIGINT');
  const { status, stderr } = await started.ended;
  assert.equal(status, 130);
  assert.match(stderr, /interrupted; payment "a" goes on\nhint: it is safe to repeat/);
});

const dryRun: Answer = ({ payments }) => {
  const wrong = payments.find(({ to }) => to === 'Nobody');
  if (wrong !== undefined) throw new MpcError('USAGE', `payment "${wrong.id}": unknown recipient`);
  const fees = { nonce: 0, gas: 1, fee: '1', maxFee: '2', feeAsset: 'ETH', transaction: '0x02' };
  const verdict = { event: 'dry-run', from: 'alice', decision: 'waiting', summary: '' };
  const [first, ...others] = payments.map(({ id }) => id);
  return {
    event: 'pay-dry-run',
    known: [paymentOf(first!, 'paid')],
    requests: [
      {
        payments: others.map((id) => ({ id, ...content, ...fees })),
        verdict: { ...verdict, rules: [], people: [], messages: [], assumptions: [] },
      },
    ],
  };
};

function saveFile(...rows: string[]): void {
  writeFileSync(join(cwd, 'payroll.csv'), ['id;to;amount;asset', ...rows].join('\r\n'));
}

test('nothing of a file is sent if a row is wrong, and every wrong row is named', async () => {
  saveFile('a;Acme;1;USDC', 'b;Nobody;1;USDC', 'c;Acme;1,250;USDC', 'd;Nobody;1;USDC');
  const { status, stderr } = await run('pay --file payroll.csv', dryRun, dryRun, dryRun);
  assert.equal(status, 2);
  assert.match(
    stderr,
    /row 3: payment "b": unknown.*\n.*row 4: .*ambiguous.*\n.*row 5: .*\n.*nothing was sent/,
  );
  assert.deepEqual(new Set(calls.map((call) => call.do)), new Set(['pay-dry-run']));
});

test('a file says what is new, shows the totals, and succeeds only if every row is paid', async () => {
  saveFile('a;Acme;250,5;USDC', 'b;Acme;250,5;USDC', 'c;Acme;250,5;USDC');
  const ends = ['paid', 'failed', 'paid'].map(found);
  const { status, stdout } = await run('pay --file payroll.csv', dryRun, submitted('sent'), ...ends);
  assert.equal(status, 4);
  assert.match(
    stdout,
    /not paid twice: 1 payment \(1 paid\)\n {2}submitted \d{4}-\d\d-\d\d, paid: "a"\nNew: 2 payments.*\n {2}total 501 USDC on chain 1/,
  );
  assert.match(stdout, /3 payments: 2 paid, 1 failed\n$/);
});

test('`payments` reaches the id "cancel", and a cancellation succeeds only if the payment fails', async () => {
  assert.match((await run('payments --id cancel', found('sent'))).stdout, /^"cancel" sent/);
  assert.deepEqual(calls, [{ do: 'payment', id: 'cancel' }]);
  assert.equal(
    (await run('payments cancel cancel --key k --wait', found('sent'), found('failed'))).status,
    0,
  );
  assert.deepEqual(calls[0], { do: 'cancel-payment', id: 'cancel', key: 'k' });
  assert.match((await run('payments cancel a --wait', found('sent'), found('paid'))).stderr, /too late/);
  await run('payments --state Sent', () => ({ event: 'payments', payments: [] }));
  assert.deepEqual(calls, [{ do: 'payments', state: 'sent' }]);
});

test('`pay` warns if payment ids may have been lost', async () => {
  paymentIdProblems = [{ kind: 'lost', key: 'k', message: 'ids may be lost' }];
  const { stderr } = await run(PAY, submitted('paid'));
  paymentIdProblems = [];
  assert.match(stderr, /warning: ids may be lost/);
});

test('at a terminal, a file is paid after a loss of ids only if the operator confirms it', async (context) => {
  saveFile('a;Acme;1;USDC', 'b;Acme;1;USDC');
  paymentIdProblems = [{ kind: 'lost', key: 'k', message: 'ids may be lost' }];
  context.after(() => (paymentIdProblems = []));
  const terminal = ['--import', 'data:text/javascript,process.stdin.isTTY=true', LAUNCHER];
  for (const [input, status, isPaid] of [
    ['no\n', 2, false],
    ['yes\n', 0, true],
  ] as const) {
    [answers, calls] = [[dryRun, submitted('paid')], []];
    const args = [...terminal, 'pay', '--file', 'payroll.csv', '--self', 'alice'];
    const ended = await start(process.execPath, args, { cwd, input }).ended;
    assert.deepEqual([ended.status, calls.some((call) => call.do === 'pay')], [status, isPaid], ended.stderr);
  }
});

test('--max-fee and --tip reach each order and a speed-up, and wrong values are named', async () => {
  const [flags, fees] = ['--max-fee 0.002 --tip 0', { maxFee: '0.002', tip: '0' }];
  await run(`${PAY} ${flags}`, submitted('paid'));
  const order = { id: 'a', amount: '250.5', asset: 'USDC', to: 'Acme', ...fees };
  assert.deepEqual(calls[0]!.payments, [order]);
  saveFile('a;Acme;1;USDC', 'b;Acme;1;USDC');
  await run(`pay --file payroll.csv ${flags}`, dryRun, submitted('paid'));
  for (const call of [0, 1]) assert.deepEqual(calls[call]!.payments[1], { ...order, id: 'b', amount: '1' });
  await run(`payments speed-up a ${flags}`, found('sent'));
  assert.deepEqual(calls, [{ do: 'speed-up-payment', id: 'a', ...fees }]);
  for (const [line, problem] of [
    [`${PAY} --max-fee 0.0`, /--max-fee must be more than 0/],
    ['pay --file payroll.csv --tip 1gwei', /--tip must be a decimal/],
    ['payments speed-up a --tip 0.0000000001', /--tip .* at most 9 decimal places/],
    ['payments cancel a --tip 1', /unknown option/],
  ] as const) {
    const { status, stderr } = await run(line);
    assert.deepEqual([status, calls], [2, []]);
    assert.match(stderr, problem);
  }
});

test('--final waits until the block is final, also through a reorganisation', async () => {
  const mined =
    (final?: true): Answer =>
    ({ id }) => ({ event: 'payment', payment: { ...paymentOf(id, 'paid'), block: 7, final } });
  for (const [line, first] of [
    [PAY, submitted('sent')],
    ['payments a', found('sent')],
  ] as const) {
    const { status, stdout } = await run(`${line} --final`, first, mined(), found('sent'), mined(true));
    assert.equal(status, 0);
    assert.match(stdout, /block 7\n"a" sent.*block 7, final\n$/s);
    assert.deepEqual(calls[2], { do: 'payment', id: 'a', wait: 2000, final: true });
  }
  assert.equal((await run(`${PAY} --final`, submitted('failed'))).status, 4);
  assert.equal((await run('payments a --final --timeout 1s', mined(), silent)).status, 3);
  assert.equal((await run(`${PAY} --final --detach`)).status, 2);
});
