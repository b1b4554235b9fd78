/** Flags and help of `ecdsa-mpc audit`. */

import { Command, InvalidArgumentError } from 'commander';
import { toHex } from '../../core/bytes.js';
import { savedHex } from '../../core/saved-text.js';
import { addExamples } from '../help.js';
import type { CommandContext } from '../options.js';

const actions = () => import('../actions/audit.js');

const VERIFY_EXAMPLES = `  $ ecdsa-mpc audit verify --self alice
  state/alice/audit.log
    Party:       alice
    Records:     1204
    Requests:    240
    Signatures:  231
    Approved:    231 by the rule "payments"
    Head:        1204 9f86…08
  ✓ The log is valid
  $ ecdsa-mpc audit verify --self alice --contains 9f86…08      a head that you saved earlier
  $ ecdsa-mpc audit verify alice/*.log bob/*.log charlie/*.log
  $ ecdsa-mpc audit verify alice/*.log bob/*.log --lost bob=2026-11-22T10:02:03.456Z`;

const SHOW_EXAMPLES = `  $ ecdsa-mpc audit show --self bob --request 3fa9
  7 2026-11-22T10:02:03.456Z requested id=3fa9… from=alice operation=sign key=1f6c… quorum=alice,bob …
  8 2026-11-22T10:02:09.012Z decided id=3fa9… decision=approved by=user
  9 2026-11-22T10:02:09.340Z signing id=3fa9… key=1f6c… epoch=1 quorum=alice,bob receivers=alice …
  10 2026-11-22T10:02:09.377Z done id=3fa9… key=1f6c… epoch=1 …`;

export function auditCommand(context: CommandContext): Command {
  const command = new Command('audit')
    .summary('verify or show the audit log of a party')
    .description(
      'Verify or show audit logs. A daemon records every request, decision and signature of its party in ' +
        'audit.log in the state folder, and rotates full files to audit-DATE-N.log. Each record contains the ' +
        'hash of the previous one. These commands need no passphrase, and work while the daemon is running.',
    )
    .addCommand(verifyCommand(context))
    .addCommand(showCommand(context));
  return addExamples(command, `${VERIFY_EXAMPLES}\n\n${SHOW_EXAMPLES}`);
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
  const command = new Command('verify')
    .summary('check that audit logs are intact and consistent')
    .description(
      'Check that no record was changed, removed, added or moved, and that each request was approved before ' +
        'signing and signed at most once. Passkey approvals are verified again: they must cover the recorded ' +
        'messages and satisfy a rule that allows the request. Anyone with write access can rewrite or truncate a ' +
        'log, so save the head that this command prints and pass it to --contains later. Logs of several parties ' +
        'must also agree with each other, and each must contain every request that its party took part in. The ' +
        'exit status is 2 for changed or contradictory records, and 3 for missing records.',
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
  return addExamples(command, VERIFY_EXAMPLES);
}

function showCommand(context: CommandContext): Command {
  const command = new Command('show')
    .summary('print the records of an audit log')
    .description('Print the records of audit logs, up to the first invalid line.')
    .argument('[files...]', 'audit log files (default: all logs of this party)')
    .option('--request <id>', 'show only the records of this request id or id prefix')
    .action(async (files: string[], _options, self: Command) =>
      (await actions()).show(files, self.optsWithGlobals(), context),
    );
  return addExamples(command, SHOW_EXAMPLES);
}
