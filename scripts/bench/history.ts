/**
 * Measures `ecdsa-mpc history` from start to exit, on a history with a million payments in one month. The
 * filters match only the oldest payments, so each filtered search must read the whole history.
 *
 * Each time is the median of three.
 */
import { createHash } from 'node:crypto';
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type HistoryLine, LINE_VERSION, textOf } from '#src/signer/storage/history/entry.js';
import { historyFolder, monthFile } from '#src/signer/storage/history/months.js';
import { command } from '#test/support/processes/command.js';
import { duration, middle, printTable, QUICK, type Row, rounded } from './measure.js';

const REQUESTS = QUICK ? 10_000 : 1_000_000;
const AT_ONCE = 10_000;
const TURNS = QUICK ? 1 : 3;

const hexOf = (n: number): string => createHash('sha512').update(String(n)).digest('hex');
const payeeOf = (n: number): string => `0x${hexOf(n).slice(44, 84)}`;

/**
 * Returns the history line of request `n`. Only the first request has a different key, approver and state.
 */
function lineOf(n: number): HistoryLine {
  const [hex, payee, isFirst] = [hexOf(n), payeeOf(n), n === 1];
  const time = new Date(Date.UTC(2026, 0, 1) + n * 2000).toISOString();
  const facts = {
    chain: 1,
    fee: '0.00042',
    asset: 'ETH',
    function: 'transfer',
    to: [payee],
    amount: `${n % 97}.25`,
  };
  return {
    version: LINE_VERSION,
    time,
    since: time,
    id: hex.slice(0, 64),
    from: 'alice',
    client: 'shop',
    operation: 'sign',
    key: hexOf(Number(isFirst)).slice(0, 32),
    keyName: isFirst ? 'reserve' : 'treasury',
    state: isFirst ? 'undecided' : 'done',
    quorum: ['alice', 'bob'],
    receivers: ['alice'],
    by: 'policy',
    rule: 'payments',
    people: [{ person: isFirst ? 'ann' : 'bea', decision: 'approved', time }],
    messages: [{ kind: 'ethereum', hash: hex.slice(64), bytes: 50, facts }],
    signatures: [`304402200220${hex}`],
    payees: [payee],
    record: [6 * n, hex.slice(8, 24)],
    n,
  };
}

const SEARCHES: readonly (readonly [name: string, ...args: string[]])[] = [
  ['the newest 20', '--limit', '20'],
  ['by recipient', '--payee', payeeOf(1)],
  ['by approver', '--person', 'ann'],
  ['by the name of a key', '--key', 'reserve'],
  ['by state', '--state', 'undecided'],
  ['by time', '--until', '2026-01-01T00:00'],
  ['by id', hexOf(1).slice(0, 16)],
];

export async function benchHistory(): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-history-'));
  try {
    const file = monthFile(folder, '2026-01');
    mkdirSync(historyFolder(folder));
    for (let first = 1; first <= REQUESTS; first += AT_ONCE)
      appendFileSync(file, Array.from({ length: AT_ONCE }, (_, at) => textOf(lineOf(first + at))).join(''));
    const rows: Row[] = [];
    for (const [name, ...args] of SEARCHES) {
      const times: number[] = [];
      for (let turn = 0; turn < TURNS; turn += 1) {
        const began = performance.now();
        const { status, stdout, stderr } = await command(['history', '--state', folder, '--json', ...args]);
        if (status !== 0 || stdout === '') throw new Error(`the search ${name} has found nothing: ${stderr}`);
        times.push(performance.now() - began);
      }
      rows.push([name, duration(middle(times))]);
    }
    const size = `${REQUESTS.toLocaleString('en-US')} requests, ${rounded(statSync(file).size / 1e6)} MB`;
    printTable(`History of ${size}`, ['search', 'time'], rows);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
