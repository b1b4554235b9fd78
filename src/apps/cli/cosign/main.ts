/**
 * Entry point of `sigstore-kms-mpc`. cosign starts this executable once for each method call. The arguments
 * are the protocol version and the call as JSON. The message arrives on standard input, and the response is
 * written to standard output as JSON.
 *
 * This folder implements a sigstore KMS plug-in, which lets cosign sign with a key of ecdsa-mpc.
 */
import { asMpcError, MpcError } from '../../../core/errors.js';
import { asciiJson, terminalSafe } from '../../../core/untrusted.js';
import { type CosignCall, parseCosignCall } from './call.js';
import { answer } from './methods.js';

const HELP = `sigstore-kms-mpc lets cosign sign with a key of ecdsa-mpc. cosign starts this plug-in:

  ECDSA_MPC_SOCKET=state/alice/control.sock cosign sign-blob --key mpc://NAME ...

Over HTTPS, set ECDSA_MPC_URL, ECDSA_MPC_ACCESS_KEY_ID and ECDSA_MPC_SECRET_ACCESS_KEY.
A pipeline sets ECDSA_MPC_TOKEN or ECDSA_MPC_TOKEN_COMMAND in place of the last two.
HTTPS_PROXY and NO_PROXY work as in curl. See docs/integrations/releases.md.`;

/**
 * cosign kills the plug-in at its deadline. The plug-in gives up this many milliseconds earlier, so that it
 * can still report the reason.
 */
const DEADLINE_MARGIN_MILLIS = 1_000;
const WATCH_MILLIS = 250;

/** Returns a signal that aborts when cosign has exited, or shortly before cosign's deadline. */
function abortWhenCosignStopsWaiting({ deadline }: CosignCall): AbortSignal {
  const controller = new AbortController();
  const parent = process.ppid;
  setInterval(() => {
    if (process.ppid !== parent) controller.abort(new MpcError('INTERRUPTED', 'cosign has ended'));
    else if (Date.now() > deadline - DEADLINE_MARGIN_MILLIS)
      controller.abort(
        new MpcError('TIMEOUT', 'cosign timed out before the request was decided', {
          hint: 'give approvers more time, as with `cosign --timeout 1h`',
        }),
      );
  }, WATCH_MILLIS).unref();
  return controller.signal;
}

async function main(args: readonly string[]): Promise<void> {
  try {
    const call = parseCosignCall(args);
    const result = await answer(call, {
      environment: process.env,
      input: process.stdin,
      signal: abortWhenCosignStopsWaiting(call),
      tell: (line) => process.stderr.write(`sigstore-kms-mpc: ${line}\n`),
    });
    process.stdout.write(`${asciiJson({ [call.method]: result })}\n`);
  } catch (cause) {
    const { message, hint, exitStatus } = asMpcError(cause);
    const errorMessage = terminalSafe(hint === undefined ? message : `${message}; hint: ${hint}`);
    process.stdout.write(`${asciiJson({ errorMessage })}\n`);
    process.exitCode = exitStatus;
  }
}

// Ignore write errors, because cosign may have exited and closed its pipes.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});

const args = process.argv.slice(2);
if (args.length === 0 || args[0] === '--help' || args[0] === '-h') process.stdout.write(`${HELP}\n`);
else await main(args);
