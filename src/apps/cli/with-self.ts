/**
 * The hint of an error often names a command to run. This file adds `--self` to such commands, so that users
 * can paste them as they are.
 */
import type { PartyName } from '../../core/errors.js';

const OF_ONE_PARTY = [
  ...['status', 'requests', 'keys', 'keygen', 'refresh', 'reshare', 'serve', 'console', 'clients', 'history'],
  ...['payments', 'balances', 'statement'],
  ...[
    'approvals (?:show|init|install|explain|setup|add-person|add-payee|add-token|propose)',
    'audit show',
    'nodes',
    'backup (?:create|recover|setup)',
  ],
];

/**
 * Matches a command in a hint. The command ends at a backquote, a comma, a semicolon, a closing bracket or
 * the end of the text.
 */
const COMMAND = new RegExp(`ecdsa-mpc (?:${OF_ONE_PARTY.join('|')})\\b[^\`;,)]*`, 'g');

/**
 * Returns `text` with `--self` added to each command that needs it. Some hints say that a command must be run
 * at other parties, with words such as "there" or "at all parties". Such a command is left unchanged.
 */
export function withSelf(text: string, self: PartyName | undefined): string {
  if (self === undefined) return text;
  return text.replace(COMMAND, (command: string, at: number) =>
    /--self|--help/.test(command) ||
    /^` (at all|at another|there)/.test(text.slice(at + command.length)) ||
    / at \S+ with `$/.test(text.slice(0, at))
      ? command
      : `${command} --self ${self}`,
  );
}
