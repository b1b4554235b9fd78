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

/** A command ends at a backquote, at punctuation, or with the text. */
const COMMAND = new RegExp(`ecdsa-mpc (?:${OF_ONE_PARTY.join('|')})\\b[^\`;,]*`, 'g');

/** `text` with `--self` in each command that needs it. A command for other parties stays as it is. */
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
