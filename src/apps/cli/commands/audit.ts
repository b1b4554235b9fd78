/** Flags and help of `ecdsa-mpc audit`. */

import { Command, InvalidArgumentError } from 'commander';
import { toHex } from '../../../core/bytes.js';
import { savedHex } from '../../../core/saved-text.js';
import type { CommandContext } from '../options.js';

const actions = () => import('../actions/audit.js');

export function auditCommand(context: CommandContext): Command {
  return new Command('audit')
    .summary('verify or show the audit log of a party')
    .description(
      'Verify or show audit logs. A daemon records every request, decision and signature of its party in ' +
        'audit.log in the state folder, and rotates full files to audit-DATE-N.log. Each record contains the ' +
        'hash of the previous one. These commands need no passphrase, and work while the daemon is running.',
    )
    .addCommand(verifyCommand(context))
    .addCommand(showCommand(context));
}

function hashOption(text: string, before: readonly string[] = []): string[] {
  const head = savedHex(text);
  if (head?.length !== 32)
    throw new InvalidArgumentError('write the 64 hex digits of a head, as `audit verify` printed it');
  return [...before, toHex(head)];
}

function lostOption(text: string, before: ReadonlyMap<string, string> = new Map()): Map<string, string> {
  const [, party, time] = /^([^=]+)=(.+)$/.exec(text) ?? [];
  if (party === undefined || time === undefined || Number.isNaN(Date.parse(time)))
    throw new InvalidArgumentError('write a party and a time, such as bob=2026-11-22T10:02:03.456Z');
  return new Map([...before, [party, new Date(time).toISOString()]]);
}

function verifyCommand(context: CommandContext): Command {
  return new Command('verify')
    .summary('check that audit logs are intact and consistent')
    .description(
      'Check that no record was changed, removed, added or moved, and that each request was approved ' +
        'before signing and signed at most once. Passkey approvals are verified against the messages ' +
        'and the rules. Logs of several parties must agree, and none may lack a request that its party ' +
        'took part in.\n\n' +
        'Anyone with write access can rewrite or truncate a log. So save the head, the hash of the last ' +
        'record, and pass it to --contains next time.\n\n' +
        'The exit status is 2 for changed or contradictory records, and 3 for missing ones.',
    )
    .argument('[files...]', 'audit log files, oldest first for each party (default: all logs of this party)')
    .option(
      '--contains <hash>',
      'a head saved earlier, which must be in one of the logs; may be repeated',
      hashOption,
    )
    .option(
      '--lost <party=time>',
      'accept that records of this party up to this time are lost; may be repeated',
      lostOption,
    )
    .action(async (files: string[], _options, self: Command) =>
      (await actions()).verify(files, self.optsWithGlobals(), context),
    );
}

function showCommand(context: CommandContext): Command {
  return new Command('show')
    .summary('print the records of an audit log')
    .description('Print the records of audit logs, up to the first invalid line.')
    .argument('[files...]', 'audit log files (default: all logs of this party)')
    .option('--request <id>', 'show only the records of this request id or id prefix')
    .action(async (files: string[], _options, self: Command) =>
      (await actions()).show(files, self.optsWithGlobals(), context),
    );
}
