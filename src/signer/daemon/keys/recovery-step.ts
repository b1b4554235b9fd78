/**
 * Decides the next step for a key that this party has recovered from a backup (docs/security/protocol.md
 * §12). The backup may be outdated, so the key is blocked at first. Each other holder sends a *report* of
 * what it knows about the key. If the reports allow it, the key is *released*, and can sign again.
 *
 * A report cannot be verified, and a holder may lie. So this party believes a reported change only if it
 * comes from a quorum of other holders, or from the holders that the operator trusts (`backup recover
 * --trust`). One liar should be able to do no more than delay the recovery.
 *
 * Other terms in this file:
 *
 * - The *attributes* of a key (`terms`) are its name, message types and state. Their revision, `number`,
 *   rises with each change.
 * - A *manifest* is a file beside the backups that records the attributes. It is signed with a share.
 * - A sharing is *confirmed* if there is proof that all its holders have stored their shares.
 * - The sharing *in force* is the one that this party currently uses.
 * - The *stage* says where the stored attributes come from. See `STAGES` in
 *   src/signer/party/backups/losses.ts.
 */
import { equalBytes } from '../../../core/bytes.js';
import type { Clock } from '../../../core/clock.js';
import { groupBy } from '../../../core/collections.js';
import type { PartyName } from '../../../core/errors.js';
import { isSatisfied } from '../../../mpc/crypto/access/policy.js';
import { isProven, type Sharing } from '../../../mpc/protocol/key-share.js';
import { effectiveRevisionOf, type KeyAttributes, maxRevisionAt } from '../../../policy/key-attributes.js';
import { lacksAttributesAt, type RecoveryStage } from '../../party/backups/losses.js';
import { inForce, isPending } from '../../party/sharings.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import type { ControlBody } from '../control-messages.js';
import { abandonedHint } from './recovered-shares.js';

export type RecoveryReport = Omit<ControlBody<'terms-held'>['keys'][number], 'key'>;

export interface RecoveryEvidence {
  readonly self: PartyName;
  readonly key: StoredKey;
  readonly stage: RecoveryStage;
  /**
   * The reports of the peers. A peer's report is included only after that peer has also sent all key freezes
   * and approver suspensions that it knows of. Otherwise this party could release a key before it learns that
   * the key is frozen.
   */
  readonly reports: ReadonlyMap<PartyName, RecoveryReport>;
  readonly trusted: readonly PartyName[];
  /** The peers that have announced an approval policy which is not this party's. */
  readonly withOtherPolicy?: readonly PartyName[];
  readonly clock: Pick<Clock, 'now'>;
}

export type RecoveryStep =
  /** Put this sharing in force, although it is not confirmed. */
  | { readonly do: 'use'; readonly sharing: Sharing }
  /** Store the attributes `terms`, which `parties` have reported. */
  | { readonly do: 'take'; readonly terms: KeyAttributes; readonly parties: readonly PartyName[] }
  | { readonly do: 'release' }
  | { readonly do: 'wait'; readonly reason: string };

const TRUST_HINT =
  'stop the daemon and repeat `ecdsa-mpc backup recover` with --trust and the holders that you trust';

export function nextStep(evidence: RecoveryEvidence): RecoveryStep {
  const sharing = commonSharing(evidence);
  if (sharing !== undefined) return { do: 'use', sharing };
  const newer = newerAttributes(evidence);
  if (newer !== undefined) return newer;
  const reason = whyNotReleased(evidence) ?? whyPolicyMayBeOld(evidence);
  if (reason !== undefined) return { do: 'wait', reason };
  return evidence.stage === 'outdated' ? witnessedAttributes(evidence) : { do: 'release' };
}

/**
 * Returns a reason to wait if a holder has another approval policy. This party's policy may come from an old
 * copy of the backup folder, and allow what the cluster has since forbidden. If the operator had to set the
 * attributes, there may be no policy at all, so trust in a peer is then no way around it.
 */
function whyPolicyMayBeOld(evidence: RecoveryEvidence): string | undefined {
  const holders = holdersOf(evidence);
  const mayTrust = evidence.stage !== 'agreed';
  if (mayTrust && trustedAmong(evidence, holders).length > 0) return undefined;
  const others = holders.filter((peer) => evidence.withOtherPolicy?.includes(peer));
  if (others.length === 0) return undefined;
  return `the approval policy differs at ${others.join(', ')}; run \`ecdsa-mpc approvals install FILE\` here with the current policy, or \`ecdsa-mpc approvals setup\` if this party has none${mayTrust ? `, or ${TRUST_HINT}` : ''}`;
}

/** Returns the holders that report the same attributes as this party has stored. */
const witnessesOf = (evidence: RecoveryEvidence): PartyName[] =>
  holdersOf(evidence).filter((peer) => {
    const attributes = attributesOf(evidence, peer);
    return attributes !== undefined && textOf(attributes) === textOf(evidence.key.terms);
  });

/**
 * Accepts the stored attributes in the stage `outdated`, once other holders have reported the same ones. In
 * that stage, the manifest does not belong to the sharing in force, and its `number` may be forged. So
 * `number` is capped at the highest one that those holders report.
 */
function witnessedAttributes(evidence: RecoveryEvidence): RecoveryStep {
  const { terms: attributes } = evidence.key;
  const parties = witnessesOf(evidence);
  const highest = Math.max(...parties.map((peer) => attributesOf(evidence, peer)!.number));
  return { do: 'take', terms: { ...attributes, number: Math.min(attributes.number, highest) }, parties };
}

/** Whether all other holders deny that they hold the key together with this party. */
export const isAbandoned = (evidence: RecoveryEvidence): boolean =>
  holdersOf(evidence).every((peer) => {
    const held = evidence.reports.get(peer)?.held;
    return held === 'none' || held === 'removed';
  });

const holdersOf = ({ self, key }: RecoveryEvidence): PartyName[] =>
  inForce(key)
    .sharing.parties.filter((name) => name !== self)
    .toSorted();

/**
 * Whether `peer` is recovering too (`unverified`), from a backup that is older than this party's confirmed
 * sharing. Its manifest was then signed with an old share, and it does not know the present holders.
 */
function isOutdated({ key, reports }: RecoveryEvidence, peer: PartyName): boolean {
  const { unverified, confirmed } = reports.get(peer) ?? {};
  const { sharing, confirmation } = inForce(key);
  return Boolean(unverified && confirmation) && isProven(sharing) && (confirmed ?? -1) < sharing.epoch;
}

function attributesOf(evidence: RecoveryEvidence, peer: PartyName): KeyAttributes | undefined {
  const held = evidence.reports.get(peer)?.held;
  return typeof held === 'object' && !isOutdated(evidence, peer) ? held.terms : undefined;
}

const reportsRemoval = (evidence: RecoveryEvidence, peer: PartyName): boolean =>
  evidence.reports.get(peer)?.held === 'removed' && !isOutdated(evidence, peer);

const textOf = ({ name, kinds, state }: KeyAttributes): string =>
  `${name ?? 'no name'}, signs ${kinds.toSorted().join(', ')}, ${state}`;

const hasSharing = ({ reports }: RecoveryEvidence, peer: PartyName, { shid }: Sharing): boolean =>
  reports.get(peer)?.sharings?.some((each) => equalBytes(each, shid)) ?? false;

/**
 * Whether `peers` satisfy the key's signing policy. If no sharing is confirmed, this party cannot tell which
 * of its stored sharings is the right one. The peers must then satisfy the signing policies of all these
 * sharings.
 */
function satisfyPolicy({ key }: RecoveryEvidence, peers: readonly PartyName[]): boolean {
  const candidates = inForce(key).confirmed ? [inForce(key)] : key.sharings;
  return candidates.every(({ sharing }) => isSatisfied(sharing.policy, new Set(peers)));
}

/** Returns the trusted peers among `parties`. Returns an empty list until all of them have reported. */
function trustedAmong({ trusted, reports }: RecoveryEvidence, parties: readonly PartyName[]): PartyName[] {
  const among = trusted.filter((peer) => parties.includes(peer));
  return among.every((peer) => reports.has(peer)) ? among : [];
}

/**
 * Whether this party can believe something that all peers in `group` report. The group must either satisfy
 * the signing policy, or contain all trusted holders. A trusted holder that does not know the key's
 * attributes may be missing from the group.
 */
function isCredible(evidence: RecoveryEvidence, group: readonly PartyName[]): boolean {
  const voting = trustedAmong(evidence, holdersOf(evidence)).filter(
    (peer) => attributesOf(evidence, peer) !== undefined || reportsRemoval(evidence, peer),
  );
  return (
    satisfyPolicy(evidence, group) || (voting.length > 0 && voting.every((peer) => group.includes(peer)))
  );
}

/** Whether `peer` reports a confirmed sharing that is newer than this party's oldest stored sharing. */
const isAhead = ({ key, reports }: RecoveryEvidence, peer: PartyName): boolean =>
  (reports.get(peer)?.confirmed ?? -1) > key.sharings.at(-1)!.sharing.epoch;

/**
 * Returns the newest sharing with which this party and its trusted peers can sign. Returns undefined if there
 * is none, if the sharing in force is already good enough, or if a trusted peer is ahead (see `isAhead`).
 */
function commonSharing(evidence: RecoveryEvidence): Sharing | undefined {
  const { self, key, reports } = evidence;
  const trusted = trustedAmong(
    evidence,
    key.sharings.flatMap(({ sharing }) => sharing.parties),
  );
  const areEnough = (sharing: Sharing): boolean =>
    isSatisfied(
      sharing.policy,
      new Set([self, ...trusted.filter((peer) => hasSharing(evidence, peer, sharing))]),
    );
  const current = inForce(key);
  if (trusted.some((peer) => isAhead(evidence, peer))) return undefined;
  if (current.confirmed && areEnough(current.sharing)) return undefined;
  const withShares = trusted.filter((peer) => reports.get(peer)!.held !== 'none');
  const common = key.sharings.find(
    ({ sharing }) =>
      (!current.confirmed || sharing.epoch > current.sharing.epoch) &&
      areEnough(sharing) &&
      withShares.every((peer) => !sharing.parties.includes(peer) || hasSharing(evidence, peer, sharing)),
  );
  return common === current && !isPending(current) ? undefined : common?.sharing;
}

/**
 * Returns the attributes that `peer` reports, if they are newer than the stored ones. The reported attributes
 * count as newer in these cases:
 *
 * - This party has no reliable attributes.
 * - The reported `number` is higher.
 * - The numbers are equal, and only the reported attributes have a name. This happens because a recovered key
 *   is stored without its name if another key already has that name.
 *
 * In the stage `agreed`, this party has approved new attributes since the recovery, so no report counts as
 * newer.
 */
function newerAttributesFrom(evidence: RecoveryEvidence, peer: PartyName): KeyAttributes | undefined {
  const { key, stage, clock } = evidence;
  const attributes = attributesOf(evidence, peer);
  if (attributes === undefined || stage === 'agreed') return undefined;
  const number = Math.max(0, Math.min(attributes.number, maxRevisionAt(clock.now())));
  const ahead = number - effectiveRevisionOf(key.terms, clock);
  const hasName = ahead === 0 && key.terms.name === null && attributes.name !== null;
  return lacksAttributesAt(stage) || ahead > 0 || hasName ? { ...attributes, number } : undefined;
}

export interface ReportedAttributes {
  readonly terms: KeyAttributes;
  readonly parties: PartyName[];
}

/** Groups the holders that report newer attributes than the stored ones by what they report. */
export function reportedAttributes(evidence: RecoveryEvidence): ReportedAttributes[] {
  const groups = groupBy(holdersOf(evidence), (peer) => {
    const attributes = newerAttributesFrom(evidence, peer);
    return attributes && `${textOf(attributes)} ${attributes.deletedAt === null}`;
  });
  return Array.from(groups.values(), (parties) => {
    // If the holders report different numbers or deletion dates, take the safest ones: the lowest number and
    // the latest date.
    const all = parties.map((peer) => newerAttributesFrom(evidence, peer)!);
    const deletedAt =
      all
        .map((attributes) => attributes.deletedAt)
        .toSorted()
        .at(-1) ?? null;
    const number = Math.min(...all.map((attributes) => attributes.number));
    return { terms: { ...all[0]!, deletedAt, number }, parties };
  });
}

/**
 * Without a manifest, trust is not enough: the operator must see the attributes (`keys confirm`). Holders that
 * are a quorum are still believed, because they can sign anything without this party.
 */
function newerAttributes(evidence: RecoveryEvidence): RecoveryStep | undefined {
  const isBelieved = evidence.stage === 'unknown' ? satisfyPolicy : isCredible;
  const [reported, another] = reportedAttributes(evidence).filter(({ parties }) =>
    isBelieved(evidence, parties),
  );
  return reported === undefined || another !== undefined ? undefined : { do: 'take', ...reported };
}

/**
 * Returns the reason why the report of `peer` conflicts with the key as it is stored here, or undefined if
 * there is no conflict.
 */
function objectionOf(evidence: RecoveryEvidence, peer: PartyName): string | undefined {
  const { self, key, stage, reports } = evidence;
  if (reportsRemoval(evidence, peer))
    return `${peer} reports that ${self} is not a holder; if that is right, run \`ecdsa-mpc keys forget KEY\``;
  if (isAhead(evidence, peer)) {
    const { unverified, confirmed } = reports.get(peer)!;
    if (unverified)
      return `${peer} has recovered shares of a higher epoch; ${abandonedHint(peer)}; otherwise recover the newest backups`;
    return key.sharings.some(
      ({ sharing }) => sharing.epoch === confirmed && hasSharing(evidence, peer, sharing),
    )
      ? `${peer} reports newer shares, which ${self} has recovered, but too few holders confirm them; start any holder that is down`
      : `${peer} reports newer shares; run \`ecdsa-mpc reshare --all --lost ${self}\` at ${peer}, or recover the newest backups`;
  }
  // Placeholders conflict with nothing. The key waits for its attributes anyway.
  if (stage === 'unknown') return undefined;
  // Normally a report conflicts only if its attributes are newer. But the manifest of an unconfirmed sharing
  // may be forged, with a high `number`. In that case any difference is a conflict, unless the peer is
  // recovering too.
  const reportTakesPrecedence =
    stage === 'unverified' && !inForce(key).confirmed && !reports.get(peer)?.unverified;
  const attributes = reportTakesPrecedence
    ? attributesOf(evidence, peer)
    : newerAttributesFrom(evidence, peer);
  if (attributes === undefined || textOf(attributes) === textOf(key.terms)) return undefined;
  const command =
    stage === 'outdated' ? '`ecdsa-mpc keys confirm` here' : `\`ecdsa-mpc keys terms\` at ${peer}`;
  return `${peer} reports other attributes (${textOf(attributes)}), and too few holders confirm them; run ${command}`;
}

/**
 * Returns the holders that are not recovering and have none of this party's sharings, unless another such
 * holder uses one of them. The recovered shares may then be of an abandoned epoch, even if a quorum has them.
 */
function usersOfOtherShares({ key, reports }: RecoveryEvidence, sharers: readonly PartyName[]): PartyName[] {
  const users: PartyName[] = [];
  for (const peer of inForce(key).sharing.parties.toSorted()) {
    const { held, unverified } = reports.get(peer) ?? {};
    if (typeof held !== 'object' || unverified) continue;
    if (key.sharings.some(({ sharing }) => equalBytes(sharing.shid, held.shid)) && sharers.includes(peer))
      return [];
    if (!sharers.includes(peer)) users.push(peer);
  }
  return users;
}

/** Returns the reason why the recovered key must not be used yet, or undefined if it can be released. */
function whyNotReleased(evidence: RecoveryEvidence): string | undefined {
  const { self, key, stage, reports } = evidence;
  const holders = holdersOf(evidence);
  if (isAbandoned(evidence))
    return `no other holder shares the key with ${self}; recover their shares, or, if the key is deleted or has other holders, run \`ecdsa-mpc keys erase KEY\``;
  const objections = new Map(holders.map((peer) => [peer, objectionOf(evidence, peer)]));
  const sharers = holders.filter((peer) =>
    key.sharings.some(({ sharing }) => hasSharing(evidence, peer, sharing)),
  );
  const silent = holders.filter((peer) => !reports.has(peer));
  const noAnswer = `no answer from ${silent.join(', ')}; start their daemons, or ${TRUST_HINT}`;
  if (silent.length > 0 && !satisfyPolicy(evidence, sharers) && trustedAmong(evidence, holders).length === 0)
    return noAnswer;

  // Supporters are the holders whose reports agree with the key as it is stored here. Enough supporters can
  // overrule another holder's objection. A peer that is recovering too is not a supporter, because its
  // manifest may be as outdated as this party's.
  const witnesses = witnessesOf(evidence);
  const supporters = witnesses.filter(
    (peer) => sharers.includes(peer) && !reports.get(peer)!.unverified && !objections.get(peer),
  );
  const objection = [...objections.values()].find((each) => each !== undefined);
  if (objection !== undefined && !isCredible(evidence, supporters)) return `${objection}, or ${TRUST_HINT}`;
  const canSign = isSatisfied(inForce(key).sharing.policy, new Set([self, ...sharers]));
  const users = usersOfOtherShares(evidence, sharers);
  if (users.length > 0 && !(canSign && trustedAmong(evidence, holders).length > 0))
    return `too few holders have shares that fit epoch ${inForce(key).sharing.epoch} of ${self}, and other shares are in use at ${users.join(', ')}; ${abandonedHint(self)}; otherwise recover the newest backups of each, or ${TRUST_HINT}`;
  if (!canSign)
    return silent.length > 0
      ? noAnswer
      : `too few holders have shares that fit those of ${self}; recover the newest backups of each, or ${TRUST_HINT}`;
  if (stage === 'unknown' && reportedAttributes(evidence).length > 0)
    return 'the attributes are missing, so nothing is signed; check and accept those of the other holders with `ecdsa-mpc keys confirm`';
  if (stage === 'unknown' || (stage === 'outdated' && witnesses.length === 0))
    return `too few holders know the attributes; set them with \`ecdsa-mpc keys terms KEY --name NAME --kinds KINDS\`; if a holder has no share, first ${TRUST_HINT}`;
  return undefined;
}
