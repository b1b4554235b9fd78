/**
 * `ecdsa-mpc requests`, `approve` and `reject`: show the open (unfinished) requests at this party's daemon,
 * and let the operator decide on them.
 */

import { MpcError, type PartyName } from '../../../core/errors.js';
import { didYouMean } from '../../../core/similar.js';
import { folded, quoted } from '../../../core/untrusted.js';
import { quotesRequester, summaryWords } from '../../../mpc/crypto/access/policy-words.js';
import { describe } from '../../../policy/content/content.js';
import { riskFlagLines } from '../../../policy/content/risk-flag-words.js';
import type { RequestDescription } from '../../../signer/api/schemas.js';
import { loadCluster, partiesOf } from '../../../signer/config/cluster.js';
import { Answers } from '../answers.js';
import { briefSummary } from '../brief.js';
import { askDaemon } from '../daemon.js';
import { earlierRequestLines } from '../earlier-rejections.js';
import { findRequest, printEnded } from '../find-request.js';
import { noteLines, requesterOf } from '../narrator.js';
import { type CommandContext, LISTED_REQUESTS, type SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';
import { findDurable, printDurable } from './requests-durable.js';

interface FromOptions extends SharedOptions {
  readonly from?: PartyName;
}

interface RejectOptions extends FromOptions {
  readonly reason?: string;
}

export async function list(options: FromOptions, context: CommandContext): Promise<void> {
  const { from } = options;
  const found = await askDaemon('requests', { from }, options, context);
  if (options.json) return printJson(found);
  if (found.requests.length === 0)
    return printLine(`no requests${from === undefined ? '' : unknownPartyText(from, options)}`);
  const counts = new Map<PartyName, number>();
  for (const request of found.requests) {
    const count = (counts.get(request.from) ?? 0) + 1;
    counts.set(request.from, count);
    if (count <= LISTED_REQUESTS || from !== undefined) requestLines(request, options).forEach(printLine);
  }
  if (from !== undefined) return;
  for (const [requester, count] of counts)
    if (count > LISTED_REQUESTS)
      printLine(
        `${count - LISTED_REQUESTS} more of ${requester}: ecdsa-mpc requests --from ${requester} --self ${found.party}`,
      );
}

/**
 * Returns a remark for the user if `name` is not a party of the cluster, and otherwise an empty string. An
 * unknown name is not an error: a party that has left the cluster may still have open requests.
 */
function unknownPartyText(name: string, { config }: SharedOptions): string {
  const parties = partiesOf(loadCluster(config));
  return parties.includes(name)
    ? ''
    : `: ${quoted(name, 40)} is not a party; ${didYouMean(name, parties)}`.replace(/;? $/, '');
}

export async function show(digits: string, options: SharedOptions, context: CommandContext): Promise<void> {
  const { id, ended, isAtDaemon } = await findRequest(digits, options, context);
  if (ended !== undefined && !isAtDaemon) return printEnded(ended, options);
  const found = await askDaemon('request', { id }, options, context).catch((error) => {
    if (error instanceof MpcError && error.code === 'USAGE') return undefined;
    throw error;
  });
  const durable = await findDurable(id, options, context);
  if (durable !== undefined && (found === undefined || durable.ended !== undefined))
    return options.json ? printJson(durable) : await printDurable(durable, options, context);
  if (found === undefined)
    throw new MpcError('USAGE', 'there is no open request with that id, and no durable one of this party', {
      hint: `list the open requests: ecdsa-mpc requests; or see what became of it: ecdsa-mpc audit show --request ${id.slice(0, 16)}`,
    });
  // A script may poll a durable request with `--json`. It should always find `state` at the top level of the
  // output, as it does for a finished request.
  if (options.json)
    return printJson({ ...found, state: durable?.state, idempotencyKey: durable?.idempotencyKey });
  requestLines({ ...found.request, contents: [], more: undefined, cut: undefined }, options).forEach(
    printLine,
  );
  if (durable !== undefined) printLine('  durable: survives restarts until it finishes or is cancelled');
  for (const { kind, path, summary, fields, grave: riskFlags } of found.messages) {
    printLine(`  ${kind}${path === undefined ? '' : `, signed by the derived key ${path}`}`);
    if (found.messages.length > 1) riskFlagLines(riskFlags, '    ').forEach(printLine);
    const words = options.verbose || quotesRequester(found.request.operation) ? String : summaryWords;
    const shown = fields.map(({ name, value }) => ({ name, value: words(value) }));
    for (const line of describe({ summary: words(summary), fields: shown }, 76)) printLine(`    ${line}`);
  }
}

export async function approve(id: string, options: SharedOptions, context: CommandContext): Promise<void> {
  const approved = await askDaemon('approve', { id }, options, context);
  if (options.json) return printJson(approved);
  printLine(`approved ${id}`);
  const { request } = approved;
  if (request !== undefined) [...summaryLines(request, options), ...contentLines(request)].forEach(printLine);
}

/**
 * If exactly one request waits for this party's decision, shows that request and approves it once the user
 * confirms.
 */
export async function askToApprove(options: SharedOptions, context: CommandContext): Promise<void> {
  if (options.json)
    throw new MpcError('USAGE', 'approve --json needs the id of a request', {
      hint: '`ecdsa-mpc requests` lists the ids',
    });
  const { party, requests } = await askDaemon('requests', {}, options, context);
  const waiting = requests.filter(({ waitingFor }) => waitingFor.includes(party));
  const [request] = waiting;
  if (request === undefined) return printLine(`nothing waits for ${party}`);
  if (waiting.length > 1)
    throw new MpcError('USAGE', `${waiting.length} requests wait for ${party}`, {
      hint: `see them with ecdsa-mpc requests --self ${party}, and approve one by its id`,
    });
  const { id } = request;
  await show(id, options, context);
  using answers = new Answers(context.signal);
  const answer = await answers.ask('Approve this request? Type yes or no: ');
  if (answer?.toLowerCase() !== 'yes')
    return printLine('nothing was decided; to refuse the request, use `reject`');
  await askDaemon('approve', { id }, options, context);
  printLine(`approved ${id}`);
}

export async function reject(
  id: string | undefined,
  options: RejectOptions,
  context: CommandContext,
): Promise<void> {
  const { from, reason } = options;
  if ((id === undefined) === (from === undefined))
    throw new MpcError('USAGE', 'reject needs either the id of a request or --from', {
      hint: 'see what waits: ecdsa-mpc requests',
    });
  const params = id === undefined ? { from: from!, reason } : { id, reason };
  const rejected = await askDaemon('reject', params, options, context);
  if (options.json) return printJson(rejected);
  if (rejected.ids.length === 0)
    printLine(
      `no request of ${from} waits for a decision${from === undefined ? '' : unknownPartyText(from, options)}`,
    );
  for (const each of rejected.ids) printLine(`rejected ${each}`);
}

const requestLines = (request: RequestDescription, options: SharedOptions): string[] => [
  request.id,
  ...summaryLines(request, options),
  `  ${stateText(request)}, since ${request.since}`,
  ...earlierRequestLines(request, '  '),
  ...(request.predecessors ?? []).map((id) => `  replaces the request ${id}`),
  ...contentLines(request),
];

const summaryLines = (
  { summary, total, key, keyName, quorum, receivers, grave: riskFlags, ...requester }: RequestDescription,
  { verbose }: SharedOptions,
): string[] => [
  ...riskFlagLines(riskFlags),
  `  ${requesterOf(requester)} asks to ${verbose ? summary : briefSummary(summary, key, keyName)}`,
  ...(total === undefined ? [] : folded(`total: ${total}`, '  ', '    > ')),
  ...(quorum === undefined
    ? []
    : [`  to be signed by ${names(quorum)}; the signature goes to ${names(receivers ?? [])}`]),
  ...(keyName === undefined || !verbose ? [] : [`  name of the key: ${keyName}`]),
  ...noteLines(requester).flatMap((line) => folded(line, '', '    > ')),
];

/**
 * Formats the summaries of a request's messages. The summaries can contain text from peers, but the daemon
 * has already escaped that text for printing.
 */
const contentLines = ({ contents, more, cut }: RequestDescription): string[] => [
  ...contents.flatMap((content) => folded(content, '  - ', '  > ')),
  ...(cut ? ['  a summary is cut at "...": `ecdsa-mpc requests ID` shows all'] : []),
  ...(more === undefined ? [] : [`  - and ${more} more: \`ecdsa-mpc requests ID\` shows all`]),
];

function stateText({
  state,
  waitingFor,
  until,
  keyTakenBy,
  waitsForPeople: waitsForApprovers,
  waitsBecause,
}: RequestDescription): string {
  if (until !== undefined) return `approved until ${until}`;
  if (keyTakenBy !== undefined) return `approved, waits until the request ${keyTakenBy} is done with the key`;
  if (state !== 'waiting') return state;
  if (waitsBecause !== undefined) return `waits because ${waitsBecause}`;
  return waitsForApprovers ? 'waits for approvers at the consoles' : `waits for ${names(waitingFor)}`;
}

const names = (parties: readonly PartyName[]): string => parties.join(', ');
