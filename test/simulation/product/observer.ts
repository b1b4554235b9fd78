/**
 * Turns what one party records and stores into observations for the model. All checks are left to the model.
 */

import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { freezesOf } from '#src/signer/party/freezes/freezes.js';
import { describeKeys } from '#src/signer/service/describe/describe.js';
import { type AuditEvent, type AuditEventOf, recordLine, startOf } from '#src/signer/storage/audit/record.js';
import type { Machine } from '../machine.js';
import { standing } from './approvers.js';
import type { Cluster } from './cluster.js';
import { type Fact, joined } from './model/trace.js';

/** After these records, keys or the approval policy may have changed. */
const CHANGES: ReadonlySet<AuditEvent['event']> = new Set([
  'terms',
  'holders',
  'backup',
  'share-erased',
  'approval-policy',
] as const);

export class Observer {
  /** Set during `keys confirm`, whose change of attributes is the effect of no request. */
  isConfirming = false;
  readonly #machine: Machine;
  readonly #cluster: Cluster;
  /**
   * The last observed state of each key, each request and the approval policy. It is used to detect changes.
   */
  readonly #noted = new Map<string, string>();
  /**
   * The id of the request that caused each change. The map's keys are policy hashes, `KEY EPOCH` for
   * sharings, and key ids for attributes that are being stored.
   */
  readonly #causes = new Map<string, string | undefined>();
  #isOutdated = false;

  constructor(machine: Machine, cluster: Cluster) {
    this.#machine = machine;
    this.#cluster = cluster;
    machine.distort = (honest) => async (options, body) => {
      const request = cluster.trace.last('requested', { id: options.operation.slice(0, 64) });
      if (request === undefined || request.operation === 'sign') return await honest(options, body);
      this.look();
      // A session's name begins with the request id and the attempt number, so this detects the first session
      // of each attempt.
      if (this.#isNew(request.id, Number.parseInt(options.operation.slice(64), 10)))
        cluster.note({ type: 'began', party: machine.self, id: request.id });
      const watched: typeof body = (run) => {
        cluster.backups.opened(run.sid, options.descriptor);
        return body(run);
      };
      return await honest(options, watched).finally(() => this.#lookSoon());
    };
  }

  started(): void {
    this.#cluster.note({ type: 'started', party: this.#machine.self });
    this.#cluster.backups.started(this.#machine.life!.context.store);
    this.#isOutdated = true;
    this.look();
  }

  lost(hasBackups: boolean, isCurrent: boolean, usesCopies: boolean): void {
    this.look();
    this.#cluster.backups.look();
    this.#noted.clear();
    this.#cluster.note({ type: 'lost', party: this.#machine.self, hasBackups, isCurrent, usesCopies });
  }

  recorded(event: AuditEvent): void {
    const cluster = this.#cluster;
    const party = this.#machine.self;
    // Encode the record only to validate it. This throws if the real audit log would refuse the record.
    recordLine(event, startOf(party), new Date(0));
    if (CHANGES.has(event.event)) this.#lookSoon();
    if (event.event === 'requested') this.#requested(event);
    if (event.event === 'signing') this.#signing(event);
    if (event.event === 'done' && event.signatures !== undefined)
      this.#whenStored(() => this.#effect(event.id));
    if (event.event === 'failed') this.#failed(event);
    if (event.event === 'failed' || event.event === 'decided') this.#mayDeny(event);
    if (event.event === 'erased')
      cluster.note({ type: 'erased', party, key: cluster.nameOf(event.key), why: event.why! });
    if (event.event === 'approval-policy' && this.#machine.life)
      this.#causes.set(event.policy, event.request);
    if (event.event === 'terms' && !event.parties && !this.isConfirming)
      this.#causes.set(event.key, this.#lastSession(event.key));
    if ((event.event === 'approval' || event.event === 'rejection') && event.decision === 'rejected')
      this.#heard(`${event.id} ${event.person}`);
    if (event.event === 'freeze') this.#heard(event.freeze);
    if (event.event === 'freeze' && event.by === 'operator')
      cluster.note({ type: 'frozen', party, key: cluster.nameOf(event.key) });
    if (event.event === 'suspension' && event.suspended) {
      const author = /^relayed for (\w+)/.exec(event.reason ?? '')?.[1] ?? event.by;
      // After losing its machine, the party that issued a suspension can get it back only if it had reached a
      // peer.
      const { trace } = cluster;
      const lost = trace.last('lost', { party })?.n ?? -1;
      const mayArrive = ({ name, n }: Fact<'prohibited'>): boolean =>
        author !== party || n > lost || trace.all('heard', { name }).some((each) => each.party !== party);
      this.#heard(
        trace.all('prohibited', { subject: event.person, party: author }).findLast(mayArrive)?.name,
      );
    }
    if (event.event === 'unfreeze' && event.request !== undefined) {
      this.#whenStored(() => this.#effect(event.request));
      if (cluster.trace.isHonest(party))
        cluster.note({ type: 'lifted', party, name: event.freeze!, isLocal: false });
    }
  }

  /**
   * Called after each message with decisions. Checks whether a peer has reported a freeze by its own
   * operator, because no audit record shows that.
   */
  heardDecisions(): void {
    const { life, self } = this.#machine;
    const cluster = this.#cluster;
    for (const { party, name, subject, by } of standing(cluster, 'freeze')) {
      const isReported =
        life && by === undefined && freezesOf(life.context.store).isByPeer(party, cluster.idOf(subject));
      if (isReported && party !== self && this.#isNew(name, true)) this.#heard(name);
    }
  }

  /**
   * Adds any changes of the approval policy and the keys to the trace. A simulated disk failure is suspended
   * meanwhile, so that it does not affect or count these reads.
   */
  look(): void {
    const machine = this.#machine;
    const { life, self: party, diskFault } = machine;
    if (life === undefined) return;
    // Also check the list of recovering keys, because no audit record shows that a recovered key has been
    // released for use.
    if (!this.#isNew('recovering', recoveryStateOf(life.context.store).keys) && !this.#isOutdated) return;
    this.#isOutdated = false;
    const cluster = this.#cluster;
    const { policy } = life.context.policyApprovals.file;
    if (policy !== undefined && this.#isNew('policy', policy.hash)) {
      const id = this.#causes.get(policy.hash);
      this.#effect(id);
      cluster.note({ type: 'policy', party, id, hash: policy.hash, file: JSON.parse(policy.text) });
    }
    machine.diskFault = undefined;
    const { keys } = describeKeys(life.context.store);
    machine.diskFault = diskFault;
    for (const {
      keyId,
      name,
      kinds,
      state,
      awaitsTerms: awaitsAttributes,
      policy,
      epoch,
      unfinished = epoch,
      share,
      backedUp,
    } of keys) {
      const id = this.#isNew(`attributes ${keyId}`, [name, kinds, state, awaitsAttributes])
        ? this.#causes.get(keyId)
        : undefined;
      // A request can change attributes that came from a backup manifest, even before they have been
      // verified.
      const isRequested = id !== undefined && !recoveryStateOf(life.context.store).lacksAttributes(keyId);
      const attributes = awaitsAttributes && !isRequested ? undefined : { name, kinds, state };
      this.#causes.delete(keyId);
      this.#effect(id);
      if (!this.#causes.has(`${keyId} ${unfinished}`))
        this.#causes.set(`${keyId} ${unfinished}`, this.#lastSession(keyId));
      if (share === 'complete') this.#effect(this.#causes.get(`${keyId} ${epoch}`));
      const listed = {
        attributes,
        unverifiedName: attributes === undefined ? name : undefined,
        isToBeDeleted: state === 'pending-deletion',
        policy,
        epoch,
        share,
        isBackedUp: backedUp !== undefined,
      };
      if (this.#isNew(keyId, listed))
        cluster.note({ type: 'key', party, key: cluster.nameOf(keyId), id, ...listed });
    }
  }

  #lookSoon(): void {
    this.#isOutdated = true;
    this.#cluster.world.after(0, () => {
      this.#isOutdated = true;
      this.look();
    });
  }

  #isNew(subject: string, value: unknown): boolean {
    const [before, text] = [this.#noted.get(subject), JSON.stringify([value])];
    this.#noted.set(subject, text);
    return text !== before;
  }

  #lastSession(keyId: string): string | undefined {
    const { trace } = this.#cluster;
    const key = this.#cluster.nameOf(keyId);
    return trace
      .all('began', { party: this.#machine.self })
      .findLast(({ id }) => trace.last('requested', { id, key }))?.id;
  }

  #requested(event: AuditEventOf<'requested'>): void {
    const { id, from, operation, key, lot: batchOperation, items, paymentRequest, payments = [] } = event;
    const cluster = this.#cluster;
    const [tag] = payments;
    if (cluster.trace.last('requested', { id }) !== undefined) return;
    const parts = items?.flatMap((item, at) => {
      const known = cluster.messages.get(item.split(' ')[1]!);
      if (known) cluster.invoices.orders.requested(known, payments[at]?.batch);
      return known ?? [];
    });
    cluster.note({
      type: 'requested',
      party: from,
      id,
      operation,
      key: key && cluster.nameOf(key),
      batch: batchOperation,
      role: tag && (paymentRequest ? 'payment request' : tag.replaces ? 'replacement' : 'signing'),
      of: tag?.request,
      quorum: paymentRequest && event.quorum,
      ids: tag && payments.map((each) => each.id),
      batches: tag && payments.map((each) => each.batch),
      message: joined(parts ?? []),
    });
  }

  #failed({ id, state, code, reason }: AuditEventOf<'failed'>): void {
    const cluster = this.#cluster;
    const party = this.#machine.self;
    if (code === 'BUG') cluster.note({ type: 'broke', party, reason: `reports a bug: ${reason}` });
    if (state && cluster.trace.last('requested', { id, party }) && !cluster.trace.last('accepted', { id }))
      this.#whenStored(() => cluster.note({ type: 'failed', party, id, reason: `${code}: ${reason}` }));
  }

  /**
   * Notes a denial by the approval policy. A denial after the request was first approved appears only in the
   * initiator's `failed` record, which names the peer if it was a peer's.
   */
  #mayDeny(record: AuditEventOf<'decided' | 'failed'>): void {
    const { event, id, reason = '' } = record;
    const { self } = this.#machine;
    // A withdrawal can quote the denial of another request for the same payment, which is noted by itself.
    if (record.event === 'failed' && record.state === 'cancelled') return;
    if (!/denied by the approval policy|exceed a limit/.test(reason)) return;
    if (event === 'failed' && !this.#cluster.trace.last('requested', { id, party: self })) return;
    const party = /^(\w+) refused/.exec(reason)?.[1] ?? self;
    // A new policy is applied to the open requests at once, so note the policy first.
    this.look();
    this.#cluster.note({ type: 'denied', party, id, reason });
  }

  #signing({ id, quorum, rule, approvers = [] }: AuditEventOf<'signing'>): void {
    this.look();
    this.#cluster.note({ type: 'signing', party: this.#machine.self, id, quorum, rule, approvers });
  }

  #effect(id: string | undefined): void {
    const party = this.#machine.self;
    if (id && !this.#cluster.trace.last('effect', { party, id }))
      this.#cluster.note({ type: 'effect', party, id });
    if (id) this.#effect(this.#cluster.trace.last('requested', { id, role: 'signing' })?.of);
  }

  #heard(name: string | undefined): void {
    if (name !== undefined)
      this.#whenStored(() => this.#cluster.note({ type: 'heard', party: this.#machine.self, name }));
  }

  /**
   * Calls `stored` once the latest audit record is on disk, unless the daemon exits or the disk fails first.
   */
  #whenStored(stored: () => void): void {
    const machine = this.#machine;
    const { life } = machine;
    const since = this.#cluster.world.time;
    const isStored = (): boolean => machine.life === life && (machine.diskFault?.until ?? -1) < since;
    life?.clock.after(0, () =>
      life.context.synced().then(
        () => isStored() && stored(),
        () => {},
      ),
    );
  }
}
