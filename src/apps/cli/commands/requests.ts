/** Flags and help of `ecdsa-mpc requests`, `approve` and `reject`. */

import { existsSync } from 'node:fs';
import { Command } from 'commander';
import { MpcError } from '../../../core/errors.js';
import { didYouMean } from '../../../core/similar.js';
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
      `List the open requests, up to ${LISTED_REQUESTS} for each party, and who still has to approve ` +
        'them. With an id, show the full decoded request, or its outcome.\n\n' +
        '--wait gives the result and exit status of the command that submitted the request. The daemon ' +
        'must be running at first, and may then be unavailable for 5 minutes, or for --connect-timeout. ' +
        '--timeout stops only the waiting.',
    )
    .argument('[id]', 'request id, or a prefix of it', digitsOption)
    .option('--from <name>', 'list all open requests from the named party')
    .option(
      '--lasting',
      'list the durable requests (those that survive a restart) of this party and its clients, ' +
        'including finished ones',
    )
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
  return command;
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
  return new Command('cancel')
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
}

export function approveCommand(context: CommandContext): Command {
  return new Command('approve')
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
}

export function rejectCommand(context: CommandContext): Command {
  return new Command('reject')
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
}
