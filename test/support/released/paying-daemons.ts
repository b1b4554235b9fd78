/**
 * Records the state of a release's daemons that have payments in every state, with the chain as it was. The
 * recording is in test/fixtures/payments-VERSION.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SETTINGS_FILE } from '#src/signer/config/settings.js';
import type { Payment } from '#src/signer/public-types/payment.js';
import { PAYEE, PEOPLE, policyFile, type SavedPasskey } from '../approvals/approvals.js';
import type { DaemonProcesses } from '../daemons/daemon-processes.js';
import type { Ledger } from '../network/ledger.js';
import { PASSPHRASE } from '../storage/stored-keys.js';
import { until } from '../until.js';
import { decide } from './busy-daemons.js';
import { PARTIES } from './release.js';
import { RELEASE } from './released-formats.js';
import { saveState } from './state-folders.js';

/** The amount of each payment. More than 1 ETH needs two approvers. */
const AMOUNTS = { paid: '0.1', rejected: '2', sent: '3', waiting: '4' } as const;
export type PaymentId = keyof typeof AMOUNTS;

/** The file known.json of the fixture. */
export interface KnownPayments {
  readonly bea: SavedPasskey;
  /** As alice has shown them. ann has approved `waiting`, and a speed-up of `sent`. */
  readonly payments: Readonly<Record<PaymentId, Payment>>;
  /** The chain. The node has since forgotten its unmined transactions. */
  readonly chain: Pick<Ledger, 'mined' | 'height' | 'final'>;
}

const PAYS = { operation: 'sign', chain: 1, asset: 'ETH', function: 'transfer', fee: '0.1' };
const rules = [
  { ...PAYS, name: 'small', amount: '1', approvals: 0 },
  { ...PAYS, name: 'large', perDay: '10', feesPerDay: '1', approvals: 2 },
  { name: 'keygen', operation: 'keygen', approvals: 0 },
];
const budgets = [{ name: 'ether', assets: [{ chain: 1, asset: 'ETH' }], perDay: '20' }];

const README = `State folders of daemons of version ${RELEASE} with payments, and in known.json what they hold.
Every later version must go on with them: never make them anew. The passphrase is "${PASSPHRASE}".
It and the passkey protect nothing else.
`;

export const readKnown = (folder: string): KnownPayments =>
  JSON.parse(readFileSync(join(folder, 'known.json'), 'utf8'), (_, value) =>
    typeof value?.bigint === 'string' ? BigInt(value.bigint) : value,
  );

export async function pay(
  daemons: DaemonProcesses,
  self: string,
  id: PaymentId,
  amount: string = AMOUNTS[id],
): Promise<Payment> {
  const { payments } = await daemons.call(self, 'pay', {
    // The ceiling is low, so that a speed-up can need approvers.
    payments: [{ id, amount, asset: 'ETH', to: PAYEE, maxFee: '0.001' }],
  });
  return payments[0]!;
}

/** Waits until alice shows the payment as `isReached` wants it. */
export const reached = (
  daemons: DaemonProcesses,
  id: PaymentId,
  isReached: (payment: Payment) => unknown,
): Promise<Payment> =>
  until(async () => {
    const { payment } = await daemons.call('alice', 'payment', { id });
    return isReached(payment) ? payment : undefined;
  }, `the payment ${id}`);

export async function recordPayments(
  daemons: DaemonProcesses,
  ledger: Ledger,
  folder: string,
): Promise<void> {
  const ann = ['ann', PEOPLE.ann] as const;
  const requestOf = async (id: PaymentId): Promise<string> => {
    await pay(daemons, 'alice', id);
    return (await reached(daemons, id, ({ request }) => request)).request!;
  };
  await daemons.startAll();
  const text = JSON.stringify({ ...policyFile(), rules, budgets });
  for (const self of PARTIES) await daemons.call(self, 'install-approvals', { text });
  await daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] });

  await pay(daemons, 'bob', 'paid');
  const paid = await reached(daemons, 'paid', ({ state }) => state === 'paid');
  await decide(daemons, 'alice', await requestOf('rejected'), ann, 'paid already');
  const rejected = await reached(daemons, 'rejected', ({ state }) => state === 'failed');
  ledger.isAutomatic = false;
  const request = await requestOf('sent');
  await decide(daemons, 'alice', request, ann);
  await decide(daemons, 'bob', request, ['bea', PEOPLE.bea]);
  await until(() => ledger.pool.length > 0, 'the transaction');
  const { payment: sent } = await daemons.call('alice', 'speed-up-payment', { id: 'sent', tip: '100' });
  await decide(daemons, 'alice', sent.replacement!.request!, ann);
  await decide(daemons, 'alice', await requestOf('waiting'), ann);
  const waiting = await reached(daemons, 'waiting', () => true);
  await daemons.stopAll();

  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  for (const self of PARTIES) saveState(daemons.stateOf(self), join(folder, self), SETTINGS_FILE);
  const { mined, height, final } = ledger;
  const known: KnownPayments = {
    bea: PEOPLE.bea.save(),
    payments: { paid, rejected, sent, waiting },
    chain: { mined, height, final },
  };
  const json = JSON.stringify(
    known,
    (_, value) => (typeof value === 'bigint' ? { bigint: `${value}` } : value),
    2,
  );
  writeFileSync(join(folder, 'known.json'), `${json}\n`);
  writeFileSync(join(folder, 'README.md'), README);
}
