/**
 * `make bench`: every benchmark in one run, so that its figures can be compared with one another on a noisy machine.
 * With names as arguments, only those. The long ones take many minutes and run only when they are named.
 */
import { cpus } from 'node:os';
import { benchArithmetic } from './arithmetic.js';
import { benchCeremony } from './ceremony.js';
import { benchDoors } from './doors.js';
import { benchGrowth } from './growth.js';
import { benchKeys } from './keys.js';
import { benchMemory } from './memory.js';
import { benchProofs } from './proofs.js';
import { benchProtocols } from './protocols.js';
import { benchPve } from './pve.js';
import { benchLeaks, benchService } from './service.js';

type Benches = Readonly<Record<string, () => void | Promise<void>>>;

const BENCHES: Benches = {
  arithmetic: benchArithmetic,
  proofs: benchProofs,
  protocols: benchProtocols,
  backups: benchPve,
  ceremony: benchCeremony,
  doors: benchDoors,
  keys: benchKeys,
};
const LONG: Benches = { service: benchService, growth: benchGrowth, memory: benchMemory, leaks: benchLeaks };
const ALL = { ...BENCHES, ...LONG };

const named = process.argv.slice(2);
const unknown = named.filter((name) => !(name in ALL));
if (unknown.length > 0) {
  console.error(`no benchmark ${unknown.join(', ')}; there are ${Object.keys(ALL).join(', ')}`);
  process.exitCode = 2;
} else {
  console.log(`Node ${process.version}, OpenSSL ${process.versions.openssl}, ${cpus().length} cores`);
  for (const name of named.length > 0 ? named : Object.keys(BENCHES)) await ALL[name]?.();
}
