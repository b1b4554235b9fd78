/** `ecdsa-mpc audit`: reads and verifies the logs of what parties were asked, decided and signed. */

import { Command, InvalidArgumentError } from 'commander';
import { toHex } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { savedHex } from '../../core/saved-text.js';
import type { AuditRecord } from '../../storage/audit/record.js';
import type { Fault, LogReport, Verdict } from '../../storage/audit/verify.js';
import { addExamples } from '../help.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { stateFolder } from '../store.js';
import { printJson, printLine } from '../ui.js';

interface VerifyOptions extends SharedOptions {
  readonly contains?: readonly string[];
  readonly lost?: ReadonlyMap<string, string>;
}

interface ShowOptions extends SharedOptions {
  readonly request?: string;
}

const VERIFY_EXAMPLES = `  $ ecdsa-mpc audit verify --self alice
  state/alice/audit.log
    Party:       alice
    Records:     1204
    Requests:    240
    Signatures:  231
    Head:        1204 9f86…08
  ✓ The log is sound
  $ ecdsa-mpc audit verify --self alice --contains 9f86…08      a head that was noted before
  $ ecdsa-mpc audit verify alice/*.log bob/*.log charlie/*.log
  $ ecdsa-mpc audit verify alice/*.log bob/*.log --lost bob=2026-11-22T10:02:03.456Z`;

const SHOW_EXAMPLES = `  $ ecdsa-mpc audit show --self bob --request 3fa9
  7 2026-11-22T10:02:03.456Z requested id=3fa9… from=alice operation=sign key=1f6c… quorum=alice,bob …
  8 2026-11-22T10:02:09.012Z decided id=3fa9… decision=approved by=user
  9 2026-11-22T10:02:09.340Z signing id=3fa9… key=1f6c… epoch=1 quorum=alice,bob receivers=alice …
  10 2026-11-22T10:02:09.377Z signed id=3fa9…`;

export function auditCommand(context: CommandContext): Command {
  const command = new Command('audit')
    .summary('verify or show the audit log of a party')
    .description(
      'Verify or show audit logs. A daemon records every request, decision and signature of its party ' +
        'in audit.log in the state folder, and keeps full files as audit-DATE-N.log. Each record holds the ' +
        'hash of the one before. Needs no passphrase, and works beside a running daemon.',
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
        'verified again, and must be enough for the rule of the approval policy. Somebody who can write to a log can rewrite all ' +
        'of it or cut off its end: note the head that this command prints, and give it with --contains ' +
        'later. The logs of several parties must also agree on every request, and know those that their ' +
        'parties took part in. The exit status is 2 if something was changed or contradicts itself, and 3 ' +
        'if records are missing.',
    )
    .argument('[files...]', 'audit logs, those of each party from old to new (default: all of --self)')
    .option(
      '--contains <hash>',
      'a head noted earlier, which must be in one of them; may be repeated',
      hashOption,
    )
    .option(
      '--lost <party=time>',
      'accept that records of this party up to this time are lost; may be repeated',
      lostOption,
    )
    .action((files: string[], _options, self: Command) =>
      verify(files, self.optsWithGlobals<VerifyOptions>(), context),
    );
  return addExamples(command, VERIFY_EXAMPLES);
}

function showCommand(context: CommandContext): Command {
  const command = new Command('show')
    .summary('print the records of an audit log')
    .description('Print the records of audit logs, up to the first faulty line.')
    .argument('[files...]', 'audit logs (default: all of --self)')
    .option('--request <id>', 'only the records of this request: its id, or the first digits')
    .action((files: string[], _options, self: Command) =>
      show(files, self.optsWithGlobals<ShowOptions>(), context),
    );
  return addExamples(command, SHOW_EXAMPLES);
}

/** The named files, or those of the log of the party --self. */
async function logFiles(files: readonly string[], options: SharedOptions): Promise<readonly string[]> {
  if (files.length > 0) return files;
  const [{ clusterParty, loadCluster }, { auditFiles }] = await Promise.all([
    import('../../config/cluster.js'),
    import('../../storage/audit/log.js'),
  ]);
  if (options.state !== undefined) return auditFiles(options.state);
  const self = requireSelf(options, ', or name a file');
  const cluster = loadCluster(options.config);
  clusterParty(cluster, self);
  return auditFiles(stateFolder(options, cluster, self));
}

async function verify(
  files: readonly string[],
  options: VerifyOptions,
  { signal }: CommandContext,
): Promise<void> {
  const [{ verifyLogs }, { RecordedApprovals }] = await Promise.all([
    import('../../storage/audit/verify.js'),
    import('../../approvals/recorded-approvals.js'),
  ]);
  const { contains: heads, lost } = options;
  const peopleChecker = () => new RecordedApprovals();
  const verdict = await verifyLogs(await logFiles(files, options), { heads, lost, signal, peopleChecker });
  if (options.json) printJson({ event: 'audit-verify', ...verdict });
  else await tellVerdict(verdict);
  const { faults, missing } = verdict;
  if (faults.length > 0)
    throw new MpcError(
      'FILE',
      `${faults.length === 1 ? '1 fault' : `${faults.length} faults`} in the audit logs`,
      {
        hint: 'keep the files as they are, and compare them with copies and with the logs of the other parties',
      },
    );
  if (missing.length === 0) return;
  const accepted = missing.map(({ party, until }) => `--lost ${party}=${until}`);
  throw new MpcError('INCOMPLETE', `records of ${missing.map(({ party }) => party).join(', ')} are missing`, {
    hint: `copy the logs again, with all earlier files; for what is lost for good, add ${accepted.join(' ')}`,
  });
}

async function tellVerdict({ logs, faults, missing, signatures }: Verdict): Promise<void> {
  const { displayPath } = await import('../../storage/files/files.js');
  for (const log of logs) {
    printLine(displayPath(log.file));
    for (const [name, value] of factsOf(log)) printLine(`  ${`${name}:`.padEnd(12)} ${value}`);
  }
  const placeOf = ({ file, line }: Fault): string =>
    file === undefined ? '' : `${displayPath(file)}${line === undefined ? '' : `, line ${line}`}: `;
  for (const fault of faults) printLine(`✗ ${placeOf(fault)}${fault.fault}`);
  for (const { party, what } of missing) printLine(`! Missing in the log of ${party}: ${what}`);
  if (signatures !== undefined) {
    const { made, confirmed, undecided } = signatures;
    for (const id of undecided)
      printLine(`! Undecided: shares were given out for ${id}, and no log has its signature`);
    printLine(`${confirmed} of ${made} signatures are confirmed by the logs of all their signers`);
  }
  if (faults.length + missing.length === 0)
    printLine(logs.length > 1 ? '✓ The logs are sound, and agree' : '✓ The log is sound');
}

const factsOf = ({
  party,
  records,
  requests,
  signatures,
  undecided,
  head,
  unfinishedBytes,
}: LogReport): string[][] => [
  ['Party', party ?? 'not known: there is no first record'],
  ['Records', String(records)],
  ['Requests', String(requests)],
  ['Signatures', String(signatures)],
  ...(undecided === 0 ? [] : [['Undecided', `${undecided}: another party may have a signature`]]),
  ...(head === undefined ? [] : [['Head', `${head.n} ${head.hash}`]]),
  ...(unfinishedBytes === 0
    ? []
    : [['Unfinished', `${unfinishedBytes} bytes of a record that is being written, or was at a crash`]]),
];

async function show(
  files: readonly string[],
  options: ShowOptions,
  { signal }: CommandContext,
): Promise<void> {
  const [{ Chain, readLog }, { displayPath }] = await Promise.all([
    import('../../storage/audit/chain.js'),
    import('../../storage/files/files.js'),
  ]);
  const { request, json } = options;
  for (const path of await logFiles(files, options)) {
    for await (const { number, record, fault } of readLog(path, new Chain(), signal)) {
      if (fault !== undefined)
        throw new MpcError('FILE', `${displayPath(path)}, line ${number}: ${fault}`, {
          hint: `see all faults with \`ecdsa-mpc audit verify ${displayPath(path)}\``,
        });
      if (record === undefined || !isOf(record, request)) continue;
      if (json) printJson(record);
      else printLine(lineOf(record));
    }
  }
}

const isOf = (record: AuditRecord, request: string | undefined): boolean =>
  request === undefined || ('id' in record && record.id.startsWith(request.toLowerCase()));

/** Fields for programs: with --json they are shown. */
const LONG: ReadonlySet<string> = new Set([
  'text',
  'approvals',
  'rejections',
  'credential',
  'authenticatorData',
  'clientData',
]);

/** A record in a line for people; texts in quotation marks. */
function lineOf({ n, time, event, previous: _previous, hash: _hash, ...fields }: AuditRecord): string {
  const told = Object.entries(fields)
    .filter(([name]) => !LONG.has(name))
    .map(([name, value]) => `${name}=${name === 'reason' ? JSON.stringify(value) : String(value)}`);
  return [n, time, event, ...told].join(' ');
}
