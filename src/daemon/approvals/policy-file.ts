/**
 * The approval policy in force at this daemon: `approvals.json` in its state folder. Every file that comes into force is in
 * the audit log as a whole, so that the approvals given under it can be checked for ever.
 *
 * A new file must have no flaws (see `flawsOf`). A file that is in force, here or at the others, only causes warnings by them:
 * an earlier version may have accepted it, and no upgrade may stop a daemon.
 */

import { checkFlawless, flawsOf, readApprovalPolicy } from '../../approvals/flaws.js';
import { parseAcceptedPolicy } from '../../approvals/parse.js';
import { APPROVALS_FILE, type ApprovalPolicy, MAX_POLICY_BYTES } from '../../approvals/policy.js';
import { startWarningsOf } from '../../approvals/start-warnings.js';
import { encodeAs } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { savedText } from '../../core/saved-text.js';
import { legible } from '../../core/untrusted.js';
import type { EventSink } from '../../party/events.js';
import type { AuditEventOf } from '../../storage/audit/record.js';
import { isTransient } from '../../storage/files/files.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import type { Recording } from '../recorder.js';
import { describeRequest, identityOf } from '../requests/validate-request.js';
import {
  changeFile,
  contentOf,
  MAX_APPLIED,
  type PolicyChange,
  previousOf,
  readChange,
  type StoredChange,
  storedChange,
} from './stored-changes.js';

/** Most flaws that are reported of one file, and the length of a warning. */
const MAX_WARNINGS = 10;
const MAX_WARNING = 500;

const NEW = 'the new approval policy';

export interface PolicyFileContext extends Pick<Recording, 'audit' | 'record' | 'sync'> {
  readonly self: PartyName;
  readonly emit: EventSink;
}

export class PolicyFile {
  readonly #context: PolicyFileContext;
  readonly #folder: Pick<SecretFolder, 'read' | 'replace'>;
  /** Hash of the last file that is in the audit log. */
  #recorded: string | undefined;
  #policy: ApprovalPolicy | undefined;
  #warnings: readonly string[] = [];
  #isByRequest = false;
  /** The last file that was proposed. One request needs it several times, and its tests can take a second. */
  #proposed: ApprovalPolicy | undefined;

  /** Reads the file in the state folder, if there is one. Throws `CONFIG` or `FILE` when it cannot be used. */
  constructor(context: PolicyFileContext, folder: Pick<SecretFolder, 'read' | 'replace'>) {
    this.#context = context;
    this.#folder = folder;
    this.#recorded = context.audit.approvalPolicy;
    const text = this.#stored();
    if (text === undefined) return;
    const policy = this.#finishChange(parseAcceptedPolicy(text, APPROVALS_FILE));
    const request = policy.hash === this.#recorded ? context.audit.policyRequest : undefined;
    this.#record(policy);
    this.#use(policy, request);
  }

  get policy(): ApprovalPolicy | undefined {
    return this.#policy;
  }

  /** Whether a request has brought the file in force. */
  get isByRequest(): boolean {
    return this.#isByRequest;
  }

  /** The flaws and start warnings of the file in force, each with its remedy. */
  get warnings(): readonly string[] {
    return this.#warnings;
  }

  /**
   * Reads the file, which the user may have changed. Returns whether it is another one. Throws `CONFIG` or `FILE`, and then
   * the last one stays in force.
   */
  read(): boolean {
    const text = this.#stored();
    // If it was removed, the last one stays in force until this daemon ends.
    if (text === undefined) return false;
    if (text !== this.#policy?.text) {
      const policy = readApprovalPolicy(text, APPROVALS_FILE);
      this.#record(policy);
      this.#use(policy);
      return true;
    }
    this.#warn(this.#policy);
    return false;
  }

  /** Puts a file in force that the user of this party has chosen. Throws `CONFIG` when there is something wrong with it. */
  install(text: string): ApprovalPolicy {
    const policy = readApprovalPolicy(text, 'the file');
    this.#record(policy);
    this.#write(policy);
    this.#use(policy);
    return policy;
  }

  /** The file that `text` is, if it can follow the one in force, or is that one. Throws `CONFIG` or `DISAGREEMENT`. */
  next(text: string): ApprovalPolicy {
    if (text === this.#policy?.text) return this.#policy;
    if (text === this.#proposed?.text) return this.#following(this.#proposed);
    const policy = this.#parsed(text);
    checkFlawless(policy, NEW);
    this.#proposed = policy;
    return this.#following(policy);
  }

  /** The policy in a file that people have approved while this party was away. It may have flaws. */
  missed(text: string): ApprovalPolicy {
    return this.#following(this.#parsed(text));
  }

  #parsed(text: string): ApprovalPolicy {
    if (this.#policy !== undefined) return parseAcceptedPolicy(text, NEW);
    throw new MpcError('CONFIG', `${this.#context.self} has no approval policy that could be changed`, {
      hint: INSTALL,
    });
  }

  #following(policy: ApprovalPolicy): ApprovalPolicy {
    const hash = this.#policy?.hash;
    if (policy.previous === hash) return policy;
    throw new MpcError(
      'DISAGREEMENT',
      `${NEW} does not follow ${hash}, which is in force at ${this.#context.self}`,
      {
        hint: `make your changes in a new draft: ecdsa-mpc approvals init FILE --self ${this.#context.self}`,
      },
    );
  }

  /** Puts a proven change in force. `parties` have sent it, if it was missed. Its record in the log is the point of no return. */
  change(policy: ApprovalPolicy, id: string, change: PolicyChange, parties?: PartyName[]): void {
    const { hash, text, previous } = policy;
    const { from, approvals, gateRecords } = change;
    this.#store(previous!, change, this.#readable(previous)?.applied ?? []);
    this.#context.record({
      event: 'approval-policy',
      policy: hash,
      text,
      request: id,
      from,
      approvals,
      gateRecords,
      parties,
      ...proofOf(id, change),
    });
    this.#recorded = hash;
    this.#write(policy);
    this.#markApplied(policy);
    this.#use(policy, id);
  }

  /** Whether the request `id` has ever put `text` in force here. The operator may have gone back to the earlier file since. */
  hasApplied(id: string, text: string): boolean {
    const stored = this.#readable(previousOf(text));
    return (
      stored !== undefined &&
      (stored.applied.includes(id) || (stored.id === id && text === this.#policy?.text))
    );
  }

  /** The change of the file with this hash, if this party knows it. Throws `FILE` when it cannot be read. */
  changeAfter(hash: string): PolicyChange | undefined {
    return readChange(this.#folder, hash)?.change;
  }

  /** A damaged proof must not stop the daemon. It is reported when a peer needs it. */
  #readable(previous: string | null | undefined): StoredChange | undefined {
    try {
      return previous ? readChange(this.#folder, previous) : undefined;
    } catch (error) {
      if (error instanceof MpcError && error.code === 'FILE' && !isTransient(error)) return undefined;
      throw error;
    }
  }

  #store(previous: string, change: PolicyChange, applied: readonly string[]): void {
    const bytes = encodeAs(storedChange, { ...change, applied: applied.slice(-MAX_APPLIED), version: 2 });
    this.#folder.replace(changeFile(previous), bytes);
  }

  /** The mark tells a crash from an operator who went back. If it cannot be written, the next start tries again. */
  #markApplied({ previous, text }: ApprovalPolicy): void {
    const stored = unlessFileFails(() => this.#readable(previous));
    if (stored?.text !== text || stored.applied.includes(stored.id)) return;
    unlessFileFails(() => this.#store(previous!, stored.change, [...stored.applied, stored.id]));
  }

  /** Finishes a change that a crash has cut off after its record. Returns the policy in force. */
  #finishChange(onDisk: ApprovalPolicy): ApprovalPolicy {
    const next = this.#readable(onDisk.hash);
    const isCutOff =
      next !== undefined && next.id === this.#context.audit.policyRequest && !next.applied.includes(next.id);
    const policy = isCutOff ? parseAcceptedPolicy(next.text, NEW) : onDisk;
    if (isCutOff) this.#write(policy);
    this.#markApplied(policy);
    return policy;
  }

  /** Writes a file that the log has as the one in force. */
  #write({ text }: ApprovalPolicy): void {
    this.#context.sync();
    try {
      this.#folder.replace(APPROVALS_FILE, new TextEncoder().encode(text));
    } catch (error) {
      // The earlier one stays in force.
      if (this.#policy !== undefined) this.#record(this.#policy);
      throw error;
    }
  }

  #stored(): string | undefined {
    // In UTF-16 with CRLF a character takes up to four bytes.
    const bytes = this.#folder.read(APPROVALS_FILE, 4 * MAX_POLICY_BYTES, 'see docs/approvals/approvers.md');
    return bytes && savedText(bytes);
  }

  #use(policy: ApprovalPolicy, request?: string): void {
    this.#policy = policy;
    this.#isByRequest = request !== undefined;
    this.#warnings = [...flawsOf(policy)]
      .slice(0, MAX_WARNINGS)
      .map(({ what, hint }) => `${what}: ${hint}`)
      .concat(startWarningsOf(policy))
      .map((warning) => legible(warning, MAX_WARNING));
    const { self, emit } = this.#context;
    emit({ event: 'approval-policy', party: self, hash: policy.hash, request });
    this.#warn(policy);
  }

  #warn({ hash }: ApprovalPolicy): void {
    const { self, emit } = this.#context;
    for (const reason of this.#warnings)
      emit({ event: 'approval-policy-warning', party: self, hash, reason });
  }

  #record({ hash, text }: ApprovalPolicy): void {
    if (hash === this.#recorded) return;
    this.#context.record({ event: 'approval-policy', policy: hash, text });
    this.#recorded = hash;
  }
}

export function unlessFileFails<T>(act: () => T): T | undefined {
  try {
    return act();
  } catch (error) {
    if (error instanceof MpcError && error.code === 'FILE') return undefined;
    throw error;
  }
}

/** The fields by which `audit verify` computes the id of a change from its text. None for a change that version 0.2 has made. */
function proofOf(
  id: string,
  change: PolicyChange,
): Pick<AuditEventOf<'approval-policy'>, 'nonce' | 'client' | 'noteHash'> {
  const asked = describeRequest(change.from, contentOf(change));
  if (asked.id !== id) return {};
  const { nonce, client, noteHash } = identityOf(asked);
  return { nonce, client, noteHash };
}

export const INSTALL = 'install the file that the other parties have: ecdsa-mpc approvals install FILE';
