/** The part of `setup` that corrects the address of a party, of this party's console, or of its API. */
import type { PartyName } from '../../../core/errors.js';
import { setAt } from '../../../policy/authoring/json-edits.js';
import { installedBundles } from '../../../signer/certificates/installed-bundles.js';
import { clusterParty } from '../../../signer/config/cluster.js';
import { exists, PUBLIC, putInPlace, readText } from '../../../signer/storage/files/files.js';
import { editSettings } from '../settings-file.js';
import { chooseApi } from './applications.js';
import { handOutBundles } from './authority.js';
import { uncertified } from './checklist.js';
import { applyFiles } from './daemon.js';
import type { Dialog } from './dialog.js';
import { chooseConsole, chooseListen, followOwnAddress } from './listeners.js';
import type { Change, Machine } from './machine.js';
import { askAddress, withAddresses } from './parties.js';
import { noteNewCluster } from './safe.js';

/**
 * A party behind NAT may have its private address in its cluster file, as versions without the setting
 * `listen` required. Bundles from here would tell the peers to dial that address, so it moves to the setting.
 */
export const withPublicAddress =
  (change: Change): Change =>
  async (machine, dialog) => {
    const { self, config } = machine.options;
    const own = machine.isParty() ? clusterParty(machine.cluster(), self!).address : undefined;
    const dialled = own && installedBundles(machine.cluster(), self!).at(-1)?.address;
    if (
      dialled &&
      dialled !== own &&
      (await dialog.confirm(`${config} has ${own} for ${self}. Do the peers dial ${dialled}?`))
    ) {
      if (!machine.settings().listen)
        editSettings(machine.settingsFile, (text) => setAt(text, ['listen'], own));
      putInPlace(config, withAddresses(readText(config), new Map([[self!, dialled]])), PUBLIC);
    }
    await change(machine, dialog);
    if (machine.isParty())
      dialog.explain("If a separate machine keeps the CA's key, copy cluster.json there.");
    noteNewCluster(machine, dialog);
  };

export async function correctAddress(machine: Machine, dialog: Dialog): Promise<void> {
  const cluster = machine.cluster();
  const hasBundles = exists(cluster.caCertPath) && uncertified(cluster).length === 0;
  const choices = cluster.parties.map(({ name, address }): readonly [string, Change] => [
    `The address of ${name}, ${address}`,
    hasBundles
      ? withPublicAddress(() => moveCertified(machine, dialog, name))
      : () => moveUncertified(machine, dialog, name),
  ]);
  const change = await dialog.choose([...choices, ...(machine.isParty() ? ownListeners(machine) : [])]);
  await change(machine, dialog);
  await applyFiles(machine, dialog);
}

function ownListeners(machine: Machine): (readonly [string, Change])[] {
  const { listen = clusterParty(machine.cluster(), machine.self), console, api } = machine.settings();
  const onlyHere =
    (change: Change): Change =>
    async (_machine, dialog) => {
      await change(machine, dialog);
      dialog.explain("The other operators need not change their files, and this party's certificate stays.");
    };
  return [
    [`Where this machine listens for its peers, ${listen.address}`, onlyHere(chooseListen)],
    [`The console, ${console?.origin ?? 'none'}`, onlyHere(chooseConsole)],
    ...(api ? [[`The API, ${api.address}`, onlyHere(chooseApi)] as const] : []),
  ];
}

/** Asks for the party's address, and writes it into this machine's cluster file. */
async function move(machine: Machine, dialog: Dialog, name: PartyName): Promise<void> {
  const cluster = machine.cluster();
  const before = clusterParty(cluster, name);
  const taken = cluster.parties.flatMap((party) => (party.name === name ? [] : party.address));
  const address = await askAddress(dialog, name, taken, before.address);
  putInPlace(cluster.path, withAddresses(readText(cluster.path), new Map([[name, address]])), PUBLIC);
  if (machine.isParty() && name === machine.self) await followOwnAddress(machine, dialog, before.address);
  if (uncertified(cluster).includes(name)) return;
  const { host } = clusterParty(machine.cluster(), name);
  dialog.explain(
    host === before.host
      ? 'No certificate has to be renewed, because certificates name no port.'
      : `The peers accept the certificate of ${name} at any address. But it names ${before.host}, so ${name} must renew it ` +
          `if applications or monitoring connect to ${host}: see docs/deploy/tls.md.`,
  );
}

async function moveUncertified(machine: Machine, dialog: Dialog, name: PartyName): Promise<void> {
  await move(machine, dialog, name);
  dialog.explain(
    machine.hasCaKey()
      ? 'The other operators get the new address with their bundles. Their invitations and CSRs stay valid.'
      : 'Tell the operator who has invited you to make the same correction, because your bundle brings their addresses. Your CSR stays valid.',
  );
}

async function moveCertified(machine: Machine, dialog: Dialog, name: PartyName): Promise<void> {
  await move(machine, dialog, name);
  await handOutBundles(machine, dialog);
  dialog.explain(
    'Each other operator runs `ecdsa-mpc setup`, and chooses "Install a bundle from another operator". ' +
      `The daemon of ${name} may need a restart, and its firewall the new port.`,
  );
}
