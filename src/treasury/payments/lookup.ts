/** Finds and lists payments for a caller, and lets it wait for them. A list asks no node. */

import { anyOf } from '../../core/abort-signal.js';
import { pause } from '../../core/clock.js';
import { groupsOf } from '../../core/collections.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { quotedText } from '../../core/untrusted.js';
import {
  MAX_LISTED_PAYMENTS,
  type PaymentParams,
  type PaymentResult,
} from '../../signer/api/payment-schemas.js';
import {
  bindsOrder,
  boundOf,
  chosenOf,
  closingOf,
  idSuffixOf,
  nameOf,
  type Order,
  type PaymentRef,
} from '../../signer/daemon/extension/claim.js';
import { MAX_BATCH } from '../../signer/daemon/extension/claim-messages.js';
import { type Explanation, hasEnded, type Payment } from '../../signer/public-types/payment.js';
import { filterOf } from '../../signer/storage/history/filter.js';
import { isWatched } from '../ethereum/transaction-store.js';
import { attemptAfter, isId } from '../ids/payment-attempts.js';
import { paymentTestOf } from '../ledger/filter.js';
import { cursorOf, type LedgerEntry } from '../ledger/ledger-index.js';
import { earlierAttemptsOf } from './asked.js';
import {
  briefOf,
  describeFinal,
  describePayment,
  namesOf,
  ORPHAN_TEXT,
  peerRequests,
  trackedOf,
} from './describe.js';
import type { Jobs } from './jobs.js';
import { idText, type PaymentParts, waitForHolders, waitsForText } from './parts.js';
import type { Payer } from './payer.js';
import type { Tracker } from './tracker.js';

/** How often a caller that waits has the holders and the node asked again. */
const POLL_MILLIS = 3_000;

/** How long a repeated call waits for the node. What is not read by then shows the state that is known. */
const LOOK_MILLIS = 5_000;

/** The maximum number of claims that one page of a list looks at. */
const MAX_SCANNED = 2_000;

/** How long a call waits for the first outcome of its work, such as the holders' promises. */
export const ANSWER_MILLIS = 8_000;

const COPY_POLL_MILLIS = 50;

const MAX_FILES_IN_HINT = 10;

export class Lookup {
  readonly #parts: PaymentParts;
  readonly #jobs: Jobs;
  readonly #tracker: Tracker;

  constructor(parts: PaymentParts, jobs: Jobs, tracker: Tracker) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#tracker = tracker;
  }

  /**
   * Returns the name of the latest attempt of the payment that a caller means. Throws `USAGE` if a majority of
   * the holders knows no such payment or the caller may not name it, and `UNREACHABLE` if no majority answers.
   */
  async find(params: PaymentParams<'cancel-payment'>, payer: Payer): Promise<string> {
    return (await this.latestOf([await this.#findAttempt(params, payer)]))[0]!;
  }

  /**
   * Replaces the name of each failed payment with that of its latest retry. The holders are asked, because a
   * caller that is told of a failure may pay in another way.
   */
  async latestOf(names: readonly string[]): Promise<readonly string[]> {
    const { claims } = this.#parts;
    const hasFailed = (payment: PaymentRef): boolean =>
      closingOf(chosenOf(claims.store.get(nameOf(payment)))) !== undefined ||
      claims.store.progressOf(nameOf(payment))?.mined?.state === 'failed';
    const retriesOf = ({ key, path, id }: Order): PaymentRef[] =>
      [`${id}#2`, attemptAfter(id) ?? ''].filter(isId).map((each) => ({ key, path, id: each }));
    const failed = names
      .flatMap((name) => this.#orderOf(name) ?? [])
      .filter((order) => hasFailed(order) && claims.copies.holdersOf(order.key).length > 0);
    const unknown = failed
      .flatMap((order) => [...earlierAttemptsOf(order), ...retriesOf(order)])
      .filter((each) => !claims.store.get(nameOf(each))?.isChosen && !this.#jobs.get(nameOf(each)));
    const { missing = [] } = unknown.length === 0 ? {} : await claims.read(unknown);
    const later = new Map<string, string>();
    for (const order of failed) {
      // An id such as `order#42` may be a shop's order number, of which `order#43` is no retry.
      const retry = retriesOf(order)
        .slice(0, earlierAttemptsOf(order).every(hasFailed) ? 2 : 1)
        .find((each) => this.#orderOf(nameOf(each)));
      if (retry) later.set(nameOf(order), nameOf(retry));
      else if (missing.length > 0)
        throw new MpcError(
          'UNREACHABLE',
          `the search for a retry of ${idText(order.id)} ${waitsForText(missing)}`,
          {
            culprits: missing,
            hint: 'ask again later, and do not pay in another way',
          },
        );
    }
    return later.size === 0 ? names : await this.latestOf(names.map((name) => later.get(name) ?? name));
  }

  async #findAttempt(params: PaymentParams<'cancel-payment'>, payer: Payer): Promise<string> {
    const { claims } = this.#parts;
    const { id, key, path = '' } = params;
    if (key === undefined) {
      const suffix = idSuffixOf(id);
      const isSelected = payer.accountFilter({ path });
      const names = this.#names().filter((name) => name.endsWith(suffix));
      const orders = names
        .flatMap((name) => this.#orderOf(name) ?? [])
        .filter((each) => each.id === id && isSelected(each) && this.#isKnownTo(payer, nameOf(each)));
      if (orders.length > 1)
        throw new MpcError('USAGE', `${orders.length} keys have a payment ${idText(id)}`, {
          hint: 'name one with --key or `key`',
        });
      if (orders.length === 1) return nameOf(orders[0]!);
    }
    const payment = { ...(await payer.account(params)), id };
    const name = nameOf(payment);
    if (this.#isKnownTo(payer, name)) return name;
    const { missing } = await claims.read([payment]);
    if (this.#isKnownTo(payer, name)) return name;
    if (missing.length > 0)
      throw new MpcError('UNREACHABLE', `the search for the payment ${idText(id)} ${waitsForText(missing)}`, {
        culprits: missing,
        hint: 'ask again later',
      });
    throw new MpcError('USAGE', `there is no payment ${idText(id)}`, {
      hint: 'check the id in the list of payments',
    });
  }

  /**
   * Returns the payments of the file that a caller means, by their names. Several files may have one name,
   * such as each month's payroll. The name then means the file with open rows, or else the latest.
   */
  async findFile(params: PaymentParams<'cancel-file'>, payer: Payer): Promise<Map<string, Payment>> {
    const isSelected = payer.accountFilter(params);
    const title = quotedText(params.file, 200);
    // If this party cannot catch up with the holders, it can still stop the rows that it knows. So that error
    // is thrown only if no open file is found.
    const gap = await this.#catchUp(payer.keys(params)).catch(asMpcError);
    await this.#tracker.files.indexAll();
    const files = this.#parts.indexes.ledger.filesCalled(params.file).flatMap((entries) => {
      const own = entries.map(({ name }) => name);
      const repeated = this.#repeatedBy(own).filter((name) => {
        const order = this.#orderOf(name);
        return order !== undefined && payer.mayChange(order);
      });
      const names = new Set([...own, ...repeated]);
      const rows = [...names].flatMap((name): [string, Payment][] => {
        const row = briefOf(this.#parts, name, this.#jobs.get(name));
        return row && isSelected({ ...row, path: row.path ?? '' }) && payer.mayName(row) ? [[name, row]] : [];
      });
      return rows.length > 0 ? [rows] : [];
    });
    const seen = new Set<string>();
    const open = files.filter((rows) => {
      const further = rows.filter(([name, { state }]) => !hasEnded(state) && !seen.has(name));
      for (const [name] of further) seen.add(name);
      return further.length > 0;
    });
    if (open.length > 1) {
      const ids = open.map((rows) => `${rows[0]![1].file!.id} (${rows[0]![1].since.slice(0, 16)}Z)`);
      throw new MpcError('USAGE', `${open.length} files with the name ${title} have open payments`, {
        hint: `give the id of one in place of its name: ${ids.slice(0, MAX_FILES_IN_HINT).join(', ')}`,
      });
    }
    if (open.length === 0 && gap) throw gap;
    if (files.length > 0) return new Map(open[0] ?? files[0]);
    throw new MpcError('USAGE', `no payments were submitted in a file ${title}`, {
      hint: '`ecdsa-mpc payments ID` names the file of a payment',
    });
  }

  /**
   * Returns the rows that a file repeats from earlier submissions. Those still name their first file. Every
   * holder can find the rows of the file's earlier versions. Other repeated rows are known only from the jobs
   * of the party that got the call.
   */
  #repeatedBy(rows: readonly string[]): string[] {
    const { earlier, continues = [] } = this.#orderOf(rows[0]!)?.file ?? {};
    const jobs = earlier ? rows.flatMap((name) => this.#jobs.get(name) ?? []) : [];
    return [
      ...continues.flatMap((file) => this.#parts.indexes.ledger.rowsOf(file)),
      ...groupsOf(jobs, ({ stored }) => stored.call).flatMap(([job]) => this.#jobs.ofCall(job!)),
    ].map(({ name }) => name);
  }

  /**
   * Returns the payment, after asking the holders and the node as far as they could know more. For a caller
   * that `waits`, and so keeps asking, the calls to the node back off.
   */
  async current(name: string, waits = false): Promise<Payment> {
    const { follower } = this.#tracker;
    const remarks = await this.#askHolders([name]);
    if (this.#parts.claims.store.get(name)?.isChosen)
      await (waits ? follower.poll(name, POLL_MILLIS) : follower.look([name]));
    return await this.#describe(name, remarks.get(name));
  }

  /** Returns the payment once `isAwaited` holds, or after `millis`. */
  async until(
    name: string,
    isAwaited: (payment: Payment) => boolean,
    millis: number,
    signal: AbortSignal,
  ): Promise<Payment> {
    const { clock, signal: stopping } = this.#parts.service.context;
    const end = clock.millis() + millis;
    const isOver = (): boolean => clock.millis() >= end || signal.aborted || stopping.aborted;
    const { store } = this.#parts.claims;
    const stateOf = (): unknown[] => {
      const { mined, replacement } = store.progressOf(name) ?? {};
      return [
        store.get(name)?.isChosen ? store.get(name) : undefined,
        mined,
        replacement,
        this.#jobs.get(name),
      ];
    };
    for (;;) {
      const before = stateOf();
      // While a job or the outbox follows the payment, it signals each change, so the node is not asked
      // before the wait.
      const isFollowed = millis > 0 && this.#isFollowed(name) && !isOver();
      const payment = isFollowed ? await this.#describe(name) : await this.current(name, millis > 0);
      if (isAwaited(payment) || (isOver() && !isFollowed)) return payment;
      const left = Math.min(POLL_MILLIS, end - clock.millis());
      const hasChanged = await this.news(
        () => stateOf().some((each, at) => each !== before[at]),
        left,
        signal,
      );
      if (!hasChanged && isFollowed) await this.current(name, true);
    }
  }

  /** Waits until `isTrue` holds, but no longer than `millis`. Returns whether it holds. */
  async news(isTrue: () => boolean, millis: number, signal: AbortSignal): Promise<boolean> {
    const { clock, signal: stopping } = this.#parts.service.context;
    using patience = anyOf(signal, stopping);
    using _timer = clock.after(Math.max(0, millis), () =>
      patience.abort(new MpcError('TIMEOUT', 'the wait is over')),
    );
    await this.#jobs.news.until(isTrue, patience.signal).catch(() => {});
    return isTrue();
  }

  /** Describes the payments of a call. It first asks the node about those that a peer has sent. */
  async describeAll(names: readonly string[], signal: AbortSignal): Promise<Payment[]> {
    const { claims, warn } = this.#parts;
    const remarks = await this.#askHolders(names);
    const due = names.filter(
      (name) =>
        claims.store.get(name)?.isChosen && !claims.store.progressOf(name)?.mined && !this.#isFollowed(name),
    );
    let isRead = due.length === 0;
    if (!isRead)
      void this.#tracker.follower
        .look(due.slice(0, MAX_BATCH))
        .catch(warn)
        .then(() => {
          isRead = true;
          this.#jobs.news.changed();
        });
    if (!isRead) await this.news(() => isRead, LOOK_MILLIS, signal);
    return await this.#describeEach(names, remarks);
  }

  async list(
    params: PaymentParams<'payments'>,
    payer: Payer,
  ): Promise<Pick<PaymentResult<'payments'>, 'payments' | 'next' | 'files'>> {
    const { indexes, service } = this.#parts;
    const { files } = this.#tracker;
    const { state, after, file, byFile, limit = MAX_LISTED_PAYMENTS } = params;
    const isSelected = payer.filter(params);
    const isWanted = paymentTestOf(params, service.context.clock.now());
    if (params.whole) {
      await this.#catchUp(payer.keys(params));
      const { since } = filterOf({ since: params.since }, service.context.clock.now());
      this.#checkNoneLost(payer.keys(params), since);
      if (since ?? params.until) await this.#tracker.checkDated(since ? Date.parse(since) : 0);
    }
    await files.indexAll();
    const known = namesOf(this.#parts);
    /** Returns a wanted payment if it is final, and otherwise its name. */
    const select = ({ name, file: rows }: LedgerEntry): Payment | string | undefined => {
      if (byFile && rows && rows[0]!.name !== name) return undefined;
      const final = indexes.archive.get(name);
      const order = final?.order ?? this.#orderOf(name);
      if (order === undefined || !isSelected(order)) return undefined;
      const brief = final
        ? describeFinal(this.#parts, final, known)
        : (state ?? isWanted) && briefOf(this.#parts, name, this.#jobs.get(name));
      if (!brief) return name;
      // The holders may know more about a payment that waits here.
      if (![state ?? brief.state, 'waiting'].includes(brief.state) || isWanted?.(brief) === false)
        return undefined;
      return final ? brief : name;
    };
    const entries = indexes.ledger.from(after, MAX_SCANNED + 1, file);
    const selected: (Payment | string)[] = [];
    let at = 0;
    for (; at < Math.min(entries.length, MAX_SCANNED) && selected.length < limit; at += 1) {
      const found = select(entries[at]!);
      if (found !== undefined) selected.push(found);
    }
    const names = selected.filter((each) => typeof each === 'string');
    const others = (await this.#describeEach(names, await this.#askHolders(names))).reverse();
    const payments = selected
      .map((each) => (typeof each === 'string' ? others.pop()! : each))
      .filter((each) => state === undefined || each.state === state);
    return {
      payments,
      next: at < entries.length ? cursorOf(entries[at - 1]!) : undefined,
      files: byFile && payments.flatMap((each) => (each.file ? files.progressOf(each.file) : [])),
    };
  }

  /**
   * Waits until this party has copied the holders' claims, and throws if it cannot. A party that was down or
   * is cut off would otherwise leave payments out silently.
   */
  async #catchUp(keys: readonly string[]): Promise<void> {
    const { clock, signal, isUp } = this.#parts.service.context;
    for (const since = clock.millis(); ; await pause(clock, COPY_POLL_MILLIS, signal)) {
      const missing = [...new Set(keys.flatMap((key) => this.#parts.claims.copies.uncopied(key, since)))];
      if (missing.length === 0) return;
      if (missing.some(isUp) && clock.millis() < since + ANSWER_MILLIS) continue;
      throw new MpcError(
        'UNREACHABLE',
        `the ledger may lack payments that only ${missing.join(', ')} can know`,
        {
          culprits: missing,
          hint: "try again when more than half of the key's holders are connected, and have had time to catch up",
        },
      );
    }
  }

  /**
   * Throws if the period begins before a loss of ids. The ledger is built from the claims, so those payments
   * are missing from it, even after the operator has confirmed the loss.
   */
  #checkNoneLost(keys: readonly string[], since: string | undefined): void {
    const { claims, service } = this.#parts;
    const lostBefore = Math.max(0, ...keys.map((key) => claims.copies.lostBefore(key)));
    const time = new Date(lostBefore).toISOString();
    if (lostBefore === 0 || (since ?? '') >= time) return;
    throw new MpcError(
      'USAGE',
      `the ledger may lack payments from before ${time}, because payment ids were lost`,
      {
        culprits: [service.context.self],
        hint: 'export a later period, and take those payments from an earlier export or the chain. `ecdsa-mpc payments --csv` prints what is left',
      },
    );
  }

  #names(): string[] {
    const { store } = this.#parts.claims;
    return [
      ...store.names(),
      ...this.#jobs.all.map(({ name }) => name).filter((name) => store.get(name) === undefined),
    ];
  }

  /** If two callers have submitted one payment at once, it names one of them, and both must follow it. */
  #isKnownTo(payer: Payer, name: string): boolean {
    const order = this.#orderOf(name);
    const owner = this.#jobs.get(name)?.stored.owner ?? this.#parts.claims.store.progressOf(name)?.owner;
    return order !== undefined && (payer.mayName(order) || owner === payer.owner);
  }

  /** Leaves out the id of the payment that this one waits behind, unless the caller may see that. */
  shownTo(payer: Payer, payment: Payment): Payment {
    const { key, path = '', behind, cause, reason } = payment;
    if (behind?.payment === undefined) return payment;
    const ahead = { key, path, id: behind.payment };
    if (payer.maySee(this.#orderOf(nameOf(ahead)) ?? ahead)) return payment;
    const { nonce } = behind;
    const text = `waits behind another caller's payment, which has the nonce ${nonce}`;
    return { ...payment, behind: { nonce }, reason: cause === 'nonce' ? text : reason };
  }

  #orderOf(name: string): Order | undefined {
    const claim = this.#parts.claims.store.get(name);
    return this.#jobs.get(name)?.order ?? (claim && bindsOrder(claim) ? claim.order : undefined);
  }

  /** Whether a job or the outbox of this party follows the payment. */
  #isFollowed(name: string): boolean {
    const claim = this.#parts.claims.store.get(name);
    const tracked = claim && trackedOf(this.#parts, claim.order, boundOf(claim)?.nonce ?? -1);
    return this.#jobs.get(name) !== undefined || (tracked !== undefined && isWatched(tracked));
  }

  /** Asks the holders about the payments whose binding this party does not know. Returns remarks on them. */
  async #askHolders(names: readonly string[]): Promise<Map<string, Explanation>> {
    const { claims } = this.#parts;
    const remarks = new Map<string, Explanation>();
    const open = names
      .filter((name) => this.#jobs.get(name) === undefined)
      .flatMap((name) => claims.store.get(name) ?? [])
      .filter(({ isChosen }) => !isChosen);
    for (const key of new Set(open.map(({ order }) => order.key))) {
      if (claims.copies.holdersOf(key).length === 0) continue;
      const orders = open.map(({ order }) => order).filter((order) => order.key === key);
      const { missing, each: leaders } = await claims.read(orders);
      const orphans = missing.length > 0 ? [] : orders.filter((_, at) => leaders[at]!.length === 0);
      // If a binding is accepted, but no party leads it, its leader has failed before counting the votes.
      // This party proposes the same binding, so that it is chosen.
      const accepted = orphans.flatMap((order) => {
        const binding = claims.store.get(nameOf(order))?.accepted?.binding;
        return binding === undefined ? [] : { order, binding };
      });
      await claims.decide(accepted);
      for (const order of missing.length > 0 ? orders : [])
        remarks.set(nameOf(order), waitForHolders(missing));
      for (const order of orphans)
        if (!claims.store.get(nameOf(order))?.isChosen)
          remarks.set(nameOf(order), { cause: 'leader', reason: ORPHAN_TEXT });
    }
    return remarks;
  }

  #describeEach(names: readonly string[], remarks: ReadonlyMap<string, Explanation>): Promise<Payment[]> {
    const peerRequestOf = peerRequests(this.#parts);
    return Promise.all(names.map((name) => this.#describe(name, remarks.get(name), peerRequestOf)));
  }

  async #describe(
    name: string,
    remark = this.#tracker.follower.remarkOn(name),
    peerRequestOf = peerRequests(this.#parts),
  ): Promise<Payment> {
    const claim = this.#parts.claims.store.get(name);
    const job = this.#jobs.get(name);
    if (claim === undefined && job === undefined)
      throw new MpcError('USAGE', 'there is no payment with that id any more');
    return await describePayment(this.#parts, { claim, job, remark, peerRequestOf });
  }
}
