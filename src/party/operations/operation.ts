/**
 * What an operation on keys is. Each has a file in this folder and a line in table.ts. One-shot commands, daemons and
 * the ceremony run the same operations; nothing else in the program knows them by name.
 */
import type { z } from 'zod';
import type { ClusterConfig } from '../../config/cluster.js';
import type { Field, Reading } from '../../content/kind.js';
import type { Random, Secret } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import type { PartyName } from '../../core/errors.js';
import type { Signature } from '../../crypto/curve/ecdsa.js';
import type { KeyShare, Sharing } from '../../protocol/key-share.js';
import type { Presignature } from '../../protocol/presign.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import type { BackupContext, BackupTarget, MadeBackupFile } from '../backups/stored-backup.js';
import type { KeyRing, OperationContext } from '../key-ring.js';
import type { PeerState } from '../quorum.js';
import type { KeyKind } from '../session.js';

/** What all participants know of an operation. `Request` is what they get from its initiator, and approve. */
export interface Operation<Request, Made extends Outcome = KeyOutcome> {
  readonly name: string;
  readonly request: z.ZodType<Request> & z.core.$ZodTypeDiscriminable<'operation'>;
  /** Whether it always needs the key for itself. Others may run side by side with operations on the same key. */
  readonly exclusive: boolean;
  /** Throws `DISAGREEMENT` or `CONFIG` for a request that does not fit this party's cluster file and keys. */
  participants(request: Request, party: KeyHolder): Participants;
  facts(request: Request): RequestFacts;
  /** Reads what is to be signed, for the approver. Throws `CONTENT` unless it understands all of it. */
  read?(request: Request, party: KeyHolder): Promise<readonly ReadMessage[]>;
  /** The presignatures that can serve the request, if there are such. */
  presignatures?(request: Request): PresignatureKind;
  /** One request for all that `requests` ask for, which have key, quorum and receivers in common; if there can be one. */
  together?(requests: readonly Request[]): Request;
  /** Takes part, with all other participants. */
  run(context: RunContext, request: Request): Promise<Made>;
}

/** The same for its initiator. `Order` is what a user of this party asks for, with defaults left out. */
export interface OrderedOperation<Order, Request, R extends Result> extends Operation<Request, OutcomeOf<R>> {
  readonly order: z.ZodType<Order, unknown>;
  readonly result: R;
  /** Throws `USAGE` or `CONFIG` for an order that cannot be carried out. */
  requestOf(order: Order, party: Requester): Request;
  /** Where the user wants a backup of the new share, if the order says so. Throws `FILE` for an unfit place. */
  backupTarget?(order: Order): BackupTarget | undefined;
  /** The private key that the order brings, which no request contains. The caller disposes it. */
  privateKey?(order: Order): Secret;
}

/** A message to sign, and what this party has read in it. */
export interface ReadMessage extends Reading {
  readonly kind: string;
  /** Of a derived key; empty: the key itself. */
  readonly path: readonly number[];
  readonly message: Uint8Array;
}

/** What a party needs to judge a request. */
export interface KeyHolder {
  readonly cluster: ClusterConfig;
  readonly store: Keystore;
  readonly clock?: Pick<Clock, 'now'> | undefined;
  /** Of a daemon. */
  readonly policyApprovals?: ChangeablePolicy | undefined;
  /** Of a daemon: SHA-256 of the certificate of a party, if its link is up. */
  readonly fingerprintOf?: ((party: PartyName) => string | undefined) | undefined;
}

/** The approval policy in force. */
export interface ChangeablePolicy {
  /** Throws `CONFIG` or `DISAGREEMENT` unless `text` is a sound file that can follow the one in force. */
  checkNext(text: string): void;
  /** What a file with this text would change. */
  changes(text: string): readonly Field[];
  /** What its authors may not have meant. */
  warnings(text: string): readonly string[];
}

/** A daemon knows its peers. A one-shot command does not yet. */
export interface Requester extends KeyHolder, Partial<PeerState> {
  readonly clock: Pick<Clock, 'now'>;
  readonly random: Random;
  /** The client for which this party asks. */
  readonly client?: string | undefined;
}

export interface Participants extends KeyKind {
  /** In the order of their names. */
  readonly parties: readonly PartyName[];
  /** The newest sharing of the key; undefined where the key is still to be made. */
  readonly sharing?: Sharing | undefined;
  /** Whether a set-up that they can use is stored. */
  readonly hasSetup: boolean;
}

/** What logs, lists and approvers are told of a request. */
export interface RequestFacts {
  /** One line that says what is asked for. */
  readonly summary: string;
  /** The client that asks, as its own party tells. */
  readonly client?: string | undefined;
  /** Id of the stored key, hex. */
  readonly key?: string | undefined;
  readonly quorum?: PartyName[] | undefined;
  readonly receivers?: PartyName[] | undefined;
  /** Of each message to sign: kind, SHA-256 in hex, length in bytes, and the path of a derived key. */
  readonly items?: string[] | undefined;
}

/** What presignatures are made for. */
export interface PresignatureKind {
  readonly keyId: Uint8Array;
  readonly quorum: readonly PartyName[];
}

/** One run of an operation at one party. */
export interface RunContext extends OperationContext {
  readonly keys: KeyRing;
  /** Whether other operations may be using the key at the same time: see `KeyUse`. */
  readonly shared?: boolean | undefined;
  /** What this party has read in the messages to sign, if it has; otherwise the operation reads them. */
  readonly messages?: readonly ReadMessage[] | undefined;
  /** Presignatures to use up, one for each digest. The operation disposes them. */
  readonly presignatures?: readonly Presignature[] | undefined;
  /** Called when the presignatures have been made that a signing needs. */
  readonly presigned?: (() => void) | undefined;
  /** Called before shares of signatures leave this party, which wait for it. If it rejects, the signing ends and no share leaves. */
  readonly beforeShares?: ((facts: ShareFacts) => Promise<void>) | undefined;
  /** Where a new share is backed up before it is stored; nowhere by default. */
  readonly backupTarget?: ((share: KeyShare) => BackupTarget) | undefined;
  readonly beforeBackup?: BackupContext['beforeBackup'];
  /** What this party's user wants to import. Stays the caller's. */
  readonly privateKey?: Secret | undefined;
  /** Told of the key that this party's user makes. */
  readonly maker?: KeyMaker | undefined;
  /** Puts the approval policy of the request in force. Missing where there is none. */
  readonly changePolicy?: (() => void) | undefined;
}

/** The shares of signatures that this party is about to give out. */
export interface ShareFacts {
  readonly keyId: Uint8Array;
  readonly epoch: number;
  readonly quorum: readonly PartyName[];
  readonly receivers: readonly PartyName[];
  readonly digests: readonly Uint8Array[];
  /** Their names: the sids that they were made with. */
  readonly presignatures: readonly Uint8Array[];
}

/** What a run returns, as far as the audit log records it. An operation may return more, for its result. */
export interface Outcome {
  /** The sharing that was made or used. */
  readonly sharing?: Sharing | undefined;
  /** Only receivers get signatures. Each is verified under the key or its derived key. A message may need several. */
  readonly signatures?: readonly Signature[] | undefined;
}

/** The outcome of an operation on a key. */
export interface KeyOutcome extends Outcome {
  readonly sharing: Sharing;
}

/** An outcome with the backup of this party's share, if one was made. */
export interface BackupOutcome extends KeyOutcome {
  readonly backup?: MadeBackupFile | undefined;
}

/** The JSON fields that a caller gets for the outcome `Made`. See `resultOf` in results.ts. */
export interface Result<Made extends Outcome = Outcome, Fields extends object = object> {
  /** The schema of each field. */
  readonly shape: z.ZodRawShape;
  describe(outcome: Made): Fields;
}

type OutcomeOf<R> = R extends Result<infer Made extends Outcome> ? Made : never;

/** Whoever has asked for a new key, and is to get it. */
export interface KeyMaker {
  /** The new key is about to be stored. If this throws, no key is made. */
  begins(keyId: Uint8Array): void;
  /** The key is confirmed. An earlier request may have begun it, also that of somebody else. */
  completed(keyId: Uint8Array): void;
}
