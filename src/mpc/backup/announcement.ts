/** What a holder tells its peers about its recovery key (docs/security/protocol.md §9, backups first). */
import { fromHex } from '../../core/bytes.js';
import { isSatisfied } from '../crypto/access/policy.js';
import type { Announcement } from '../protocol/backup-step.js';
import { fingerprint, type Recipient } from './recipient.js';
import { isTrustees } from './trustees.js';

const fingerprintBytes = (recipient: Recipient): Uint8Array => fromHex(fingerprint(recipient))!;

/** A trustee's key counts as an opener only if that trustee satisfies the trustees' policy alone. */
export function announcementOf(recipient: Recipient): Announcement {
  const openers = isTrustees(recipient)
    ? [...recipient.keys].flatMap(([name, key]) =>
        isSatisfied(recipient.policy, new Set([name])) ? key : [],
      )
    : [recipient];
  return { recipient: fingerprintBytes(recipient), openers: openers.map(fingerprintBytes) };
}
