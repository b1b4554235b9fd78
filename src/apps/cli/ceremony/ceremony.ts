/**
 * The steps of the demo ceremony at one party. The parties generate a key, make the pairwise setup and sign.
 * Each party backs up its share, verifies the backup and recovers the share from it. Then the parties refresh
 * the shares, sign again and back up again.
 *
 * The ceremony runs the same operations as the commands for real keys. But its key store is in memory, so the
 * key is discarded at the end.
 *
 * This folder implements the ceremony for the commands `run` and `demo`.
 */

import { toHex } from '../../../core/bytes.js';
import type { Clock } from '../../../core/clock.js';
import type { PartyName } from '../../../core/errors.js';
import { formatPolicy } from '../../../mpc/crypto/access/policy.js';
import { messageDigest } from '../../../mpc/crypto/curve/digest.js';
import type { KeyShare, Sharing } from '../../../mpc/protocol/key-share.js';
import { confirmRound } from '../../../mpc/protocol/session/run.js';
import {
  type BackupMaker,
  backupText,
  type CreatedBackup,
} from '../../../signer/party/backups/backup-maker.js';
import type {
  CeremonyDone,
  EventSink,
  PartyEvent,
  StepMillis,
  StepName,
} from '../../../signer/party/events.js';
import { STEPS } from '../../../signer/party/events.js';
import { EPHEMERAL_GATE } from '../../../signer/party/gate.js';
import { NO_LOG } from '../../../signer/party/key-log.js';
import { KeyRing } from '../../../signer/party/key-ring.js';
import type { RunContext } from '../../../signer/party/operation.js';
import { finishKey, makeKey } from '../../../signer/party/operations/keygen.js';
import { refresh } from '../../../signer/party/operations/refresh.js';
import { sign } from '../../../signer/party/operations/sign.js';
import { explainPolicy, type Quorum } from '../../../signer/party/quorum.js';
import { listOf, openSession, type SessionContext } from '../../../signer/party/session.js';
import { describeSharing } from '../../../signer/party/sharing-facts.js';
import { Keystore } from '../../../signer/storage/keystore/keystore.js';
import { participantsOf } from './cluster.js';

export interface CeremonyInput extends Quorum {
  readonly self: PartyName;
  readonly message: string;
  readonly backups: BackupMaker;
  readonly emit: EventSink;
  readonly clock: Clock;
}

export interface CeremonyResult {
  /**
   * The summary of the ceremony. Its timings do not include the time to connect to the peers. The caller adds
   * that.
   */
  readonly done: CeremonyDone;
  /** Text of the backup file of the refreshed share. */
  readonly backupHex: string;
}

/**
 * Runs the ceremony with all parties of the signing policy. Wipes all of its secrets when it ends, also after a
 * failure.
 */
export async function ceremony(
  session: Omit<SessionContext, 'progress'>,
  input: CeremonyInput,
): Promise<CeremonyResult> {
  using store = Keystore.inMemory(input.self);
  return await new Ceremony(session, input, new KeyRing(store, NO_LOG)).run();
}

class Ceremony {
  readonly #millis: StepMillis = {};
  readonly #signatures: { epoch: number; der: string }[] = [];
  readonly #session: SessionContext;
  #current: StepName = 'policy';

  constructor(
    session: Omit<SessionContext, 'progress'>,
    private readonly input: CeremonyInput,
    private readonly keys: KeyRing,
  ) {
    const { self: party, emit } = input;
    this.#session = {
      ...session,
      progress: (stage, done, total) =>
        emit({ event: 'progress', party, step: this.#current, stage, done, total }),
    };
  }

  async run(): Promise<CeremonyResult> {
    const { clock } = this.input;
    const start = clock.millis();
    await this.#step('policy', () => this.#agree());
    const sharing = await this.#step('keygen', () => makeKey(this.#context('keygen')));
    await this.#step('setup', () => finishKey(this.#context('setup'), sharing));
    await this.#step('sign', () => this.#sign(sharing));
    const backup = await this.#step('backup', () => this.#backUp(sharing));
    await this.#step('verify', () => this.#verify(backup, sharing));
    const recovered = await this.#step('recover', () => this.#recover(backup, sharing));
    const refreshed = await this.#step('refresh', () => this.#refresh(sharing));
    await this.#step('sign-again', () => this.#sign(refreshed));
    const latest = await this.#step('backup-again', async () => {
      const made = await this.#backUp(refreshed);
      await this.#verify(made, refreshed);
      return made;
    });
    this.#millis.total = Math.round(clock.millis() - start);
    return { done: this.#done(refreshed, latest, recovered), backupHex: backupText(latest) };
  }

  /**
   * Checks, before any computation, that all parties were started with the same quorum, message and
   * receivers. The receivers are the parties that get the signature.
   */
  async #agree(): Promise<void> {
    const { cluster, policy } = this.#session;
    const round = confirmRound('agree', 'confirm');
    const plan = { id: 'ceremony', operation: 'ceremony', parties: participantsOf(cluster), rounds: [round] };
    const { quorum, receivers } = this.input;
    const terms = { quorum: listOf(quorum), receiver: listOf(receivers), message: toHex(this.#digest) };
    await openSession(this.#session, { ...plan, terms }, (run) => run.confirm(round, run.sid));
    const { self: party, emit } = this.input;
    emit({ event: 'policy', party, policy: formatPolicy(policy), meaning: explainPolicy(policy) });
  }

  async #sign({ keyId, epoch }: Sharing): Promise<void> {
    const { self: party, quorum, receivers, emit } = this.input;
    if (!quorum.includes(party)) {
      emit({ event: 'not-in-quorum', party, epoch, quorum });
      return;
    }
    const { signatures } = await sign.run(this.#context(`sign ${epoch}`), {
      operation: 'sign',
      nonce: new Uint8Array(16),
      client: null,
      key: keyId,
      quorum: [...quorum],
      receivers: [...receivers],
      // Sign the hash of the message, with the message type `digest`. The type `bytes` refuses some messages,
      // but the demo must accept any message from the user. Signing a raw hash is safe here, because the key
      // is discarded.
      items: [{ kind: 'digest', path: [], message: this.#digest }],
    });
    const der = signatures?.map((signature) => toHex(signature.der))[0];
    if (der !== undefined) this.#signatures.push({ epoch, der });
    emit({ event: 'signature', party, epoch, quorum, receivers, der });
  }

  async #backUp(sharing: Sharing): Promise<CreatedBackup> {
    using share = this.#share(sharing);
    const backup = await this.input.backups.create(share);
    const { label, scheme, bytes, ownKey } = backup;
    const { self: party, emit } = this.input;
    emit({ event: 'backup', party, epoch: sharing.epoch, label, scheme, bytes: bytes.length, ownKey });
    return backup;
  }

  async #verify(backup: CreatedBackup, sharing: Sharing): Promise<void> {
    const { self: party, backups, emit } = this.input;
    await backups.verify(backup, party, sharing);
    emit({ event: 'backup-verified', party, epoch: sharing.epoch, label: backup.label });
  }

  /**
   * Recovers the share from the backup, and compares it with the original. Returns false if the step is
   * skipped because this party does not have the private recovery key.
   */
  async #recover(backup: CreatedBackup, sharing: Sharing): Promise<boolean> {
    using share = this.#share(sharing);
    const { self: party, backups, emit } = this.input;
    const recovered = await backups.recoverAndCompare(backup, share);
    emit({ event: 'recovered', party, epoch: sharing.epoch, skipped: !recovered });
    return recovered;
  }

  async #refresh({ keyId, epoch }: Sharing): Promise<Sharing> {
    const asked = { nonce: new Uint8Array(16), client: null };
    const request = { operation: 'refresh', ...asked, key: keyId, epoch } as const;
    const { sharing } = await refresh.run(this.#context('refresh'), request);
    return sharing;
  }

  get #digest(): Uint8Array {
    return messageDigest(new TextEncoder().encode(this.input.message));
  }

  #share({ keyId, shid }: Sharing): KeyShare {
    return this.keys.store.loadShare(keyId, shid);
  }

  #context(name: string): RunContext {
    // Drop `settled` events, which report the sharing that the parties have agreed to use. In the ceremony
    // all parties hold the same sharing, so these events say nothing new.
    const emit = (event: PartyEvent): void => {
      // Clear `backedUp`. Otherwise the output would say that the refresh has made the backup obsolete,
      // although the ceremony's last step creates a new one.
      if (event.event === 'refreshed') this.input.emit({ ...event, backedUp: undefined });
      else if (event.event !== 'settled') this.input.emit(event);
    };
    return {
      keys: this.keys,
      gate: EPHEMERAL_GATE,
      backups: undefined,
      setsUpAhead: true,
      session: this.#session,
      name: `ceremony ${name}`,
      emit,
      clock: this.input.clock,
    };
  }

  async #step<T>(step: StepName, body: () => Promise<T>): Promise<T> {
    const { self: party, emit, clock } = this.input;
    const start = clock.millis();
    this.#current = step;
    emit({ event: 'step', party, step, number: STEPS.indexOf(step) + 1, total: STEPS.length });
    const result = await body();
    const millis = Math.round(clock.millis() - start);
    this.#millis[step] = millis;
    emit({ event: 'step-done', party, step, millis });
    return result;
  }

  #done(sharing: Sharing, backup: CreatedBackup, recovered: boolean): CeremonyDone {
    const { message } = this.input;
    return {
      ...describeSharing(sharing),
      message,
      messageHash: toHex(this.#digest),
      signature: this.#signatures[0]?.der,
      signatures: this.#signatures,
      backup: { label: backup.label, bytes: backup.bytes.length, verified: true, recovered },
      refreshed: true,
      millis: this.#millis,
    };
  }
}
