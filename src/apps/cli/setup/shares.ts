/**
 * The part of `setup` that gives a new machine its shares, and makes the lost ones useless. If the other
 * holders of a key are a quorum, they reshare it. If not, the new machine restores its share, and refreshes.
 */
import { join } from 'node:path';
import type { PartyName } from '../../../core/errors.js';
import { isSatisfied } from '../../../mpc/crypto/access/policy.js';
import { countOf } from '../../../policy/content/message-type.js';
import type { KeyDescription, Status } from '../../../signer/api/schemas.js';
import { partiesOf } from '../../../signer/config/cluster.js';
import { defaultBackupFolder } from '../../../signer/party/backups/backup-folder.js';
import { displayPath, exists } from '../../../signer/storage/files/files.js';
import { confirm as confirmAttributes } from '../actions/keys-confirm.js';
import { refresh } from '../actions/refresh.js';
import { reshare } from '../actions/reshare.js';
import { printFolded, printLine } from '../ui.js';
import { awaitedPeers, hasRecoveredShares, keyProblem, lackedKeys, peersWithoutShares } from './checklist.js';
import { awaitBackups, awaitKey, showCertificate, showPolicyHash } from './cluster-steps.js';
import { awaitDaemon } from './daemon.js';
import { type Awaited, type Dialog, GO_ON } from './dialog.js';
import type { Machine } from './machine.js';
import { chooseRecoveryKey } from './recovery-key.js';
import { askBackups, restoreShares } from './restore.js';

/** The number of keys whose attributes are shown for comparison. */
const MAX_SHOWN = 20;

const keysWithoutQuorum = async (machine: Machine, lost: readonly PartyName[]): Promise<string[]> =>
  (await machine.ask('keys-without-quorum', { lost: [...lost] })).keys;

/** Whether some key cannot be reshared without `lost`. The CA's machine knows only the policy for new keys. */
export async function lacksQuorum(machine: Machine, lost: readonly PartyName[]): Promise<boolean> {
  if (machine.isParty()) return (await keysWithoutQuorum(machine, lost)).length > 0;
  const cluster = machine.cluster();
  return !isSatisfied(cluster.policy, new Set(partiesOf(cluster).filter((name) => !lost.includes(name))));
}

export function explainRestore(machine: Machine, dialog: Dialog, lost: readonly PartyName[]): void {
  dialog.explain(
    `The other parties are no quorum without ${lost.join(' and ')}, so they cannot deal new shares. ` +
      'The new machine restores its shares from backups, with its own private recovery key or its trustees.',
  );
  if (!machine.isParty()) return;
  const folder = machine.settings().backup?.folder ?? defaultBackupFolder(machine.cluster(), machine.self);
  for (const name of lost)
    dialog.explain(
      exists(join(folder, name))
        ? `If the backup folder of ${name} is lost too, send its operator the whole folder ${displayPath(folder)}, with its subfolders.`
        : `${machine.self} has no copy of the backups of ${name}. Its operator needs their own backup folder, or that of another holder.`,
    );
}

/** Returns whether the operator has typed `word`, instead of waiting for another party to do the work. */
const isLedHere = async (dialog: Dialog, word: string, awaited: Awaited): Promise<boolean> =>
  (await dialog.waitOrAsk(awaited, `To do that here, type ${word}, or press Enter to go on without: `)) ===
  word;

/** The step for the keys. It also finishes a replacement whose leader has stopped before the new shares. */
export async function completeKeys(machine: Machine, dialog: Dialog): Promise<void> {
  const status = (): Promise<Status> => machine.ask('status', {});
  // This comes first, because a resharing of other keys may need this party's approval.
  await finishRecovery(machine, dialog);
  if (lackedKeys(await status()).length > 0 && !(await awaitOwnShares(machine, dialog))) return;
  const names = peersWithoutShares(await status());
  if (names.length > 0) {
    const what = `a holder to give ${names.join(', ')} new shares`;
    const awaited = machine.awaiting((now) => (peersWithoutShares(now).length > 0 ? what : undefined));
    if (!(await lacksQuorum(machine, names)) && !(await isLedHere(dialog, 'reshare', awaited))) return;
    const before = await machine.keys();
    await awaitNewcomers(machine, dialog, names);
    return await replaceShares(machine, dialog, names, before);
  }
  const now = await status();
  if (hasRecoveredShares(now)) return await refreshRecovered(machine, dialog);
  if (keyProblem(now) !== undefined) return dialog.explain('`ecdsa-mpc status` says what to do about that.');
  if (!now.keys.some(({ share }) => share !== 'pending')) await awaitKey(machine, dialog);
}

/** Has the operator accept the attributes that the backups lacked, and waits until the keys can be used. */
async function finishRecovery(machine: Machine, dialog: Dialog): Promise<void> {
  const unreported = async (): Promise<string | undefined> => {
    const { keys } = await machine.ask('reported-terms', {});
    return keys.some(({ reports }) => reports.length === 0)
      ? 'the other holders to report on the keys'
      : undefined;
  };
  await dialog.waitOrAsk(unreported, GO_ON);
  while ((await machine.ask('reported-terms', {})).keys.some(({ reports }) => reports.length > 0)) {
    dialog.explain(
      "The backups do not say what these keys may sign. The other holders' word is not enough, so check it:",
    );
    await confirmAttributes([], machine.options, machine.context);
  }
  await dialog.waitOrAsk(
    // Shares from an old copy never become usable, so they are not waited for.
    machine.awaiting((status) =>
      status.recovery && lackedKeys(status).length === 0 ? `the recovery: ${status.recovery[0]}` : undefined,
    ),
    GO_ON,
  );
}

/** Returns false if the operator goes on without the shares. */
async function awaitOwnShares(machine: Machine, dialog: Dialog): Promise<boolean> {
  const { self } = machine;
  const awaited = machine.awaiting((status) => {
    const lacked = lackedKeys(status).join(', ');
    return lacked
      ? `new shares of ${lacked}: a holder runs \`ecdsa-mpc setup\` to replace ${self}`
      : undefined;
  });
  showCertificate(machine, dialog);
  dialog.explain(
    `If the others are no quorum without ${self}, type restore, to take the shares from backups.`,
  );
  const answer = await dialog.waitOrAsk(awaited, GO_ON);
  if (answer !== 'restore') return answer === undefined;
  const backups = await askBackups(machine, dialog);
  if (backups === undefined) return false;
  dialog.explain('Stop the daemon in a second terminal, because it locks the state folder:');
  printLine(`  sudo systemctl stop ecdsa-mpc@${self}`);
  await dialog.waitFor(async () => ((await machine.status()) ? 'the daemon to stop' : undefined));
  await dialog.retrying(() => restoreShares(machine, dialog, backups));
  await awaitDaemon(machine, dialog);
  // Only the newer backups show that the restored settings name a former recovery key.
  if ((await machine.ask('peer-choices', {})).hasOldRecoveryKey) await chooseRecoveryKey(machine, dialog);
  await dialog.waitOrAsk(machine.awaiting(awaitedPeers), GO_ON);
  await finishRecovery(machine, dialog);
  return true;
}

async function refreshRecovered(machine: Machine, dialog: Dialog): Promise<void> {
  dialog.explain(
    'The shares on the lost machine still work. A refresh makes them useless, and needs approval.',
  );
  const awaited = machine.awaiting((now) => (hasRecoveredShares(now) ? 'a holder to refresh' : undefined));
  if (!(await isLedHere(dialog, 'refresh', awaited))) return;
  await awaitNewcomers(machine, dialog, []);
  await refreshAll(machine, dialog);
  await awaitNewBackups(machine, dialog);
  const { folder } = (await machine.ask('status', {})).backups;
  dialog.explain(
    `Then delete the backups that you have brought here${folder ? `, but keep ${displayPath(folder)}` : ''}.`,
  );
}

const refreshAll = ({ options, context }: Machine, dialog: Dialog): Promise<void> =>
  dialog.retrying(() => refresh({ ...options, all: true, again: true }, context));

/**
 * Makes the shares of the lost machines useless, whether or not the new ones have copies from a backup.
 * `before` are the keys as they were before the new machines could refresh them.
 */
export async function replaceShares(
  machine: Machine,
  dialog: Dialog,
  names: readonly PartyName[],
  before: readonly KeyDescription[],
): Promise<void> {
  if (before.length === 0) return;
  await awaitRestored(machine, dialog, names);
  await dialog.retrying(() => reshareLost(machine, names));
  const epochs = new Map(before.map(({ keyId, epoch }) => [keyId, epoch]));
  // The resharing skips the keys of which the new machines have shares already.
  const skipped = async (): Promise<KeyDescription[]> =>
    (await machine.keys()).filter(
      ({ keyId, epoch, parties, state }) =>
        epochs.get(keyId) === epoch &&
        state !== 'pending-deletion' &&
        parties.some((name) => names.includes(name)),
    );
  const keys = await skipped();
  if (keys.length > 0 && (await lacksQuorum(machine, names))) {
    showAttributes(dialog, keys);
    const what = `${names.join(', ')} to refresh the restored shares, which needs approval`;
    if (await isLedHere(dialog, 'refresh', async () => ((await skipped()).length > 0 ? what : undefined)))
      await refreshAll(machine, dialog);
  } else if (keys.length > 0) {
    dialog.explain(
      `${countOf(keys.length, 'key')} got no new shares. If a new machine has recovered its shares from a backup, ` +
        'the copies on the lost machine still work. Say no only if you have replaced the shares in an earlier run.',
    );
    if (await dialog.confirm('Refresh all keys now?')) await refreshAll(machine, dialog);
  }
  await awaitNewBackups(machine, dialog);
  dialog.explain(
    `The lost shares of keys that ${machine.self} does not hold still work. For those, repeat this at another holder.`,
  );
}

/** Waits until enough of the new machines have restored the shares that no resharing can give them. */
async function awaitRestored(machine: Machine, dialog: Dialog, names: readonly PartyName[]): Promise<void> {
  const unrestored = async (): Promise<string | undefined> => {
    const { staleShares = [] } = (await machine.status()) ?? {};
    const lacking = names.filter((name) => staleShares.some(({ party }) => party === name));
    const stranded = lacking.length > 0 ? await keysWithoutQuorum(machine, lacking) : [];
    const isMissing = staleShares.some(({ key, party }) => lacking.includes(party) && stranded.includes(key));
    return isMissing
      ? `${lacking.join(', ')} to restore the newest backups, in \`ecdsa-mpc setup\``
      : undefined;
  };
  if ((await unrestored()) === undefined) return;
  explainRestore(machine, dialog, names);
  await dialog.waitOrAsk(unrestored, GO_ON);
}

async function reshareLost(machine: Machine, names: readonly PartyName[]): Promise<void> {
  // A party that has recovered all its shares may be needed for the quorum, so it does not count as lost.
  const { staleShares = [] } = await machine.ask('status', {});
  const lacking = names.filter((name) => staleShares.some(({ party }) => party === name));
  const lost = lacking.length > 0 ? lacking : [...names];
  const keys = await machine.keys();
  // If none lacks a share, their reports may still be on the way. No report covers a key that is to be
  // deleted, so its resharing would fail.
  const doomed = keys.flatMap(({ keyId, state }) =>
    lacking.length === 0 && state === 'pending-deletion' ? keyId : [],
  );
  const except = [...new Set([...doomed, ...(await keysWithoutQuorum(machine, lost))])];
  if (keys.some(({ keyId }) => !except.includes(keyId)))
    await reshare({ ...machine.options, all: true, lost, except }, machine.context);
}

/** A machine that is restored from a peer's folder asks its operator to check these. */
function showAttributes(dialog: Dialog, keys: readonly KeyDescription[]): void {
  dialog.explain('The operator of the new machine may compare these keys with you:');
  for (const { keyId, name = 'no name', kinds, state } of keys.slice(0, MAX_SHOWN))
    printFolded(`  Key ${keyId}: ${name}, signs ${kinds.join(', ')}, ${state}`);
  if (keys.length > MAX_SHOWN) dialog.explain('`ecdsa-mpc keys --verbose` lists the others.');
}

export async function awaitNewcomers(
  machine: Machine,
  dialog: Dialog,
  names: readonly PartyName[],
): Promise<void> {
  if (names.length > 0) showPolicyHash(machine, dialog);
  // A party that still accepts a stolen key would send its part of the new share to the thief.
  while (!(await dialog.confirm('Has every operator installed their bundle?')))
    dialog.explain('Wait for them: until then, a party may still accept the lost machine.');
  await dialog.waitFor(
    machine.awaiting((status) => {
      const { hash, otherAt } = status.approvalPolicy;
      const behind = names.filter((name) => hash !== undefined && otherAt.includes(name));
      return (
        awaitedPeers(status, names) ??
        (behind.length > 0 ? `${behind.join(', ')} to take the approval policy` : undefined)
      );
    }),
  );
}

export async function awaitNewBackups(machine: Machine, dialog: Dialog): Promise<void> {
  await awaitBackups(machine, dialog);
  dialog.explain("All earlier backups are superseded. Copy every party's backup folder off site again.");
}
