/**
 * The interface that every operation on keys implements. The implementations are in the folder operations/.
 * The same operations run in daemons, in commands that work without a daemon, and in the demo ceremony.
 *
 * The *gate* is a party's last check of a request (see gate.ts). Each operation must await this callback just
 * before its first step that cannot be undone.
 */

import type { z } from 'zod';
import type { Random, Secret } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import type { PartyName } from '../../core/errors.js';
import type { Signature } from '../../mpc/crypto/curve/ecdsa.js';
import type { PartialKeeper } from '../../mpc/protocol/deliver-partials.js';
import type { Sharing } from '../../mpc/protocol/key-share.js';
import type { PartialSignature } from '../../mpc/protocol/partial-signature.js';
import type { Presignature } from '../../mpc/protocol/presign.js';
import type { DecodedMessage } from '../../policy/content/message-type.js';
import type { OperationName, OperationRowOf } from '../../policy/operations.js';
import type { ClusterConfig } from '../config/cluster.js';
import type { PartySignature } from '../network/party-signature.js';
import type { PaymentRequestField, PaymentTerms } from '../storage/audit/fields.js';
import type { Keystore } from '../storage/keystore/keystore.js';
import type { PartyBackups } from './backups/party-backups.js';
import type { BackupDestination, BackupTarget, WrittenBackup } from './backups/stored-backup.js';
import type { PartyEvent } from './events.js';
import type { Gate, GatedRun, SigningDetails } from './gate.js';
import type { KeyRing, OperationContext } from './key-ring.js';
import type { PaymentTag } from './payment-fields.js';
import type { PeerState } from './quorum.js';
import type { CurveAndPolicy } from './session.js';

/** The base type of a request, which the initiator sends to all participants for approval. */
interface NamedRequest {
  readonly operation: OperationName;
}

/**
 * The return type of {@link Operation.nameAfter}, by what the operation does to the key's name. The property
 * names are the values of `keyName` in policy/operations.ts.
 */
interface NameAfter {
  readonly kept: undefined;
  readonly set: string | null;
  readonly 'set at new holders': string | null | undefined;
  readonly freed: null;
}

type Not<B extends boolean> = B extends true ? false : true;

/**
 * The part of an operation that all participants use. `Inputs` is the type of the values that `run` needs in
 * addition to the {@link KeyContext}.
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
   * Whether the setting `"approval": "auto"` or an approval hook may approve this operation. If false, they
   * may do so only if the party's setting `approveAlso` lists the operation.
   */
  readonly autoMayApprove: Not<OperationRowOf<Request['operation']>['needsPerson']>;
  /**
   * Whether the operation creates new shares and, if so, which event reports them. Every participating daemon
   * shows that event, even if another party is the initiator.
   */
  readonly makesShares: false | { readonly event: PartyEvent['event'] };
  readonly request: z.ZodType<Request> & z.core.$ZodTypeDiscriminable<'operation'>;
  /**
   * Whether the operation always needs exclusive use of the key. If not, it may run concurrently with other
   * operations on the same key.
   */
  readonly exclusive: boolean;
  /**
   * Returns the participants of a request. Throws `DISAGREEMENT` or `CONFIG` if the request does not match
   * this party's cluster file and keys.
   */
  participants(request: Request, party: KeyHolder): Participants;
  facts(request: Request): RequestSummaryFields;
  /**
   * Set this flag if the fields that `facts` returns describe the request completely. The request id is then
   * a hash of these fields alone. Without the flag, the id also covers the whole encoded request.
   */
  readonly isToldByFacts?: true;
  /** Set if several different sets of parties can perform a request. */
  readonly choice?: PartyChoice<Request>;
  /**
   * Returns the name that the key has after the request. Returns null if the key then has no name, and
   * undefined if the request does not change the name.
   */
  nameAfter(request: Request): NameAfter[OperationRowOf<Request['operation']>['keyName']];
  /**
   * Decodes the messages of the request for the approver. Throws `CONTENT` if a message cannot be decoded.
   */
  decode?(request: Request, party: KeyHolder): Promise<readonly DecodedItem[]>;
  /** Returns the key and quorum whose presignatures the request can use, or undefined if it uses none. */
  presignatures?(request: Request, participants: CurveAndPolicy): PresignatureTarget | undefined;
  /**
   * Merges requests that have the same key, quorum and receivers into one request, so that they can run
   * together. If this method is missing, each request runs alone.
   */
  together?(requests: readonly Request[]): Request;
  /** Runs the operation, together with all other participants. */
  readonly run: GatedRun<KeyContext & Inputs, Request, TOutcome>;
}

/**
 * Chooses the parties that perform a request, if the request leaves that choice open. The operation must set
 * `isToldByFacts`. Otherwise the request id would depend on the chosen parties, which can change between
 * attempts.
 */
export interface PartyChoice<Request> {
  /** Returns all parties from which the participants can be chosen. */
  holders(participants: Participants, party: KeyHolder): readonly PartyName[];
  /**
   * Returns connected parties that can perform the request together with this party. Returns undefined if the
   * request does not leave the choice open. Throws if there are no suitable parties.
   */
  choose(request: Request, party: KeyHolder, peers: PeerState): readonly PartyName[] | undefined;
  /**
   * Returns a copy of the request with `parties` as its participants. The caller must still check the copy
   * with the operation's method `participants`. Returns undefined if the request does not leave the choice
   * open.
   */
  with(request: Request, parties: readonly PartyName[]): Request | undefined;
}

/**
 * An operation, with the additional members that its initiator uses. `Params` is the type of the arguments
 * that a user gives in an API call or a command, before defaults are applied.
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
   * Returns the destination for a backup of the new share, if the call gives one. Throws `FILE` if the
   * destination cannot be used.
   */
  backupTarget?(params: Params): BackupTarget | undefined;
  /**
   * Returns the private key that the call wants to import. That key is never part of the request that the
   * peers receive. The caller must dispose of the key.
   */
  privateKey?(params: Params): Secret;
}

/** A message to sign, together with the result of decoding it at this party. */
export interface DecodedItem extends DecodedMessage {
  readonly kind: string;
  /** The path of a derived key. An empty path means the key itself. */
  readonly path: readonly number[];
  readonly message: Uint8Array;
  /** The fee with which the same transaction was signed before, if the request proves that. */
  readonly signedFee?: string | undefined;
  readonly payment?: DecodedPayment | undefined;
}

/** The payment that a transaction belongs to. `id`, `by` and `note` are the initiator's word. */
export interface DecodedPayment {
  readonly id: string;
  readonly batch?: string | undefined;
  readonly by?: string | undefined;
  readonly note?: string | undefined;
  /** The name that this party's approval policy gives the recipient. */
  readonly payee?: string | undefined;
  /** The hash of the transaction that this one replaces. This party has verified its signature. */
  readonly replaces?: string | undefined;
  /** See `paymentTagSchema`. This party has compared the terms with the transaction. */
  readonly request?: string | undefined;
  readonly terms?: PaymentTerms | undefined;
}

/** The state that a party needs in order to evaluate a request. */
export interface KeyHolder {
  readonly cluster: ClusterConfig;
  readonly store: Keystore;
  readonly clock?: Pick<Clock, 'now'> | undefined;
  /**
   * True when this party rechecks a request that it received earlier and that has not ended. The recheck
   * ignores a freeze of the key. The freeze stops the request later, when the parties try to run it.
   */
  readonly isOpen?: boolean | undefined;
  /** Only a daemon checks its backups before the session, so that nobody approves a request in vain. */
  readonly backups?: Pick<PartyBackups, 'checkDecided'> | undefined;
  /** Only a daemon has an approval policy. */
  readonly policyApprovals?: ChangeablePolicy | undefined;
  /**
   * Returns the SHA-256 of a party's certificate, if that party is connected. Only a daemon has this
   * function.
   */
  readonly fingerprintOf?: ((party: PartyName) => string | undefined) | undefined;
}

/** The active approval policy. */
export interface ChangeablePolicy {
  /**
   * Returns the hash of the approval policy. Returns undefined if the policy does not affect how requests for
   * this operation are decoded.
   */
  hashFor(operation: OperationName): string | undefined;
  /**
   * Throws `CONFIG` or `DISAGREEMENT` unless `text` is a valid approval policy that may replace the active
   * one.
   */
  checkNext(text: string): void;
  /**
   * Describes the changes that an approval policy with this text would make, with any warnings about them.
   */
  describeChange(text: string): Pick<DecodedMessage, 'summary' | 'fields' | 'marks'>;
}

/**
 * The state that an initiator needs in order to build a request. The state of the peers is optional. A daemon
 * knows it, but a command without a daemon builds its request before it connects to the peers.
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
  /** Set if the messages are the transactions of payments. It has one entry for each message. */
  readonly payments?: readonly PaymentTag[] | undefined;
  readonly paymentRequest?: PaymentRequestField | undefined;
}

export interface Participants extends CurveAndPolicy {
  /** The parties, sorted by name. */
  readonly parties: readonly PartyName[];
  /** The newest sharing of the key. Undefined if the key does not exist yet. */
  readonly sharing?: Sharing | undefined;
  /** Whether these parties need no new pairwise setup. */
  readonly hasSetup: boolean;
}

/** The description of a request for logs, listings and approvers. */
export interface RequestSummaryFields {
  /** A one-line description of the request. */
  readonly summary: string;
  /** The client that made the request, as reported by the initiator. */
  readonly client?: string | undefined;
  /** The claims of that client's OIDC token, as reported by the initiator. */
  readonly clientClaims?: string | undefined;
  /** The requester's note, which is not verified. */
  readonly note?: string | undefined;
  /** The ids of the earlier requests that this request replaces. */
  readonly predecessors?: string[] | undefined;
  /**
   * The id of the batch operation whose approval also applies to this request. This field is not part of the
   * hash that forms the request id.
   */
  readonly lot?: string | undefined;
  /** Id of the stored key, hex. */
  readonly key?: string | undefined;
  readonly quorum?: PartyName[] | undefined;
  readonly receivers?: PartyName[] | undefined;
  /**
   * Set if the requester left the choice of the quorum open. The value is the party that receives the
   * signatures, or `all`. `quorum` is then only a proposal.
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
  readonly backups: PartyBackups | undefined;
  readonly keys: KeyRing;
  readonly gate: Gate;
  /** Whether other operations may be using the key at the same time: see `KeyUse`. */
  readonly shared?: boolean | undefined;
  /**
   * Whether a peer has asked for new attributes, and a rule or a hook has approved them instead of an
   * operator.
   */
  readonly isUnattended?: boolean | undefined;
}

export interface SignInputs {
  /** The decoded messages, if this party has already decoded them. Otherwise the operation decodes them. */
  readonly messages?: readonly DecodedItem[] | undefined;
  /** The presignatures to consume, one for each digest. The operation disposes of them. */
  readonly presignatures?: readonly Presignature[] | undefined;
  /** Called when the operation has finished creating its presignatures. */
  readonly presigned?: (() => void) | undefined;
  /**
   * Returns the object that saves the partial signatures described by `facts`, so that a durable request can
   * be finished after a restart. Only daemons have this function.
   */
  readonly keeperOf?: ((facts: SigningDetails) => PartialKeeper<PartialSignature>) | undefined;
  /**
   * The partial signatures of an earlier attempt. If set, the run finishes that attempt, and creates no new
   * partial signature.
   */
  readonly stored?: StoredSigning | undefined;
}

export interface BackupInputs {
  /** The destination that the user has chosen for the backup of a new share. */
  readonly backupTarget?: BackupDestination | undefined;
}

export interface ImportInputs extends BackupInputs {
  /** The key that this party's user wants to import. The caller disposes it. */
  readonly privateKey?: Secret | undefined;
}

export interface ReshareInputs extends BackupInputs {
  /** Records that the holders of `next` need the payment ids that the holders of `old` have stored. */
  readonly handOver?: ((old: Sharing, next: Sharing) => Promise<void>) | undefined;
}

export interface KeygenInputs extends BackupInputs {
  /** Is told about the new key. Set only at the party at which the key was requested. */
  readonly maker?: NewKeyListener | undefined;
}

export interface PolicyInputs {
  /**
   * Returns the callbacks that an operation needs if a majority of the parties performs it (see
   * operations/majority.ts). Set only in a daemon.
   */
  readonly majority?: (() => MajorityInputs) | undefined;
}

export interface MajorityInputs {
  readonly initiator: PartyName;
  /**
   * Whether `record` is the gate record of `party` for this request. A gate record is a party's signature
   * over the request id. It proves that the party has passed its gate.
   */
  readonly isRecordOf: (party: PartyName, record: PartySignature | undefined) => boolean;
  /**
   * Passes the gate. Returns this party's gate record, and a function that applies the request without
   * checking the approval rules again.
   */
  readonly commit: (
    gate: Gate,
  ) => Promise<{ readonly record: PartySignature; readonly apply: (records: PartySignature[]) => void }>;
}

/**
 * A context with the inputs of all operations. Code that can run any operation passes such a context to
 * `run`. Each operation declares only the inputs that it uses.
 */
export interface RunContext
  extends KeyContext,
    SignInputs,
    BackupInputs,
    ImportInputs,
    KeygenInputs,
    ReshareInputs,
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
   * The signatures. Only the parties that the request names as receivers get them. Each signature has been
   * verified under the public key that signed it. One message may need several signatures.
   */
  readonly signatures?: readonly Signature[] | undefined;
}

export interface KeyOutcome extends OperationOutcome {
  readonly sharing: Sharing;
}

export interface BackupOutcome extends KeyOutcome {
  readonly backup?: WrittenBackup | undefined;
}

/** The JSON fields that a caller gets for an outcome. See `resultOf` in results.ts. */
export interface ResultFormat<
  TOutcome extends OperationOutcome = OperationOutcome,
  TFields extends object = object,
> {
  readonly shape: z.ZodRawShape;
  describe(outcome: TOutcome): TFields;
}

type OutcomeOf<R> = R extends ResultFormat<infer TOutcome extends OperationOutcome> ? TOutcome : never;

/**
 * Callbacks that let a daemon record which caller requested a new key, so that the key is assigned to that
 * caller.
 */
export interface NewKeyListener {
  /** Called just before the new key is stored. If it throws, no key is created. */
  begins(keyId: Uint8Array): void;
  /**
   * Called once all parties have proved that they have stored their shares. The operation may have completed
   * an earlier key generation that was interrupted. In that case, a different caller may have requested the
   * key.
   */
  completed(keyId: Uint8Array): void;
}
