/** The step of `setup` that waits for the other parties. */
import { certifiedKey } from '../../../signer/certificates/files.js';
import { clusterParty } from '../../../signer/config/cluster.js';
import { printLine } from '../ui.js';
import { correctAddress } from './addresses.js';
import { handOutBundles } from './authority.js';
import { takeBundle } from './changes.js';
import { awaitedPeerReports } from './checklist.js';
import { type Dialog, GO_ON } from './dialog.js';
import type { Machine } from './machine.js';

export async function awaitPeers(machine: Machine, dialog: Dialog): Promise<void> {
  const cluster = machine.cluster();
  const hasIssued = cluster.parties.some((party) => party.name !== machine.self && certifiedKey(party));
  const prompt = `${hasIssued ? 'Type bundles to print the bundles again. ' : ''}${GO_ON}`;
  // The operator of a new machine is asked for this again before it gets shares.
  printLine(`  Public key: SHA-256 ${certifiedKey(clusterParty(cluster, machine.self))}`);
  dialog.explain('To correct an address or a port, type address. To install a newer bundle, type install.');
  for (;;) {
    const answer = await dialog.waitOrAsk(machine.awaiting(awaitedPeerReports), prompt);
    if (answer === 'address') await correctAddress(machine, dialog);
    else if (answer === 'install') await takeBundle(machine, dialog);
    else if (answer === 'bundles' && hasIssued) await handOutBundles(machine, dialog);
    else if (!answer) return;
  }
}
