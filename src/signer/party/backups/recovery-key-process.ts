/**
 * The child process that recovery-key.ts starts. It generates a recovery key, sends the key to the parent,
 * and waits to be killed.
 */
import { generateRecipientKey, RECIPIENT_KEY_TYPES } from '../../../mpc/backup/recipient.js';
import type { GeneratedKeyMessage } from './recovery-key.js';

// Ignore Ctrl-C, which reaches every process in the terminal's process group. The parent decides when this
// process exits.
process.on('SIGINT', () => {});
// Ignore SIGUSR1, which would otherwise start the Node.js debugger. See apps/cli/main.ts.
process.on('SIGUSR1', () => {});
// Exit at once if the parent process has exited.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));

const type = RECIPIENT_KEY_TYPES.find((known) => known === process.argv[2])!;
const { publicPem, privatePem } = await generateRecipientKey(type);
process.send!({ publicPem, privatePem: privatePem.bytes } satisfies GeneratedKeyMessage, () =>
  privatePem.dispose(),
);
