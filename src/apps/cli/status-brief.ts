/**
 * The short output that `status` prints without `--verbose`. It shows keys by name, and says little about
 * things that are healthy.
 */

import { policyWords } from '../../mpc/crypto/access/policy-words.js';
import type { Status } from '../../signer/api/schemas.js';
import { backupStatusLines } from './backup-warnings.js';
import { byName, FEW_KEYS, remarksOf } from './keys-table.js';

export type StatusLine = readonly [name: string, text: string];

export const field = (name: string, text: string): StatusLine => [name, text];

/**
 * Turns `lines`, the verbose output, into the short output. Each line is a label and a text.
 *
 * - For some labels, the map `instead` gives shorter lines (or none). They replace all lines with that label.
 * - Other lines are kept, but the key ids in them are replaced with key names.
 */
export function briefStatus(status: Status, lines: readonly StatusLine[]): StatusLine[] {
  const instead = new Map([
    ['Address', []],
    ['Peer', status.links.map((link) => field('Peer', linkText(link)))],
    ['Key', keyLines(status)],
    ['Keys', []],
    [
      'Backups',
      backupStatusLines(status.backups, MAX_NAMED_MISSING_BACKUPS).map((text) => field('Backups', text)),
    ],
    ['Backup folder', []],
    ['Presignatures', presignatureLines(status)],
    ['Audit log', []],
  ]);
  const names = new Map(status.keys.map(({ keyId, name }) => [keyId, name]));
  return lines.flatMap(([name, text]) => {
    const other = instead.get(name);
    if (other === undefined)
      return [
        field(
          name,
          text.replace(/\b[0-9a-f]{32}\b/g, (id) => names.get(id) ?? id),
        ),
      ];
    instead.set(name, []);
    return other;
  });
}

function linkText({ peer, up, version, problem }: Status['links'][number]): string {
  if (!up) return `${peer} is not connected: ${problem ?? 'no connection yet'}`;
  return `${peer} is connected, ${version === undefined ? 'no daemon' : `version ${version}`}`;
}

/** The output names at most this many of the keys that lack a backup. */
const MAX_NAMED_MISSING_BACKUPS = 3;

/**
 * Returns one line for each key. If there are more than `FEW_KEYS` keys, returns a line with their number
 * instead. That line is followed by the keys that need attention, such as frozen keys, up to `FEW_KEYS` of
 * them.
 */
function keyLines({ keys, moreKeys = 0 }: Status): StatusLine[] {
  const lineOf = (key: Status['keys'][number]): StatusLine =>
    field('Key', [`${key.name ?? key.keyId}, ${policyWords(key.policy)}`, ...remarksOf(key)].join('; '));
  if (keys.length <= FEW_KEYS) return byName(keys).map(lineOf);
  const unusual = byName(keys.filter((key) => remarksOf(key).length > 0));
  const more =
    unusual.length > FEW_KEYS
      ? `, of which ${unusual.length}${moreKeys > 0 ? ' or more' : ''} need attention`
      : '';
  return [
    field('Keys', `${keys.length + moreKeys}${more}: see \`ecdsa-mpc keys\``),
    ...unusual.slice(0, FEW_KEYS).map(lineOf),
  ];
}

function presignatureLines({ presignatures }: Status): StatusLine[] {
  const sum = (name: 'ready' | 'wanted'): number => presignatures.reduce((all, each) => all + each[name], 0);
  return [field('Presignatures', `${sum('ready')} of ${sum('wanted')}`)];
}
