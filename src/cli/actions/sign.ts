/** `ecdsa-mpc sign`: asks a quorum to sign messages with a stored key. */

import { MpcError } from '../../core/errors.js';
import { SignatureEventBuilder } from '../../party/one-message.js';
import { findDaemon } from '../daemon.js';
import { runOperation } from '../daemon-or-store.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import {
  checkOutputFiles,
  outputSignatures,
  progressStreamOf,
  type SignatureOutputOptions,
} from '../signature-output.js';
import { SignCommandRequest, type SigningOptions } from '../signing.js';
import { givenSubmitFlag } from '../submit-flags.js';
import type { OutputSink } from '../ui.js';

interface SignCommandOptions extends SharedOptions, SigningOptions, SignatureOutputOptions {}

export async function sign(options: SignCommandOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const body = async (emit: OutputSink): Promise<void> => {
    if (options.detach && options.out !== undefined)
      throw new MpcError('USAGE', '--detach ends before there is a signature for --out', {
        hint: 'name the file when you fetch the result: ecdsa-mpc requests ID --wait --out FILE',
      });
    // Ignore a failure of `findDaemon` here, so that the user first sees any mistake in the messages to sign.
    // `runOperation` looks for the daemon again, and reports the failure then.
    const isForDaemon = async (): Promise<boolean> =>
      (givenSubmitFlag(options) ?? (await findDaemon(options, self).catch(() => undefined))) !== undefined;
    const { params, complete, write } = await SignCommandRequest.of(options, context.signal, isForDaemon);
    checkOutputFiles(options.out, params.items.length);
    const eventBuilder = new SignatureEventBuilder();
    const runOptions = { self, options, context, emit: eventBuilder.watching(emit), complete };
    const result = await runOperation('sign', params, runOptions);
    if (result === undefined) return;
    // With --json and a single message, a `signature` event is printed before the result.
    const event = eventBuilder.eventOf(result);
    if (options.json && params.items.length === 1 && event !== undefined) emit(event);
    await outputSignatures(result, eventBuilder.quorum, write, options);
  };
  await asParty(self, options, body, progressStreamOf(options));
}
