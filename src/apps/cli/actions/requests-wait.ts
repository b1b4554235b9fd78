/**
 * `ecdsa-mpc requests ID --wait`: waits until a request has finished. For a durable request of this party, it
 * prints the result, as the command that submitted the request would have done. For any other request, it
 * prints only the final state.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { formatDuration } from '../../../core/duration.js';
import { ERROR_CODES, type ErrorCode, MpcError, throwIfAborted } from '../../../core/errors.js';
import { legible } from '../../../core/untrusted.js';
import type { MessageTypeName } from '../../../policy/content/content.js';
import { runCommand } from '../../endpoints/control/client.js';
import { type RequestStateResult, resultOfEnded } from '../../endpoints/control/durable.js';
import { warnOfMissingBackups } from '../backup-warnings.js';
import { askDaemon, whenDaemonIsUp } from '../daemon.js';
import { findKeyAt } from '../daemon-or-store.js';
import { doneLines, follow } from '../durable.js';
import { endedRequests, findRequest, printEnded } from '../find-request.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import type { FindKey, PartyAccess } from '../party-keys.js';
import { checkOutputFiles, outputSignatures, progressStreamOf } from '../signature-output.js';
import { type SignatureFormat, type SignatureWriter, signatureWriter, signedWriter } from '../signing.js';
import { printResult } from '../ui.js';
import { WaitingReporter } from '../waiting.js';
import { backupLines } from './backup-destination.js';
import { findDurable } from './requests-durable.js';

interface WaitOptions extends SharedOptions {
  readonly format?: SignatureFormat;
  readonly out?: string;
}

export async function wait(digits: string, options: WaitOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const { format, out } = options;
  await asParty(
    self,
    options,
    async () => {
      const access = { self, options, context };
      const { client, id, request } = await whenDaemonIsUp(access, async (socket) => {
        const client = { socket, signal: context.signal };
        const { id } = await findRequest(digits, options, context);
        const isDurable = (await findDurable(id, options, context)) !== undefined;
        // If `digits` is a full id, `findRequest` returns it unchecked. If that id is unknown, call
        // `request-state` anyway, so that the user gets the daemon's error message.
        const isKnown = isDurable || id !== digits || (await isOpenOrEnded(id, options, context));
        return {
          client,
          id,
          request:
            isDurable || !isKnown
              ? await runCommand(client, 'request-state', { id, messages: true })
              : undefined,
        };
      });
      using waiting = new WaitingReporter(client.socket, access);
      if (request?.ended === undefined) waiting.follow(id);
      if (request === undefined) return await watch(id, options, access);
      const end = async (): Promise<RequestStateResult> =>
        request.ended === undefined ? await follow(client.socket, request.id, access, options) : request;
      if (request.operation !== 'sign') {
        if (format !== undefined || out !== undefined)
          throw new MpcError('USAGE', `a request for ${request.operation} has no signature`, {
            hint: 'leave out --format and --out',
          });
        const result = await resultOfEnded<'refresh'>(await end());
        if (!options.json)
          await warnOfMissingBackups(request.operation, result, (asked) =>
            runCommand(client, 'backup-status', asked),
          );
        return printResult(result, [...doneLines(result, options), ...backupLines(result, options)], options);
      }
      const write =
        format === 'signed' ? await writerOf(request, findKeyAt(client)) : signatureWriter(format);
      checkOutputFiles(out, request.items?.length ?? 1);
      const ended = await end();
      const result = await resultOfEnded<'sign'>(ended);
      await outputSignatures(result, ended.parties ?? [], write, options);
    },
    progressStreamOf(options),
  );
}

const isOpen = async (id: string, options: SharedOptions, context: CommandContext): Promise<boolean> =>
  (await askDaemon('request-ids', { digits: id }, options, context)).ids.length > 0;

const isOpenOrEnded = async (id: string, options: SharedOptions, context: CommandContext): Promise<boolean> =>
  (await isOpen(id, options, context)) || (await endedRequests(id, options, context)).length > 0;

const PAUSE_MILLIS = 250;

/**
 * Waits for a request that is not one of this party's durable requests. The daemon does not keep the result
 * of such a request. So this function prints only the final state, which it reads from the history. If the
 * request failed, throws its error.
 */
async function watch(id: string, options: WaitOptions, { self, context }: PartyAccess): Promise<void> {
  const { format, out, timeout = Number.POSITIVE_INFINITY } = options;
  if (format !== undefined || out !== undefined)
    throw new MpcError('USAGE', `this is not a durable request of ${self}, so its result is not kept here`, {
      hint: 'leave out --format and --out; a request is durable if it is submitted with --detach or --idempotency-key',
    });
  const began = performance.now();
  while (await isOpen(id, options, context)) {
    if (performance.now() - began >= timeout)
      throw new MpcError('TIMEOUT', `the request has not ended within ${formatDuration(timeout)}`, {
        hint: 'the request goes on',
      });
    await sleep(PAUSE_MILLIS, undefined, { signal: context.signal }).catch(() =>
      throwIfAborted(context.signal),
    );
  }
  const [entry] = await endedRequests(id, options, context);
  if (entry === undefined)
    throw new MpcError('FILE', 'the request has ended, and the history does not say how', {
      hint: `see ecdsa-mpc audit show --request ${id}`,
    });
  if (entry.state === 'done') return printEnded(entry, options);
  const { state, code = '', reason } = entry;
  throw new MpcError(
    Object.hasOwn(ERROR_CODES, code) ? (code as ErrorCode) : 'PEER_ABORTED',
    `the request has ended as ${state}${reason === undefined ? '' : `: ${legible(reason)}`}`,
  );
}

/**
 * Returns the writer for `--format signed`, which outputs each message combined with its signature, for
 * example as a signed transaction. Throws `USAGE` if this format is not available for the request's messages.
 */
async function writerOf({ key, items = [] }: RequestStateResult, findKey: FindKey): Promise<SignatureWriter> {
  const refusal = (message: string): MpcError =>
    new MpcError('USAGE', message, { hint: 'choose another --format; the request stays as it is' });
  const [first] = items;
  if (first === undefined) throw refusal('the daemon keeps no messages of this request');
  if (items.some(({ kind, path }) => kind !== first.kind || path !== first.path))
    throw refusal('the messages of this request are of several types, or for several derived keys');
  const { publicKey } = await findKey(key, first.path);
  const messages = items.map(({ message }) => new Uint8Array(Buffer.from(message, 'base64')));
  try {
    return await signedWriter(first.kind as MessageTypeName, messages, publicKey);
  } catch (error) {
    throw error instanceof MpcError && error.code === 'USAGE' ? refusal(error.message) : error;
  }
}
