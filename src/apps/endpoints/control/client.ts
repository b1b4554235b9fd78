/**
 * The client side of the control socket, the Unix socket on which a daemon accepts commands. The client must
 * run as the same system user as the daemon. `server.ts` describes the protocol.
 */
import { connect, type Socket } from 'node:net';
import { z } from 'zod';
import { whenAborted } from '../../../core/abort-signal.js';
import { ERROR_CODES, type ErrorCode, invariant, MpcError, throwIfAborted } from '../../../core/errors.js';
import { TOO_LARGE_HINT } from '../../../policy/content/large-files.js';
import {
  COMMANDS,
  type CommandName,
  type CommandParams,
  type CommandResult,
} from '../../../signer/api/schemas.js';
import type { EventSink, PartyEvent } from '../../../signer/party/events.js';
import { displayPath } from '../../../signer/storage/files/files.js';
import { unanswered } from '../poll.js';
import { LineSplitter } from './lines.js';
import { classifyConnectError, isListening, MAX_REQUEST_BYTES, socketOf } from './socket.js';
import { parseKnownFields } from './unknown-fields.js';

const MAX_EVENT_BYTES = 64 * 1024 * 1024;

export interface ControlClientOptions {
  readonly socket: string;
  readonly emit?: EventSink | undefined;
  /**
   * Aborting this signal closes the connection. The daemon then knows that the client has stopped waiting.
   */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Whether a daemon accepts connections at `path`. Throws `FILE` if the file at `path` is not a socket, or if
 * another user could have created it.
 */
export const isDaemonRunning = async (path: string): Promise<boolean> =>
  socketOf(path) !== undefined && (await isListening(path));

/**
 * Sends a command to the daemon and returns the result.
 *
 * If the daemon responds with an error, throws that error with the same code. Also throws:
 *
 * - `UNREACHABLE` if no daemon responds, or if the daemon disconnects before its response is complete. After
 *   such a disconnect, the outcome of the command is unknown.
 * - `USAGE` if the command is invalid or too long.
 * - The abort reason, if `signal` is aborted.
 */
export async function runCommand<N extends CommandName>(
  options: ControlClientOptions,
  name: N,
  params: CommandParams<N>,
): Promise<CommandResult<N>> {
  const { result }: { readonly result: z.ZodType } = COMMANDS[name];
  return await ask(options, { do: name, ...params }, result as z.ZodType<CommandResult<N>>);
}

/**
 * Sends `request` to the daemon, which responds with a series of events. Returns the last event that matches
 * the schema `result`, without any unknown fields. Throws the same errors as {@link runCommand}.
 */
export async function ask<T>(
  { socket: path, emit = () => {}, signal }: ControlClientOptions,
  request: object,
  result: z.ZodType<T>,
): Promise<T> {
  throwIfAborted(signal);
  const line = Buffer.from(`${JSON.stringify(request)}\n`);
  if (line.length > MAX_REQUEST_BYTES)
    throw new MpcError('USAGE', `the command has more than ${MAX_REQUEST_BYTES} bytes`, {
      hint: `a daemon signs messages of at most 1 MiB: ${TOO_LARGE_HINT}; or stop the daemons and run \`sign\` at all parties of the quorum`,
    });
  if (socketOf(path) === undefined) throw unanswered(noDaemon(path));
  const socket = connect({ path });
  let last: unknown;
  try {
    await connected(path, socket, signal);
    await sendAndReadResponse(
      socket,
      line,
      (event) => {
        // An event that matches the schema is the result. All other events report progress.
        const data = parseKnownFields(result, event);
        if (data === undefined) emit(event);
        else last = data;
      },
      signal,
    );
  } finally {
    socket.destroy();
  }
  if (last === undefined) throw unexpectedResponse();
  return last as T;
}

function connected(path: string, socket: Socket, signal: AbortSignal | undefined): Promise<void> {
  let stopListening = () => {};
  return new Promise<void>((resolve, reject) => {
    stopListening = whenAborted(signal, reject);
    socket.once('connect', resolve);
    socket.once('error', reject);
  })
    .catch((cause) => {
      if (cause instanceof MpcError) throw cause;
      throw unanswered(classifyConnectError(path, cause) === 'busy' ? busy(path) : noDaemon(path));
    })
    .finally(() => stopListening());
}

function sendAndReadResponse(
  socket: Socket,
  request: Uint8Array,
  onEvent: EventSink,
  signal: AbortSignal | undefined,
): Promise<void> {
  const lines = new LineSplitter(MAX_EVENT_BYTES);
  let stopListening = () => {};
  return new Promise<void>((resolve, reject) => {
    stopListening = whenAborted(signal, reject);
    let over = false;
    socket.on('data', (chunk: Buffer) => {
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
        reject(error instanceof RangeError ? unexpectedResponse(error) : error);
      }
    });
    socket.once('error', (cause) => reject(unanswered(disconnectedError(cause))));
    socket.once('close', () => reject(unanswered(disconnectedError())));
    socket.write(request);
  }).finally(() => stopListening());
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

/**
 * Parses one line of the response as an event. If it is an `error` event, throws the error that it describes.
 */
function parseEvent(line: string): PartyEvent | { readonly event: 'end' } {
  const event = parseObject(line);
  if (event.event !== 'error') return event;
  const data = parseKnownFields(errorSchema, event);
  if (data === undefined) throw unexpectedResponse();
  throw errorOf(data);
}

/** Converts an error description from the daemon to an `MpcError`. */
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
    throw unexpectedResponse(cause);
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

const disconnectedError = (cause?: unknown): MpcError =>
  new MpcError('UNREACHABLE', 'the daemon disconnected before its response was complete', {
    hint: "look at the daemon's log; `ecdsa-mpc audit show` tells what became of the request",
    cause,
  });

export const unexpectedResponse = (cause?: unknown): MpcError =>
  new MpcError('BUG', 'the daemon gives an answer that this version does not understand', {
    hint: 'restart the daemon after an upgrade; `ecdsa-mpc audit show` tells what became of the request',
    cause,
  });
