/**
 * The types with which a test decides on the requests of a throw-away cluster. This file imports nothing, so
 * that an application can compile it without the types of Node.js and of the daemon.
 */

/** A request that waits for approvers. */
export interface WaitingRequest {
  readonly id: string;
  /** The requester's note. */
  readonly note: string | undefined;
  /** The summaries of the first few messages, as approvers see them. */
  readonly contents: readonly string[];
}

export interface NextRequestOptions {
  /** Ends the waiting. Without a signal, the waiting ends with `TIMEOUT` after 30 seconds. */
  readonly signal?: AbortSignal | undefined;
}

export interface ApprovalOptions {
  /** The party at whose console the approver decides. By default, the approvers of a request take turns. */
  readonly console?: 'alice' | 'bob' | 'charlie' | undefined;
}

export interface RejectionOptions extends ApprovalOptions {
  /** The reason, which the requester's error quotes. */
  readonly reason?: string | undefined;
}
