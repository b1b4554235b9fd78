/** A program of the daemon's user that uses its control socket; see server.ts. */
import { connect, type Socket } from 'node:net';
import { z } from 'zod';
import { whenAborted } from '../../core/abort-signal.js';
import { ERROR_CODES, type ErrorCode, invariant, MpcError, throwIfAborted } from '../../core/errors.js';
import { TOO_LARGE_HINT } from '../../core/large-files.js';
import type { EventSink, PartyEvent } from '../../party/events.js';
import { COMMANDS, type CommandName, type CommandOrder, type CommandResult } from '../../service/schemas.js';
import { displayPath } from '../../storage/files/files.js';
import { Lines } from './lines.js';
import { isAnswered, judgeConnect, MAX_REQUEST_BYTES, socketOf } from './socket.js';

/** Longest event that is read. */
const MAX_EVENT_BYTES = 64 * 1024 * 1024;

export interface ClientOptions {
  /** Path of the control socket. */
  readonly socket: string;
  /** Hears of the progress. */
  readonly emit?: EventSink | undefined;
  /** Aborting the signal tells the daemon that nobody waits any more. */
  readonly signal?: AbortSignal | undefined;
}

/** Whether a daemon answers at `path`. Throws `FILE` when something else stands there, or it is another user's. */
export const isDaemonUp = async (path: string): Promise<boolean> =>
  socketOf(path) !== undefined && (await isAnswered(path));

/**
 * Has the daemon carry out a command, and returns its result.
 *
 * Throws the error that the daemon answers with, of the same code; `UNREACHABLE` when no daemon answers, or when it goes
 * before its answer is complete, and nothing is known of the rest; `USAGE` when the order is faulty or too long; and the reason of
 * `signal`.
 */
export async function runCommand<N extends CommandName>(
  options: ClientOptions,
  name: N,
  order: CommandOrder<N>,
): Promise<CommandResult<N>> {
  const { result }: { readonly result: z.ZodType } = COMMANDS[name];
  return await ask(options, { do: name, ...order }, result as z.ZodType<CommandResult<N>>);
}

/** Sends a request, and returns the last event that fits the schema `result`. Throws like {@link runCommand}. */
export async function ask<T>(
  { socket: path, emit = () => {}, signal }: ClientOptions,
  request: object,
  result: z.ZodType<T>,
): Promise<T> {
  throwIfAborted(signal);
  const line = Buffer.from(`${JSON.stringify(request)}\n`);
  if (line.length > MAX_REQUEST_BYTES)
    throw new MpcError('USAGE', `the command has more than ${MAX_REQUEST_BYTES} bytes`, {
      hint: `a daemon signs messages of at most 1 MiB: ${TOO_LARGE_HINT}; or stop the daemons and run \`sign\` at all parties of the quorum`,
    });
  if (socketOf(path) === undefined) throw noDaemon(path);
  const socket = connect({ path });
  let last: unknown;
  try {
    await connected(path, socket, signal);
    await answer(
      socket,
      line,
      (event) => {
        // The result is the last event.
        const { data } = result.safeParse(event);
        if (data === undefined) emit(event);
        else last = data;
      },
      signal,
    );
  } finally {
    socket.destroy();
  }
  if (last === undefined) throw strangeAnswer();
  return last as T;
}

function connected(path: string, socket: Socket, signal: AbortSignal | undefined): Promise<void> {
  let listening = () => {};
  return new Promise<void>((resolve, reject) => {
    listening = whenAborted(signal, reject);
    socket.once('connect', resolve);
    socket.once('error', reject);
  })
    .catch((cause) => {
      if (cause instanceof MpcError) throw cause;
      throw judgeConnect(path, cause) === 'busy' ? busy(path) : noDaemon(path);
    })
    .finally(() => listening());
}

/** Sends the request and reads until the last line of the answer. */
function answer(
  socket: Socket,
  request: Uint8Array,
  onEvent: EventSink,
  signal: AbortSignal | undefined,
): Promise<void> {
  const lines = new Lines(MAX_EVENT_BYTES);
  let listening = () => {};
  return new Promise<void>((resolve, reject) => {
    listening = whenAborted(signal, reject);
    let over = false;
    socket.on('data', (chunk) => {
      try {
        for (const line of lines.push(chunk)) {
          if (over || line === '') continue;
          const event = parseEvent(line);
          if (event.event === 'end') {
            over = true;
            resolve();
          } else onEvent(event);
        }
      } catch (error) {
        over = true;
        reject(error instanceof RangeError ? strangeAnswer(error) : error);
      }
    });
    socket.once('error', (cause) => reject(gone(cause)));
    socket.once('close', () => reject(gone()));
    socket.write(request);
  }).finally(() => listening());
}

const errorSchema = z.strictObject({
  event: z.literal('error'),
  party: z.string(),
  code: z.string(),
  message: z.string(),
  hint: z.string().optional(),
  culprits: z.array(z.string()),
  exit: z.int(),
  request: z.string().optional(),
});

/** The event of a line; throws the error that it tells. */
function parseEvent(line: string): PartyEvent | { readonly event: 'end' } {
  const event = parseObject(line);
  if (event.event !== 'error') return event;
  const { data } = errorSchema.safeParse(event);
  if (data === undefined) throw strangeAnswer();
  throw errorOf(data);
}

/** The error that a daemon has described. */
export const errorOf = ({
  code,
  message,
  culprits,
  hint,
  request,
}: Omit<z.output<typeof errorSchema>, 'event' | 'party'>): MpcError =>
  new MpcError(isErrorCode(code) ? code : 'BUG', message, { culprits, hint, request });

function parseObject(line: string): PartyEvent | { readonly event: 'end' } {
  try {
    const value = JSON.parse(line);
    invariant(typeof value === 'object' && value !== null, 'not an object');
    return value;
  } catch (cause) {
    throw strangeAnswer(cause);
  }
}

const isErrorCode = (code: string): code is ErrorCode => Object.hasOwn(ERROR_CODES, code);

const noDaemon = (path: string): MpcError =>
  new MpcError('UNREACHABLE', `no daemon of this party answers at ${displayPath(path)}`, {
    hint: 'start a daemon: ecdsa-mpc serve --self NAME',
  });

const busy = (path: string): MpcError =>
  new MpcError('UNREACHABLE', `the daemon at ${displayPath(path)} has too many clients at present`, {
    hint: 'try again later',
  });

const gone = (cause?: unknown): MpcError =>
  new MpcError('UNREACHABLE', 'the daemon disconnected before its response was complete', {
    hint: "look at the daemon's log; `ecdsa-mpc audit show` tells what became of the request",
    cause,
  });

export const strangeAnswer = (cause?: unknown): MpcError =>
  new MpcError('BUG', 'the daemon gives an answer that this version does not understand', {
    hint: 'restart the daemon after an upgrade; `ecdsa-mpc audit show` tells what became of the request',
    cause,
  });
