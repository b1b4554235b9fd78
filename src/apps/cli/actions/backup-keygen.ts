/** `ecdsa-mpc backup keygen`: creates a recovery key pair. */

import { MpcError } from '../../../core/errors.js';
import { fingerprint, recipientFromPem } from '../../../mpc/backup/recipient.js';
import { makeKeyPair } from '../../../signer/party/backups/recovery-key.js';
import { exists, PUBLIC, SECRET, writeNewFile } from '../../../signer/storage/files/files.js';
import type { SharedOptions } from '../options.js';
import { pastedLines } from '../pasted-text.js';
import { printJson, printLine } from '../ui.js';

interface RecoveryKeygenOptions extends SharedOptions {
  readonly type: 'rsa-3072' | 'p256';
  readonly out: string;
}

export async function keygen({ type, out, json }: RecoveryKeygenOptions, signal: AbortSignal): Promise<void> {
  const publicKey = `${out}.pub.pem`;
  const privateKey = `${out}.key.pem`;
  // Check both paths first. Otherwise the command could fail after it has generated a key, or after it has
  // written only one of the two files.
  for (const path of [publicKey, privateKey])
    if (exists(path))
      throw new MpcError('FILE', `${path} exists already`, { hint: 'choose other names with --out PREFIX' });
  const { publicPem, privatePem } = await makeKeyPair(type, signal);
  try {
    writeNewFile(privateKey, privatePem.bytes, SECRET);
    writeNewFile(publicKey, publicPem, PUBLIC);
  } finally {
    privatePem.dispose();
  }
  if (json) return printJson({ event: 'recovery-key', type, publicKey, privateKey });
  printLine(`made ${publicKey}`);
  printLine(
    `made ${privateKey}: whoever holds this key can open the backups; without it the backups are lost`,
  );
  printLine('to paste into `ecdsa-mpc setup`:');
  pastedLines({ kind: 'recovery key', content: publicPem }).forEach(printLine);
  printLine(
    `recovery key SHA-256 ${fingerprint(recipientFromPem(publicPem))}, as \`setup\`, \`init\` and \`backup setup\` show it`,
  );
}
