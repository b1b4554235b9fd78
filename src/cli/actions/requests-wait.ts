/** `ecdsa-mpc requests ID --wait`: the result of a lasting request, as the command that made it would have given it. */
import type { KindName } from '../../content/content.js';
import { MpcError } from '../../core/errors.js';
import { runCommand } from '../../doors/control/client.js';
import { type RequestFacts, resultOfEnded } from '../../doors/control/lasting.js';
import { signatureEvent } from '../../party/one-message.js';
import { whenDaemonIsUp, wholeId } from '../daemon.js';
import { findKeyAt } from '../daemon-or-store.js';
import { doneLines, follow } from '../lasting.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import type { FindKey } from '../party-keys.js';
import { checkOutputFiles, talkOf, tellSignatures } from '../signature-output.js';
import { type Format, signatureWriter, signedWriter, type Writer } from '../signing.js';
import { tellResult } from '../ui.js';
import { backupLines } from './backup-place.js';

interface WaitOptions extends SharedOptions {
  readonly format?: Format;
  readonly out?: string;
}

export async function wait(digits: string, given: WaitOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(given);
  const options = { ...given, format: given.format ?? 'der' };
  const { format, out } = options;
  await asParty(
    self,
    options,
    async (emit) => {
      const access = { self, options, context };
      const { client, request } = await whenDaemonIsUp(access, async (socket) => {
        const client = { socket, signal: context.signal };
        const id = await wholeId(digits, options, context);
        return { client, request: await runCommand(client, 'request-state', { id, messages: true }) };
      });
      const end = async (): Promise<RequestFacts> =>
        request.ended === undefined ? await follow(client.socket, request.id, access, options) : request;
      if (request.operation !== 'sign') {
        if (given.format !== undefined || out !== undefined)
          throw new MpcError('USAGE', `a request for ${request.operation} has no signature`, {
            hint: 'leave out --format and --out',
          });
        const result = resultOfEnded<'refresh'>(await end());
        return tellResult(result, [...doneLines(result), ...backupLines(result, {})], options);
      }
      const write =
        format === 'signed' ? await writerOf(request, findKeyAt(client)) : signatureWriter(format);
      checkOutputFiles(out, request.items?.length ?? 1);
      const ended = await end();
      const result = resultOfEnded<'sign'>(ended);
      const event = signatureEvent(result, ended.parties ?? []);
      if (options.json && event !== undefined) emit(event);
      await tellSignatures(result, write, options);
    },
    talkOf(options),
  );
}

/** Throws `USAGE` unless the messages of `request` have a signed form. */
async function writerOf({ key, items = [] }: RequestFacts, findKey: FindKey): Promise<Writer> {
  const refusal = (message: string): MpcError =>
    new MpcError('USAGE', message, { hint: 'choose another --format; the request stays as it is' });
  const [first] = items;
  if (first === undefined) throw refusal('the daemon keeps no messages of this request');
  if (items.some(({ kind, path }) => kind !== first.kind || path !== first.path))
    throw refusal('the messages of this request are of several kinds, or for several derived keys');
  const { publicKey } = await findKey(key, first.path);
  const messages = items.map(({ message }) => new Uint8Array(Buffer.from(message, 'base64')));
  try {
    return signedWriter(first.kind as KindName, messages, publicKey);
  } catch (error) {
    throw error instanceof MpcError && error.code === 'USAGE' ? refusal(error.message) : error;
  }
}
