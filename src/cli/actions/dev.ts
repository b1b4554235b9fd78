/** `ecdsa-mpc dev`: runs a local cluster until the user interrupts it. */

import { whenAborted } from '../../core/abort-signal.js';
import { launch } from '../../dev/launch.js';
import type { ClusterDetails } from '../../dev/messages.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printToStandardError } from '../standard-error.js';
import { printJson, printLine } from '../ui.js';

interface DevOptions extends SharedOptions {
  readonly people?: boolean;
}

const WARNING =
  'warning: for development only. The keys are thrown away on exit: never send real funds to them.';

export async function dev(
  { json, people }: DevOptions,
  { signal, becomeService }: CommandContext,
): Promise<void> {
  const say = (text: string): void =>
    json ? printToStandardError('info', text) : text.split('\n').forEach(printLine);
  // `becomeService` gives the process more time to stop, which the cleanup of the cluster needs. Call it only
  // when the interruption arrives. An earlier call would also keep `dev` running after SIGHUP, or after its
  // output is closed (see `main.ts`).
  whenAborted(signal, () => becomeService({ stopMillis: 10_000, reload: () => {} }));
  printToStandardError('warn', WARNING);
  if (!json) say('Starting alice, bob and charlie. Any two of them can sign.');
  const { details, ended, stop } = await launch({ people }, signal);
  const showInstructions = async (): Promise<void> => {
    const tour = people ? await import('../../dev/tour.js') : undefined;
    const consoles = await tour?.prepareTour(details.folder);
    if (json) printJson({ event: 'dev', ...details, consoles });
    await tour?.runTour(details.folder, consoles!, say);
    if (!json) say(instructions(details));
  };
  try {
    await new Promise((resolve, reject) => {
      whenAborted(signal, resolve);
      ended.then(reject, reject);
      showInstructions().catch(reject);
    });
  } finally {
    await stop();
  }
}

const instructions = ({ url, secret, folder, keys }: ClusterDetails): string => `
Keys:
${keys.map((key) => `  ${key.name.padEnd(11)}${key.ethereum ?? key.solana ?? key.bitcoin ?? key.kinds.join(', ')}`).join('\n')}

Sign "hello" in another terminal:

  export ECDSA_MPC_URL=${url}
  export ECDSA_MPC_SECRET=${secret}
  curl $ECDSA_MPC_URL/v1/sign -H "Authorization: Bearer $ECDSA_MPC_SECRET" -d '{"key":"p256","items":[{"kind":"text","message":"aGVsbG8="}]}'

Logs and cluster.json are in ${folder}
Ready. Ctrl-C stops the cluster and deletes it.`;
