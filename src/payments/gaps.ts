/** Closes a gap in the nonces of an account, which would keep a queue's later jobs from being mined. */
import { boundOf, type Claim, nameOf } from '../daemon/claims/claim.js';
import type { ChainNode } from '../service/ethereum/chain-node.js';
import { currentFees } from './drafts.js';
import type { JobQueue, JobRequests } from './job-requests.js';
import type { Job, Jobs } from './jobs.js';
import type { ChainAccount, NonceLine } from './nonce-line.js';
import { type PaymentParts, TAKEOVER_MILLIS, TICK_MILLIS } from './parts.js';
import { requestOf } from './signing.js';

/** The lowest nonce that holds up a job. The times are monotonic. */
interface Blocked {
  readonly nonce: number;
  readonly since: number;
  /** When a payment or a peer's other request was last seen to have the nonce. */
  takenAt: number;
  wasOfPeer: boolean;
}

export class Gaps {
  readonly #parts: PaymentParts;
  readonly #store: Jobs;
  readonly #account: ChainAccount;
  readonly #requests: JobRequests;
  readonly #queue: JobQueue;
  #blocked: Blocked | undefined;

  constructor(
    parts: PaymentParts,
    store: Jobs,
    account: ChainAccount,
    requests: JobRequests,
    queue: JobQueue,
  ) {
    this.#parts = parts;
    this.#store = store;
    this.#account = account;
    this.#requests = requests;
    this.#queue = queue;
  }

  /** The monotonic time since which one nonce has held jobs up. */
  get blockedSince(): number | undefined {
    return this.#blocked?.since;
  }

  /**
   * Acts on `nonce`, for which the `waiting` jobs wait, once it has done so for a while. If nothing has the
   * nonce, jobs move there. It acts only in a round in which `isPollDue`.
   */
  async unblock(
    waiting: readonly Job[],
    nonce: number,
    line: NonceLine,
    node: ChainNode,
    isPollDue: boolean,
  ): Promise<void> {
    const { claims, service } = this.#parts;
    const now = service.context.clock.millis();
    if (waiting.length === 0 || this.#blocked?.nonce !== nonce)
      this.#blocked =
        waiting.length === 0 ? undefined : { nonce, since: now, takenAt: now, wasOfPeer: false };
    const blocked = this.#blocked;
    if (blocked === undefined) return;
    const holder = claims.holderOf(this.#account, nonce);
    if (holder !== undefined || line.isOfPeer(nonce)) [blocked.takenAt, blocked.wasOfPeer] = [now, !holder];
    if (now < blocked.since + TICK_MILLIS || !isPollDue) return;
    if (holder !== undefined) return await this.#dropIfOrphaned(holder);
    // A move costs approvals. The party that has reserved the nonce may only be restarting, and a peer's
    // transaction may not have reached this party's node yet.
    const reserved = claims.store.withNonce(this.#account, nonce).map(({ order }) => order);
    // The other holders may still be connected to that party.
    await claims.read(reserved.filter(({ key }) => key === this.#account.key));
    const isDoubtful = blocked.wasOfPeer || reserved.length > 0;
    if (isDoubtful && now < blocked.takenAt + TAKEOVER_MILLIS) return;
    if (!(await line.isFree(node, nonce))) return;
    const lowest = Math.min(...waiting.map(({ stored }) => stored.nonce!));
    let end = nonce + 1;
    while (end < lowest && (await line.isFree(node, end))) end += 1;
    const movers = await this.#moversInto(nonce, end, waiting, now >= blocked.takenAt + TAKEOVER_MILLIS);
    for (const job of movers) {
      // A signed transaction has counted against the limits, and would count again. Rather wait than fail.
      const [moved] = job.signed
        ? await this.#requests.plan([job], node, await currentFees(node), nonce)
        : [];
      const request = job.stored.signing && requestOf(this.#parts, job.stored.signing);
      const entry = request === undefined ? undefined : service.daemon.durable.entry(request);
      if (
        moved?.drafted.verdict?.is === 'deny' ||
        (entry && service.daemon.durable.stateOf(entry) === 'running')
      )
        return;
    }
    if (movers.length === 0) return;
    // A job without a request loses nothing by moving, too.
    for (const job of waiting)
      if (movers.includes(job) || job.stored.signing === undefined)
        await this.#requests.giveUpNonce(job, `it asks again, because the nonce ${nonce} has become free`);
    this.#queue.wake();
  }

  /**
   * Returns the jobs that close the gap from `nonce` to before `end`. A move costs approvals, so the last
   * request in line is preferred, at whichever party it is. But it must not be split, because its parts might
   * then need no approvers. If it is too large, the party that is right behind the gap moves all its jobs.
   * That party cannot see the size of a peer's request, and so acts once the gap `isOld`.
   */
  async #moversInto(
    nonce: number,
    end: number,
    waiting: readonly Job[],
    isOld: boolean,
  ): Promise<readonly Job[]> {
    const { claims } = this.#parts;
    const nonces = waiting.map(({ stored }) => stored.nonce!);
    const [lowest, highest] = [Math.min(...nonces), Math.max(...nonces)];
    const above = claims.holderOf(this.#account, highest + 1);
    const isLast = above === undefined || boundOf(above) !== undefined;
    if (!isLast) await this.#dropIfOrphaned(above);
    const partOf = ({ stored }: Job): string => stored.signing?.ticket ?? stored.call;
    const last = waiting.filter((job) => partOf(job) === partOf(waiting[nonces.indexOf(highest)]!));
    if (isLast && last.length <= end - nonce) return last;
    return end === lowest && (isLast || isOld) ? waiting : [];
  }

  async #dropIfOrphaned({ order }: Claim): Promise<void> {
    if (this.#store.get(nameOf(order)) === undefined) await this.#parts.claims.dropOrphaned([order]);
  }
}
