/** `--state` names the state folder for the whole program. Commands that list requests also take the state of a request there. */

import { type Command, Option } from 'commander';
import { MpcError } from '../core/errors.js';
import { REQUEST_STATES } from '../core/request-states.js';

export const STATE_NAMES: readonly string[] = REQUEST_STATES;

/**
 * Gives `command` the filter `--state`. The program takes that flag first. So a hook leaves only the folder to the
 * program, before the action runs. The result then returns the state of requests.
 */
export function stateFilter(
  program: Command,
  command: Command,
  description: string,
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
      values.filter((value) => STATE_NAMES.includes(value.toLowerCase()) === isState),
    ) as [string[], string[]];
    if (states.length > 1 || folders.length > 1)
      throw new MpcError('USAGE', '--state is given too often, or names no state', {
        hint: `give one state of requests and one state folder at most; see \`ecdsa-mpc ${command.name()} --help\``,
      });
    // The program has kept the last value of either kind.
    program.setOptionValue('state', folders[0]);
    [state] = states;
  });
  return () => state;
}
