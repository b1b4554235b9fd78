/** A daemon's metrics in the Prometheus format. They never contain a message or a signature. */

import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import type { Status } from '../../signer/api/schemas.js';
import type { PartyEvent } from '../../signer/party/events.js';
import { decoderRefusals } from '../../signer/party/signing/refusals.js';
import type { Capacity } from '../../signer/service/capacity.js';
import type { KeyState } from '../../signer/service/describe/describe.js';
import type { Expiries } from './expiries.js';

const PREFIX = 'ecdsa_mpc_';
const BUCKETS_SECONDS = [0.02, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60];

const seconds = (iso: string): number => Date.parse(iso) / 1000;

export class Metrics implements Disposable {
  readonly #registry = new Registry();
  readonly #requests: Counter<'operation' | 'asker'>;
  readonly #decisions: Counter<'decision'>;
  readonly #ended: Counter<'operation' | 'result'>;
  readonly #voidSetups: Counter<'peer'>;
  readonly #responses: Counter<'status'>;
  readonly #refused: (kind: unknown) => void;
  readonly #operationSeconds: Histogram<'operation'>;

  readonly #measure: () => MetricsSnapshot | Promise<MetricsSnapshot>;
  /** The latest measurement, from which the gauges take their values. */
  #measured: MetricsSnapshot | undefined;

  /**
   * `measure` is called at each scrape and supplies the values of the gauges. Counters are updated as events
   * occur.
   */
  constructor(measure: () => MetricsSnapshot | Promise<MetricsSnapshot>) {
    this.#measure = measure;
    const registers = [this.#registry];
    const counter = <L extends string>(name: string, help: string, labelNames: readonly L[]): Counter<L> =>
      new Counter({ registers, name: `${PREFIX}${name}`, help, labelNames });
    this.#requests = counter('requests_total', 'Requests, by operation and initiator', [
      'operation',
      'asker',
    ]);
    this.#decisions = counter('decisions_total', 'Decisions of this party on requests of its peers', [
      'decision',
    ]);
    this.#ended = counter('requests_ended_total', 'Requests that have ended, by operation and result', [
      'operation',
      'result',
    ]);
    this.#voidSetups = counter(
      'void_setups_total',
      'Pairwise setups invalidated by a failed oblivious transfer check, by the peer at fault',
      ['peer'],
    );
    this.#responses = counter('api_responses_total', 'Responses of the API, by HTTP status', ['status']);
    const refusals = counter(
      'decoder_refusals_total',
      'Messages that a decoder has refused, by message type',
      ['kind'],
    );
    this.#refused = (kind) => refusals.inc({ kind: String(kind) });
    decoderRefusals.subscribe(this.#refused);
    this.#operationSeconds = new Histogram({
      registers,
      name: `${PREFIX}operation_seconds`,
      help: 'Time that operations ran, without waiting for approval',
      labelNames: ['operation'],
      buckets: BUCKETS_SECONDS,
    });
    const measured = (): MetricsSnapshot => this.#measured!;
    const gauge = <L extends string>(
      name: string,
      help: string,
      labelNames: readonly L[],
      read: GaugeCollector<L>,
    ): void => {
      new Gauge({
        registers,
        name: `${PREFIX}${name}`,
        help,
        labelNames,
        collect() {
          this.reset();
          read(measured(), (value, labels) => this.set(labels, value));
        },
      });
    };
    const single = (name: string, help: string, read: (measured: MetricsSnapshot) => number): void =>
      gauge(name, help, [], (snapshot, set) => set(read(snapshot), {}));
    gauge('info', 'The version of the program', ['version'], ({ version }, set) => set(1, { version }));
    single('started_timestamp_seconds', 'When this daemon started', ({ since }) => seconds(since));
    gauge('link_up', 'Whether a peer is connected', ['peer'], ({ links }, set) => {
      for (const { peer, up } of links) set(up ? 1 : 0, { peer });
    });
    gauge('link_round_trip_seconds', 'Round-trip time to a peer', ['peer'], ({ links }, set) => {
      for (const { peer, roundTripMillis } of links)
        if (roundTripMillis !== undefined) set(roundTripMillis / 1000, { peer });
    });
    gauge(
      'clock_difference_seconds',
      'How far the clock of a peer is ahead, if the clocks differ',
      ['peer'],
      ({ links }, set) => {
        for (const { peer, clockAheadSeconds } of links)
          if (clockAheadSeconds) set(clockAheadSeconds, { peer });
      },
    );
    const expiry = 'When an X.509 certificate expires';
    gauge(
      'certificate_expiry_timestamp_seconds',
      expiry,
      ['name'],
      ({ party, certificateExpires, links, expiries = {} }, set) => {
        set(seconds(certificateExpires), { name: party });
        for (const { peer, certificateExpires: expires } of links)
          if (expires !== undefined) set(seconds(expires), { name: peer });
        for (const [name, end] of Object.entries(expiries))
          if (Number.isFinite(end) && !name.startsWith('ssh:')) set(end / 1000, { name });
      },
    );
    // SSH certificates have a separate metric. They are often valid for only hours, so they need a different
    // alert from X.509 certificates.
    gauge(
      'ssh_certificate_expiry_timestamp_seconds',
      'When a certificate of the ssh-agent expires',
      ['name'],
      ({ expiries = {} }, set) => {
        for (const [name, end] of Object.entries(expiries))
          if (Number.isFinite(end) && name.startsWith('ssh:')) set(end / 1000, { name });
      },
    );
    const capacity =
      (field: 'used' | 'limit'): GaugeCollector<'resource'> =>
      ({ capacity = {} }, set) => {
        for (const [resource, usage] of Object.entries(capacity)) if (usage) set(usage[field], { resource });
      };
    gauge('capacity_used', 'How much of a limited resource is in use', ['resource'], capacity('used'));
    gauge('capacity_limit', 'The usage at which a resource is full', ['resource'], capacity('limit'));
    single('notifications_failing', 'Whether a notification is undelivered', (status) =>
      status.notifications?.problem ? 1 : 0,
    );
    single('webhooks_pending', 'Undelivered webhooks', ({ webhooksPending = 0 }) => webhooksPending);
    single(
      'requests_waiting_here',
      'Requests that wait for a decision of this party',
      ({ waitingHere }) => waitingHere,
    );
    single('requests_open', 'Requests that have not ended', ({ requests }) => requests);
    single('operations_running', 'Operations that run', ({ operations }) => operations.length);
    gauge(
      'presignatures_ready',
      'Presignatures ready for use',
      ['key', 'quorum'],
      ({ presignatures }, set) => {
        for (const { key, quorum, ready } of presignatures) set(ready, { key, quorum: quorum.join(',') });
      },
    );
    gauge('keys', 'Stored keys', ['state'], ({ allKeys, damaged }, set) => {
      for (const state of ['complete', 'pending', 'recovered'])
        set(allKeys.filter(({ share }) => share === state).length, { state });
      set(damaged, { state: 'damaged' });
    });
    single(
      'keys_backed_up',
      'Stored keys of which every share has a backup, also at the peers that must keep a copy',
      ({ backups }) => backups.complete,
    );
    single(
      'keys_needing_backup_copies',
      'Stored keys that need a refresh, because a holder lacks a current copy of the backup of a peer',
      ({ backups }) => backups.needRefresh ?? 0,
    );
    single(
      'keys_with_shared_recovery_key',
      'Stored keys of which one recovery key opens the backups of a quorum',
      ({ backups }) => (backups.sharedRecoveryKeys ?? []).reduce((sum, { keys }) => sum + keys, 0),
    );
    gauge(
      'backup_state',
      '1 for the state of the backups of this party',
      ['state'],
      ({ backups, party }, set) => {
        const own = backups.parties?.find((each) => each.party === party)?.state;
        for (const state of ['ready', 'failing', 'declined', 'undecided'])
          set(Number(state === own), { state });
      },
    );
    single(
      'backup_problems',
      'Reasons why backups or manifests of this party are not current or not safe, such as a missing folder',
      ({ backups }) => backups.problems?.length ?? 0,
    );
    single(
      'approval_policy_differences',
      'Peers with another approval policy',
      ({ approvalPolicy }) => approvalPolicy.otherAt.length,
    );
    single(
      'key_attribute_differences',
      'Keys with other attributes at a peer',
      (status) => status.differentAttributes?.length ?? 0,
    );
    single('disk_stalled', 'Whether the disk of the state folder is slow or hangs', ({ isDiskStalled }) =>
      Number(isDiskStalled),
    );
    single(
      'outbox_problems',
      'Ethereum accounts with a nonce gap or a stuck transaction',
      (status) => status.outboxProblems?.length ?? 0,
    );
    gauge('node_up', 'Whether an Ethereum node works', ['chain', 'node'], ({ nodes = [] }, set) => {
      for (const { chain, number, problem } of nodes)
        set(Number(problem === undefined), { chain: `${chain}`, node: `${number}` });
    });
    gauge('node_block', 'The latest block of an Ethereum node', ['chain', 'node'], ({ nodes = [] }, set) => {
      for (const { chain, number, block } of nodes)
        if (block !== undefined) set(block, { chain: `${chain}`, node: `${number}` });
    });
    gauge(
      'balance',
      'The balance of a key, in whole coins or tokens',
      ['key', 'name', 'chain', 'asset'],
      ({ accounts = [] }, set) => {
        for (const { key, keyName: name = '', chain, balances } of accounts)
          for (const { asset, amount } of balances)
            if (amount !== undefined) set(Number(amount), { key, name, chain: `${chain}`, asset });
      },
    );
    gauge(
      'gas_payments_left',
      'For how many payments the coin of a key covers the fees',
      ['key', 'name', 'chain'],
      ({ accounts = [] }, set) => {
        for (const { key, keyName: name = '', chain, paymentsLeft } of accounts)
          if (paymentsLeft !== undefined) set(paymentsLeft, { key, name, chain: `${chain}` });
      },
    );
    single(
      'limit_problems',
      'Reasons why the limits of the rules do not work normally',
      (status) => status.limitProblems?.length ?? 0,
    );
    single(
      'payment_id_problems',
      'Reasons why payment ids do not work normally',
      (status) => status.paymentIdProblems?.length ?? 0,
    );
    single('keys_frozen', 'Stored keys that are frozen at this party', ({ frozen }) => frozen);
    gauge('key_epoch', 'Epoch of a stored key', ['key'], ({ allKeys }, set) => {
      for (const { keyId, epoch } of allKeys) set(epoch, { key: keyId });
    });
    gauge(
      'key_backup_timestamp_seconds',
      'Time of the newest backup of the current share; 0 for none',
      ['key'],
      ({ allKeys }, set) => {
        for (const { keyId, backedUp } of allKeys)
          set(backedUp === undefined ? 0 : seconds(backedUp), { key: keyId });
      },
    );
    gauge(
      'key_share_age_seconds',
      'Time since the shares of a key were made, by a refresh, a resharing or with the key',
      ['key'],
      ({ allKeys }, set) => {
        for (const { keyId, ageSeconds } of allKeys) set(ageSeconds, { key: keyId });
      },
    );
    single(
      'refresh_every_seconds',
      'The setting refreshEvery; 0 for none',
      ({ refresh }) => refresh?.everySeconds ?? 0,
    );
    single(
      'refresh_problems',
      'Reasons why keys that are due for a scheduled refresh were skipped or have failed',
      ({ refresh }) => refresh?.problems.length ?? 0,
    );
    single('audit_records', 'Records in the audit log', ({ audit }) => audit.n);
  }

  /** Updates the counter that corresponds to `event`, if there is one. */
  count(event: PartyEvent): void {
    if (event.event === 'request') this.#requests.inc({ operation: event.operation, asker: event.from });
    // A `decision` event without `peer` is this party's own decision.
    else if (event.event === 'decision' && event.peer === undefined)
      this.#decisions.inc({ decision: event.decision });
    else if (event.event === 'request-ended')
      this.#ended.inc({ operation: event.operation, result: resultOf(event) });
    else if (event.event === 'setup-void') this.#voidSetups.inc({ peer: event.peer });
  }

  answered(status: number): void {
    this.#responses.inc({ status });
  }

  [Symbol.dispose](): void {
    decoderRefusals.unsubscribe(this.#refused);
  }

  took(operation: string, millis: number): void {
    this.#operationSeconds.observe({ operation }, millis / 1000);
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  async text(): Promise<string> {
    this.#measured = await this.#measure();
    return await this.#registry.metrics();
  }
}

/**
 * The input of the gauges: the daemon's status, plus data that the status omits. An example is the full list
 * of keys, which can have thousands of entries.
 */
export interface MetricsSnapshot extends Status {
  readonly allKeys: readonly (KeyState & { readonly ageSeconds: number })[];
  readonly capacity?: Capacity;
  readonly expiries?: Expiries;
  readonly webhooksPending?: number | undefined;
  readonly damaged: number;
  readonly frozen: number;
  readonly isDiskStalled: boolean;
}

/** Sets the values of one gauge from a measurement, by calling `set` with each value and its labels. */
type GaugeCollector<L extends string> = (
  measured: MetricsSnapshot,
  set: (value: number, labels: Partial<Record<L, string>>) => void,
) => void;

const resultOf = ({ done, code }: Extract<PartyEvent, { event: 'request-ended' }>): string =>
  done ? 'done' : code === 'UNDECIDED' ? 'undecided' : 'failed';
