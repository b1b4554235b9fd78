/** The history, its CSV export, and what a daemon stores about the decisions of approvers. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a formula reaches the spreadsheet',
    file: 'storage/history/csv',
    edits: [['FORMULA.test(text) ||', '']],
    test: 'cli/history',
    named: 'escapes CSV cells that a spreadsheet would evaluate or round',
  },
  {
    name: 'a formula after a semicolon reaches the spreadsheet',
    file: 'storage/history/csv',
    edits: [['text.replace(INNER_FORMULA, "\'")', 'text']],
    test: 'cli/history',
    named: 'escapes CSV cells that a spreadsheet would evaluate or round',
  },
  {
    name: 'a daemon prints notes although decoded fields are turned off',
    file: 'daemon/assemble',
    edits: [['{ ...event, note: undefined }', 'event']],
    test: 'daemon/recorded-facts',
    named: 'each party records notes and decoded fields only if its settings say so, even without an',
  },
  {
    name: 'a line is written before its audit record is on disk',
    file: 'storage/history/from-logs',
    edits: [['record.n > last', 'false']],
    test: 'storage/history/writing',
    named: 'writes no line before its audit record is on the disk',
  },
  {
    name: 'a search by recipient hides that decoded fields are missing',
    file: 'storage/history/search',
    edits: [['line.lacksFacts && !line.hasAllPayees', 'false']],
    test: 'storage/history/search',
    named: 'a search by recipient warns if decoded fields are missing or incomplete',
  },
  {
    name: 'messages are kept beyond keepMessages',
    file: 'daemon/history/kept-requests',
    edits: [['this.#table.delete(tableKey(id, since));', '']],
    test: 'daemon/history/decided',
    named: 'keepMessages limits how long requests are stored, including those that are already stored',
  },
  {
    name: 'rejected messages are remembered without a limit',
    file: 'daemon/history/earlier-rejections',
    edits: [['this.#keys.size <= this.most', 'true']],
    test: 'daemon/history/decided',
    named: 'remembers only the newest rejected messages, separately for each key',
  },
  {
    name: 'the ledger accepts invalid logs',
    file: 'cli/history-merge',
    edits: [['problems[0] !== undefined', 'false']],
    test: 'cli/history-merge',
    named: 'changed logs',
  },
  {
    name: 'the ledger accepts logs of another cluster',
    file: 'cli/history-merge',
    edits: [['cluster.check();', '']],
    test: 'cli/history-merge',
    named: 'changed logs',
  },
  {
    name: 'a refusal hides a signature in the ledger',
    file: 'storage/history/merged-entry',
    edits: [['3 * weightOf(line)', '-3 * weightOf(line)']],
    test: 'cli/history-merge',
    named: 'a rejection never hides a signature, or a partial signature in a log that ends early',
  },
];
