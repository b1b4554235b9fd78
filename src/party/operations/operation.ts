/**
 * The interface of an operation on keys. One-shot commands, daemons and the ceremony run the same operations.
 *
 * An operation has a file in this folder, a line in table.ts, and a row in config/operations.ts for settings and approval rules.
 * The compiler names what is missing in any of the three. Clients may not ask for an operation until service/clients/rights.ts
 * lists it.
 */
import type { z } from 'zod';
import type { ClusterConfig } from '../../config/cluster.js';
import type { OperationName, RowOf } from '../../config/operations.js';
import type { Reading } from '../../content/kind.js';
import type { Random, Secret } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import type { PartyName } from '../../core/errors.js';
import type { Signature } from '../../crypto/curve/ecdsa.js';
import type { PartySignature } from '../../network/party-signature.js';
import type { PartialKeeper } from '../../protocol/deliver-partials.js';
import type { KeyShare, Sharing } from '../../protocol/key-share.js';
import type { PartialSignature } from '../../protocol/partial-signature.js';
import type { Presignature } from '../../protocol/presign.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import type { AutoBackup } from '../backups/auto-backup.js';
import type { BackupContext, BackupTarget, MadeBackupFile } from '../backups/stored-backup.js';
import type { PartyEvent } from '../events.js';
import type { KeyRing, OperationContext } from '../key-ring.js';
import type { PeerState } from '../quorum.js';
import type { KeyKind } from '../session.js';
import type { Gate, GatedRun, SigningFacts } from './gate.js';

/** A request is what all participants get from the initiator, and approve. */
interface NamedRequest {
  readonly operation: OperationName;
}

/** The name of a key after a request, for each `keyName` of config/operations.ts. */
interface NameAfter {
  readonly kept: undefined;
  readonly set: string | null;
  readonly 'set at new holders': string | null | undefined;
  readonly freed: null;
}

type Not<B extends boolean> = B extends true ? false : true;

/** An operation, as all participants know it. `Inputs` is what its runs need beside the {@link KeyContext}. */
export interface Operation<
  Request extends NamedRequest,
  Made extends Outcome = KeyOutcome,
  Inputs = RunContext,
> {
  readonly name: Request['operation'];
  /** The words that follow "alice asked to" in the console. */
  readonly words: string;
  /** Whether `"auto"` and programs may approve a request although `approveAlso` does not name the operation. */
  readonly autoMayApprove: Not<RowOf<Request['operation']>['needsPerson']>;
  /** Whether a run makes new shares, and which event tells of them. Every daemon shows that event, whoever has asked. */
  readonly makesShares: false | { readonly event: PartyEvent['event'] };
  readonly request: z.ZodType<Request> & z.core.$ZodTypeDiscriminable<'operation'>;
  /** Whether the operation always needs the key for itself. If not, it may run beside others on the same key. */
  readonly exclusive: boolean;
  /** Throws `DISAGREEMENT` or `CONFIG` for a request that does not fit this party's cluster file and keys. */
  participants(request: Request, party: KeyHolder): Participants;
  facts(request: Request): RequestFacts;
  /** Whether `facts` tell all of a request's own fields. Otherwise its id has a hash of the whole request, too. */
  readonly isToldByFacts?: true;
  /** Present where any of several sets of parties can carry out a request. */
  readonly choice?: Choice<Request>;
  /** The name that the request gives its key. `null`: no name. `undefined`: the request leaves names as they are. */
  nameAfter(request: Request): NameAfter[RowOf<Request['operation']>['keyName']];
  /** Reads the messages of the request, for the approver. Throws `CONTENT` unless every part of them is understood. */
  read?(request: Request, party: KeyHolder): Promise<readonly ReadMessage[]>;
  /** The presignatures that can serve the request, if there are such. */
  presignatures?(request: Request, participants: KeyKind): PresignatureKind | undefined;
  /** Merges requests that have key, quorum and receivers in common. Without this member each request runs alone. */
  together?(requests: readonly Request[]): Request;
  /** Runs the operation, together with all other participants. */
  readonly run: GatedRun<KeyContext & Inputs, Request, Made>;
}

/** How the parties of a request are chosen. They are outside its id, so `facts` must tell everything else. */
export interface Choice<Request> {
  /** All parties that could take part, were the choice free. */
  holders(participants: Participants, party: KeyHolder): readonly PartyName[];
  /** Parties that are up and can carry out the request with this one. Undefined when the request names its own. Throws when there are none. */
  choose(request: Request, party: KeyHolder, peers: PeerState): readonly PartyName[] | undefined;
  /** The same request for these parties, which `participants` has still to check. Undefined when the request names its own. */
  with(request: Request, parties: readonly PartyName[]): Request | undefined;
}

/** An operation, as its initiator knows it. `Order` is what a user of this party asks for, with defaults left out. */
export interface OrderedOperation<Order, Request extends NamedRequest, R extends Result, Inputs = unknown>
  extends Operation<Request, OutcomeOf<R>, Inputs> {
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
  /** The path of a derived key. An empty path means the key itself. */
  readonly path: readonly number[];
  readonly message: Uint8Array;
}

/** What a party needs to judge a request. */
export interface KeyHolder {
  readonly cluster: ClusterConfig;
  readonly store: Keystore;
  readonly clock?: Pick<Clock, 'now'> | undefined;
  /** Whether the request is open already. A freeze ends no such request before its attempt begins. */
  readonly isOpen?: boolean | undefined;
  /** Only a daemon has an approval policy. */
  readonly policyApprovals?: ChangeablePolicy | undefined;
  /** SHA-256 of the certificate of a party, if its link is up. Only a daemon has this function. */
  readonly fingerprintOf?: ((party: PartyName) => string | undefined) | undefined;
}

/** The approval policy in force. */
export interface ChangeablePolicy {
  /** The hash of the policy, if it has a part in decoding requests for this operation. */
  hashFor(operation: OperationName): string | undefined;
  /** Throws `CONFIG` or `DISAGREEMENT` unless `text` is a sound file that can follow the one in force. */
  checkNext(text: string): void;
  /** The changes that a file with this text would make, in words, and the warnings about them. */
  readChange(text: string): Pick<Reading, 'summary' | 'fields' | 'marks'>;
}

/** A daemon knows its peers. A one-shot command does not yet. */
export interface Requester extends KeyHolder, Partial<PeerState> {
  readonly clock: Pick<Clock, 'now'>;
  readonly random: Random;
  /** The client for which this party asks. */
  readonly client?: string | undefined;
  /** The asker's own word on the request. */
  readonly note?: string | undefined;
  /** The requests whose place this one takes. */
  readonly predecessors?: string[] | undefined;
}

export interface Participants extends KeyKind {
  /** The parties, in the order of their names. */
  readonly parties: readonly PartyName[];
  /** The newest sharing of the key; undefined where the key is still to be made. */
  readonly sharing?: Sharing | undefined;
  /** Whether a set-up that the parties can use is stored. */
  readonly hasSetup: boolean;
}

/** What logs, lists and approvers are told of a request. */
export interface RequestFacts {
  /** One line that says what is asked for. */
  readonly summary: string;
  /** The client that asks, as its own party tells. */
  readonly client?: string | undefined;
  /** The asker's own word on the request. */
  readonly note?: string | undefined;
  /** The requests whose place this one takes. */
  readonly predecessors?: string[] | undefined;
  /** The id of the lot whose approval serves the request. It is outside the request's id. */
  readonly lot?: string | undefined;
  /** Id of the stored key, hex. */
  readonly key?: string | undefined;
  readonly quorum?: PartyName[] | undefined;
  readonly receivers?: PartyName[] | undefined;
  /** Set when any quorum may sign: the party that gets the signature, or `all`. Then `quorum` is a proposal. */
  readonly receiver?: string | undefined;
  /** One line for each message to sign: kind, SHA-256 in hex, length in bytes, and the path of a derived key. */
  readonly items?: string[] | undefined;
}

/** The key and the quorum that presignatures are made for. */
export interface PresignatureKind {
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
  /** The messages, if this party has read them already. Otherwise the operation reads them. */
  readonly messages?: readonly ReadMessage[] | undefined;
  /** Presignatures to use up, one for each digest. The operation disposes them. */
  readonly presignatures?: readonly Presignature[] | undefined;
  /** Called when the presignatures have been made that a signing needs. */
  readonly presigned?: (() => void) | undefined;
  /** Gives the store for the partial signatures with these facts. Only daemons have this function. */
  readonly keeperOf?: ((facts: SigningFacts) => PartialKeeper<PartialSignature>) | undefined;
  /** The partial signatures of an earlier attempt. The run finishes that attempt, and makes no partial signature. */
  readonly stored?: StoredSigning | undefined;
}

export interface BackupInputs {
  /** Backs up each new share, unless there is a `backupTarget`. */
  readonly autoBackup?: AutoBackup | undefined;
  /** The place that the user has chosen for the backup of a new share. */
  readonly backupTarget?: ((share: KeyShare) => BackupTarget) | undefined;
  readonly beforeBackup?: BackupContext['beforeBackup'];
}

export interface ImportInputs extends BackupInputs {
  /** The key that this party's user wants to import. The caller disposes it. */
  readonly privateKey?: Secret | undefined;
}

export interface KeygenInputs extends BackupInputs {
  /** The maker is told of the key that this party's user asks for. */
  readonly maker?: KeyMaker | undefined;
}

export interface PolicyInputs {
  /** Only daemons have this function. */
  readonly majority?: (() => MajorityInputs) | undefined;
}

export interface MajorityInputs {
  readonly initiator: PartyName;
  /** Whether `record` is the gate record of `party` for this request. */
  readonly isRecordOf: (party: PartyName, record: PartySignature | undefined) => boolean;
  /** Passes the gate. Returns this party's gate record, and the function that applies the request without judging it again. */
  readonly commit: (
    gate: Gate,
  ) => Promise<{ readonly record: PartySignature; readonly apply: (records: PartySignature[]) => void }>;
}

/** The context that code for any operation passes. Each operation sees only its own inputs. */
export interface RunContext
  extends KeyContext,
    SignInputs,
    BackupInputs,
    ImportInputs,
    KeygenInputs,
    PolicyInputs {}

/** This party's partial signatures of one attempt, one for each digest. */
export interface StoredSigning extends SigningFacts {
  readonly partials: readonly PartialSignature[];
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

/** The caller who has asked for a new key, and is to get it. */
export interface KeyMaker {
  /** The new key is about to be stored. If this throws, no key is made. */
  begins(keyId: Uint8Array): void;
  /** The key is confirmed. An earlier request may have begun it, also that of somebody else. */
  completed(keyId: Uint8Array): void;
}
