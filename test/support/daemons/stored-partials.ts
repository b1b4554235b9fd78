/** Runs durable payments among in-memory daemons. A test can kill a daemon at any frame. */
import assert from 'node:assert/strict';
import { setImmediate as turn } from 'node:timers/promises';
import { z } from 'zod';
import { toHex } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import type { PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { decodeFrame, type Frame } from '#src/mpc/protocol/session/frames.js';
import type { RequestCaller, RequestEnd } from '#src/signer/daemon/requests/own-request.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import type { SignRequest } from '#src/signer/party/operations/sign.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import type { AuditRecord } from '#src/signer/storage/audit/record.js';
import { folderOnDisk } from '#src/signer/storage/files/folder.js';
import { policyWith } from '../approvals/people.js';
import { OwnTotals } from '../approvals/spending.js';
import { valuesOf } from '../protocol/memory-network.js';
import { Homes } from '../storage/stores.js';
import { until } from '../until.js';
import { TestClock } from './clock.js';
import { COINS, type Coin, type CoinCurve } from './coins.js';
import { type DaemonSettings, Daemons, nobody, signContent } from './daemons.js';

const RULE = { name: 'small', operation: 'sign', perDay: '9999', approvals: 0 };
const REFRESH = { name: 'refresh', operation: 'refresh', approvals: 0 };

export const REQUEST_MILLIS = 3_600_000;

/**
 * A clock on which short pauses run 100 times faster. Longer timers, such as expiries and waits for absent
 * parties, fire only when the test advances the clock.
 */
class HastyClock extends TestClock {
  override now(): Date {
    return new Date(Date.now() + super.millis());
  }

  override millis(): number {
    return systemClock.millis() + super.millis();
  }

  override after(millis: number, act: () => void): Disposable {
    return millis > 5_000 ? super.after(millis, act) : systemClock.after(millis / 100, act);
  }
}

export interface Sent {
  readonly from: PartyName;
  readonly to: PartyName;
  readonly frame: Frame;
}

/** The round of a frame, or the subject of a control message. */
export const nameOf = ({ frame }: Sent): string =>
  frame.kind === 'round' ? frame.round : frame.kind === 'control' ? frame.subject : frame.kind;

/** Returns a predicate that matches the frames that `from` sends with this {@link nameOf}. */
export const sends =
  (from: PartyName, name: string) =>
  (sent: Sent): boolean =>
    sent.from === from && nameOf(sent) === name;

export const SHARE = 'partial signature';

/** A payment of one coin, requested at alice. */
export interface Payment {
  readonly id: string;
  readonly content: SignRequest;
  /** The results that alice's daemon has reported to the caller, across all its restarts. */
  readonly ends: RequestEnd[];
}

export class Payments implements Disposable {
  readonly daemons: Daemons;
  readonly sharing: Sharing;
  readonly clock = new HastyClock();
  /** The frames that have been sent and not dropped. */
  sent: Sent[] = [];
  /** Returns the frames to deliver instead of this frame, or undefined to deliver it unchanged. */
  trap: (sent: Sent) => readonly Uint8Array[] | undefined = () => undefined;
  readonly #threshold: number;
  readonly #coin: Coin;
  readonly #settings: DaemonSettings;

  constructor(homes: Homes, sharing: Sharing, threshold: number, settings: DaemonSettings) {
    this.sharing = sharing;
    this.#coin = COINS[sharing.curve.name as CoinCurve];
    this.#settings = settings;
    this.#threshold = threshold;
    this.daemons = new Daemons(homes, (from, to, bytes) => {
      const sent = { from, to, frame: decodeFrame(bytes) };
      const arrives = this.trap(sent);
      if (arrives?.length !== 0) this.sent.push(sent);
      return arrives;
    });
  }

  /**
   * Starts the daemon of `self`. If that is alice, she resumes those of `payments` that are still open in her
   * audit log.
   */
  async start(self: PartyName, ...payments: readonly Payment[]): Promise<void> {
    await turn();
    const settings = {
      ...this.#settings,
      clock: this.clock,
      requestTimeoutMillis: REQUEST_MILLIS,
      policy: policyWith({ ...RULE, ...this.#coin.rule }, REFRESH),
    };
    const { audit } = await this.daemons.start(self, settings);
    await turn();
    for (const payment of self === 'alice' ? payments : [])
      if (audit.unfinished().has(payment.id)) await this.#ask(payment, { isResumed: true });
  }

  /**
   * Builds a payment without submitting it. The proposed quorum consists of the first parties of the cluster.
   */
  payment(receiver = 'alice'): Payment {
    const quorum = this.daemons.homes.parties.slice(0, this.#threshold);
    const message = this.#coin.payment(this.sharing.publicKey.toUncompressed(), '1');
    const content = signContent(this.sharing, {
      nonce: newNonce({ clock: this.clock, random: this.daemons.at('alice').context.random }),
      items: [{ kind: this.#coin.kind, path: [], message }],
      ...{ quorum, receiver, receivers: receiver === 'all' ? quorum : [receiver] },
    });
    return { id: describeRequest('alice', content).id, content, ends: [] };
  }

  async pay(receiver?: string, isDurable = true): Promise<Payment> {
    const payment = this.payment(receiver);
    await this.#ask(payment, { isDurable });
    return payment;
  }

  /**
   * Kills `victim` at the next frame that matches `isIt`. If the victim is that frame's sender or receiver,
   * the frame is lost.
   */
  killAt(victim: PartyName, isIt: (sent: Sent) => boolean): Promise<boolean> {
    let isKilled = false;
    this.trap = (sent) => {
      if (isKilled || !isIt(sent)) return undefined;
      isKilled = true;
      this.daemons.kill(victim);
      return sent.from === victim ? [] : undefined;
    };
    return until(() => isKilled, `the moment to kill ${victim}`);
  }

  /** Waits until alice has reported a result of the payment. */
  end({ ends }: Payment): Promise<RequestEnd> {
    return until(() => ends.at(-1), 'the end of the payment');
  }

  /** Waits until these parties have no open request and no stored partial signature. */
  async rest(parties = this.daemons.homes.parties): Promise<void> {
    for (const self of parties) {
      const { audit, faults } = this.daemons.at(self);
      await until(() => faults.length > 0 || audit.unfinished().size === 0, `no open request at ${self}`);
      assert.deepEqual(faults, []);
      await until(() => this.tableAt(self).keys().length === 0, `no stored share at ${self}`);
    }
  }

  tableAt(self: PartyName) {
    return this.daemons.at(self).journal.table('shares of signatures', z.any());
  }

  recordsAt(self: PartyName, { id }: Payment): AuditRecord[] {
    return this.daemons.linesOf(self).flatMap((line) => (line.includes(id) ? [JSON.parse(line)] : []));
  }

  /**
   * Summarises the payment's audit records at each party: every `signing` event, followed by the last event.
   */
  logs(payment: Payment): string[] {
    return this.daemons.homes.parties.map((self) =>
      this.recordsAt(self, payment)
        .filter(({ event }, i, all) => event === 'signing' || i === all.length - 1)
        .map(({ event }) => event)
        .join(' '),
    );
  }

  /** Returns each party's spend total, as stored on its disk. */
  spendTotals(): number[] {
    return this.daemons.homes.parties.map((self) => {
      const { policy } = this.daemons.at(self).context.policyApprovals.file;
      const spending = new OwnTotals(
        folderOnDisk(this.daemons.homes.folderOf(self)),
        undefined,
        undefined,
        self,
      );
      return Number(spending.spent(policy!, RULE.name, this.clock.now()));
    });
  }

  /** Returns the distinct partial signatures that `self` has sent. */
  partialSignaturesOf(self: PartyName): Set<string> {
    const frames = this.sent.filter(sends(self, SHARE)).map(({ frame }) => frame);
    return new Set(frames.flatMap((frame) => (frame.kind === 'round' ? [toHex(frame.direct!)] : [])));
  }

  /**
   * Asserts that the caller's results and the audit logs together contain exactly one signature, and that it
   * is valid. Returns the parties whose logs contain it.
   */
  assertOneSignature(payment: Payment): PartyName[] {
    const { content, ends } = payment;
    const logged = this.daemons.homes.parties.flatMap((self) =>
      this.recordsAt(self, payment)
        .flatMap((record) => (record.event === 'done' ? (record.signatures ?? []) : []))
        .map((signature) => ({ self, signature })),
    );
    const reported = ends.flatMap((end) => (end.state === 'done' ? (end.outcome.signatures ?? []) : []));
    const all = new Set([
      ...logged.map(({ signature }) => signature),
      ...reported.map(({ bytes }) => toHex(bytes)),
    ]);
    assert.equal(all.size, 1);
    const key = this.sharing.publicKey.toUncompressed();
    assert.ok(this.#coin.isSigned(key, content.items[0]!.message, Buffer.from([...all][0]!, 'hex')));
    return logged.map(({ self }) => self);
  }

  [Symbol.dispose](): void {
    this.daemons.dispose();
  }

  async #ask({ content, ends }: Payment, how: Pick<RequestCaller, 'isDurable' | 'isResumed'>): Promise<void> {
    const { daemon, end } = this.daemons.at('alice');
    const request = await daemon.validate(content);
    const caller = {
      ...nobody(),
      ...how,
      ends: (each: RequestEnd) => void (end.signal.aborted || ends.push(each)),
    };
    daemon.run(daemon.open(request, caller)).catch(() => {});
  }
}

/**
 * Generates one key, and creates any number of running clusters that each have copies of its shares. Any
 * `threshold` of `parties` can sign.
 */
export class PaymentsWithKey implements Disposable {
  readonly curve: CoinCurve;
  readonly #homes: Homes;
  readonly #threshold: number;
  #generated: Promise<Sharing> | undefined;

  constructor(parties: readonly PartyName[], threshold: number, curve: CoinCurve = 'secp256k1') {
    this.curve = curve;
    const policy = parsePolicy({ threshold, of: [...parties] }, parties);
    this.#homes = new Homes(parties, { curve: curveByName(curve), policy, by: 'ot' });
    this.#threshold = threshold;
  }

  async make(settings: DaemonSettings = {}): Promise<Payments> {
    this.#generated ??= this.#generate();
    const sharing = await this.#generated;
    const payments = new Payments(this.#homes.copy(), sharing, this.#threshold, settings);
    for (const self of this.#homes.parties) await payments.start(self);
    return payments;
  }

  [Symbol.dispose](): void {
    this.#homes.dispose();
  }

  async #generate(): Promise<Sharing> {
    const sharing = valuesOf(
      await this.#homes.command(({ keys, work }) => keys.generate(work, 'keygen')),
    )[0]!;
    for (const self of this.#homes.parties) {
      using store = await this.#homes.open(self);
      store.changeAttributes(sharing.keyId, {
        ...store.key(sharing.keyId)!.terms,
        kinds: [COINS[this.curve].kind],
      });
    }
    return sharing;
  }
}
