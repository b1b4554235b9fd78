/**
 * Observes events that cannot be read from the disks at the end of a run. It tracks which rejections and
 * cancellations have reached each party, and which partial signatures and signatures existed before a disk
 * was restored from an old image.
 */
import { toHex } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import type { Run } from '#src/mpc/protocol/session/run.js';
import { decodeControl } from '#src/signer/daemon/control-messages.js';
import type { AuditEvent } from '#src/signer/storage/audit/record.js';
import { requestId } from '#src/signer/storage/audit/request-id.js';
import type { Machine } from './machine.js';
import type { Plan } from './plan.js';

type Stop = 'rejection' | 'cancellation';

/** The information that has reached one party. */
interface Reached {
  /**
   * The rejections and cancellations, keyed by request id. `age` is the machine's `age` at the time by which
   * the daemon must have stored the entry. It is undefined before that time.
   */
  readonly stops: Map<string, { readonly stop: Stop; age?: number }>;
  /**
   * The peers that have reported to the running daemon what they know of a request. Each entry is a party
   * name and a request id.
   */
  readonly recalled: Set<string>;
}

/** A partial signature that a party has released in an attempt. */
export interface Share {
  readonly party: PartyName;
  readonly id: string;
  /** Identifies the attempt by its first presignature, or by its first nonces. */
  readonly attempt: string;
  readonly quorum: readonly PartyName[];
  /** The peers that had by then reported to this party what they know of the request. */
  readonly recalled: readonly PartyName[];
  /** Whether the audit record of this partial signature was lost by restoring an old image. */
  isForgotten: boolean;
  /** The signatures that this party has received in the attempt. */
  signatures?: string | undefined;
}

const SUBJECTS: ReadonlySet<string> = new Set(['decisions', 'end', 'recalled', 'withdrawn']);

const SIGNED: ReadonlySet<string> = new Set(['done', 'signing']);

const SIGNING_STEPS: ReadonlySet<string> = new Set(['sign', 'schnorr']);

export class Witness {
  readonly faults: string[];
  /**
   * Maps the passkey signature of each genuine rejection by an approver to the id of the rejected request.
   */
  readonly rejections = new Map<string, string>();
  /** The partial signatures of honest parties, oldest first. */
  readonly shares: Share[] = [];
  readonly #plan: Plan;
  readonly #reached: ReadonlyMap<PartyName, Reached>;
  readonly #restored = new Set<PartyName>();

  constructor(plan: Plan, faults: string[]) {
    this.#plan = plan;
    this.faults = faults;
    this.#reached = new Map(plan.parties.map((party) => [party, { stops: new Map(), recalled: new Set() }]));
  }

  /** Whether the audit log of `party` was restored from an old image. Without `party`, any party counts. */
  hasOldImage(party?: PartyName): boolean {
    return party === undefined ? this.#restored.size > 0 : this.#restored.has(party);
  }

  /** Records that a rejection or cancellation of the request `id` has reached this machine. */
  stopped(machine: Machine, id: string, stop: Stop): void {
    const { stops } = this.#at(machine);
    const { life } = machine;
    if (stops.has(id) || life === undefined) return;
    const noted: { stop: Stop; age?: number } = { stop };
    stops.set(id, noted);
    // Wait briefly before the sync, because the daemon may record the rejection or cancellation only after a
    // running attempt has ended.
    life.clock.after(1, () => {
      const stored = (): void => {
        if (machine.life === life) noted.age = machine.age;
      };
      life.context.synced().then(stored, () => {});
    });
  }

  /** Called when a daemon starts. Forgets everything that the new daemon cannot know from its disk. */
  started(machine: Machine): void {
    this.#forgetStops(machine);
    this.#at(machine).recalled.clear();
  }

  restored(machine: Machine): void {
    const { self, disk } = machine;
    this.#restored.add(self);
    this.#forgetStops(machine);
    for (const share of this.shares)
      if (share.party === self)
        share.isForgotten ||= !disk.log.some((event) => event.event === 'signing' && event.id === share.id);
  }

  heard(machine: Machine, from: PartyName, subject: string, bytes: Uint8Array): void {
    // Ignore the dishonest party's messages, so that a cancellation that it claims does not count. The
    // exception is a `rejection` decision, which is signed and therefore valid whoever relays it.
    if (!SUBJECTS.has(subject) || (from === this.#plan.liar && subject !== 'decisions')) return;
    const message = decodeControl(subject, bytes);
    if (message.subject === 'recalled' || (message.subject === 'withdrawn' && SIGNED.has(message.body.end)))
      this.#at(machine).recalled.add(`${from} ${toHex(message.body.id)}`);
    if (message.subject === 'end' && message.body.state === 'cancelled')
      this.stopped(machine, toHex(message.body.id), 'cancellation');
    if (message.subject === 'decisions')
      for (const each of message.body.decisions)
        if (
          each.type === 'rejection' &&
          (each.request ? requestId(each.request) === each.id : from !== this.#plan.liar)
        )
          this.#heardOf(machine, each.id, each.approval.signature);
  }

  recorded(machine: Machine, event: AuditEvent): void {
    const { self: party, disk } = machine;
    if (party === this.#plan.liar) return;
    if (event.event === 'done' && event.signatures !== undefined) {
      const share = this.shares.findLast((each) => each.party === party && each.id === event.id);
      if (share !== undefined) share.signatures = event.signatures.join();
    }
    if (event.event !== 'signing') return;
    const { id, quorum = [], presignatures } = event;
    const { stops, recalled } = this.#at(machine);
    if (stops.has(id)) this.faults.push(`${party} signs ${id} after its ${stops.get(id)!.stop}`);
    if (disk.log.filter((each) => each.event === 'signing' && each.id === id).length > 1)
      this.faults.push(`${party} gives two shares for ${id}`);
    this.shares.push({
      ...{ party, id, quorum, attempt: presignatures![0]!, isForgotten: false },
      recalled: this.#plan.parties.filter((peer) => recalled.has(`${peer} ${id}`)),
    });
  }

  /**
   * Checks that a party does not send a stored partial signature again after a rejection or cancellation.
   * Sending it again writes no audit record, so the session itself must be watched. The signer makes that
   * decision when all signers are ready.
   */
  watchSessions(machine: Machine): void {
    const { stops } = this.#at(machine);
    const watch = (run: Run, operation: string): Run => {
      const exchange = run.exchange.bind(run);
      let fault: string | undefined;
      const watched: Run['exchange'] = async (round, messages, from) => {
        if (!SIGNING_STEPS.has(round.step)) return await exchange(round, messages, from);
        if (round.name === 'partial signature' && messages.size > 0 && fault !== undefined)
          this.faults.push(fault);
        const received = await exchange(round, messages, from);
        for (const [id, { stop }] of stops)
          if (operation.includes(id)) fault = `${machine.self} sends a share of ${id} after its ${stop}`;
        return received;
      };
      return Object.assign(run, { exchange: watched });
    };
    machine.distort = (honest) => (options, body) =>
      honest(options, (run) => body(watch(run, options.operation)));
  }

  #heardOf(machine: Machine, id: string, signature: string): void {
    if (this.rejections.get(signature) === id) this.stopped(machine, id, 'rejection');
  }

  #forgetStops(machine: Machine): void {
    const { stops } = this.#at(machine);
    for (const [id, { age }] of stops) if (age === undefined || age > machine.age) stops.delete(id);
  }

  #at({ self }: Machine): Reached {
    return this.#reached.get(self)!;
  }
}
