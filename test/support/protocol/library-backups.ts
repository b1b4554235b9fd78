/** The recorded backups of the library, and ways to change a backup. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { concatBytes, fromHex } from '#src/core/bytes.js';
import { hash } from '#src/core/transcript.js';
import { FIXTURES } from '../released/released-formats.js';

interface Recorded {
  readonly what: string;
  readonly curve: string;
  readonly publicKey: string;
  readonly recoveryKey: string;
  readonly recoveryPublicKey: string;
  /** The backup of alice's share. */
  readonly backup: string;
  readonly shares: { readonly alice: string; readonly bob: string };
}

const recorded: readonly Recorded[] = JSON.parse(
  readFileSync(join(FIXTURES, 'library-backups-0.7.0.json'), 'utf8'),
);

export const RELEASED_BACKUPS = recorded.map((each) => ({
  what: each.what,
  curve: each.curve,
  publicKey: fromHex(each.publicKey)!,
  recoveryKey: fromHex(each.recoveryKey)!,
  recoveryPublicKey: fromHex(each.recoveryPublicKey)!,
  backup: fromHex(each.backup)!,
  alice: fromHex(each.shares.alice)!,
  bob: fromHex(each.shares.bob)!,
}));

/** The length of the magic and the version. */
export const HEAD_BYTES = 17;

export const bodyOf = (backup: Uint8Array): Uint8Array => backup.slice(0, -16);

export const withChecksum = (body: Uint8Array): Uint8Array =>
  concatBytes(body, hash('library backup', [body], 16));
