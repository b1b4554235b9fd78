/**
 * The interface script, which exercises everything that applications and tools can ask of ecdsa-mpc. It uses
 * nothing from the source code, so it sees only what they see.
 */
import { applications } from './applications.js';
import { Daemons } from './daemons.js';
import { noteFlags } from './flags.js';
import { payments } from './payments.js';
import { Product, type Runner } from './product.js';
import type { Transcript } from './transcript.js';
import {
  approvalPolicy,
  auditLogs,
  decidingByHand,
  lifeOfKeys,
  makeKeys,
  signing,
  statusAndMetrics,
} from './with-daemons.js';
import { certificatesAndCeremony, maintenance, storedKeysAndBackups } from './without-daemons.js';

/** Runs the script against a built checkout. */
export async function runScript(checkout: string, runner?: Runner): Promise<Transcript> {
  using product = new Product(checkout, runner);
  const parts = await Promise.allSettled([withDaemons(product), withoutDaemons(product), payments(product)]);
  for (const part of parts) if (part.status === 'rejected') throw part.reason;
  return product.transcript;
}

async function withoutDaemons(product: Product): Promise<void> {
  for (const part of [noteFlags, certificatesAndCeremony, storedKeysAndBackups, maintenance])
    await part(product);
}

async function withDaemons(product: Product): Promise<void> {
  const daemons = await Daemons.start(product);
  for (const part of [
    makeKeys,
    signing,
    decidingByHand,
    applications,
    lifeOfKeys,
    statusAndMetrics,
    approvalPolicy,
  ])
    await part(daemons);
  await daemons.stop();
  await auditLogs(daemons);
}
