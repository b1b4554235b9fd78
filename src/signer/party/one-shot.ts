/**
 * Runs a one-shot command, which needs no daemon. The party starts, connects to the other parties that are
 * running the same command, takes part in one operation on its stored keys, and shuts down.
 */

import { randomBytes } from '../../core/bytes.js';
import { systemClock } from '../../core/clock.js';
import { MpcError } from '../../core/errors.js';
import { formatPolicy } from '../../mpc/crypto/access/policy.js';
import { hasBearerToken } from '../../policy/content/bearer-tokens.js';
import { riskFlagWords } from '../../policy/content/risk-flag-words.js';
import { riskFlagsOf } from '../../policy/content/risk-flags.js';
import { clusterParty } from '../config/cluster.js';
import type { Keystore } from '../storage/keystore/keystore.js';
import type { PartyBackups } from './backups/party-backups.js';
import { destinationOf } from './backups/stored-backup.js';
import { storedName } from './choose-key.js';
import { withCommandGate } from './command-gate.js';
import type { PartyEvent } from './events.js';
import { CommandLog } from './key-log.js';
import { KeyRing } from './key-ring.js';
import type { OperationOutcome, Participants, RequestSummaryFields } from './operation.js';
import { type OperationName, operationOf, type ParamsOf } from './operations/table.js';
import { type PartyOptions, withParty } from './party.js';
import { withOtherQuorum } from './quorum.js';

export interface OneShotOptions extends PartyOptions {
  /** This party's key store. The caller keeps ownership of it, and it stays open. */
  readonly store: Keystore;
  /** The version of ecdsa-mpc. */
  readonly version: string;
  readonly backups: PartyBackups;
}

/**
 * The session name by which the parties of a one-shot command find each other. All commands use the same
 * name. So parties that run different commands by mistake still meet, and notice the mismatch at once. One
 * name is enough, because each process runs only one command.
 */
export const ONE_SHOT = 'command';

/**
 * Runs a command. This party may not be needed, for example because it is not in the quorum. In that case it
 * does not take part, and the outcome contains only `sharing`.
 */
export async function runOneShot<N extends OperationName>(
  name: N,
  params: ParamsOf<N>,
  options: OneShotOptions,
): Promise<OperationOutcome> {
  const operation = operationOf(name);
  const { cluster, self, store, emit } = options;
  const request = operation.requestOf(params, {
    cluster,
    store,
    clock: systemClock,
    random: randomBytes,
  });
  const participants = operation.participants(request, { cluster, store, clock: systemClock });
  const { parties, sharing, hasSetup } = participants;
  const facts = operation.facts(request);
  const messages = await operation.decode?.(request, options);
  const contents = messages?.map((message) => message.summary);
  const all = riskFlagsOf(...(messages ?? []).map((message) => message.riskFlags));
  const riskFlags = all.length > 0 ? all : undefined;
  emit({
    ...commandEvent(options, name, participants, facts),
    rulesApplied: false,
    contents,
    grave: riskFlags,
    warnings: riskFlags && riskFlagWords(riskFlags),
  });
  if (sharing !== undefined && !parties.includes(self)) {
    emit({ event: 'not-in-quorum', party: self, epoch: sharing.epoch, quorum: parties });
    return { sharing };
  }
  const backupTarget = operation.backupTarget?.(params);
  if (operation.makesShares && backupTarget === undefined) options.backups.checkDecided();
  using log = new CommandLog(store, options.version, emit);
  const ended = withParty(options, async (party) => {
    party.prepareSetups(hasSetup ? 0 : 1);
    await party.connect(parties.filter((peer) => peer !== self));
    return await party.runWithSessions(participants, (session) =>
      withCommandGate(
        log,
        { ...facts, operation: name, parties, isBearer: hasBearerToken(messages ?? []) },
        (gate) =>
          operation.run(
            {
              gate,
              session: {
                ...session,
                progress: (stage, done, total) =>
                  emit({ event: 'progress', party: self, step: name, stage, done, total }),
              },
              name: ONE_SHOT,
              emit,
              clock: systemClock,
              keys: new KeyRing(store, log),
              backups: options.backups,
              backupTarget: backupTarget && destinationOf(backupTarget),
            },
            request,
          ),
      ),
    );
  });
  return await ended.catch((error: unknown) => {
    if (facts.quorum === undefined || sharing === undefined || !(error instanceof MpcError)) throw error;
    throw withOtherQuorum(error, sharing, self, sharing.parties);
  });
}

/** Returns the event that shows the user of `self` what is about to be done. */
export function commandEvent(
  { cluster, self, store }: Pick<OneShotOptions, 'cluster' | 'self' | 'store'>,
  command: OperationName,
  { parties, curve, policy, sharing }: Participants,
  { key: keyId, summary, quorum, receivers, items }: RequestSummaryFields,
): Extract<PartyEvent, { event: 'command' }> {
  return {
    event: 'command',
    party: self,
    command,
    summary,
    parties,
    address: clusterParty(cluster, self).address,
    curve: curve.name,
    security: cluster.security,
    multiplication: cluster.multiplication,
    policy: formatPolicy(policy),
    keyId,
    epoch: sharing?.epoch,
    keyName: storedName(store, keyId),
    quorum,
    receivers,
    items,
  };
}
