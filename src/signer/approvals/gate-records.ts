/**
 * Verifies gate records. The *gate* is the last check that a party makes before it commits to a request. A
 * *gate record* is a signature with which the party confirms that the request has passed this check.
 *
 * Approvals alone do not prove that a request was carried out, because a request can be cancelled after it
 * was approved. So a policy change or an `unfreeze` request also needs gate records from a majority of the
 * parties, including the initiator. {@link isCommittedByMajority} describes the one exception.
 */

import type { PartyName } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import { type ClusterConfig, partiesOf } from '../config/cluster.js';
import { type PartyIdentity, type PartySignature, signingCertificate } from '../network/party-signature.js';
import type { AuditRecord } from '../storage/audit/record.js';

export { gateRecords as gateRecordsSchema } from '../storage/audit/fields.js';

export const gateDigest = (id: string): Uint8Array => hash('gate record', [id]);

/**
 * Whether a majority of the parties, including the initiator `from`, has committed to the request. A party
 * counts in either of these cases:
 *
 * - Its gate record is signed with its current certificate.
 * - It is in `senders`: it has told this party directly that the request has taken effect. This covers a
 *   party whose old version makes no gate records.
 *
 * A machine's replacement does not undo its vote, so a record of a replaced key counts beside a sender. But
 * that key may have been stolen. So its record does not count if the request `isOpposed`: this party knows of
 * a rejection, cancellation or expiry, or the approvals are too few without those of suspended approvers.
 *
 * If `senders` alone are a majority, the initiator is not needed.
 */
export function isCommittedByMajority(
  { cluster, identity }: { readonly cluster: ClusterConfig; readonly identity: PartyIdentity },
  { id, from, isOpposed }: { readonly id: string; readonly from: PartyName; readonly isOpposed: boolean },
  records: readonly PartySignature[],
  senders: ReadonlySet<PartyName>,
): boolean {
  const all = partiesOf(cluster);
  if (2 * all.filter((party) => senders.has(party)).length > all.length) return true;
  const statuses = all.map((party) => {
    const record = records.find((each) => each.party === party);
    return senders.has(party) ? 'current' : record && identity.verify(record, gateDigest(id));
  });
  const counting = isOpposed ? ['current'] : ['current', 'replaced'];
  const committed = all.filter((_, at) => counting.includes(statuses[at] ?? 'invalid'));
  return committed.includes(from) && 2 * committed.length > all.length;
}

/** Filters the gate records that a peer has sent. Keeps at most one for each party, and drops forged ones. */
export const genuineRecords = (
  identity: PartyIdentity,
  id: string,
  records: readonly PartySignature[],
): PartySignature[] =>
  records.filter(
    (record, i) =>
      records.findIndex(({ party }) => party === record.party) === i &&
      identity.verify(record, gateDigest(id)) !== 'invalid',
  );

/**
 * Checks the gate records in one entry of the audit log, and returns the problem if there is one. Two things
 * cannot be checked from a log:
 *
 * - Who issued the signers' certificates. The log does not name the CA.
 * - Whether the signers are a majority. The log does not list all parties.
 */
export function problemOfGateRecords(record: AuditRecord): string | undefined {
  if (record.event !== 'approval-policy' && record.event !== 'unfreeze') return undefined;
  const { gateRecords, request = '', from = '', parties: senders = [] } = record;
  if (gateRecords === undefined) return undefined;
  const forged = gateRecords.find((each) => signingCertificate(each, gateDigest(request)) === undefined);
  if (forged !== undefined) return `has a gate record that ${forged.party} has not signed`;
  const committed = new Set([...gateRecords.map(({ party }) => party), ...senders]);
  if (senders.length > 1 || (committed.has(from) && committed.size > 1)) return undefined;
  return 'lacks the gate records of the initiator and of another party';
}
