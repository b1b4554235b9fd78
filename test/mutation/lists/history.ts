/** The history, its CSV, and what a daemon keeps of people's decisions. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a formula reaches the spreadsheet',
    file: 'storage/history/csv',
    edits: [['FORMULA.test(text) ||', '']],
    test: 'cli/history',
    named: 'a spreadsheet neither computes nor rounds a cell',
  },
  {
    name: 'a formula after a semicolon reaches the spreadsheet',
    file: 'storage/history/csv',
    edits: [['text.replace(INNER_FORMULA, "\'")', 'text']],
    test: 'cli/history',
    named: 'a spreadsheet neither computes nor rounds a cell',
  },
  {
    name: 'a daemon prints notes although facts are off',
    file: 'daemon/assemble',
    edits: [['{ ...event, note: undefined }', 'event']],
    test: 'daemon/recorded-facts',
    named: 'note and facts are recorded where the settings say so',
  },
  {
    name: 'a line is written before its record is on the disk',
    file: 'storage/history/from-logs',
    edits: [['record.n > last', 'false']],
    test: 'storage/history/writing',
    named: 'no line is written before its record is on the disk',
  },
  {
    name: 'a search by payee hides that facts are missing',
    file: 'storage/history/search',
    edits: [['line.lacksFacts && !line.hasAllPayees', 'false']],
    test: 'storage/history/search',
    named: 'a search by payee says when facts are missing',
  },
  {
    name: 'messages are kept beyond keepMessages',
    file: 'daemon/history/kept-requests',
    edits: [['this.#table.delete(tableKey(id, since));', '']],
    test: 'daemon/history/decided',
    named: 'keepMessages ends the keeping',
  },
  {
    name: 'rejected messages are remembered without a limit',
    file: 'daemon/history/earlier-rejections',
    edits: [['this.#keys.size <= this.most', 'true']],
    test: 'daemon/history/decided',
    named: 'only the newest rejected messages are remembered',
  },
  {
    name: 'the ledger takes invalid logs',
    file: 'cli/history-merge',
    edits: [['faults[0] !== undefined', 'false']],
    test: 'cli/history-merge',
    named: 'changed logs',
  },
  {
    name: 'the ledger takes logs of another cluster',
    file: 'cli/history-merge',
    edits: [['cluster.check();', '']],
    test: 'cli/history-merge',
    named: 'changed logs',
  },
  {
    name: 'a refusal hides a signature in the ledger',
    file: 'storage/history/merged-entry',
    edits: [['2 * weightOf(line)', '0']],
    test: 'cli/history-merge',
    named: 'no refusal hides',
  },
];
