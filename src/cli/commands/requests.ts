/** Flags and help of `ecdsa-mpc requests`, `approve` and `reject`. */

import { Command } from 'commander';
import { addExamples } from '../help.js';
import { type CommandContext, LISTED_REQUESTS, requestOption, type SharedOptions } from '../options.js';

const actions = () => import('../actions/requests.js');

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
      `List the open requests of this party and its peers, and which parties still have to approve them: ${LISTED_REQUESTS} of ` +
        'each party, or with --from all requests of one party. With an id, show the whole request, as this party has ' +
        'read it.',
    )
    .argument('[id]', 'the whole id of a request', requestOption)
    .option('--from <name>', 'only the requests of the named party')
    .action(async (id: string | undefined, _options, self: Command) => {
      const { list, show } = await actions();
      const options = self.optsWithGlobals<SharedOptions>();
      return id === undefined ? list(options, context) : show(id, options, context);
    });
  return addExamples(command, EXAMPLES);
}

export function approveCommand(context: CommandContext): Command {
  const command = new Command('approve')
    .summary('approve a request of a peer')
    .description(
      'Approve a request of a peer: this party then takes part in the operation. The id stands for the whole ' +
        'content that `requests` shows: message, key, quorum, receivers and asking party. Without an id, the ' +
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
    alice asks to sign a message (text) with the key 1f6c…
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
