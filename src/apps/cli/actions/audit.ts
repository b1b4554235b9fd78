/**
 * `ecdsa-mpc audit`: shows and verifies audit logs, which record the requests, decisions and signatures of
 * each party.
 */

import { setFlagsFromString } from 'node:v8';
import { MpcError } from '../../../core/errors.js';
import { escapeKeepingLetters, printable } from '../../../core/untrusted.js';
import { RecordedApprovals } from '../../../signer/approvals/audit/recorded-approvals.js';
import { problemOfGateRecords } from '../../../signer/approvals/gate-records.js';
import { severalRequests } from '../../../signer/service/several-requests.js';
import { HashChainChecker, readLog } from '../../../signer/storage/audit/chain.js';
import { auditFiles } from '../../../signer/storage/audit/log.js';
import type { AuditEventOf, AuditRecord } from '../../../signer/storage/audit/record.js';
import {
  type ApprovalCount,
  type ApproverChecker,
  type AuditVerification,
  type LogProblem,
  type LogReport,
  verifyLogs,
} from '../../../signer/storage/audit/verify.js';
import { displayPath, exists } from '../../../signer/storage/files/files.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { partyFolder } from '../party-files.js';
import { printJson, printLine } from '../ui.js';

interface AuditVerifyOptions extends SharedOptions {
  readonly contains?: readonly string[];
  readonly lost?: ReadonlyMap<string, string>;
}

interface AuditShowOptions extends SharedOptions {
  readonly request?: string;
}

/**
 * Returns the files named on the command line. If there are none, returns the audit log files in the state
 * folder that --state or --self selects.
 */
function logFiles(files: readonly string[], options: SharedOptions): readonly string[] {
  if (files.length > 0) return files;
  if (options.state !== undefined) return auditFiles(options.state);
  const self = requireSelf(options, ', or name a file');
  return auditFiles(partyFolder(options, self));
}

/** Verifies audit logs, including the approvers' signatures that they contain. */
export const verifyFiles: typeof verifyLogs = (paths, options) => {
  const approverChecker = (): ApproverChecker => {
    const approvals = new RecordedApprovals();
    return { problemOf: (record) => approvals.problemOf(record) ?? problemOfGateRecords(record) };
  };
  // Limit heap growth, because this command may share the machine with the daemon. By default, V8 lets the
  // heap grow to four times the live data.
  setFlagsFromString('--heap-growing-percent=50');
  return verifyLogs(paths, { ...options, peopleChecker: approverChecker });
};

export const locationOf = ({ file, line }: LogProblem): string =>
  file === undefined ? '' : `${displayPath(file)}${line === undefined ? '' : `, line ${line}`}: `;

export async function verify(
  files: readonly string[],
  options: AuditVerifyOptions,
  { signal }: CommandContext,
): Promise<void> {
  const { contains: heads, lost } = options;
  const paths = logFiles(files, options);
  if (paths.length === 0)
    throw new MpcError('FILE', 'the state folder has no audit log', {
      hint: 'a daemon begins the log at its first start; if one has run here, find out who has removed the log',
    });
  const verdict = await verifyFiles(paths, { heads, lost, signal });
  if (options.json) printJson({ event: 'audit-verify', ...verdict });
  else printVerdict(verdict);
  const { faults: problems, missing } = verdict;
  if (problems.length > 0)
    throw new MpcError(
      'FILE',
      `${problems.length === 1 ? '1 error' : `${problems.length} errors`} in the audit logs`,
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

function printVerdict({
  logs,
  faults: problems,
  missing,
  signatures,
  policyDifferences = [],
}: AuditVerification): void {
  for (const log of logs) {
    printLine(displayPath(log.file));
    for (const [name, value] of summaryRowsOf(log)) printLine(`  ${`${name}:`.padEnd(12)} ${value}`);
  }
  for (const problem of problems) printLine(`✗ ${locationOf(problem)}${problem.fault}`);
  for (const { party, what } of missing) printLine(`! Missing in the log of ${party}: ${what}`);
  if (signatures !== undefined) {
    const { made, confirmed, undecided } = signatures;
    for (const id of undecided)
      printLine(`! Outcome unknown: partial signatures were sent for ${id}, and no log has its signature`);
    printLine(`${confirmed} of ${made} signatures are confirmed by the logs of all their signers`);
  }
  for (const { party, policy = 'none', other, otherPolicy = 'none' } of policyDifferences)
    printLine(`! Different approval policies: ${party} has ${policy}, and ${other} has ${otherPolicy}`);
  if (problems.length + missing.length > 0) return;
  if (policyDifferences.length > 0) printLine('! The logs are valid, but their approval policies differ');
  else printLine(logs.length > 1 ? '✓ The logs are valid and consistent' : '✓ The log is valid');
}

const DECIDERS = {
  asker: 'the user or client that asked',
  user: 'the operator',
  rule: '"approval": "auto"',
  command: 'the approval hook',
  policy: 'the approval policy',
} satisfies Record<NonNullable<ApprovalCount['by']>, string>;

function deciderOf({ by, rule, rules }: ApprovalCount): string {
  if (by === 'policy' && rules !== undefined)
    return `the rules ${rules.map((name) => JSON.stringify(name)).join(' and ')}`;
  if (by === 'policy' && rule !== undefined) return `the rule ${JSON.stringify(rule)}`;
  return by === undefined ? 'a decision in an earlier file' : DECIDERS[by];
}

const summaryRowsOf = ({
  party,
  records,
  requests,
  signatures,
  undecided,
  approved,
  installed,
  olderRequests,
  head,
  unfinishedBytes,
}: LogReport): string[][] => [
  ['Party', party ?? 'not known: there is no first record'],
  ['Records', String(records)],
  ['Requests', String(requests)],
  ['Signatures', String(signatures)],
  ...(undecided === 0 ? [] : [['Undecided', `${undecided}: another party may have a signature`]]),
  ...approved.map((each) => ['Approved', `${each.count} by ${deciderOf(each)}`]),
  ...installed.map((hash) => ['Installed', `the approval policy ${hash}, by hand`]),
  ...(olderRequests === 0
    ? []
    : [['Older', `${olderRequests} requests of versions before 0.3, whose ids cannot be computed again`]]),
  ...(head === undefined ? [] : [['Head', `${head.n} ${head.hash}`]]),
  ...(unfinishedBytes === 0
    ? []
    : [
        ['Unfinished', `${unfinishedBytes} bytes of a record that is being written, or that a crash cut off`],
      ]),
];

export async function show(
  files: readonly string[],
  options: AuditShowOptions,
  { signal }: CommandContext,
): Promise<void> {
  const { request, json } = options;
  const idPrefix = files.find((file) => /^[0-9a-f]{4,64}$/i.test(file) && !exists(file));
  const paths = logFiles(
    files.filter((file) => file !== idPrefix),
    options,
  );
  const print = (record: AuditRecord): void => {
    if (isOf(record, request)) json ? printJson(record) : printLine(lineOf(record));
  };
  if (idPrefix === undefined) return await eachRecord(paths, signal, print);
  // `idPrefix` is the prefix of a request id. Buffer the records, and print them only once it is certain that
  // the prefix matches a single request.
  const records = [] as AuditRecord[];
  const ids = new Set<string>();
  try {
    await eachRecord(paths, signal, (record) => {
      if (!isOf(record, idPrefix)) return;
      if (ids.size < MAX_CANDIDATES && ids.add(idOf(record)!).size === 1) records.push(record);
    });
  } finally {
    if (ids.size === 1) records.forEach(print);
  }
  if (ids.size > 1) throw severalRequests(idPrefix, [...ids]);
}

const MAX_CANDIDATES = 10;

const idOf = (record: AuditRecord): string | undefined =>
  record.event === 'transaction' || record.event === 'payment'
    ? record.request
    : 'id' in record
      ? record.id
      : undefined;

const isOf = (record: AuditRecord, request: string | undefined): boolean =>
  request === undefined || idOf(record)?.startsWith(request.toLowerCase()) === true;

/** Calls `take` for each record of the logs. Throws `FILE` at the first invalid line. */
async function eachRecord(
  paths: readonly string[],
  signal: AbortSignal,
  take: (record: AuditRecord) => void,
): Promise<void> {
  for (const path of paths) {
    for await (const { number, record, fault: problem } of readLog(path, new HashChainChecker(), signal)) {
      if (problem !== undefined)
        throw new MpcError('FILE', `${displayPath(path)}, line ${number}: ${problem}`, {
          hint: `see all errors with \`ecdsa-mpc audit verify ${displayPath(path)}\``,
        });
      if (record !== undefined) take(record);
    }
  }
}

/** Long, machine-readable fields of a record, which are shown only with --json. */
const JSON_ONLY_FIELDS: ReadonlySet<string> = new Set([
  'text',
  'approvals',
  'gateRecords',
  'rejections',
  'credential',
  'authenticatorData',
  'clientData',
]);

/** The fields of a record that contain free text. */
const FREE_TEXT_FIELDS: ReadonlySet<string> = new Set([
  'reason',
  'note',
  'rules',
  'payment',
  'payments',
  'idempotencyKey',
  'clientClaims',
]);

/**
 * Returns `value` as JSON, but writes a line break before a non-ASCII character as `\u{a}` instead of `\n`.
 *
 * Otherwise `\nαβγ` would look like one word that mixes a Latin `n` with Greek letters. The caller passes the
 * result to `escapeKeepingLetters`, which escapes such mixed words.
 */
const textOf = (value: unknown): string =>
  JSON.stringify(value).replace(/\\\\|\\n(?=[^ -~])/g, (found) => (found === '\\n' ? '\\u{a}' : found));

/**
 * Matches values that can be printed without quotes. Any other value, such as one with a space or `=`, could
 * look like additional `name=value` fields.
 */
const PLAIN = /^[\w.:*@/-]+$/;
const factText = (value: unknown): string =>
  PLAIN.test(String(value)) ? String(value) : printable(JSON.stringify(value), Number.POSITIVE_INFINITY);

/** Formats nested values as `name=value` pairs, such as `to=0x12…` and `arguments.receiver=0x34…`. */
const valuesText = (values: object, prefix: string): string[] =>
  Object.entries(values).flatMap(([name, value]) =>
    typeof value === 'object' && !Array.isArray(value)
      ? valuesText(value, `${prefix}${name}.`)
      : `${prefix}${factText(name)}=${[value].flat().map(factText)}`,
  );

/**
 * Formats the decoded fields of each message of a request. For example, `2.to` is the recipient of the second
 * message, and `call3.to` is the recipient of the third call in a message.
 */
const factsText = ({ facts, readings: decodings }: AuditEventOf<'facts'>): string[] =>
  facts.flatMap((each, at) => {
    const prefix = facts.length > 1 ? `${at + 1}.` : '';
    const { shared, calls = [], ...decoded } = decodings?.[at] ?? {};
    return [
      ...valuesText({ ...each, ...decoded }, prefix),
      ...calls.flatMap((call, index) => valuesText({ ...shared, ...call }, `${prefix}call${index + 1}.`)),
    ];
  });

/** Formats a record as one human-readable line. Free text is put in quotation marks. */
function lineOf(record: AuditRecord): string {
  const { n, time, event, previous: _previous, hash: _hash, ...fields } = record;
  const fieldTexts = Object.entries(fields)
    .filter(([name]) => !JSON_ONLY_FIELDS.has(name) && name !== 'readings')
    .flatMap(([name, value]) =>
      record.event === 'facts' && name === 'facts'
        ? factsText(record)
        : `${name}=${FREE_TEXT_FIELDS.has(name) || name === 'transaction' ? escapeKeepingLetters(textOf(value)) : String(value)}`,
    );
  return [n, time, event, ...fieldTexts].join(' ');
}
