/**
 * Handles the two meanings of `--state`. For all commands, the flag names the state folder. In commands that
 * list requests, the value can also be a request state, such as `failed`. Then only the requests in that
 * state are listed.
 */

import { type Command, Option } from 'commander';
import { MpcError } from '../../core/errors.js';
import { REQUEST_STATES } from '../../signer/public-types/request-states.js';

export const STATE_NAMES: readonly string[] = REQUEST_STATES;

/**
 * Adds the `--state` filter to `command`. Returns a function that gives the request state to filter by.
 *
 * The root command (`program`) parses the command line first, and takes `--state failed` as a folder. A hook
 * corrects this before `command` runs.
 */
export function stateFilter(
  program: Command,
  command: Command,
  description: string,
  names = STATE_NAMES,
): () => string | undefined {
  const values: string[] = [];
  program.on('option:state', (value: string) => values.push(value));
  command.addOption(
    new Option('--state <state>', `${description}; any other value is the path of the state folder`),
  );
  let state: string | undefined;
  command.hook('preAction', (_command, chosen) => {
    if (chosen !== command) return;
    const [states, folders] = [true, false].map((isState) =>
      values.filter((value) => names.includes(value.toLowerCase()) === isState),
    ) as [string[], string[]];
    if (states.length > 1 || folders.length > 1)
      throw new MpcError('USAGE', '--state is given too often, or names no state', {
        hint: `give one state to list and one state folder at most; see \`ecdsa-mpc ${command.name()} --help\``,
      });
    // The root command has kept the last value, which may be a request state instead of a folder.
    program.setOptionValue('state', folders[0]);
    [state] = states;
  });
  return () => state;
}
