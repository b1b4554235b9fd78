/** The recorded backups of the library, and ways to change a backup. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { concatBytes, fromHex, randomBytes } from '#src/core/bytes.js';
import { decode, encode, encodeAs } from '#src/core/codec.js';
import { hash } from '#src/core/transcript.js';
import type { Content } from '#src/mpc/library/backup-format.js';
import { proofField, prove } from '#src/mpc/library/backup-proofs.js';
import { keyOfHolder, type NamedKeys } from '#src/mpc/library/named-keys.js';
import type { HeldShare } from '#src/mpc/library/share.js';
import type { KeyShare } from '#src/mpc/protocol/key-share.js';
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

const recorded = ['0.7.0', '0.8.0'].flatMap((release) => {
  const all: readonly Recorded[] = JSON.parse(
    readFileSync(join(FIXTURES, `library-backups-${release}.json`), 'utf8'),
  );
  return all.map((each) => ({ release, ...each }));
});

export const RELEASED_BACKUPS = recorded.map((each) => ({
  release: each.release,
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

/** Changes the content of a backup of any version, and makes the checksum fit. */
export function changed<C = Content>(backup: Uint8Array, change: (content: C) => unknown): Uint8Array {
  const content = decode(bodyOf(backup).slice(HEAD_BYTES), backup.length);
  change(content as C);
  return withChecksum(concatBytes(backup.subarray(0, HEAD_BYTES), encode(content)));
}

/** Adds the holder's own backup to a share, as a holder can do outside any call. */
export function backedUp(share: KeyShare, recoveryKeys: NamedKeys): HeldShare {
  const { sharing, self, x } = share;
  const claim = { sharing, holder: self, recoveryKey: keyOfHolder(recoveryKeys, self)!, recoveryKeys };
  const backup = encodeAs(proofField, prove(claim, x, randomBytes));
  const recovery = recoveryKeys.map((each) => ({ ...each, backup: each.holder === self ? backup : null }));
  return { ...share, recovery };
}
