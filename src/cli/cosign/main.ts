/**
 * The program `sigstore-kms-mpc`, a plug-in of sigstore. cosign starts it once for each method: the arguments are the version of the
 * protocol and the call as JSON, standard input is the message, and standard output is the answer as JSON.
 */
import { asMpcError, MpcError } from '../../core/errors.js';
import { asciiJson, terminalSafe } from '../../core/untrusted.js';
import { type Call, callOf } from './call.js';
import { answer } from './methods.js';

const HELP = `sigstore-kms-mpc lets cosign sign with a key of ecdsa-mpc. cosign starts this plug-in:

  ECDSA_MPC_SOCKET=state/alice/control.sock cosign sign-blob --key mpc://NAME ...

Over HTTPS, set ECDSA_MPC_URL, ECDSA_MPC_ACCESS_KEY_ID and ECDSA_MPC_SECRET_ACCESS_KEY. See docs/integrations/releases.md.`;

/** cosign kills the plug-in at its deadline. So much earlier, the plug-in can still say why. */
const LAST_WORD_MILLIS = 1_000;
const WATCH_MILLIS = 250;

/** A signal that is aborted when nobody waits for the answer any more. */
function whileWanted({ deadline }: Call): AbortSignal {
  const wanted = new AbortController();
  const parent = process.ppid;
  setInterval(() => {
    if (process.ppid !== parent) wanted.abort(new MpcError('INTERRUPTED', 'cosign has ended'));
    else if (Date.now() > deadline - LAST_WORD_MILLIS)
      wanted.abort(
        new MpcError('TIMEOUT', 'cosign timed out before the request was decided', {
          hint: 'give approvers more time, as with `cosign --timeout 1h`',
        }),
      );
  }, WATCH_MILLIS).unref();
  return wanted.signal;
}

async function main(args: readonly string[]): Promise<void> {
  try {
    const call = callOf(args);
    const result = await answer(call, {
      environment: process.env,
      input: process.stdin,
      signal: whileWanted(call),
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

// cosign may have gone, and its pipes with it.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});

const args = process.argv.slice(2);
if (args.length === 0 || args[0] === '--help' || args[0] === '-h') process.stdout.write(`${HELP}\n`);
else await main(args);
