/** The part of `setup` that needs the CA's key: it signs the CSRs of new machines, and hands out bundles. */
import { createPrivateKey, type KeyObject } from 'node:crypto';
import { dirname, join } from 'node:path';
import type { PartyName } from '../../../core/errors.js';
import { savedPem } from '../../../core/saved-pem.js';
import { validatedKey } from '../../../core/validated-key.js';
import { makeBundles } from '../../../signer/certificates/bundle.js';
import { createCsr, inspectCsr, signCsrs } from '../../../signer/certificates/csr.js';
import { asidePath, certifiedKey, readCertificate } from '../../../signer/certificates/files.js';
import { isLeftOver, replacedNote } from '../../../signer/certificates/replaced-keys.js';
import { type ClusterConfig, clusterParty, parseCluster, partiesOf } from '../../../signer/config/cluster.js';
import {
  exists,
  makeFolder,
  PUBLIC,
  putInPlace,
  readText,
  setAside,
} from '../../../signer/storage/files/files.js';
import { changeTogether } from '../../../signer/storage/files/together.js';
import { confirmIfRestored } from '../actions/certs.js';
import { isPacked, unpack } from '../pasted-text.js';
import { printLine } from '../ui.js';
import { installOwnBundle } from './bundles.js';
import { uncertified } from './checklist.js';
import { type Dialog, wrongAnswer } from './dialog.js';
import { invitationTo } from './invitation.js';
import type { Machine } from './machine.js';
import type { LostMachine } from './notes.js';

/** Reads the CA's key from a paste or a file, and checks that it belongs to the cluster's CA. */
export function caKeyIn(text: string, cluster: ClusterConfig): KeyObject {
  let key: KeyObject;
  try {
    key = validatedKey(createPrivateKey(savedPem(text)));
  } catch {
    throw wrongAnswer('that is not a private key, or it is damaged', 'paste all lines of rootCA-key.pem');
  }
  if (readCertificate(cluster, cluster.caCertPath).checkPrivateKey(key)) return key;
  throw wrongAnswer("that is not the key of this cluster's CA", 'it was created as certs/rootCA-key.pem');
}

export interface Newcomers {
  readonly names: readonly PartyName[];
  /** The next cluster file, if it changes. It is written once a CSR is confirmed. */
  readonly clusterText?: string | undefined;
  /** What each invitation tells the new machine about its predecessor. */
  readonly known?: ReadonlyMap<PartyName, LostMachine> | undefined;
}

/** Signs the CSRs of all parties of a new cluster. */
export async function certifyFounders(machine: Machine, dialog: Dialog): Promise<void> {
  const { self } = machine.options;
  await confirmIfRestored(machine.cluster(), false, machine.context.signal);
  if (self !== undefined)
    await signCsrs(machine.cluster(), [(await createCsr(machine.cluster(), self)).request]);
  await certify(machine, dialog, { names: uncertified(machine.cluster()) });
  await handOutBundles(machine, dialog);
}

/** Invites the new machines, and signs their CSRs. */
export async function certify(machine: Machine, dialog: Dialog, newcomers: Newcomers): Promise<void> {
  const { config } = machine.options;
  const { names, clusterText = readText(config), known } = newcomers;
  const cluster = parseCluster(clusterText, config, { withoutHosts: true });
  await confirmIfRestored(cluster, false, machine.context.signal);
  setAsideLeftovers(cluster);
  for (const name of names)
    dialog.hand(
      `Send this invitation to the operator of ${name}, who runs \`ecdsa-mpc setup\` and answers with a CSR:`,
      invitationTo(name, cluster, known?.get(name), clusterText),
    );
  const pending = new Set(names);
  let caKey: KeyObject | undefined;

  const sign = async (pem: string): Promise<void> => {
    const { party, publicKey } = await inspectCsr(cluster, pem);
    if (!pending.has(party)) return printLine(`The CSR of ${party} is not needed`);
    await confirmKey(dialog, party, publicKey);
    if (!machine.hasCaKey()) caKey ??= await askCaKey(dialog, cluster);
    const file = join(dirname(clusterParty(cluster, party).certPath), `${party}.csr`);
    makeFolder(dirname(file));
    putInPlace(file, pem, PUBLIC);
    await signCsrs(cluster, [file], { caKey });
    if (readText(config) !== clusterText) putInPlace(config, clusterText, PUBLIC);
    printLine(`✓ Signed the certificate of ${party}`);
    pending.delete(party);
  };
  // Nothing records whether a key is that of the lost machine or of the new one, so the operator compares.
  const takeAsSigned = async (): Promise<void> => {
    const [party, publicKey] =
      [...pending].map((name) => [name, keyOf(cluster, name)] as const).find(([, key]) => key) ?? [];
    if (party === undefined || publicKey === undefined) throw wrongAnswer('nothing was pasted');
    await confirmKey(dialog, party, publicKey);
    if (readText(config) !== clusterText) putInPlace(config, clusterText, PUBLIC);
    pending.delete(party);
  };

  if (names.some((name) => keyOf(cluster, name) !== undefined))
    dialog.explain('If the CSR of the new machine was signed earlier, here or elsewhere, press Enter.');
  while (pending.size > 0)
    await dialog.paste(`the CSR of ${[...pending].join(' or ')}`, async ({ text }) => {
      if (text === '') return await takeAsSigned();
      const isPem = !isPacked(text) && text.includes('CERTIFICATE REQUEST');
      for (const pem of isPem ? [savedPem(text)] : unpack(text, 'CSR').map(({ content }) => content))
        await sign(pem);
    });
}

const confirmKey = (dialog: Dialog, party: PartyName, publicKey: string): Promise<void> =>
  dialog.compare(
    'Public key',
    publicKey,
    `Ask by telephone: does the new machine of ${party} show the same?`,
    `have the operator of ${party} run \`ecdsa-mpc setup\` and send the CSR again; it may have been replaced in transit`,
  );

function askCaKey(dialog: Dialog, cluster: ClusterConfig): Promise<KeyObject> {
  dialog.explain(
    "Signing needs the CA's key, rootCA-key.pem, from your safe. It is not stored on this machine.",
  );
  return dialog.paste("the CA's key", ({ text }) => caKeyIn(text, cluster), true);
}

/** Returns the key that the next bundles would pin for the party. */
function keyOf(cluster: ClusterConfig, name: PartyName): string | undefined {
  const party = clusterParty(cluster, name);
  return certifiedKey(party) ?? party.publicKey;
}

/** Moves away the certificates of earlier machines, whose successors were certified elsewhere. */
function setAsideLeftovers(cluster: ClusterConfig): void {
  for (const party of cluster.parties) {
    const key = certifiedKey(party);
    if (key === undefined || exists(party.keyPath) || !isLeftOver(cluster, party, key)) continue;
    // Its CSR may be here too, and must not be signed again.
    changeTogether(replacedNote(cluster, [[key, party.publicKey!]]));
    setAside(party.certPath, asidePath(party.certPath, new Date()));
  }
}

/** Creates the bundles, installs this party's own, and prints the others. This needs no key. */
export async function handOutBundles(machine: Machine, dialog: Dialog): Promise<void> {
  const { self } = machine.options;
  const cluster = machine.cluster();
  await confirmIfRestored(cluster, false, machine.context.signal);
  setAsideLeftovers(cluster);
  const { missing, clusterHash } = makeBundles(cluster, machine.folder);
  if (missing.length > 0)
    throw wrongAnswer(
      `the cluster file has no pin of ${missing.join(', ')}, and there is no certificate here`,
      `copy NAME-cert.pem of each into the folder of the certificates`,
    );
  const fileOf = (name: PartyName): string => join(machine.folder, `${name}.bundle`);
  if (self !== undefined) installOwnBundle(machine, fileOf(self));
  printBundles(
    machine,
    dialog,
    partiesOf(cluster).filter((name) => name !== self),
    clusterHash,
  );
}

export function printBundles(
  machine: Machine,
  dialog: Dialog,
  parties: readonly PartyName[],
  clusterHash: string,
): void {
  for (const party of parties) {
    const file = join(machine.folder, `${party}.bundle`);
    if (exists(file))
      dialog.hand(`Send this bundle to the operator of ${party}, who pastes it into \`ecdsa-mpc setup\`:`, {
        kind: 'bundle',
        party,
        content: readText(file),
      });
  }
  dialog.explain('Each operator compares this fingerprint with you, for example by telephone:');
  printLine(`  Cluster: SHA-256 ${clusterHash}`);
}
