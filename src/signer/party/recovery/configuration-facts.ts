/** Summarizes a decrypted configuration for the operator. */
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { recipientFromText } from '../../../mpc/backup/trustees-file.js';
import { parseAcceptedPolicy } from '../../../policy/parse.js';
import { sha256Of } from '../../storage/files/content-hash.js';
import {
  covers,
  entryKey,
  isProhibitionInForce,
  type ProhibitionEntry,
} from '../freezes/prohibition-entry.js';
import type { Configuration } from './configuration-file.js';

/** What an operator compares before a configuration is restored. All hashes are SHA-256, in hex. */
export interface ConfigurationFacts {
  readonly approval: string;
  readonly policyHash: string | undefined;
  readonly clusterHash: string;
  /** The fingerprint of the recovery key to which new backups are encrypted. */
  readonly recoveryKey: string | undefined;
  readonly frozen: readonly string[];
  readonly suspended: readonly string[];
  readonly knownHostsHash: string | undefined;
  readonly settings: Configuration['settings'];
}

export function factsOf(configuration: Configuration): ConfigurationFacts {
  const { settings, cluster, approvalPolicy, recoveryKey, prohibitions, knownHosts } = configuration;
  const { operator, standing } = prohibitions.freezes;
  const entries = new Map(prohibitions.statements.map((each) => [entryKey(each), each]));
  // A suspension from before a new CA, or by a party that has left, may be known only as a relayed one.
  const isRelayed = (entry: ProhibitionEntry): boolean =>
    entry.relayed.some(({ author, number, isOverruled }) => {
      const original = entries.get(entryKey({ ...entry, author }));
      return !isOverruled && !(original && covers(original, number));
    });
  const suspensions = prohibitions.statements.filter(
    (each) => each.of === 'suspension' && (isProhibitionInForce(each) || isRelayed(each)),
  );
  const freezes = prohibitions.statements.filter(
    (each) => each.of === 'operator-freeze' && isProhibitionInForce(each),
  );
  const frozen = [...operator, ...standing.map(({ freeze }) => freeze)].map(({ key }) => key);
  return {
    approval: typeof settings.approval === 'string' ? settings.approval : 'manual',
    policyHash: approvalPolicy === null ? undefined : policyHashOf(approvalPolicy),
    clusterHash: sha256Of(cluster),
    recoveryKey: recoveryKey === null ? undefined : fingerprint(recipientFromText(recoveryKey)),
    frozen: [...new Set([...frozen, ...freezes.map(({ subject }) => subject)])],
    suspended: [...new Set(suspensions.map(({ subject }) => subject))],
    knownHostsHash: knownHosts === null ? undefined : sha256Of(knownHosts),
    settings,
  };
}

export const policyHashOf = (text: string): string => parseAcceptedPolicy(text, 'the approval policy').hash;
