/** How commands reach the daemon of `--self`. */
import { MpcError, type PartyName } from '../core/errors.js';
import { isDaemonUp, runCommand } from '../doors/control/client.js';
import type { CommandName, CommandOrder, CommandResult } from '../service/schemas.js';
import type { CommandContext, SharedOptions } from './options.js';
import { requireSelf } from './party-command.js';
import { readFiles } from './party-files.js';

/** The control socket of the daemon of `self`; undefined when none is up. */
export async function findDaemon(options: SharedOptions, self: PartyName): Promise<string | undefined> {
  const { control } = readFiles(options, self).settings;
  return (await isDaemonUp(control)) ? control : undefined;
}

/** The control socket, for a command that needs a daemon. Throws `UNREACHABLE`. */
export async function requireDaemon(options: SharedOptions, self: PartyName): Promise<string> {
  const socket = await findDaemon(options, self);
  if (socket === undefined) throw noDaemon(self);
  return socket;
}

export const noDaemon = (self: PartyName): MpcError =>
  new MpcError('UNREACHABLE', `no daemon of ${self} is up`, {
    hint: `start the daemon: ecdsa-mpc serve --self ${self}`,
  });

/** Has the daemon of `--self` run a command. Throws `UNREACHABLE` when none is up. */
export async function askDaemon<N extends CommandName>(
  name: N,
  order: CommandOrder<N>,
  options: SharedOptions,
  { signal }: CommandContext,
): Promise<CommandResult<N>> {
  return await runCommand(
    { socket: await requireDaemon(options, requireSelf(options)), signal },
    name,
    order,
  );
}
