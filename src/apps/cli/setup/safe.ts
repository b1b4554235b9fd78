/** The end of `setup`: names what belongs in the safe, and takes the CA's key off a party's machine. */
import { caKeyPath } from '../../../signer/certificates/files.js';
import { partiesOf } from '../../../signer/config/cluster.js';
import { displayPath, leftoversOf } from '../../../signer/storage/files/files.js';
import { eraseFile } from '../../../signer/storage/files/private.js';
import { warn } from '../backup-warnings.js';
import { printLine } from '../ui.js';
import { caKeyIn } from './authority.js';
import { type Dialog, type Input, wrongAnswer } from './dialog.js';
import type { Machine } from './machine.js';

export async function printNextSteps(machine: Machine, dialog: Dialog): Promise<void> {
  const [key] = (await machine.status())?.keys ?? [];
  if (key?.publicKey === undefined) return;
  const copies = partiesOf(machine.cluster()).map((name) => `copies/${name}`);
  dialog.heading('Next');
  dialog.explain(
    "Before you rely on a key, copy all parties' backup folders to one computer, and check them:",
  );
  printLine(`  ecdsa-mpc backup verify ${copies.join(' ')}`);
  const { ethereum } = await machine.ask('public-key', { key: key.keyId });
  if (ethereum === undefined || !key.kinds.includes('ethereum')) return;
  dialog.explain(`The key ${key.name ?? key.keyId} has the address ${ethereum}. Once it has funds:`);
  printLine('  ecdsa-mpc pay AMOUNT ETH --to PAYEE --id INVOICE');
}

export const noteNewCluster = (machine: Machine, dialog: Dialog): void =>
  dialog.explain(
    `Put the Cluster fingerprint ${machine.clusterHash()} into your safe, in place of the earlier one.`,
  );

export async function fillSafe(machine: Machine, dialog: Dialog): Promise<void> {
  const backup = machine.settings().backup?.to;
  const folder = (await machine.status())?.backups.folder;
  const caKey = displayPath(caKeyPath(machine.cluster()));
  dialog.heading('What belongs in the safe');
  for (const line of [
    ...(backup
      ? [
          `The private recovery key of ${machine.self}: offline, in two places, apart from the other parties' keys`,
        ]
      : []),
    ...(folder ? [`A regular copy of ${displayPath(folder)}, on another machine`] : []),
    `A copy of the passphrase of ${machine.self}, in a password manager`,
    `The Cluster fingerprint, to check a recovery: ${machine.clusterHash()}`,
    `The CA's key ${machine.hasCaKey() ? caKey : 'rootCA-key.pem'}, which one operator keeps: offline, in two places. Without it, replacing a machine needs a new CA`,
  ])
    dialog.point(line);
  if (!machine.hasCaKey()) return;
  dialog.explain(
    `Whoever steals the CA's key can pose as any party, so it should not stay here. Store a copy of ${caKey}. ` +
      'Then paste that copy, and the key is deleted here. A bare Enter leaves this for later.',
  );
  await dialog.paste(
    'your copy',
    (input) =>
      input.text === ''
        ? warn("the CA's key is still on this machine: run `ecdsa-mpc setup` again")
        : deleteCaKey(machine, input),
    true,
  );
}

function deleteCaKey(machine: Machine, { text, file }: Input): void {
  const cluster = machine.cluster();
  const path = caKeyPath(cluster);
  if (file !== undefined)
    throw wrongAnswer('a file on this machine may be lost with it', 'paste the copy from your safe');
  caKeyIn(text, cluster);
  // A process that was killed while it created the key has left it under a temporary name too.
  for (const each of [...leftoversOf(path), path]) eraseFile(each);
  printLine(`✓ Your copy is correct. ${displayPath(path)} is deleted`);
}
