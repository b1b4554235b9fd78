/**
 * The approval policy in force at this daemon: `approvals.json` in its state folder. Every file that comes into force is in
 * the audit log as a whole, so that the approvals given under it can be checked for ever.
 *
 * Each change by a request is kept beside it, as `approvals-HASH.change` after the file that it has replaced, with the
 * approvals that prove it: for daemons that were away.
 */
import { z } from 'zod';
import { APPROVALS_FILE, type ApprovalPolicy, MAX_POLICY_BYTES } from '../../config/approval-policy.js';
import { decodeAs, encodeAs, UndecodableError } from '../../core/codec.js';
import { MpcError } from '../../core/errors.js';
import { refused } from '../../party/operations/fields.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import type { DaemonContext } from '../context.js';
import { CONTROL_SCHEMAS, type ControlBody } from '../control-messages.js';
import { readApprovalPolicy } from './rules.js';

const MAX_CHANGE_BYTES = 1024 * 1024;

/** A change of the file by a request: who has asked for it, the encoded request, and the approvals. */
export type PolicyChange = ControlBody<'policy-change'>;
/** A file `approvals-HASH.change`. */
export const storedChange = CONTROL_SCHEMAS['policy-change'].extend({ version: z.literal(1) });

const REMOVE = 'remove it: the other parties have it, too';

const changeFile = (previous: string): string => `approvals-${previous}.change`;

export class PolicyFile {
  readonly #context: Pick<DaemonContext, 'self' | 'record' | 'sync' | 'emit'>;
  readonly #folder: Pick<SecretFolder, 'read' | 'replace'>;
  /** Hash of the last file that is in the audit log. */
  #recorded: string | undefined;
  #policy: ApprovalPolicy | undefined;
  /** The last file that was proposed. One request needs it several times, and its tests can take a second. */
  #proposed: ApprovalPolicy | undefined;

  /** Reads the file in the state folder, if there is one. Throws what {@link read} throws. */
  constructor(
    context: Pick<DaemonContext, 'self' | 'audit' | 'record' | 'sync' | 'emit'>,
    folder: Pick<SecretFolder, 'read' | 'replace'>,
  ) {
    this.#context = context;
    this.#folder = folder;
    this.#recorded = context.audit.approvalPolicy;
    this.read();
  }

  get policy(): ApprovalPolicy | undefined {
    return this.#policy;
  }

  /**
   * Reads the file, which the user may have changed. Returns whether it is another one. Throws `CONFIG` or `FILE`, and then
   * the last one stays in force.
   */
  read(): boolean {
    const bytes = this.#folder.read(APPROVALS_FILE, MAX_POLICY_BYTES, 'see docs/approvals.md');
    // If it was removed, the last one stays in force until this daemon ends.
    if (bytes === undefined) return false;
    const policy = readApprovalPolicy(new TextDecoder().decode(bytes), APPROVALS_FILE);
    if (policy.hash === this.#policy?.hash) return false;
    this.#record(policy);
    this.#use(policy);
    return true;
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
    const { self } = this.#context;
    if (this.#policy === undefined)
      throw new MpcError('CONFIG', `${self} has no approval policy that could be changed`, { hint: INSTALL });
    if (text === this.#policy.text) return this.#policy;
    if (text !== this.#proposed?.text) this.#proposed = readApprovalPolicy(text, 'the new approval policy');
    if (this.#proposed.previous === this.#policy.hash) return this.#proposed;
    throw refused(
      `the new approval policy does not follow ${this.#policy.hash}, which is in force at ${self}`,
    );
  }

  /** Puts a file in force that the request `id` has brought, and that was found to be approved. */
  change(policy: ApprovalPolicy, id: string, change: PolicyChange): void {
    const { hash, text, previous } = policy;
    const { from } = change;
    const approvals = [...change.approvals];
    this.#context.record({ event: 'approval-policy', policy: hash, text, request: id, from, approvals });
    this.#recorded = hash;
    this.#write(policy, { name: changeFile(previous!), change });
    this.#use(policy, id);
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
  #write({ text }: ApprovalPolicy, by?: { readonly name: string; readonly change: PolicyChange }): void {
    this.#context.sync();
    try {
      if (by) this.#folder.replace(by.name, encodeAs(storedChange, { ...by.change, version: 1 }));
      this.#folder.replace(APPROVALS_FILE, new TextEncoder().encode(text));
    } catch (error) {
      // The earlier one stays in force.
      if (this.#policy !== undefined) this.#record(this.#policy);
      throw error;
    }
  }

  #use(policy: ApprovalPolicy, request?: string): void {
    const { self, emit } = this.#context;
    this.#policy = policy;
    emit({ event: 'approval-policy', party: self, hash: policy.hash, request });
  }

  #record({ hash, text }: ApprovalPolicy): void {
    if (hash === this.#recorded) return;
    this.#context.record({ event: 'approval-policy', policy: hash, text });
    this.#recorded = hash;
  }
}

export const INSTALL = 'install the file that the other parties have: ecdsa-mpc approvals install FILE';
