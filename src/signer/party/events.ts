/**
 * The events with which a party reports its progress to the user. `--json` prints one event per line. The
 * text output and the demo are rendered from the same events, so they contain no further information. No
 * event ever contains a secret.
 *
 * Some events belong to the ceremony. That is the demonstration in which the parties create a key, sign, back
 * up their shares and refresh them.
 */
import type { ErrorCode, ErrorDescription, PartyName } from '../../core/errors.js';
import type { BatchKeyEvent } from './batch-operations/batch-key.js';

/** The steps of the ceremony, in order. */
export const STEPS = [
  'policy',
  'keygen',
  'setup',
  'sign',
  'backup',
  'verify',
  'recover',
  'refresh',
  'sign-again',
  'backup-again',
] as const;

export type StepName = (typeof STEPS)[number];

/**
 * The wall-clock time, in milliseconds, of each step in which this party took part. `total` is the time of
 * the whole run, counted from the moment when all peers were connected.
 */
export type StepMillis = Partial<Record<StepName | 'connect' | 'total', number>>;

export type PartyEvent =
  | BatchKeyEvent
  /**
   * The operator has chosen the recovery key `recipient` with `backup setup`. But this party was restored
   * from backups that use another recovery key, `noted`. Both values are fingerprints.
   */
  | {
      readonly event: 'recovery-key-overruled';
      readonly party: PartyName;
      readonly noted: string;
      readonly recipient: string;
    }
  /**
   * The first event of a ceremony, with this party's parameters. `policy` is the signing policy, and `quorum`
   * lists the parties that will sign.
   */
  | {
      readonly event: 'start';
      readonly party: PartyName;
      readonly parties: readonly PartyName[];
      readonly address: string;
      readonly curve: string;
      readonly security: number;
      readonly multiplication: string;
      readonly arithmetic: string;
      readonly policy: string;
      readonly quorum: readonly PartyName[];
      readonly receivers: readonly PartyName[];
      readonly message: string;
      /** SHA-256 of the message, hex. */
      readonly messageHash: string;
    }
  /** The first event of an operation on stored keys. It describes what this party was asked to do. */
  | {
      readonly event: 'command';
      readonly party: PartyName;
      /** The name of the operation. `summary` describes it in one line. */
      readonly command: string;
      readonly summary: string;
      /** Set to false if the command runs without a daemon, because no approval rules apply then. */
      readonly rulesApplied?: false | undefined;
      /** The participants. This party is not necessarily one of them. */
      readonly parties: readonly PartyName[];
      readonly address: string;
      readonly curve: string;
      readonly security: number;
      readonly multiplication: string;
      readonly policy: string;
      /**
       * `keyId` and `epoch` are set for an operation on a stored key. `epoch` is the latest epoch that this
       * party knows.
       */
      readonly keyId?: string | undefined;
      readonly epoch?: number | undefined;
      /** The name that this party has stored for the key. */
      readonly keyName?: string | undefined;
      /** The next three fields are set for signing. */
      readonly quorum?: readonly PartyName[] | undefined;
      readonly receivers?: readonly PartyName[] | undefined;
      readonly items?: readonly string[] | undefined;
      /** A summary of each decoded message. Set only if the command runs without a daemon. */
      readonly contents?: readonly string[] | undefined;
      /** The risk flags of the messages. Set only if the command runs without a daemon. */
      readonly grave?: readonly string[] | undefined;
      /** Descriptions of those risk flags. */
      readonly warnings?: readonly string[] | undefined;
    }
  /** The party listens for connections. */
  | { readonly event: 'listening'; readonly party: PartyName; readonly address: string }
  /** A connection to a peer was made or lost. */
  | {
      readonly event: 'link';
      readonly party: PartyName;
      readonly peer: PartyName;
      readonly up: boolean;
      /**
       * If the connection is lost and restored many times in a row, a daemon reports all these changes in one
       * event. `count` is the number of events that were merged into it.
       */
      readonly count?: number | undefined;
    }
  /**
   * Emitted every ten seconds until all peers are connected. `problems` says what is known about each missing
   * peer.
   */
  | {
      readonly event: 'waiting';
      readonly party: PartyName;
      readonly missing: readonly PartyName[];
      readonly problems: Readonly<Record<PartyName, string>>;
    }
  /** All peers are connected. The time limit `--timeout` starts at this moment. */
  | {
      readonly event: 'connected';
      readonly party: PartyName;
      readonly peers: number;
      readonly millis: number;
    }
  /** A step begins. `number` counts from 1 to `total`. */
  | {
      readonly event: 'step';
      readonly party: PartyName;
      readonly step: StepName;
      readonly number: number;
      readonly total: number;
    }
  /** Progress within a step or an operation. */
  | {
      readonly event: 'progress';
      readonly party: PartyName;
      /** A step of the ceremony, or the operation. */
      readonly step: string;
      readonly stage: string;
      readonly done: number;
      readonly total: number;
    }
  /** A step has succeeded. The previous event contains its result. */
  | {
      readonly event: 'step-done';
      readonly party: PartyName;
      readonly step: StepName;
      readonly millis: number;
    }
  /** The parties have checked that they all use the same configuration. */
  | {
      readonly event: 'policy';
      readonly party: PartyName;
      readonly policy: string;
      /** One sentence that says who can sign. */
      readonly meaning: string;
    }
  /** A key was generated, or imported. */
  | {
      readonly event: 'key';
      readonly party: PartyName;
      readonly keyId: string;
      readonly epoch: number;
      readonly curve: string;
      /** SEC1 uncompressed, hex. */
      readonly publicKey: string;
      /** Set if `keygen` completed an interrupted key generation instead of creating a new key. */
      readonly completed?: true | undefined;
      /** Set if the key was imported. The whole private key has then existed on one machine. */
      readonly imported?: true | undefined;
    }
  /**
   * The participants have agreed which sharing of the stored key to use: the newest one that all of them
   * hold.
   */
  | {
      readonly event: 'settled';
      readonly party: PartyName;
      readonly keyId: string;
      readonly epoch: number;
    }
  /** The pairwise setup is complete, or a new sharing needs none yet. */
  | {
      readonly event: 'setup';
      readonly party: PartyName;
      readonly peers: number;
      /** True if no setup was made. Signers that need one make it later. */
      readonly skipped?: true;
    }
  /** This party is not in the quorum of this signature and takes no part in it. */
  | {
      readonly event: 'not-in-quorum';
      readonly party: PartyName;
      readonly epoch: number;
      readonly quorum: readonly PartyName[];
    }
  /** A signature was made in a ceremony. */
  | {
      readonly event: 'signature';
      readonly party: PartyName;
      readonly epoch: number;
      readonly quorum: readonly PartyName[];
      readonly receivers: readonly PartyName[];
      /**
       * The signature as DER in hex, verified under the public key. Set only at the parties in `receivers`.
       */
      readonly der?: string | undefined;
    }
  /** This party's share was backed up. */
  | {
      readonly event: 'backup';
      readonly party: PartyName;
      readonly epoch: number;
      readonly label: string;
      readonly scheme: string;
      readonly bytes: number;
      /**
       * Whether the recovery key was generated in this run. False if the user supplied the recovery key, for
       * example with `--backup-key`.
       */
      readonly ownKey: boolean;
    }
  /** An operation goes on, although a backup of the new sharing is missing. */
  | {
      readonly event: 'backup-warning';
      readonly party: PartyName;
      readonly keyId: string;
      readonly reason: string;
    }
  /** The backup was verified: its built-in proof shows that it contains the share. */
  | {
      readonly event: 'backup-verified';
      readonly party: PartyName;
      readonly epoch: number;
      readonly label: string;
    }
  /**
   * The share that was recovered from the backup equals the original. `skipped` is true if this party does
   * not have the private recovery key, and so could not check.
   */
  | {
      readonly event: 'recovered';
      readonly party: PartyName;
      readonly epoch: number;
      readonly skipped: boolean;
    }
  /** All parties have new shares. The public key is the same. Every earlier backup is superseded. */
  | {
      readonly event: 'refreshed';
      readonly party: PartyName;
      readonly epoch: number;
      readonly publicKey: string;
      /** Whether this party has a backup of its new share. Set only for a stored key. */
      readonly backedUp?: boolean | undefined;
    }
  /** A key was reshared. The public key is the same. */
  | {
      readonly event: 'reshared';
      readonly party: PartyName;
      readonly keyId: string;
      readonly epoch: number;
      readonly publicKey: string;
      readonly parties: readonly PartyName[];
      /** Whether this party is one of the new holders. If not, it has erased its share. */
      readonly holds: boolean;
      readonly backedUp: boolean;
    }
  /**
   * The files that were written because `SAVE_BACKUP=1` is set. `recoveryKey` is set only if the recovery key
   * was generated in this run.
   */
  | {
      readonly event: 'saved';
      readonly party: PartyName;
      readonly backup: string;
      readonly recoveryKey?: string | undefined;
      /** The new names of earlier files that were moved aside. */
      readonly kept?: readonly string[] | undefined;
    }
  | DaemonEvent
  | ErrorEvent;

/** The events that the daemon (`serve`) reports. Some of them are also sent to the callers of the daemon. */
export type DaemonEvent =
  /** The daemon is ready for requests. */
  | {
      readonly event: 'serving';
      readonly party: PartyName;
      readonly version: string;
      /** The path of the local socket through which commands talk to the daemon. */
      readonly control: string;
      /** The approval mode: `manual`, `auto`, `command` or `policy`. */
      readonly approval: string;
      readonly arithmetic: string;
      /** The address of `/healthz` and `/metrics`, if monitoring is enabled. */
      readonly monitor?: string | undefined;
      /** The address of the API for applications, if there is one. */
      readonly api?: string | undefined;
      /** The URL of the console, if there is one. */
      readonly console?: string | undefined;
    }
  /** A request was submitted by `from`, which is this party or a peer. */
  | {
      readonly event: 'request';
      readonly party: PartyName;
      readonly id: string;
      readonly from: PartyName;
      /** The API client that submitted the request, as reported by `from`. */
      readonly client?: string | undefined;
      /** The claims of that client's OIDC token, as reported by `from`. */
      readonly clientClaims?: string | undefined;
      /** The requester's note, unverified. */
      readonly note?: string | undefined;
      readonly operation: string;
      readonly summary: string;
      /** The id of the batch operation whose approval covers the request. */
      readonly lot?: string | undefined;
      /** Id of a stored key. */
      readonly key?: string | undefined;
      /** `quorum` and `receivers` are set for signing. */
      readonly quorum?: readonly PartyName[] | undefined;
      readonly receivers?: readonly PartyName[] | undefined;
      /**
       * Set if the requester did not name a quorum. The field `quorum` is then only the initiator's first
       * proposal. `receiver` is the party that gets the signatures, or `all`.
       */
      readonly receiver?: string | undefined;
      /**
       * One line for each message: its type, its SHA-256 in hex and its length in bytes. If a derived key
       * signs, the line also has the derivation path.
       */
      readonly items?: readonly string[] | undefined;
    }
  /** A request was approved or rejected by `peer`, or by this party if `peer` is absent. */
  | {
      readonly event: 'decision';
      readonly party: PartyName;
      readonly id: string;
      readonly peer?: PartyName | undefined;
      readonly decision: 'approved' | 'rejected';
      /**
       * Who decided at this party: the operator (`user`), the daemon automatically (`rule`), the approval
       * hook (`command`), or the approval policy (`policy`).
       */
      readonly by?: 'user' | 'rule' | 'command' | 'policy' | undefined;
      /** The client that decided on behalf of the operator. */
      readonly client?: string | undefined;
      /** The rule of the approval policy that allows the request. */
      readonly rule?: string | undefined;
      /** All rules, if several rules together allow the request. */
      readonly rules?: readonly string[] | undefined;
      /**
       * The key's old and new name, if the request changes the name. Set only if the approval policy allows
       * the request.
       */
      readonly names?: readonly string[] | undefined;
      readonly reason?: string | undefined;
    }
  /** An approver has approved or rejected a request with a passkey, and this party has checked it. */
  | {
      readonly event: 'approval';
      readonly party: PartyName;
      readonly id: string;
      readonly person: string;
      /** The party at whose console the approver decided. */
      readonly console: PartyName;
      readonly decision: 'approved' | 'rejected';
    }
  /** A new approval policy is active at this party. */
  | {
      readonly event: 'approval-policy';
      readonly party: PartyName;
      /** The hash of the approval policy, in hex. */
      readonly hash: string;
      /**
       * The id of the request that changed the approval policy. Missing if the operator installed the policy
       * manually.
       */
      readonly request?: string | undefined;
    }
  /**
   * The active approval policy has a problem: one of the tests in it fails, or an address in it has a wrong
   * checksum. The policy stays active.
   */
  | {
      readonly event: 'approval-policy-warning';
      readonly party: PartyName;
      /** The hash of the approval policy, in hex. */
      readonly hash: string;
      readonly reason: string;
    }
  /**
   * A peer's approval policy differs from this party's, or only one of the two parties has an approval
   * policy.
   */
  | {
      readonly event: 'approval-policy-differs';
      readonly party: PartyName;
      readonly peer: PartyName;
      /** The hash of the peer's policy; absent if it has none. */
      readonly hash?: string | undefined;
    }
  /**
   * A request with an idempotency key is now durable: it continues without its caller, and after a restart.
   */
  | { readonly event: 'lasting'; readonly party: PartyName; readonly id: string }
  /** A request has finished, successfully or not. */
  | {
      readonly event: 'request-ended';
      readonly party: PartyName;
      readonly id: string;
      readonly from: PartyName;
      readonly operation: string;
      readonly done: boolean;
      /** `done`, `rejected`, `cancelled`, `expired`, `failed` or `undecided`. */
      readonly state?: string | undefined;
      readonly code?: ErrorCode | undefined;
      readonly reason?: string | undefined;
    }
  /** The waiting period of a deleted key is over, and this party has erased its share. */
  | {
      readonly event: 'key-erased';
      readonly party: PartyName;
      readonly keyId: string;
      readonly name?: string | undefined;
    }
  /**
   * A key was frozen at this party, or a freeze was lifted. For a freeze by an approver, `person` is the
   * approver and `id` is the id of the freeze. Both fields are missing for a freeze by the operator.
   */
  | {
      readonly event: 'freeze';
      readonly party: PartyName;
      readonly keyId: string;
      readonly frozen: boolean;
      readonly person?: string | undefined;
      readonly id?: string | undefined;
    }
  /**
   * A consistency check of the oblivious transfers with `peer` has failed, so `peer` has cheated or is
   * faulty. The pairwise setup is never used again, or is not stored if it was being made.
   */
  | {
      readonly event: 'setup-void';
      readonly party: PartyName;
      readonly keyId: string;
      readonly peer: PartyName;
      /** False if the pairwise setup could not be erased from the disk. */
      readonly erased: boolean;
    }
  /** The settings and cluster file were reloaded, or the reload failed and nothing changed. */
  | {
      readonly event: 'reloaded';
      readonly party: PartyName;
      /** The approval mode, as in the event `serving`. */
      readonly approval: string;
      readonly reason?: string | undefined;
    }
  /** The party's TLS certificate was renewed on disk and is used from now on. */
  | { readonly event: 'renewed'; readonly party: PartyName; readonly expires: string }
  /** The daemon accepts no more requests, and is waiting for running operations to finish. */
  | { readonly event: 'stopping'; readonly party: PartyName; readonly operations: number };

/** The result of the ceremony, which its last event, `done`, reports. */
export interface CeremonyDone {
  readonly keyId: string;
  readonly epoch: number;
  readonly curve: string;
  readonly policy: string;
  /** SEC1 uncompressed, hex. */
  readonly publicKey: string;
  readonly message: string;
  readonly messageHash: string;
  /** The first signature, as DER in hex. Set only at the parties that receive the signatures. */
  readonly signature?: string | undefined;
  readonly signatures: readonly { readonly epoch: number; readonly der: string }[];
  readonly backup: {
    readonly label: string;
    readonly bytes: number;
    readonly verified: boolean;
    readonly recovered: boolean;
  };
  readonly refreshed: boolean;
  readonly millis: StepMillis;
}

/** Last event of a run or command that failed. */
export interface ErrorEvent extends ErrorDescription {
  readonly event: 'error';
  readonly party: PartyName;
}

/** Receives events; must not throw. */
export type EventSink = (event: PartyEvent) => void;
