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
  ✓ The log is sound
  $ ecdsa-mpc audit verify --self alice --contains 9f86…08      a head that was noted before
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
        'audit.log in the state folder, and keeps full files as audit-DATE-N.log. Each record holds the hash ' +
        'of the one before. The command needs no passphrase, and works beside a running daemon.',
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
    .summary('check that audit logs are whole and in order, and agree')
    .description(
      'Check audit logs: no record was changed, removed, added or moved, and each request was approved ' +
        'before it was signed, and signed at most once. Approvals that people gave with their passkeys are ' +
        'verified again: they must be for the recorded messages, and enough for a rule of the approval policy ' +
        'that allows the request. Somebody who can write to a ' +
        'log can rewrite the whole log or cut off its end: note the head that this command prints, and give it ' +
        'with --contains later. The logs of several parties must also agree on every request, and hold every ' +
        'request in which their parties took part. The exit status is 2 if something was changed or ' +
        'contradicts itself, and 3 if records are missing.',
    )
    .argument('[files...]', 'audit logs, those of each party from old to new (default: all of --self)')
    .option(
      '--contains <hash>',
      'a head noted earlier, which must be in one of the logs; may be repeated',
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
    .description('Print the records of audit logs, up to the first faulty line.')
    .argument('[files...]', 'audit logs (default: all of --self)')
    .option('--request <id>', 'only the records of this request: its id, or the first digits')
    .action(async (files: string[], _options, self: Command) =>
      (await actions()).show(files, self.optsWithGlobals(), context),
    );
  return addExamples(command, SHOW_EXAMPLES);
}
