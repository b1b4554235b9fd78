/**
 * The approval policy in force at this daemon: `approvals.json` in its state folder. Every file that comes into force is in
 * the audit log as a whole, so that the approvals given under it can be checked for ever.
 *
 * Each change by a request is kept beside it, as `approvals-HASH.change` after the file that it has replaced, with the
 * approvals that prove it: for daemons that were away.
 *
 * A new file must have no flaws (see `flawsOf`). A file that is in force, here or at the others, only causes warnings by them:
 * an earlier version may have accepted it, and no upgrade may stop a daemon.
 */
import { z } from 'zod';
import { personalApprovalSchema } from '../../approvals/assertion.js';
import { checkFlawless, flawsOf, readApprovalPolicy } from '../../approvals/flaws.js';
import { parseAcceptedPolicy } from '../../approvals/parse.js';
import { APPROVALS_FILE, type ApprovalPolicy, MAX_POLICY_BYTES } from '../../approvals/policy.js';
import { decodeAs, encodeAs, UndecodableError } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { savedText } from '../../core/saved-text.js';
import { printable } from '../../core/untrusted.js';
import type { EventSink } from '../../party/events.js';
import { refused } from '../../party/operations/fields.js';
import { requestSchema } from '../../party/operations/table.js';
import type { AuditEventOf } from '../../storage/audit/record.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import { CONTROL_SCHEMAS, type ControlBody, MAX_APPROVALS } from '../control-messages.js';
import type { Recording } from '../recorder.js';
import { describeRequest, identityOf } from '../requests/validate-request.js';

const MAX_CHANGE_BYTES = 1024 * 1024;

/** A change of the file by a request: who has asked for it, the encoded request, and the approvals. */
export type PolicyChange = ControlBody<'policy-change'>;
/** A file `approvals-HASH.change`. */
export const storedChange = CONTROL_SCHEMAS['policy-change'].extend({
  approvals: z.array(personalApprovalSchema).max(MAX_APPROVALS),
  version: z.literal(1),
});

/** Most warnings about one file, and their length. */
const MAX_WARNINGS = 10;
const MAX_WARNING = 500;

const REMOVE = 'remove the file: the other parties have a copy';

const NEW = 'the new approval policy';

const changeFile = (previous: string): string => `approvals-${previous}.change`;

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
  /** Ids of the requests whose changes this daemon has put in force. */
  readonly #made = new Set<string>();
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
    if (text !== undefined) this.#take(parseAcceptedPolicy(text, APPROVALS_FILE));
  }

  get policy(): ApprovalPolicy | undefined {
    return this.#policy;
  }

  /** Whether a request has brought the file in force since this daemon has started. */
  get isByRequest(): boolean {
    return this.#isByRequest;
  }

  /** The flaws of the file in force, each with its remedy. */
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
      this.#take(readApprovalPolicy(text, APPROVALS_FILE));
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
    throw refused(`${NEW} does not follow ${hash}, which is in force at ${this.#context.self}`);
  }

  /** Puts a file in force that the request `id` has brought, and that was found to be approved. */
  change(policy: ApprovalPolicy, id: string, change: PolicyChange): void {
    const { hash, text, previous } = policy;
    const { from } = change;
    const approvals = [...change.approvals];
    const bytes = encodeAs(storedChange, { ...change, version: 1 });
    this.#context.record({
      event: 'approval-policy',
      policy: hash,
      text,
      request: id,
      from,
      approvals,
      ...proofOf(id, change),
    });
    this.#recorded = hash;
    this.#write(policy, { name: changeFile(previous!), bytes });
    this.#made.add(id);
    this.#use(policy, id);
  }

  /** Whether this daemon has made the change of the request `id`. Its operator may have gone back to the earlier file since. */
  hasMade(id: string): boolean {
    return this.#made.has(id);
  }

  /** The change of the file with this hash, if this party knows it. Throws `FILE` when it cannot be read. */
  changeAfter(hash: string): PolicyChange | undefined {
    const name = changeFile(hash);
    const bytes = this.#folder.read(name, MAX_CHANGE_BYTES, REMOVE);
    if (bytes === undefined) return undefined;
    try {
      const { version: _version, ...change } = decodeAs(storedChange, bytes, MAX_CHANGE_BYTES);
      return change;
    } catch (error) {
      if (!(error instanceof UndecodableError)) throw error;
      throw new MpcError('FILE', `${name} in the state folder is damaged`, { hint: REMOVE });
    }
  }

  /** Writes a file that the log has as the one in force, after the change that has brought it. */
  #write({ text }: ApprovalPolicy, by?: { readonly name: string; readonly bytes: Uint8Array }): void {
    this.#context.sync();
    try {
      if (by) this.#folder.replace(by.name, by.bytes);
      this.#folder.replace(APPROVALS_FILE, new TextEncoder().encode(text));
    } catch (error) {
      // The earlier one stays in force.
      if (this.#policy !== undefined) this.#record(this.#policy);
      throw error;
    }
  }

  #stored(): string | undefined {
    // In UTF-16 with CRLF a character takes up to four bytes.
    const bytes = this.#folder.read(APPROVALS_FILE, 4 * MAX_POLICY_BYTES, 'see docs/approvals.md');
    return bytes && savedText(bytes);
  }

  /** Puts the file of the state folder in force. */
  #take(policy: ApprovalPolicy): void {
    this.#record(policy);
    this.#use(policy);
  }

  #use(policy: ApprovalPolicy, request?: string): void {
    this.#policy = policy;
    this.#isByRequest = request !== undefined;
    this.#warnings = [...flawsOf(policy)]
      .slice(0, MAX_WARNINGS)
      .map(({ what, hint }) => printable(`${what}: ${hint}`, MAX_WARNING));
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

/** The fields by which `audit verify` computes the id of a change from its text. None for a change that version 0.2 has made. */
function proofOf(
  id: string,
  { from, request }: PolicyChange,
): Pick<AuditEventOf<'approval-policy'>, 'nonce' | 'client' | 'noteHash'> {
  const asked = describeRequest(from, decodeAs(requestSchema, request, request.length));
  if (asked.id !== id) return {};
  const { nonce, client, noteHash } = identityOf(asked);
  return { nonce, client, noteHash };
}

export const INSTALL = 'install the file that the other parties have: ecdsa-mpc approvals install FILE';
