/** Answers the questions about the cluster that `ecdsa-mpc setup` asks before it ticks a step off. */
import type { PartyName } from '../../core/errors.js';
import { allOf, isSatisfied } from '../../mpc/crypto/access/policy.js';
import { sharedRecoveryKey } from '../../mpc/protocol/backup-step.js';
import { printId } from '../../mpc/protocol/key-share.js';
import type { CommandParams, CommandResult } from '../api/schemas.js';
import { inForce } from '../party/sharings.js';
import type { ServiceParts } from './parts.js';

export function peerChoices({
  context: { self, cluster },
  daemon,
}: ServiceParts): CommandResult<'peer-choices'> {
  const sharesRecoveryKey = (peer: PartyName): boolean => {
    const announced = [self, peer].flatMap((party) => {
      const announcement = daemon.coverage.recoveryKeyOf(party);
      return announcement ? [[party, announcement] as const] : [];
    });
    return sharedRecoveryKey(allOf([self, peer]), new Map(announced)) !== undefined;
  };
  const peers = cluster.parties.flatMap(({ name: peer }) => {
    const greeting = daemon.exchange.greetingOf(peer);
    return greeting
      ? { peer, chains: [...(greeting.chains ?? [])], sharesRecoveryKey: sharesRecoveryKey(peer) }
      : [];
  });
  const hasOldRecoveryKey = daemon.backups.whyReplaced() !== undefined;
  return { event: 'peer-choices', party: self, peers, hasOldRecoveryKey };
}

export function keysWithoutQuorum(
  { context: { self, store } }: ServiceParts,
  { lost }: CommandParams<'keys-without-quorum'>,
): CommandResult<'keys-without-quorum'> {
  const keys = store.list().filter((key) => {
    const { policy, parties } = inForce(key).sharing;
    return !isSatisfied(policy, new Set(parties.filter((party) => !lost.includes(party))));
  });
  return { event: 'keys-without-quorum', party: self, keys: keys.map(({ keyId }) => printId(keyId)) };
}
