/** Flags and help of `ecdsa-mpc requests`, `approve` and `reject`. */

import { existsSync } from 'node:fs';
import { Command } from 'commander';
import { MpcError } from '../../core/errors.js';
import { didYouMean } from '../../core/similar.js';
import { addExamples } from '../help.js';
import {
  type CommandContext,
  digitsOption,
  LISTED_REQUESTS,
  requestOption,
  type SharedOptions,
} from '../options.js';
import type { SignatureFormat } from '../signing.js';
import { STATE_NAMES, stateFilter } from '../state-option.js';
import { formatOption, outOption } from './sign.js';

const actions = () => import('../actions/requests.js');
const durableActions = () => import('../actions/requests-durable.js');

const EXAMPLES = `  $ ecdsa-mpc requests --self bob
  9c41…e07b
    alice asks to sign a message (text) with the key notes
    to be signed by alice, bob, for alice
    waits for bob, since 2026-11-22T10:02:03.456Z
    - 14 characters: "first of March"
  123 more of dave: ecdsa-mpc requests --from dave --self bob
  $ ecdsa-mpc requests 9c41…e07b --self bob          the full decoded message
  $ ecdsa-mpc approve ID --self bob
  $ ecdsa-mpc requests --state waiting --self alice
  $ ecdsa-mpc requests ID --wait --format signed --out payment.signed --self alice`;

const STATES = 'waiting, running, done, rejected, cancelled, expired, failed or undecided';

interface RequestsOptions extends SharedOptions {
  readonly from?: string;
  readonly lasting?: boolean;
  readonly key?: string;
  readonly wait?: boolean;
  readonly format?: SignatureFormat;
  readonly out?: string;
}

export function requestsCommand(program: Command, context: CommandContext): Command {
  const command = new Command('requests')
    .summary('list requests, show one, or wait for its result')
    .usage('[options] [id]')
    .description(
      `List the open requests of this party and its peers, and who still has to approve them. Shows up to ${LISTED_REQUESTS} ` +
        'per party, or all requests of one party with --from. With an id, show the full decoded request, or its ' +
        'outcome. --wait returns the result and exit status of the command that submitted the request. With ' +
        '--wait, --timeout stops waiting without cancelling the request, and --connect-timeout limits how long ' +
        'the daemon may be unavailable. By default the daemon must be running at first, and may then be ' +
        'unavailable for 5 minutes.',
    )
    .argument('[id]', 'request id, or a prefix of it', digitsOption)
    .option('--from <name>', 'only requests from the given party')
    .option('--lasting', 'list the durable requests of this party and its clients, including finished ones')
    .option('--key <key>', 'list the durable requests for this key');
  const stateOf = stateFilter(program, command, `list the durable requests that are ${STATES}`);
  command
    .option('--wait', 'wait for the result of a durable request, even across daemon restarts')
    .addOption(formatOption())
    .addOption(outOption())
    .addCommand(cancelCommand(context))
    .action(async (id: string | undefined, _options, self: Command) => {
      const state = stateOf();
      const options = self.optsWithGlobals<RequestsOptions>();
      const listsDurable = options.lasting === true || options.key !== undefined || state !== undefined;
      checkFlags(id, listsDurable, options);
      if (listsDurable) return await (await durableActions()).listDurable(state, options, context);
      if (id === undefined) return await (await actions()).list(options, context);
      if (options.wait) return await (await import('../actions/requests-wait.js')).wait(id, options, context);
      await (await actions()).show(id, options, context);
    });
  return addExamples(command, EXAMPLES);
}

/** Throws `USAGE` for flags that would have no effect. */
function checkFlags(
  id: string | undefined,
  listsDurable: boolean,
  { from, wait, format, out, state }: RequestsOptions,
): void {
  if (state !== undefined && !/[/.]/.test(state) && !existsSync(state))
    throw new MpcError('USAGE', `--state ${state} is neither a request state nor a folder`, {
      hint: `${didYouMean(state, STATE_NAMES)}use one of ${STATES}; without a flag, \`requests\` lists the open requests`,
    });
  if (wait && id === undefined)
    throw new MpcError('USAGE', '--wait needs the id of a request', {
      hint: 'list the ids: ecdsa-mpc requests --lasting',
    });
  if (!wait && (format !== undefined || out !== undefined))
    throw new MpcError('USAGE', '--format and --out are for the result of a request', { hint: 'add --wait' });
  if (listsDurable && (id !== undefined || from !== undefined))
    throw new MpcError('USAGE', "--lasting, --state and --key list this party's own requests", {
      hint: 'leave out the id and --from',
    });
}

function cancelCommand(context: CommandContext): Command {
  const command = new Command('cancel')
    .summary('cancel a request of this party')
    .description(
      'Cancel an open request that this party or one of its clients submitted. It is cancelled at all parties. ' +
        'A request cannot be cancelled once this party has committed to it.',
    )
    .argument('<id>', 'request id, or a prefix of it', digitsOption)
    .option('--reason <text>', 'reason shown to the other parties')
    .action(async (id: string, _options, self: Command) =>
      (await durableActions()).cancel(id, self.optsWithGlobals(), context),
    );
  return addExamples(command, '  $ ecdsa-mpc requests cancel ID --self alice --reason "wrong amount"');
}

export function approveCommand(context: CommandContext): Command {
  const command = new Command('approve')
    .summary("approve a peer's request")
    .description(
      "Approve a peer's request, so that this party takes part in it. The id is a hash of everything that " +
        '`requests` shows: message, key, quorum, receivers and requester. The full id is required, because a ' +
        'peer can create two requests with the same id prefix. Without an id, the command shows the only waiting ' +
        'request and prompts for a decision.',
    )
    .argument('[id]', 'full request id', requestOption)
    .action(async (id: string | undefined, _options, self: Command) => {
      const { approve, askToApprove } = await actions();
      const options = self.optsWithGlobals<SharedOptions>();
      return id === undefined ? askToApprove(options, context) : approve(id, options, context);
    });
  return addExamples(
    command,
    `  $ ecdsa-mpc approve ID --self bob
  $ ecdsa-mpc approve --self bob
  9c41…e07b
    alice asks to sign a message (text) with the key notes
    …
  Approve this request? Type yes or no: yes
  approved 9c41…e07b`,
  );
}

export function rejectCommand(context: CommandContext): Command {
  const command = new Command('reject')
    .summary("reject a peer's requests, or revoke an approval")
    .description(
      "Reject a peer's request. You can also reject a request after approving it, until this party has sent " +
        'its partial signature. The peer sees the reason, if you give one.',
    )
    .argument('[id]', 'full request id', requestOption)
    .option('--from <name>', 'reject all waiting requests from the given party')
    .option('--reason <text>', 'reason shown to the requester')
    .action(async (id: string | undefined, _options, self: Command) =>
      (await actions()).reject(id, self.optsWithGlobals(), context),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc reject ID --self bob --reason "not on a Sunday"
  $ ecdsa-mpc reject --from dave --self bob`,
  );
}
