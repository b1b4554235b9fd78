/** The mutants for the defaults of omitted rule fields, and for the risk flags of lost funds. */
import type { Mutant } from '../mutant.js';

const TEST = 'policy/rules/defaults';

const lifted = (field: string): Mutant => ({
  name: `an omitted ${field} allows anything`,
  file: 'policy/rules/defaults',
  edits: [
    ['&& DEFAULTS[field].appliesTo(rule)', `&& field !== '${field}' && DEFAULTS[field].appliesTo(rule)`],
  ],
  test: TEST,
  named: 'without … denies',
});

const unflagged = (what: string, file: string, from: string, to: string): Mutant => ({
  name: `${what} has no risk flag`,
  file: `policy/content/${file}`,
  edits: [[from, to]],
  test: TEST,
  named: 'must allow the risk flag',
});

export const mutants: readonly Mutant[] = [
  ...['function', 'value', 'fee', 'asset'].map(lifted),
  unflagged('a lost call', 'ethereum/call-summary', 'facts.to.some(isLost)', 'false'),
  unflagged('a lost outflow', 'outflows', "to.loss !== undefined && amount !== '0'", 'false'),
  unflagged('far change', 'bitcoin/display', 'HIDDEN_INDEX_GAP = 1_000', 'HIDDEN_INDEX_GAP = 1e9'),
  unflagged('an unlisted Safe', 'ethereum/signed-calls', "['unlisted-accounts']", '[]'),
];
