/** `ecdsa-mpc sign`: asks a quorum to sign messages with a stored key. */

import { MpcError, type PartyName } from '../../../core/errors.js';
import type { EventSink } from '../../../signer/party/events.js';
import type { DryRunAnswer } from '../../../signer/service/dry-run/dry-run-answer.js';
import { findDaemon, whenDaemonIsUp } from '../daemon.js';
import { checkParams, checkSubmitFlags, findKeyAt, runOperation } from '../daemon-or-store.js';
import { askDryRun, reportDryRun } from '../dry-run.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import type { PartyAccess } from '../party-keys.js';
import {
  checkOutputFiles,
  outputSignatures,
  progressStreamOf,
  type SignatureOutputOptions,
} from '../signature-output.js';
import { SignCommandRequest, type SigningOptions } from '../signing.js';
import { givenSubmitFlag } from '../submit-flags.js';
import type { OutputSink } from '../ui.js';

interface SignCommandOptions extends SharedOptions, SigningOptions, SignatureOutputOptions {
  readonly dryRun?: boolean;
}

export async function sign(options: SignCommandOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  let answer: DryRunAnswer | undefined;
  const body = async (emit: OutputSink): Promise<void> => {
    if (options.detach && options.out !== undefined)
      throw new MpcError('USAGE', '--detach ends before there is a signature for --out', {
        hint: 'name the file when you fetch the result: ecdsa-mpc requests ID --wait --out FILE',
      });
    // Ignore a failure of `findDaemon` here, so that the user first sees any mistake in the messages to sign.
    // `runOperation` looks for the daemon again, and reports the failure then.
    const isForDaemon = async (): Promise<boolean> =>
      options.dryRun === true ||
      (givenSubmitFlag(options) ?? (await findDaemon(options, self).catch(() => undefined))) !== undefined;
    const request = await SignCommandRequest.of(options, context.signal, isForDaemon);
    const { params, complete, write } = request;
    checkOutputFiles(options.out, params.items.length);
    if (options.dryRun) {
      answer = await dryRun(request, { self, options, context });
      return;
    }
    // No event names the quorum if the command only repeats a request with the same idempotency key.
    let quorum: readonly PartyName[] = [];
    const emitAndKeepQuorum: EventSink = (event) => {
      // The latest quorum counts, because a daemon proposes another one if a party fails.
      if (event.event === 'command' || event.event === 'request') quorum = event.quorum ?? [];
      emit(event);
    };
    const result = await runOperation('sign', params, {
      self,
      options,
      context,
      emit: emitAndKeepQuorum,
      complete,
    });
    if (result !== undefined) await outputSignatures(result, quorum, write, options);
  };
  await asParty(self, options, body, progressStreamOf(options));
  // A denial is reported outside `asParty`, so that with --json the answer is the only line.
  if (answer !== undefined) reportDryRun(answer, options);
}

/** Checks the options as for a real request, and asks the daemon what would become of that request. */
async function dryRun({ params, complete }: SignCommandRequest, access: PartyAccess): Promise<DryRunAnswer> {
  await checkParams('sign', params);
  checkSubmitFlags(access.options);
  const socket = await whenDaemonIsUp(access, (found) => found).catch((error) => {
    if (!(error instanceof MpcError && error.code === 'UNREACHABLE')) throw error;
    throw new MpcError(error.code, `${error.message}, and --dry-run needs one`, {
      hint: `${error.hint}; or try a policy file without a daemon: ecdsa-mpc approvals check FILE --message …`,
    });
  });
  const client = { socket, signal: access.context.signal };
  return await askDryRun(client, await complete(findKeyAt(client)));
}
