/**
 * The interface that every operation on keys implements. The folder operations/ has the implementations, and
 * gate.ts defines the gate that each one must pass. Commands without a daemon, daemons and the ceremony all
 * run the same operations.
 */
import type { z } from 'zod';
import type { ClusterConfig } from '../config/cluster.js';
import type { OperationName, OperationRowOf } from '../config/operations.js';
import type { DecodedMessage } from '../content/message-type.js';
import type { Random, Secret } from '../core/bytes.js';
import type { Clock } from '../core/clock.js';
import type { PartyName } from '../core/errors.js';
import type { Signature } from '../crypto/curve/ecdsa.js';
import type { PartySignature } from '../network/party-signature.js';
import type { PartialKeeper } from '../protocol/deliver-partials.js';
import type { KeyShare, Sharing } from '../protocol/key-share.js';
import type { PartialSignature } from '../protocol/partial-signature.js';
import type { Presignature } from '../protocol/presign.js';
import type { Keystore } from '../storage/keystore/keystore.js';
import type { AutoBackup } from './backups/auto-backup.js';
import type { BackupContext, BackupTarget, WrittenBackup } from './backups/stored-backup.js';
import type { PartyEvent } from './events.js';
import type { Gate, GatedRun, SigningDetails } from './gate.js';
import type { KeyRing, OperationContext } from './key-ring.js';
import type { PeerState } from './quorum.js';
import type { CurveAndPolicy } from './session.js';

/** The base type of a request, which the initiator sends to all participants for approval. */
interface NamedRequest {
  readonly operation: OperationName;
}

/** The return type of `nameAfter`, for each value of `keyName` in config/operations.ts. */
interface NameAfter {
  readonly kept: undefined;
  readonly set: string | null;
  readonly 'set at new holders': string | null | undefined;
  readonly freed: null;
}

type Not<B extends boolean> = B extends true ? false : true;

/**
 * The part of an operation that all participants use. `Inputs` is what a run needs in addition to the
 * {@link KeyContext}.
 */
export interface Operation<
  Request extends NamedRequest,
  TOutcome extends OperationOutcome = KeyOutcome,
  Inputs = RunContext,
> {
  readonly name: Request['operation'];
  /** The words that follow "alice asked to" in the console. */
  readonly words: string;
  /**
   * Whether `"auto"` and the approval hook may approve a request even if `approveAlso` does not list the
   * operation.
   */
  readonly autoMayApprove: Not<OperationRowOf<Request['operation']>['needsPerson']>;
  /**
   * Whether a run creates new shares and, if so, which event reports them. Every daemon shows that event,
   * regardless of the initiator.
   */
  readonly makesShares: false | { readonly event: PartyEvent['event'] };
  readonly request: z.ZodType<Request> & z.core.$ZodTypeDiscriminable<'operation'>;
  /**
   * Whether the operation always needs exclusive use of the key. If not, it may run concurrently with others
   * on the same key.
   */
  readonly exclusive: boolean;
  /**
   * Returns the participants of a request. Throws `DISAGREEMENT` or `CONFIG` if the request does not match
   * this party's cluster file and keys.
   */
  participants(request: Request, party: KeyHolder): Participants;
  facts(request: Request): RequestSummaryFields;
  /**
   * Set if `facts` returns all of the request's own fields. Otherwise the request id also covers a hash of
   * the whole request.
   */
  readonly isToldByFacts?: true;
  /** Set if several different sets of parties can perform a request. */
  readonly choice?: PartyChoice<Request>;
  /**
   * Returns the name that the request gives its key. Returns null if the key then has no name, and undefined
   * if the request changes no name.
   */
  nameAfter(request: Request): NameAfter[OperationRowOf<Request['operation']>['keyName']];
  /**
   * Decodes the messages of the request for the approver. Throws `CONTENT` unless every part of them can be
   * decoded.
   */
  decode?(request: Request, party: KeyHolder): Promise<readonly DecodedItem[]>;
  /** Returns the key and quorum whose presignatures the request can use, or undefined if it uses none. */
  presignatures?(request: Request, participants: CurveAndPolicy): PresignatureTarget | undefined;
  /**
   * Merges requests that have the same key, quorum and receivers. If this method is missing, each request
   * runs alone.
   */
  together?(requests: readonly Request[]): Request;
  /** Runs the operation, together with all other participants. */
  readonly run: GatedRun<KeyContext & Inputs, Request, TOutcome>;
}

/**
 * Chooses the parties of a request. The request id does not cover these parties, so `facts` must return all
 * other fields of the request.
 */
export interface PartyChoice<Request> {
  /** Returns all parties that could take part if the request named none. */
  holders(participants: Participants, party: KeyHolder): readonly PartyName[];
  /**
   * Returns connected parties that can perform the request together with this party. Returns undefined if the
   * request names its own parties. Throws if there are no suitable parties.
   */
  choose(request: Request, party: KeyHolder, peers: PeerState): readonly PartyName[] | undefined;
  /**
   * Returns a copy of the request for these parties, which the caller must still check with `participants`.
   * Returns undefined if the request names its own parties.
   */
  with(request: Request, parties: readonly PartyName[]): Request | undefined;
}

/**
 * An operation, with the additional members that its initiator uses. `Params` is the API call or command of
 * this party's user, before defaults are applied.
 */
export interface CallableOperation<
  Params,
  Request extends NamedRequest,
  R extends ResultFormat,
  Inputs = unknown,
> extends Operation<Request, OutcomeOf<R>, Inputs> {
  readonly params: z.ZodType<Params, unknown>;
  readonly result: R;
  /** Builds the request for an API call. Throws `USAGE` or `CONFIG` if the call cannot be performed. */
  requestOf(params: Params, party: RequesterContext): Request;
  /**
   * Returns the destination for a backup of the new share, if the call gives one. Throws `FILE` if it cannot
   * be used.
   */
  backupTarget?(params: Params): BackupTarget | undefined;
  /** Returns the private key in the call, which is never part of a request. The caller must dispose of it. */
  privateKey?(params: Params): Secret;
}

/** A message to sign, together with the result of decoding it at this party. */
export interface DecodedItem extends DecodedMessage {
  readonly kind: string;
  /** The path of a derived key. An empty path means the key itself. */
  readonly path: readonly number[];
  readonly message: Uint8Array;
}

/** The state that a party needs in order to evaluate a request. */
export interface KeyHolder {
  readonly cluster: ClusterConfig;
  readonly store: Keystore;
  readonly clock?: Pick<Clock, 'now'> | undefined;
  /** Whether the request is already open. A freeze does not end an open request until its attempt begins. */
  readonly isOpen?: boolean | undefined;
  /** Only a daemon has an approval policy. */
  readonly policyApprovals?: ChangeablePolicy | undefined;
  /**
   * Returns the SHA-256 of a party's certificate, if that party is connected. Only a daemon has this
   * function.
   */
  readonly fingerprintOf?: ((party: PartyName) => string | undefined) | undefined;
}

/** The approval policy in force. */
export interface ChangeablePolicy {
  /**
   * Returns the hash of the approval policy, if the policy affects how requests for this operation are
   * decoded.
   */
  hashFor(operation: OperationName): string | undefined;
  /**
   * Throws `CONFIG` or `DISAGREEMENT` unless `text` is a valid approval policy that can follow the one in
   * force.
   */
  checkNext(text: string): void;
  /**
   * Describes the changes that an approval policy with this text would make, with any warnings about them.
   */
  describeChange(text: string): Pick<DecodedMessage, 'summary' | 'fields' | 'marks'>;
}

/**
 * The state that an initiator needs in order to build a request. The state of the peers is optional: a daemon
 * knows it, but a one-shot command has not connected yet.
 */
export interface RequesterContext extends KeyHolder, Partial<PeerState> {
  readonly clock: Pick<Clock, 'now'>;
  readonly random: Random;
  /** The client on whose behalf this party makes the request. */
  readonly client?: string | undefined;
  /** The requester's note, which is not verified. */
  readonly note?: string | undefined;
  /** The ids of the earlier requests that this request replaces. */
  readonly predecessors?: string[] | undefined;
}

export interface Participants extends CurveAndPolicy {
  /** The parties, sorted by name. */
  readonly parties: readonly PartyName[];
  /** The newest sharing of the key. Undefined if the key does not exist yet. */
  readonly sharing?: Sharing | undefined;
  /** Whether a pairwise setup that these parties can use is stored. */
  readonly hasSetup: boolean;
}

/** The description of a request for logs, listings and approvers. */
export interface RequestSummaryFields {
  /** A one-line description of the request. */
  readonly summary: string;
  /** The client that made the request, as reported by the initiator. */
  readonly client?: string | undefined;
  /** The requester's note, which is not verified. */
  readonly note?: string | undefined;
  /** The ids of the earlier requests that this request replaces. */
  readonly predecessors?: string[] | undefined;
  /**
   * The id of the batch operation whose approval covers the request. The request id does not cover this
   * field.
   */
  readonly lot?: string | undefined;
  /** Id of the stored key, hex. */
  readonly key?: string | undefined;
  readonly quorum?: PartyName[] | undefined;
  readonly receivers?: PartyName[] | undefined;
  /**
   * Set if any quorum may sign. Names the party that receives the signatures, or is `all`. `quorum` is then
   * only a proposal.
   */
  readonly receiver?: string | undefined;
  /**
   * One line for each message to sign: its message type, SHA-256 in hex and length in bytes, and the path if
   * a derived key signs.
   */
  readonly items?: string[] | undefined;
}

/** The key and the quorum that presignatures are made for. */
export interface PresignatureTarget {
  readonly keyId: Uint8Array;
  readonly quorum: readonly PartyName[];
}

/** The context of one run of any operation at one party. */
export interface KeyContext extends OperationContext {
  readonly keys: KeyRing;
  readonly gate: Gate;
  /** Whether other operations may be using the key at the same time: see `KeyUse`. */
  readonly shared?: boolean | undefined;
}

export interface SignInputs {
  /** The decoded messages, if this party has already decoded them. Otherwise the operation decodes them. */
  readonly messages?: readonly DecodedItem[] | undefined;
  /** The presignatures to consume, one for each digest. The operation disposes of them. */
  readonly presignatures?: readonly Presignature[] | undefined;
  /** Called once the presignatures that the signing needs have been created. */
  readonly presigned?: (() => void) | undefined;
  /** Returns the store for the partial signatures that `facts` describes. Only daemons have this function. */
  readonly keeperOf?: ((facts: SigningDetails) => PartialKeeper<PartialSignature>) | undefined;
  /**
   * The partial signatures of an earlier attempt. If set, the run finishes that attempt, and creates no new
   * partial signature.
   */
  readonly stored?: StoredSigning | undefined;
}

export interface BackupInputs {
  /** Backs up each new share, unless there is a `backupTarget`. */
  readonly autoBackup?: AutoBackup | undefined;
  /** Returns the destination that the user has chosen for the backup of a new share. */
  readonly backupTarget?: ((share: KeyShare) => BackupTarget) | undefined;
  readonly beforeBackup?: BackupContext['beforeBackup'];
}

export interface ImportInputs extends BackupInputs {
  /** The key that this party's user wants to import. The caller disposes it. */
  readonly privateKey?: Secret | undefined;
}

export interface KeygenInputs extends BackupInputs {
  /** Notified about the new key, if this party's own user requested it. */
  readonly maker?: NewKeyListener | undefined;
}

export interface PolicyInputs {
  /** Returns the functions for committing by majority. Only daemons have this function. */
  readonly majority?: (() => MajorityInputs) | undefined;
}

export interface MajorityInputs {
  readonly initiator: PartyName;
  /** Whether `record` is the gate record of `party` for this request. */
  readonly isRecordOf: (party: PartyName, record: PartySignature | undefined) => boolean;
  /**
   * Passes the gate. Returns this party's gate record, and a function that applies the request without
   * evaluating it again.
   */
  readonly commit: (
    gate: Gate,
  ) => Promise<{ readonly record: PartySignature; readonly apply: (records: PartySignature[]) => void }>;
}

/**
 * The context for all operations, which generic code passes to `run`. Each operation sees only its own
 * inputs.
 */
export interface RunContext
  extends KeyContext,
    SignInputs,
    BackupInputs,
    ImportInputs,
    KeygenInputs,
    PolicyInputs {}

/** This party's partial signatures of one attempt, one for each digest. */
export interface StoredSigning extends SigningDetails {
  readonly partials: readonly PartialSignature[];
}

/**
 * The part of a run's return value that the audit log records. An operation may return further fields for its
 * result.
 */
export interface OperationOutcome {
  /** The sharing that was made or used. */
  readonly sharing?: Sharing | undefined;
  /**
   * The signatures, which only receivers get. Each has been verified under the key or its derived key. One
   * message may need several.
   */
  readonly signatures?: readonly Signature[] | undefined;
}

/** The outcome of an operation on a key. */
export interface KeyOutcome extends OperationOutcome {
  readonly sharing: Sharing;
}

/** An outcome with the backup of this party's share, if one was made. */
export interface BackupOutcome extends KeyOutcome {
  readonly backup?: WrittenBackup | undefined;
}

/** The JSON fields that a caller gets for an outcome. See `resultOf` in results.ts. */
export interface ResultFormat<
  TOutcome extends OperationOutcome = OperationOutcome,
  TFields extends object = object,
> {
  /** The schema of each field. */
  readonly shape: z.ZodRawShape;
  describe(outcome: TOutcome): TFields;
}

type OutcomeOf<R> = R extends ResultFormat<infer TOutcome extends OperationOutcome> ? TOutcome : never;

/** Callbacks that tie a new key to the caller who requested it, so that this caller gets the key. */
export interface NewKeyListener {
  /** Called just before the new key is stored. If it throws, no key is created. */
  begins(keyId: Uint8Array): void;
  /**
   * Called once the key is confirmed. Its generation may have been started by an earlier request, even by
   * another caller's.
   */
  completed(keyId: Uint8Array): void;
}
