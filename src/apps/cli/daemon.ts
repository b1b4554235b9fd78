/**
 * Finds the daemon of the party `--self`, and sends it API calls. The calls go through the daemon's control
 * socket, which is a local Unix socket.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { MpcError, type PartyName, throwIfAborted } from '../../core/errors.js';
import type { CommandName, CommandParams, CommandResult } from '../../signer/api/schemas.js';
import { loadSetting, type SettingsSource } from '../../signer/config/settings.js';
import { isDaemonRunning, runCommand } from '../endpoints/control/client.js';
import { socketsOf } from '../endpoints/control/location.js';
import type { CommandContext, SharedOptions } from './options.js';
import { requireSelf } from './party-command.js';
import { settingsSource } from './party-files.js';
import type { PartyAccess } from './party-keys.js';

/** Returns the control socket of the daemon of `self`, or undefined if no daemon is running. */
export const findDaemon = async (options: SharedOptions, self: PartyName): Promise<string | undefined> =>
  await findDaemonOf(settingsSource(options, self));

/**
 * Returns the control socket of the running daemon, or undefined if no daemon is running.
 *
 * The socket's path is recorded both in the state folder and in the setting `control`. So the daemon is found
 * even if its settings file has been changed or damaged. An unreadable setting throws only if the state
 * folder leads to no daemon.
 */
export async function findDaemonOf(source: SettingsSource): Promise<string | undefined> {
  const configured = async (): Promise<string | undefined> => {
    const socket = loadSetting(source, 'control');
    return (await isDaemonRunning(socket)) ? socket : undefined;
  };
  // If the user gave --settings, first try the socket that the given settings file names. That file may
  // belong to a daemon with a different state folder.
  const named = source.file && (await configured().catch(() => undefined));
  if (named) return named;
  for (const socket of socketsOf(source.stateFolder)) if (await isDaemonRunning(socket)) return socket;
  return await configured();
}

/** Returns the control socket for a command that needs a daemon. Throws `UNREACHABLE` if none is running. */
export async function requireDaemon(options: SharedOptions, self: PartyName): Promise<string> {
  const socket = await findDaemon(options, self);
  if (socket === undefined) throw noDaemon(self);
  return socket;
}

export const noDaemon = (self: PartyName): MpcError =>
  new MpcError('UNREACHABLE', `no daemon of ${self} is running`, {
    hint: `start the daemon: ecdsa-mpc serve --self ${self}`,
  });

const PAUSE_MILLIS = 250;

/**
 * Runs `ask`, which makes a command's first call to the daemon. `ask` may run several times, so it must be
 * safe to repeat.
 *
 * With `--connect-timeout`, the call is retried while the daemon is not running. The retries end after
 * `--connect-timeout` or `--timeout`, whichever is shorter. By default there is no retry, so that a user who
 * has not started the daemon gets the error at once.
 */
export async function whenDaemonIsUp<T>(
  { self, options, context: { signal } }: PartyAccess,
  ask: (socket: string) => T | Promise<T>,
): Promise<T> {
  const { connectTimeout = 0, timeout = connectTimeout } = options;
  const end = performance.now() + Math.min(connectTimeout, timeout);
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await ask(await requireDaemon(options, self));
    } catch (error) {
      const left = end - performance.now();
      if (!(error instanceof MpcError && error.code === 'UNREACHABLE') || left <= 0) throw error;
      if (isFirst) process.stderr.write(`[${self}] Waiting for the daemon to come up\n`);
      await sleep(Math.min(left, PAUSE_MILLIS), undefined, { signal }).catch(() => throwIfAborted(signal));
    }
  }
}

/**
 * Returns the full id of the request whose id begins with `digits`. The daemon searches its unfinished
 * requests and its durable requests. Throws `USAGE` unless exactly one request matches. If `digits` is
 * already a full id, it is returned without a lookup.
 */
export async function fullRequestId(
  digits: string,
  options: SharedOptions,
  context: CommandContext,
): Promise<string> {
  return digits.length === 64 ? digits : (await askDaemon('request-id', { digits }, options, context)).id;
}

/** Sends an API call to the daemon of `--self`. Throws `UNREACHABLE` if no daemon is running. */
export async function askDaemon<N extends CommandName>(
  name: N,
  params: CommandParams<N>,
  options: SharedOptions,
  { signal }: CommandContext,
): Promise<CommandResult<N>> {
  return await runCommand(
    { socket: await requireDaemon(options, requireSelf(options)), signal },
    name,
    params,
  );
}
