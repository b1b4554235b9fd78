/**
 * What a party tells its user while it works. `--json` prints these objects one a line; the human lines and the
 * demo are drawn from them, so nothing is shown that is not an event. No event ever holds a secret.
 */
import type { ErrorCode, ErrorDescription, PartyName } from '../core/errors.js';
import type { LotKeyEvent } from './lots/lot-key.js';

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

/** Wall time of each step that this party took part in, milliseconds, and of the whole run from the last link up. */
export type StepMillis = Partial<Record<StepName | 'connect' | 'total', number>>;

export type PartyEvent =
  | LotKeyEvent
  /** `backup setup` has chosen another recovery key than a recovery had `noted`. Both are fingerprints. */
  | {
      readonly event: 'recovery-key-overruled';
      readonly party: PartyName;
      readonly noted: string;
      readonly recipient: string;
    }
  /** First event: what this party was started with. `policy` is the signing policy, and `quorum` the parties that will sign. */
  | {
      readonly event: 'start';
      readonly party: PartyName;
      readonly parties: readonly PartyName[];
      readonly address: string;
      readonly curve: string;
      readonly security: number;
      readonly multiplication: string;
      readonly policy: string;
      readonly quorum: readonly PartyName[];
      readonly receivers: readonly PartyName[];
      readonly message: string;
      /** SHA-256 of the message, hex. */
      readonly messageHash: string;
    }
  /** First event of an operation on stored keys: what this party was asked for. */
  | {
      readonly event: 'command';
      readonly party: PartyName;
      /** The operation, and one line that says what it is to do. */
      readonly command: string;
      readonly summary: string;
      /** Set when the command runs without a daemon, which applies no approval rules. */
      readonly rulesApplied?: false | undefined;
      /** The participants, which may not include this party. */
      readonly parties: readonly PartyName[];
      readonly address: string;
      readonly curve: string;
      readonly security: number;
      readonly multiplication: string;
      readonly policy: string;
      /** For a stored key; the epoch is the latest that this party knows. */
      readonly keyId?: string | undefined;
      readonly epoch?: number | undefined;
      /** The name that this party has stored for the key. */
      readonly keyName?: string | undefined;
      /** For a signature. */
      readonly quorum?: readonly PartyName[] | undefined;
      readonly receivers?: readonly PartyName[] | undefined;
      readonly items?: readonly string[] | undefined;
      /** For a single plain message: its SHA-256, hex. */
      readonly messageHash?: string | undefined;
      /** Without a daemon: a summary of each decoded message. */
      readonly contents?: readonly string[] | undefined;
      /** Without a daemon: the risk flags of the messages. */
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
      /** From a daemon: the number of events merged into this one, if a connection is flapping. */
      readonly count?: number | undefined;
    }
  /** Every ten seconds until all peers are connected; `problems` says what is known about each missing one. */
  | {
      readonly event: 'waiting';
      readonly party: PartyName;
      readonly missing: readonly PartyName[];
      readonly problems: Readonly<Record<PartyName, string>>;
    }
  /** All peers are connected. `--timeout` counts from here. */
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
  /** All parties agree on everything that they must have in common. */
  | {
      readonly event: 'policy';
      readonly party: PartyName;
      readonly policy: string;
      /** One sentence: who can sign. */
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
      /** `keygen` only: an interrupted key generation was completed instead of creating a new key. */
      readonly completed?: true | undefined;
      /** `import` only: the private key had existed in one piece before. */
      readonly imported?: true | undefined;
    }
  /** The participants have found the newest sharing of the stored key that all of them hold. */
  | {
      readonly event: 'settled';
      readonly party: PartyName;
      readonly keyId: string;
      readonly epoch: number;
    }
  /** The pairwise setup is complete. */
  | { readonly event: 'setup'; readonly party: PartyName; readonly peers: number }
  /** This party is not in the quorum of this signature and takes no part in it. */
  | {
      readonly event: 'not-in-quorum';
      readonly party: PartyName;
      readonly epoch: number;
      readonly quorum: readonly PartyName[];
    }
  /** A signature was made in a ceremony, or by `sign` for one message. */
  | {
      readonly event: 'signature';
      readonly party: PartyName;
      readonly epoch: number;
      readonly quorum: readonly PartyName[];
      readonly receivers: readonly PartyName[];
      /** Hex DER, on receivers only. It has been verified under the public key. */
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
      /** Whether the recovery key was made in this run; false when `--backup-key` named one. */
      readonly ownKey: boolean;
    }
  /** The proof in the backup was verified. */
  | {
      readonly event: 'backup-verified';
      readonly party: PartyName;
      readonly epoch: number;
      readonly label: string;
    }
  /** The recovered share equals the original; `skipped` when this party does not have the private recovery key. */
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
      /** For a stored key: whether this party has a backup of its new share. */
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
      /** Whether this party is one of them. Otherwise it has erased its share. */
      readonly holds: boolean;
      readonly backedUp: boolean;
    }
  /** SAVE_BACKUP=1: what was written. `recoveryKey` only when the key was made in this run. */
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

/** What `serve` tells of its work, and in part those who ask its daemon for something. */
export type DaemonEvent =
  /** The daemon is ready for requests. */
  | {
      readonly event: 'serving';
      readonly party: PartyName;
      readonly version: string;
      /** Path of the control socket. */
      readonly control: string;
      /** The approval mode: `manual`, `auto`, `command` or `policy`. */
      readonly approval: string;
      /** Where `/healthz` and `/metrics` are served, if they are. */
      readonly monitor?: string | undefined;
      /** Address where applications are served, if there is one. */
      readonly api?: string | undefined;
      /** Where browsers find the console, if there is one. */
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
      /** The requester's note, unverified. */
      readonly note?: string | undefined;
      readonly operation: string;
      readonly summary: string;
      /** The id of the batch operation whose approval covers the request. */
      readonly lot?: string | undefined;
      /** Id of a stored key. */
      readonly key?: string | undefined;
      /** For a signature. */
      readonly quorum?: readonly PartyName[] | undefined;
      readonly receivers?: readonly PartyName[] | undefined;
      /** Set when any quorum may sign: one party, or `all`. Then `quorum` is the first proposal. */
      readonly receiver?: string | undefined;
      /** For each message: its type, SHA-256 in hex, length in bytes, and the path of a derived key. */
      readonly items?: readonly string[] | undefined;
      /** For a single plain message: its SHA-256 in hex, and its length. */
      readonly messageHash?: string | undefined;
      readonly messageBytes?: number | undefined;
    }
  /** A request was approved or rejected by `peer`, or by this party if `peer` is absent. */
  | {
      readonly event: 'decision';
      readonly party: PartyName;
      readonly id: string;
      readonly peer?: PartyName | undefined;
      readonly decision: 'approved' | 'rejected';
      /** Who has decided here. */
      readonly by?: 'user' | 'rule' | 'command' | 'policy' | undefined;
      /** The client that decided on behalf of the operator. */
      readonly client?: string | undefined;
      /** The rule of the approval policy that allows it. */
      readonly rule?: string | undefined;
      /** All rules that allow it together, if there are several. */
      readonly rules?: readonly string[] | undefined;
      /** The names that the key takes or gives up, where that policy allows it. */
      readonly names?: readonly string[] | undefined;
      readonly reason?: string | undefined;
    }
  /** An approver has approved or rejected a request with a passkey, and this party has checked it. */
  | {
      readonly event: 'approval';
      readonly party: PartyName;
      readonly id: string;
      readonly person: string;
      /** The party at whose console it was given. */
      readonly console: PartyName;
      readonly decision: 'approved' | 'rejected';
    }
  /** A new approval policy is active at this party. */
  | {
      readonly event: 'approval-policy';
      readonly party: PartyName;
      /** Its hash, hex. */
      readonly hash: string;
      /** The request that has changed it; missing: it was installed by hand. */
      readonly request?: string | undefined;
    }
  /** The approval policy in force has a test that fails, or an address with a wrong checksum. It stays in force. */
  | {
      readonly event: 'approval-policy-warning';
      readonly party: PartyName;
      /** Its hash, hex. */
      readonly hash: string;
      readonly reason: string;
    }
  /** A peer has another approval policy than this party, or only one of them has one. */
  | {
      readonly event: 'approval-policy-differs';
      readonly party: PartyName;
      readonly peer: PartyName;
      /** The hash of the peer's policy; absent if it has none. */
      readonly hash?: string | undefined;
    }
  /** A request with an idempotency key is now durable: it continues without its caller, and after a restart. */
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
  /** A key is frozen at this party, or a freeze is lifted: that of its operator, or the freeze `id` of `person`. */
  | {
      readonly event: 'freeze';
      readonly party: PartyName;
      readonly keyId: string;
      readonly frozen: boolean;
      readonly person?: string | undefined;
      readonly id?: string | undefined;
    }
  /** A check of oblivious transfers has failed: `peer` has cheated, or is broken. The pairwise setup is never used again. */
  | {
      readonly event: 'setup-void';
      readonly party: PartyName;
      readonly keyId: string;
      readonly peer: PartyName;
      /** False if it could not be erased from the disk. */
      readonly erased: boolean;
    }
  /** The settings and cluster file were reloaded, or the reload failed and nothing changed. */
  | {
      readonly event: 'reloaded';
      readonly party: PartyName;
      /** As with `serving`. */
      readonly approval: string;
      readonly reason?: string | undefined;
    }
  /** The party's TLS certificate was renewed on disk and is used from now on. */
  | { readonly event: 'renewed'; readonly party: PartyName; readonly expires: string }
  /** The daemon accepts no more requests, and is waiting for running operations to finish. */
  | { readonly event: 'stopping'; readonly party: PartyName; readonly operations: number };

/** What the ceremony has come to, as the last event `done` tells it. */
export interface CeremonyDone {
  readonly keyId: string;
  readonly epoch: number;
  readonly curve: string;
  readonly policy: string;
  /** SEC1 uncompressed, hex. */
  readonly publicKey: string;
  readonly message: string;
  readonly messageHash: string;
  /** Hex DER of the first signature, on receivers. */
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
