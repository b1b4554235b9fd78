/**
 * `make bench` prints the figures of docs/performance.md, and further tables. If benchmark names are given
 * as arguments, it runs only those. `QUICK=1` only checks that they work.
 */
import { availableParallelism, cpus } from 'node:os';
import { benchCommands } from './commands.js';
import { benchEveryday } from './everyday.js';
import { benchGrowth } from './growth.js';
import { benchHardening } from './hardening.js';
import { benchHistory } from './history.js';
import { benchKeys } from './keys.js';
import { benchLibrary } from './library.js';
import { benchLedger, benchPayees, benchPayments } from './payments.js';
import { benchPeers } from './peers.js';
import { benchScaling } from './scaling.js';
import { benchSchemes } from './schemes.js';
import { benchDefaults, benchLeaks, benchService, benchSigning } from './service.js';
import { benchStatement } from './statement.js';
import { benchWaiting } from './waiting.js';

type Benches = Readonly<Record<string, () => Promise<void>>>;

const TABLES: Benches = {
  defaults: benchDefaults,
  service: benchService,
  everyday: benchEveryday,
  payments: benchPayments,
  payees: benchPayees,
  ledger: benchLedger,
  statement: benchStatement,
  library: benchLibrary,
  scaling: benchScaling,
  schemes: benchSchemes,
  waiting: benchWaiting,
  growth: benchGrowth,
  peers: benchPeers,
  hardening: benchHardening,
  keys: benchKeys,
  commands: benchCommands,
  history: benchHistory,
};
/** Two run only when they are named: `signing` is a part of `service`, and `leaks` takes an hour. */
const ALL: Benches = { ...TABLES, signing: benchSigning, leaks: benchLeaks };

const named = process.argv.slice(2);
const unknown = named.filter((name) => !(name in ALL));
if (unknown.length > 0) {
  console.error(`no benchmark ${unknown.join(', ')}; there are ${Object.keys(ALL).join(', ')}`);
  process.exitCode = 2;
} else {
  const software = `Node.js ${process.versions.node}, OpenSSL ${process.versions.openssl}`;
  console.log(`Machine: ${availableParallelism()} cores (${cpus()[0]?.model}), ${software}.`);
  for (const name of named.length > 0 ? named : Object.keys(TABLES)) await ALL[name]?.();
}
