/**
 * Speeds up or cancels a sent payment. Both are a new transaction with the payment's nonce and higher fees,
 * which needs a signing request of its own. The chain takes at most one transaction for that nonce, so the
 * holders need not agree again.
 */
import { z } from 'zod';
import { contentOf } from '../content/ethereum/transfer.js';
import { type Fees, transactionHash } from '../content/ethereum/unsigned.js';
import { fromHex } from '../core/bytes.js';
import { pause } from '../core/clock.js';
import type { Condition } from '../core/condition.js';
import { MpcError, type PartyName } from '../core/errors.js';
import { boundOf, type Claim, MAX_EARLIER, nameOf } from '../daemon/claims/claim.js';
import type { JournalTable } from '../storage/journal/journal.js';
import { capOf, currentFees, draft, estimateGas } from './drafts.js';
import { checkFunds, dataFeeOf, fundsFor } from './funds.js';
import { idText, nodeOf, type PaymentParts } from './parts.js';
import type { Payer } from './payer.js';
import { requestOf, requestSignatures, resultOf, signingSchema, signingsOf, withdraw } from './signing.js';
import type { Tracker } from './tracker.js';

const RETRY_MILLIS = 5_000;

export const replacementSchema = z.strictObject({
  kind: z.enum(['speed-up', 'cancel']),
  signing: signingSchema,
  /** How often the transaction had been stopped when this was asked for. A speed-up undoes no later stop. */
  stops: z.int().optional(),
});
type Replacement = Readonly<z.output<typeof replacementSchema>>;
export type ReplacementKind = Replacement['kind'];

/** Nodes take a replacement only if it raises each fee by a tenth, and some ask for an eighth. */
const raised = (wei: bigint): bigint => wei + wei / 4n + 1n;
const raisedFees = (fees: Fees): Fees =>
  'gasPrice' in fees
    ? { gasPrice: raised(fees.gasPrice) }
    : { maxFeePerGas: raised(fees.maxFeePerGas), maxPriorityFeePerGas: raised(fees.maxPriorityFeePerGas) };

export class Replacements {
  readonly #parts: PaymentParts;
  readonly #tracker: Tracker;
  readonly #news: Condition;
  /** The replacements that are not signed yet, by the name of the payment. */
  readonly #table: JournalTable<Replacement>;

  constructor(parts: PaymentParts, tracker: Tracker, news: Condition) {
    this.#news = news;
    this.#parts = parts;
    this.#tracker = tracker;
    this.#table = parts.service.context.journal.table('payment replacements', replacementSchema);
    tracker.nonceUsed = (name) =>
      void this.#withdraw(name, 'a transaction has used its nonce').catch(parts.warn);
  }

  resume(): void {
    for (const name of this.#table.keys()) {
      const replacement = this.#table.getIfIntact(name);
      if (replacement !== undefined) this.#follow(name, replacement);
    }
  }

  /** Asks for a replacement, unless one of this kind waits already. Returns the id of its request. */
  async ask(claim: Claim, kind: ReplacementKind, payer: Payer): Promise<string | undefined> {
    const parts = this.#parts;
    const { service, claims } = parts;
    const { order } = claim;
    const name = nameOf(order);
    using _turn = await service.daemon.durable.turnOf(
      undefined,
      { order: `replace ${name}` },
      service.context.signal,
    );
    const waiting = this.#table.get(name);
    if (waiting?.kind === kind) return requestOf(parts, waiting.signing);
    const latest = claims.store.get(name) ?? claim;
    const { nonce, transaction, stops } = boundOf(latest)!;
    const proven = await claims.prove(latest);
    if (proven === undefined)
      throw new MpcError(
        'USAGE',
        `there is no payment ${idText(order.id)}: a peer has forged its transaction`,
      );
    if (kind === 'speed-up' && (proven.isCancellation || waiting !== undefined))
      throw new MpcError('USAGE', `the payment ${idText(order.id)} is being cancelled`, {
        hint: 'to raise the fees of the cancellation, cancel the payment again',
      });
    const node = nodeOf(parts, order.chain);
    const content = kind === 'cancel' ? { to: order.from, value: 0n, data: '0x' } : contentOf(order);
    const [usual, gas] = await Promise.all([
      currentFees(node),
      kind === 'cancel' ? estimateGas(node, order.from, content) : proven.gas,
    ]);
    const options = {
      account: order,
      client: payer.client?.name,
      floor: raisedFees(proven.fees),
      committed: () => content.value,
    };
    const { messages, fees } = await draft(parts, [{ content, nonce, gas }], usual, options);
    // A node would refuse the speed-up, and the transaction that it replaces is not sent again.
    if (kind === 'speed-up')
      checkFunds(
        parts,
        (await fundsFor(parts, [order])).balances,
        [{ order, maxFee: gas * capOf(fees) + (await dataFeeOf(node, content, gas)) }],
        [],
      );
    await this.#withdraw(name, 'the payment is being cancelled');
    const signings = signingsOf(parts, payer.owner, messages);
    const replacement = { kind, signing: signings[0]!, stops };
    const tag = {
      id: order.id,
      replaces: fromHex(transaction.slice(2))!,
      ...(payer.by !== undefined && { by: payer.by }),
    };
    this.#table.put(name, replacement);
    try {
      await requestSignatures(parts, { account: order, signings, tags: [tag], note: order.note });
    } catch (error) {
      this.#table.delete(name);
      throw error;
    }
    const request = requestOf(parts, replacement.signing);
    claims.store.setProgress(name, { replacement: { kind, state: 'waiting', request } });
    this.#follow(name, replacement);
    return request;
  }

  /** Stops the sending of a payment, and withdraws this party's speed-up of it. See {@link Tracker.stop}. */
  async stop(name: string): Promise<readonly PartyName[]> {
    if (this.#table.get(name)?.kind === 'speed-up')
      await this.#withdraw(name, 'the payment is being cancelled');
    return await this.#tracker.stop(name);
  }

  async #withdraw(name: string, reason: string): Promise<void> {
    const waiting = this.#table.get(name);
    const request = waiting && requestOf(this.#parts, waiting.signing);
    if (request !== undefined) await withdraw(this.#parts, request, reason);
  }

  #follow(name: string, replacement: Replacement): void {
    const { clock, signal } = this.#parts.service.context;
    this.#finish(name, replacement).catch((cause: unknown) => {
      this.#parts.warn(cause);
      pause(clock, RETRY_MILLIS, signal).then(
        () => this.#follow(name, replacement),
        () => {},
      );
    });
  }

  async #finish(name: string, { kind, signing, stops = 0 }: Replacement): Promise<void> {
    const parts = this.#parts;
    const { service, claims } = parts;
    const request = requestOf(parts, signing);
    if (request !== undefined && (await service.daemon.durable.wait(request))?.end === undefined) return;
    const latest = claims.store.get(name);
    // Another party may have cancelled the payment while the speed-up waited for approvers.
    const isCancelled =
      kind === 'speed-up' &&
      boundOf(latest) &&
      ((boundOf(latest)!.stops ?? 0) > stops || (await claims.prove(latest!))?.isCancellation);
    const result =
      request === undefined || isCancelled
        ? {
            failure: isCancelled
              ? 'the payment is being cancelled'
              : 'the daemon stopped before it had asked',
          }
        : await resultOf(parts, request, signing);
    const isCurrent = (): boolean => this.#table.get(name)?.signing.ticket === signing.ticket;
    const before = boundOf(claims.store.get(name));
    const replaced = before && (await transactionHash(before.transaction));
    const claim = claims.store.get(name);
    if (!isCurrent()) return;
    if ('signed' in result && claim !== undefined && before !== undefined) {
      const binding = boundOf(claim)!;
      if (before.transaction !== result.signed)
        claims.replace(claim, {
          ...binding,
          transaction: result.signed,
          stops: undefined,
          request: request!,
          firstRequest: before.firstRequest ?? before.request,
          revision: binding.revision + 1,
          earlier: [...binding.earlier, replaced!].slice(-MAX_EARLIER),
        });
      await this.#tracker.send(claims.store.get(name)!, signing.owner, true);
    }
    const outcome =
      'signed' in result
        ? ({ state: 'sent' } as const)
        : ({ state: 'failed', reason: result.failure } as const);
    if (!isCurrent()) return;
    claims.store.setProgress(name, { replacement: { kind, request, ...outcome } });
    this.#table.delete(name);
    this.#news.changed();
  }
}
