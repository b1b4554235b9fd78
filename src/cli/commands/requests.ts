/** `ecdsa-mpc requests`, `approve`, `reject`: what waits at this party's daemon, and its user's decisions. */
import { Command, InvalidArgumentError } from 'commander';
import { MpcError, type PartyName } from '../../core/errors.js';
import { asciiJson, folded } from '../../core/untrusted.js';
import type { CommandResult, RequestDescription } from '../../service/schemas.js';
import { requireDaemon } from '../daemon.js';
import { addExamples } from '../help.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { askerOf, printJson, printLine } from '../ui.js';

interface FromOptions extends SharedOptions {
  readonly from?: PartyName;
}

interface RejectOptions extends FromOptions {
  readonly reason?: string;
}

/** So many requests of one asker are listed at most, so that none can hide what others ask for. */
const LISTED = 5;

const EXAMPLES = `  $ ecdsa-mpc requests --self bob
  9c41…e07b
    alice asks to sign a message (text) with the key 1f6c…
    signed by alice, bob, for alice
    waits for bob, since 2026-11-22T10:02:03.456Z
    - 14 characters: "first of March"
  123 more of dave: ecdsa-mpc requests --from dave --self bob
  $ ecdsa-mpc requests 9c41…e07b --self bob          everything that the message says
  $ ecdsa-mpc approve ID --self bob`;

export function requestsCommand(context: CommandContext): Command {
  const command = new Command('requests')
    .summary('list the open requests, or show one')
    .description(
      `List the open requests of this party and its peers, and which parties still have to approve them: ${LISTED} of ` +
        'each party, or with --from all of one. With an id, show everything that this request says, as this party has ' +
        'read it.',
    )
    .argument('[id]', 'id of a request, all of it', requestOption)
    .option('--from <name>', 'only what this party asks for')
    .action((id: string | undefined, _options, self: Command) => {
      const options = self.optsWithGlobals<FromOptions>();
      return id === undefined ? list(options, context) : show(id, options, context);
    });
  return addExamples(command, EXAMPLES);
}

export function approveCommand(context: CommandContext): Command {
  const command = new Command('approve')
    .summary('approve a request of a peer')
    .description(
      'Approve a request of a peer: this party then takes part in it. The id stands for the whole ' +
        'content that `requests` shows: message, key, quorum, receivers and asking party. Without an id, the command ' +
        'shows the one request that waits for this party, and asks.',
    )
    .argument('[id]', 'id of the request, all of it', requestOption)
    .action((id: string | undefined, _options, self: Command) => {
      const options = self.optsWithGlobals<SharedOptions>();
      return id === undefined ? askToApprove(options, context) : approve(id, options, context);
    });
  return addExamples(
    command,
    `  $ ecdsa-mpc approve ID --self bob
  $ ecdsa-mpc approve --self bob
  9c41…e07b
    alice asks to sign a message (text) with the key 1f6c…
    …
  Approve it? Type yes or no: yes
  approved 9c41…e07b`,
  );
}

export function rejectCommand(context: CommandContext): Command {
  const command = new Command('reject')
    .summary('refuse requests of a peer, or take back their approval')
    .description(
      'Refuse a request of a peer. One that this party has approved can be refused, too, as long as this party has not ' +
        'given out its share of the signature. The peer is told the reason, if you give one.',
    )
    .argument('[id]', 'id of the request, all of it', requestOption)
    .option('--from <name>', 'all requests of this party that wait for a decision here')
    .option('--reason <text>', 'why, for whoever asks')
    .action((id: string | undefined, _options, self: Command) => reject(id, self.optsWithGlobals(), context));
  return addExamples(
    command,
    `  $ ecdsa-mpc reject ID --self bob --reason "not on a Sunday"
  $ ecdsa-mpc reject --from dave --self bob`,
  );
}

export function requestOption(text: string): string {
  const id = text.toLowerCase();
  if (!/^[0-9a-f]{64}$/.test(id))
    throw new InvalidArgumentError('give all of its 64 hex digits, as `requests` shows them');
  return id;
}

async function clientOf(options: SharedOptions, { signal }: CommandContext) {
  const socket = await requireDaemon(options, requireSelf(options));
  const { runCommand } = await import('../../doors/control/client.js');
  return { runCommand, client: { socket, signal } };
}

async function list(options: FromOptions, context: CommandContext): Promise<void> {
  const { runCommand, client } = await clientOf(options, context);
  const { from } = options;
  const found = await runCommand(client, 'requests', { from });
  if (options.json) return await printWhole(found, (id) => runCommand(client, 'request', { id }));
  if (found.requests.length === 0) return printLine('no requests');
  const counts = new Map<PartyName, number>();
  for (const request of found.requests) {
    const count = (counts.get(request.from) ?? 0) + 1;
    counts.set(request.from, count);
    if (count <= LISTED || from !== undefined) requestLines(request).forEach(printLine);
  }
  if (from !== undefined) return;
  for (const [asker, count] of counts)
    if (count > LISTED)
      printLine(
        `${count - LISTED} more of ${asker}: ecdsa-mpc requests --from ${asker} --self ${found.party}`,
      );
}

/**
 * Prints the list as one line of JSON, with the messages that the daemon had no room for: a program that looks for forbidden
 * words must see them all. The line is written in parts, since it may be too long for one string.
 */
async function printWhole(
  { requests, ...head }: CommandResult<'requests'>,
  ask: (id: string) => Promise<CommandResult<'request'>>,
): Promise<void> {
  const whole: RequestDescription[] = [];
  for (const request of requests) {
    try {
      whole.push(request.shortened ? (await ask(request.id)).request : request);
    } catch (error) {
      // The request has ended in the meantime.
      if (!(error instanceof MpcError && error.code === 'USAGE')) throw error;
    }
  }
  process.stdout.write(`${asciiJson(head).slice(0, -1)},"requests":[`);
  for (const [at, request] of whole.entries())
    process.stdout.write(`${at > 0 ? ',' : ''}${asciiJson(request)}`);
  process.stdout.write(']}\n');
}

async function show(id: string, options: SharedOptions, context: CommandContext): Promise<void> {
  const { runCommand, client } = await clientOf(options, context);
  const { describe } = await import('../../content/content.js');
  const found = await runCommand(client, 'request', { id });
  if (options.json) return printJson(found);
  requestLines({ ...found.request, contents: [], more: undefined }).forEach(printLine);
  for (const { kind, path, summary, fields } of found.messages) {
    printLine(`  ${kind}${path === undefined ? '' : `, signed by the derived key ${path}`}`);
    for (const line of describe({ summary, fields }, 76)) printLine(`    ${line}`);
  }
}

async function approve(id: string, options: SharedOptions, context: CommandContext): Promise<void> {
  const { runCommand, client } = await clientOf(options, context);
  const approved = await runCommand(client, 'approve', { id });
  if (options.json) return printJson(approved);
  printLine(`approved ${id}`);
  const { request } = approved;
  if (request !== undefined) [...askedLines(request), ...contentLines(request)].forEach(printLine);
}

/** Shows the one request that waits for this party, and approves it if the user says so. */
async function askToApprove(options: SharedOptions, context: CommandContext): Promise<void> {
  if (options.json)
    throw new MpcError('USAGE', 'which request? with --json nobody is asked', { hint: 'give its id' });
  const { runCommand, client } = await clientOf(options, context);
  const { party, requests } = await runCommand(client, 'requests', {});
  const waiting = requests.filter(({ waitingFor }) => waitingFor.includes(party));
  const [request] = waiting;
  if (request === undefined) return printLine(`nothing waits for ${party}`);
  if (waiting.length > 1)
    throw new MpcError('USAGE', `${waiting.length} requests wait for ${party}`, {
      hint: `see them with ecdsa-mpc requests --self ${party}, and approve one by its id`,
    });
  const { id } = request;
  await show(id, options, context);
  const { Answers } = await import('../answers.js');
  using answers = new Answers(context.signal);
  const answer = await answers.ask('Approve it? Type yes or no: ');
  if (answer?.toLowerCase() !== 'yes') return printLine('nothing was decided; to refuse it, use `reject`');
  await runCommand(client, 'approve', { id });
  printLine(`approved ${id}`);
}

async function reject(
  id: string | undefined,
  options: RejectOptions,
  context: CommandContext,
): Promise<void> {
  const { from, reason } = options;
  if ((id === undefined) === (from === undefined))
    throw new MpcError('USAGE', 'what is to be rejected? give the id of a request, or --from', {
      hint: 'see what waits: ecdsa-mpc requests',
    });
  const { runCommand, client } = await clientOf(options, context);
  const order = id === undefined ? { from: from!, reason } : { id, reason };
  const rejected = await runCommand(client, 'reject', order);
  if (options.json) return printJson(rejected);
  if (rejected.ids.length === 0) printLine(`nothing of ${from} waits for a decision`);
  for (const each of rejected.ids) printLine(`rejected ${each}`);
}

const requestLines = (request: RequestDescription): string[] => [
  request.id,
  ...askedLines(request),
  `  ${stateText(request)}, since ${request.since}`,
  ...contentLines(request),
];

const askedLines = ({ summary, quorum, receivers, ...asker }: RequestDescription): string[] => [
  `  ${askerOf(asker)} asks to ${summary}`,
  ...(quorum === undefined ? [] : [`  signed by ${names(quorum)}, for ${names(receivers ?? [])}`]),
];

/** The texts of peers, which the daemon has made printable. */
const contentLines = ({ contents, more }: RequestDescription): string[] => [
  ...contents.flatMap((content) => folded(content, '  - ', '  > ')),
  ...(more === undefined ? [] : [`  - and ${more} more: \`ecdsa-mpc requests ID\` shows all`]),
];

function stateText({ state, waitingFor, until, keyTakenBy }: RequestDescription): string {
  if (until !== undefined) return `approved until ${until}`;
  if (keyTakenBy !== undefined) return `approved, waits until the request ${keyTakenBy} is done with the key`;
  return state === 'waiting' ? `waits for ${names(waitingFor)}` : state;
}

const names = (parties: readonly PartyName[]): string => parties.join(', ');
