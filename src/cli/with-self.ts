/** Adds `--self` to the commands that a hint names, so that users can paste them. */
import type { PartyName } from '../core/errors.js';

const OF_ONE_PARTY = [
  ...['status', 'requests', 'keys', 'keygen', 'refresh', 'reshare', 'serve', 'console', 'clients', 'history'],
  ...[
    'approvals (?:show|install|explain|setup|add-person|propose)',
    'audit show',
    'backup (?:create|recover|setup)',
  ],
];

/**
 * Matches a command in a hint. The command ends at a backquote, a comma, a semicolon or the end of the text.
 */
const COMMAND = new RegExp(`ecdsa-mpc (?:${OF_ONE_PARTY.join('|')})\\b[^\`;,]*`, 'g');

/**
 * Returns `text` with `--self` added to each command that needs it. Commands that are to be run at other
 * parties are not changed.
 */
export function withSelf(text: string, self: PartyName | undefined): string {
  if (self === undefined) return text;
  return text.replace(COMMAND, (command: string, at: number) =>
    /--self|--help/.test(command) ||
    /^` (at all|there)/.test(text.slice(at + command.length)) ||
    / at \S+ with `$/.test(text.slice(0, at))
      ? command
      : `${command} --self ${self}`,
  );
}
