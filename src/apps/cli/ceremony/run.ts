/**
 * Connects one party to its peers and runs the demo ceremony, in which the parties create a throw-away key,
 * sign with it, back it up and refresh it. The command `run` calls this code. The command `demo` starts `run`
 * once for each party.
 */

import { arithmeticName } from '../../../core/arithmetic-choice.js';
import { equalBytes, type Secret, toHex } from '../../../core/bytes.js';
import { systemClock } from '../../../core/clock.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import type { Recipient } from '../../../mpc/backup/recipient.js';
import { formatPolicy, policyBytes } from '../../../mpc/crypto/access/policy.js';
import { messageDigest } from '../../../mpc/crypto/curve/digest.js';
import { isEcdsa } from '../../../mpc/crypto/curve/names.js';
import { clusterParty, partiesOf } from '../../../signer/config/cluster.js';
import type { RecoveryKey } from '../../../signer/party/backups/backup-maker.js';
import type { CeremonyDone } from '../../../signer/party/events.js';
import { type Party, type PartyOptions, withParty } from '../../../signer/party/party.js';
import { resolveQuorum } from '../../../signer/party/quorum.js';
import { participantsOf } from './cluster.js';

export interface RunOptions extends PartyOptions {
  /** The text to sign, as UTF-8. */
  readonly message: string;
  /** The parties that sign. Default: as many of the parties as the signing policy requires. */
  readonly quorum?: readonly PartyName[] | undefined;
  /**
   * The party that receives the signature: a member of the quorum, or `all` for every member. Default: the
   * first member.
   */
  readonly receiver?: string | undefined;
  /** The public recovery key for the backups, as PEM. Default: a recovery key that is created in this run. */
  readonly backupKeyPem?: string | undefined;
}

export interface RunResult {
  readonly done: CeremonyDone;
  /** Text of the backup file of the refreshed share. */
  readonly backupHex: string;
  /** The private recovery key as PEM, if it was created in this run. The caller must dispose it. */
  readonly recoveryKeyPem?: Secret | undefined;
}

/** The number of pairwise setups in a ceremony: one after key generation, and one in the refresh. */
const SETUPS = 2;

const POLICY_SUBJECT = 'ceremony policy';

type CeremonyModules = Awaited<ReturnType<typeof loadSteps>>;

/**
 * Imports the ceremony's code. Loading that code is slow, so it is loaded while the peers connect and not at
 * start-up.
 */
async function loadSteps() {
  const [{ ceremony }, { BackupMaker }, { curveByName }] = await Promise.all([
    import('./ceremony.js'),
    import('../../../signer/party/backups/backup-maker.js'),
    import('../../../mpc/crypto/curve/curve.js'),
  ]);
  return { ceremony, BackupMaker, curveByName };
}

async function recipientOf(pem: string): Promise<Recipient> {
  const { recipientFromPem } = await import('../../../mpc/backup/recipient.js');
  return recipientFromPem(pem);
}

async function newRecoveryKey({ compute, background }: Party): Promise<RecoveryKey> {
  const { makeRecoveryKey } = await import('../../../signer/party/backups/backup-maker.js');
  return makeRecoveryKey(compute, background);
}

/**
 * Waits for the other participants, and returns how many milliseconds that took.
 *
 * A peer with another policy may be waiting for a party that this one leaves out, and that nobody starts. So
 * this party tells its policy. That ends the peer's wait, and the first step names the difference to both.
 */
async function connect(party: Party, self: PartyName): Promise<number> {
  const { cluster } = party;
  const policy = policyBytes(cluster.policy);
  const disagreement = new AbortController();
  party.setPeerHandler({
    control(_from, subject, body) {
      if (subject === POLICY_SUBJECT && !equalBytes(body, policy)) disagreement.abort();
    },
    link: () => {},
    lost: () => {},
    refuse: () => undefined,
  });
  const participants = participantsOf(cluster);
  const peers = participants.filter((name) => name !== self);
  const millis = await party.connect(peers, disagreement.signal);
  // The first step reports a peer that cannot be reached.
  if (participants.length < cluster.parties.length)
    for (const peer of peers) party.sendControlMessage(peer, POLICY_SUBJECT, policy).catch(() => {});
  return millis;
}

/**
 * Runs the ceremony as one party: waits for all peers, and then runs every step. On failure, notifies the
 * peers and throws {@link MpcError}. Wipes every secret except the recovery key in the result.
 */
export async function runParty(options: RunOptions): Promise<RunResult> {
  const { cluster, self, message, emit } = options;
  if (!isEcdsa(cluster.curve))
    throw new MpcError(
      'CONFIG',
      `the ceremony shows ECDSA, and the cluster file names the curve ${cluster.curve}`,
      {
        hint: `name P-256 or secp256k1 there; a stored key can be made with: ecdsa-mpc keygen --curve ${cluster.curve}`,
      },
    );
  const parties = participantsOf(cluster);
  if (!parties.includes(clusterParty(cluster, self).name))
    throw new MpcError(
      'USAGE',
      `--policy leaves out ${self}, and only its parties take part in the ceremony`,
      {
        hint: `start only ${parties.join(', ')}, or name ${self} in the policy of every party`,
      },
    );
  const quorum = resolveQuorum(partiesOf(cluster), cluster.policy, options.quorum, options.receiver);
  const recipient = options.backupKeyPem === undefined ? undefined : await recipientOf(options.backupKeyPem);
  emit({
    event: 'start',
    party: self,
    parties,
    address: clusterParty(cluster, self).address,
    curve: cluster.curve,
    security: cluster.security,
    multiplication: cluster.multiplication,
    arithmetic: arithmeticName(),
    policy: formatPolicy(cluster.policy),
    quorum: quorum.quorum,
    receivers: quorum.receivers,
    message,
    messageHash: toHex(messageDigest(new TextEncoder().encode(message))),
  });
  return await withParty(options, async (party) => {
    party.prepareSetups(SETUPS);
    const key = recipient ? Promise.resolve<RecoveryKey>({ recipient }) : newRecoveryKey(party);
    // Avoid an unhandled rejection. A failure to create the recovery key is reported later, when `key` is
    // first awaited.
    key.catch(() => {});
    try {
      const [connectMillis, steps] = await Promise.all([connect(party, self), loadSteps()]);
      const { done, backupHex } = await runSteps(steps, party, key);
      const { privatePem } = await key;
      return {
        done: { ...done, millis: { connect: connectMillis, ...done.millis } },
        backupHex,
        recoveryKeyPem: privatePem,
      };
    } catch (error) {
      key.then(({ privatePem }) => privatePem?.dispose()).catch(() => {});
      throw error;
    }
  });

  function runSteps(
    steps: CeremonyModules,
    { compute, runWithSessions: during }: Party,
    key: Promise<RecoveryKey>,
  ) {
    const label = () => `backup-${self}-${Math.floor(systemClock.now().getTime() / 1000)}`;
    return during({ curve: steps.curveByName(cluster.curve), policy: cluster.policy }, (resources) =>
      steps.ceremony(resources, {
        self,
        ...quorum,
        message,
        backups: new steps.BackupMaker({ key, compute, label, signal: resources.signal }),
        emit,
        clock: systemClock,
      }),
    );
  }
}
