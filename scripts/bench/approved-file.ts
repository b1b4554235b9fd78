/** Compares the CPU time that all daemons spend on an approved file, from its dry run until it is paid. */
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { CONSOLES, PEOPLE } from '#test/support/approvals/approvals.js';
import { manyPayees, payeeAt } from '#test/support/approvals/many-payees.js';
import { StandInNode } from '#test/support/network/stand-in-node.js';
import { Daemons } from './daemons.js';
import { LIMITED } from './everyday.js';
import { QUICK } from './measure.js';
import { type Both, inTurns, Samples } from './samples.js';
import { WALLET } from './service.js';

const ROWS = QUICK ? 50 : 1_000;
const TURNS = QUICK ? 1 : 3;

function policyText(): string {
  const policy = { ...JSON.parse(LIMITED.policy!), lists: { payees: manyPayees(ROWS) } };
  Object.assign(policy.rules[1], { to: '@payees', amount: '1000', feesPerFile: '10', approvals: 2 });
  return JSON.stringify(policy);
}

async function approve(daemons: Daemons, id: string): Promise<void> {
  const { hash } = await daemons.ask({ do: 'approval-policy' });
  for (const [person, party] of [
    ['ann', 'alice'],
    ['bea', 'bob'],
  ] as const) {
    const until = Date.now() + 3_600_000;
    const decision = { person, decision: 'approved', until, policy: String(hash) } as const;
    const approval = PEOPLE[person].approve(id, decision, { origin: CONSOLES[party] });
    // The request may not have reached that party yet.
    while (!(await daemons.ask({ do: 'give-approval', id, approval }, party).catch(() => false)))
      await pause(500);
  }
}

async function cpuOfFile(daemons: Daemons, { ledger }: StandInNode): Promise<number> {
  const month = randomUUID();
  const payments = Array.from({ length: ROWS }, (_, at) => ({
    id: `${month}-${at}`,
    amount: '0.1',
    asset: 'ETH',
    to: payeeAt(at).name,
  }));
  const look = async (wait = 0) => {
    const { payment } = await daemons.ask({ do: 'payment', id: payments.at(-1)!.id, wait });
    return payment as { state: string; request?: string };
  };
  const before = daemons.cpu;
  const paid = ledger.mined.length + ROWS;
  await daemons.ask({ do: 'pay-dry-run', payments });
  await daemons.ask({ do: 'pay', payments, file: 'payroll.csv' });
  while ((await look()).request === undefined) await pause(500);
  await approve(daemons, (await look()).request!);
  while (ledger.mined.length < paid) await pause(100);
  while ((await look(5_000)).state !== 'paid');
  await daemons.refilled();
  return daemons.cpu - before;
}

export async function compareFiles(roots: Both<string>): Promise<void> {
  await using running = new AsyncDisposableStack();
  const costs: (() => Promise<number>)[] = [];
  for (const root of roots) {
    const node = running.use(await StandInNode.start());
    const setting = { ...LIMITED, policy: policyText(), nodes: [node.address] };
    const daemons = running.use(await Daemons.start(setting, root));
    await daemons.keygen(WALLET.curve, ['ethereum']);
    costs.push(() => cpuOfFile(daemons, node));
  }
  const samples = new Samples();
  for (let turn = 0; turn < TURNS; turn += 1)
    samples.add(`${ROWS} rows`, await inTurns(turn, (which) => costs[which]!()));
  samples.print('CPU of an approved file, from its dry run until it is paid: a ratio below 1 is a gain');
}
