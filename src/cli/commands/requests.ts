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
import type { Format } from '../signing.js';
import { STATE_NAMES, stateFilter } from '../state-option.js';
import { formatOption, outOption } from './sign.js';

const actions = () => import('../actions/requests.js');
const lastingActions = () => import('../actions/requests-lasting.js');

const EXAMPLES = `  $ ecdsa-mpc requests --self bob
  9c41…e07b
    alice asks to sign a message (text) with the key notes
    to be signed by alice, bob, for alice
    waits for bob, since 2026-11-22T10:02:03.456Z
    - 14 characters: "first of March"
  123 more of dave: ecdsa-mpc requests --from dave --self bob
  $ ecdsa-mpc requests 9c41…e07b --self bob          everything that the message says
  $ ecdsa-mpc approve ID --self bob
  $ ecdsa-mpc requests --state waiting --self alice
  $ ecdsa-mpc requests ID --wait --format signed --out payment.signed --self alice`;

const STATES = 'waiting, running, done, rejected, cancelled, expired, failed or undecided';

interface RequestsOptions extends SharedOptions {
  readonly from?: string;
  readonly lasting?: boolean;
  readonly key?: string;
  readonly wait?: boolean;
  readonly format?: Format;
  readonly out?: string;
}

export function requestsCommand(program: Command, context: CommandContext): Command {
  const command = new Command('requests')
    .summary('list requests, show one, or wait for its result')
    .usage('[options] [id]')
    .description(
      `List the open requests of this party and its peers, and which parties still have to approve them: ${LISTED_REQUESTS} of ` +
        'each party, or with --from all requests of one party. With an id, show the whole request, as this party has ' +
        'read it, or how it has ended. --wait gives the result and the exit status of the command that ' +
        'has made the request. --timeout then ends the waiting, and not the request; --connect-timeout is how long the ' +
        'daemon may be away. Without that flag the daemon must be up at first, and may then be away for 5 minutes.',
    )
    .argument('[id]', 'the id of a request, or its first digits', digitsOption)
    .option('--from <name>', 'only the requests of the named party')
    .option(
      '--lasting',
      'list the lasting requests of this party and its clients, also those that have ended',
    )
    .option('--key <key>', 'list the lasting requests for this key');
  const stateOf = stateFilter(program, command, `list the lasting requests that are ${STATES}`);
  command
    .option('--wait', 'wait for the result of a lasting request, also while the daemon restarts')
    .addOption(formatOption())
    .addOption(outOption())
    .addCommand(cancelCommand(context))
    .action(async (id: string | undefined, _options, self: Command) => {
      const state = stateOf();
      const options = self.optsWithGlobals<RequestsOptions>();
      const isLasting = options.lasting === true || options.key !== undefined || state !== undefined;
      checkFlags(id, isLasting, options);
      if (isLasting) return await (await lastingActions()).listLasting(state, options, context);
      if (id === undefined) return await (await actions()).list(options, context);
      if (options.wait) return await (await import('../actions/requests-wait.js')).wait(id, options, context);
      await (await actions()).show(id, options, context);
    });
  return addExamples(command, EXAMPLES);
}

/** Throws `USAGE` for flags that would have no effect. */
function checkFlags(
  id: string | undefined,
  isLasting: boolean,
  { from, wait, format, out, state }: RequestsOptions,
): void {
  if (state !== undefined && !/[/.]/.test(state) && !existsSync(state))
    throw new MpcError('USAGE', `--state ${state} names no state of requests, and no folder`, {
      hint: `${didYouMean(state, STATE_NAMES)}use one of ${STATES}; without a flag, \`requests\` lists the open requests`,
    });
  if (wait && id === undefined)
    throw new MpcError('USAGE', '--wait needs the id of a request', {
      hint: 'list the ids: ecdsa-mpc requests --lasting',
    });
  if (!wait && (format !== undefined || out !== undefined))
    throw new MpcError('USAGE', '--format and --out are for the result of a request', { hint: 'add --wait' });
  if (isLasting && (id !== undefined || from !== undefined))
    throw new MpcError('USAGE', "--lasting, --state and --key list this party's own requests", {
      hint: 'leave out the id and --from',
    });
}

function cancelCommand(context: CommandContext): Command {
  const command = new Command('cancel')
    .summary('withdraw a request of this party')
    .description(
      'Withdraw an open request that this party or one of its clients has made. The request ends at all parties. It is ' +
        'too late once this party has committed to it.',
    )
    .argument('<id>', 'the id of the request, or its first digits', digitsOption)
    .option('--reason <text>', 'the reason, which the other parties see')
    .action(async (id: string, _options, self: Command) =>
      (await lastingActions()).cancel(id, self.optsWithGlobals(), context),
    );
  return addExamples(command, '  $ ecdsa-mpc requests cancel ID --self alice --reason "wrong amount"');
}

export function approveCommand(context: CommandContext): Command {
  const command = new Command('approve')
    .summary('approve a request of a peer')
    .description(
      'Approve a request of a peer: this party then takes part in the operation. The id stands for the whole ' +
        'content that `requests` shows: message, key, quorum, receivers and asking party. The first digits are not enough: ' +
        'a peer can make two requests whose ids begin alike. Without an id, the ' +
        'command shows the one request that waits for this party, and asks for a decision.',
    )
    .argument('[id]', 'the whole id of the request', requestOption)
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
    .summary('refuse requests of a peer, or take back their approval')
    .description(
      'Refuse a request of a peer. An approved request can be refused, too, as long as this party has not ' +
        'given out its share of the signature. The peer is told the reason, if you give one.',
    )
    .argument('[id]', 'the whole id of the request', requestOption)
    .option('--from <name>', 'all requests of the named party that wait for a decision here')
    .option('--reason <text>', 'the reason, which the asking party sees')
    .action(async (id: string | undefined, _options, self: Command) =>
      (await actions()).reject(id, self.optsWithGlobals(), context),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc reject ID --self bob --reason "not on a Sunday"
  $ ecdsa-mpc reject --from dave --self bob`,
  );
}
