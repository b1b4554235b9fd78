/** Compares the approval policies in the logs of several parties. */
import type { PartyName } from '../../../core/errors.js';
import type { AuditRecord } from './record.js';

/**
 * Two logs that disagree about the approval policy:
 *
 * - The log of `party` ends first, with `policy` in force.
 * - The log of `other` ends with `otherPolicy` in force. It does not show `policy` in force at or after the
 *   end of the first log.
 *
 * The policies are given as hashes. Undefined means that the party had no approval policy.
 */
export interface PolicyDifference {
  readonly party: PartyName;
  readonly policy?: string | undefined;
  readonly other: PartyName;
  readonly otherPolicy?: string | undefined;
}

interface PartyPolicyTimeline {
  readonly begins: string;
  ends: string;
  policy?: string;
  /**
   * For each earlier approval policy (by hash), the time at which it was replaced. Another party whose log
   * ends with such a policy may just be behind, and will get the change from its peers. But peers pass on
   * only changes that approvers have approved, so any other change clears the map.
   */
  readonly until: Map<string | undefined, string>;
}

export class PolicyHistory {
  readonly #logs = new Map<PartyName, PartyPolicyTimeline>();

  take(party: PartyName, record: AuditRecord): void {
    const { time } = record;
    const log: PartyPolicyTimeline = this.#logs.get(party) ?? { begins: time, ends: time, until: new Map() };
    this.#logs.set(party, log);
    log.ends = time;
    if (record.event !== 'approval-policy') return;
    if (record.policy === log.policy) return;
    if (record.request === undefined || !record.approvals?.length) log.until.clear();
    else log.until.set(log.policy, time);
    log.policy = record.policy;
  }

  /**
   * Returns the differences between the logs. It is not a difference if one log ends before an approved
   * change that another log records.
   */
  differences(): PolicyDifference[] {
    const logs = [...this.#logs].toSorted(([, a], [, b]) => Date.parse(a.ends) - Date.parse(b.ends));
    return logs.flatMap(([party, { policy, ends }], i) =>
      logs
        .slice(i + 1)
        .filter(([, log]) => log.policy !== policy && (log.until.get(policy) ?? log.begins) < ends)
        .map(([other, log]) => ({ party, policy, other, otherPolicy: log.policy })),
    );
  }
}
