/**
 * A simulated cluster with a fixed network latency, for tests of timing. Disk access and computation take no
 * time, so the simulated clock counts only round trips and waits.
 */
import assert from 'node:assert/strict';
import { pause } from '#src/core/clock.js';
import type { PartyName } from '#src/core/errors.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import { APPROVALS_FILE } from '#src/policy/policy.js';
import { type ControlBody, type ControlSubject, decodeControl } from '#src/signer/daemon/control-messages.js';
import { faultsOf } from './checks.js';
import type { Life } from './machine.js';
import { NAMES, type Plan } from './plan.js';
import { disksOf, Run } from './scenario.js';
import type { Asked } from './users.js';

export const ROUND_TRIP = 80;

interface Options {
  readonly curve?: Plan['curve'];
  readonly signers?: number;
  readonly presignatures?: number | undefined;
  readonly roundTrip?: number;
  /** The rules of an approval policy. By default there is no policy, and operators decide. */
  readonly rules?: readonly object[];
}

export class Distant implements AsyncDisposable {
  readonly run: Run;
  /** Each party's decision, and its delay in milliseconds. A party without an entry approves immediately. */
  readonly decides = new Map<PartyName, { readonly after: number; readonly rejects?: true }>();
  /** All control messages that have been sent. */
  readonly #said: { readonly from: PartyName; readonly subject: string; readonly body: unknown }[] = [];

  private constructor(run: Run) {
    this.run = run;
  }

  /**
   * Starts a cluster with one more party than the signing threshold. On return, alice has signed once, and
   * her presignature pool is full.
   */
  static async start({
    curve = 'P-256',
    signers = 2,
    presignatures,
    roundTrip = ROUND_TRIP,
    rules,
  }: Options = {}): Promise<Distant> {
    const plan: Plan = {
      ...{ seed: 1, parties: NAMES.slice(0, signers + 1), threshold: signers, presignatures, steps: [] },
      ...{ curve, hasRealSessions: true, hasPeople: rules !== undefined, syncMillis: 1 },
    };
    const distant = new Distant(new Run(plan, await disksOf(plan), true));
    const { wires, approvers, machines } = distant.run;
    wires.delay = roundTrip / 2;
    wires.roundTrip = roundTrip;
    approvers.approvalAt =
      (self, clock) =>
      async ({ id }, signal) => {
        const { after = 0, rejects = false } = distant.decides.get(self) ?? {};
        if (after > 0) await pause(clock, after, signal);
        if (!rejects)
          approvers.approved.set(id, (approvers.approved.get(id) ?? new Set<PartyName>()).add(self));
        return { decision: rejects ? 'rejected' : 'approved', by: 'rule' };
      };
    for (const [self, machine] of machines) {
      const policy = machine.disk.files.get(APPROVALS_FILE);
      if (policy !== undefined) {
        const { rules: others, ...rest } = JSON.parse(Buffer.from(policy).toString());
        machine.disk.files.set(
          APPROVALS_FILE,
          Buffer.from(JSON.stringify({ ...rest, rules: [...rules!, ...others.slice(1)] })),
        );
      }
      wires.liars.set(self, {
        says: (sent) => [distant.#note(self, sent as Uint8Array)],
        hears: (bytes) => bytes,
      });
      machine.start();
    }
    await distant.pass(1_000);
    distant.ask();
    await distant.pass(15_000);
    return distant;
  }

  at(party: PartyName): Life {
    return this.run.machines.get(party)!.life!;
  }

  pass(millis: number): Promise<void> {
    return this.run.world.run(this.run.world.time + millis);
  }

  /** Requests a signature at alice. */
  ask(options?: Parameters<Run['users']['ask']>[2]): Asked {
    return this.run.users.ask(this.run.machines.get('alice')!, 'sign', options)!;
  }

  /**
   * Advances the clock in steps of 5 ms until the request has finished, and returns the elapsed milliseconds.
   */
  async timeOf(asked: Asked): Promise<number> {
    const began = this.run.world.time;
    while (asked.outcome === undefined && asked.error === undefined) await this.pass(5);
    return this.run.world.time - began;
  }

  /**
   * Keeps `atATime` requests open at alice for `millis` milliseconds, and returns the number of signatures
   * per second. Calls `look` every 5 ms.
   */
  async rush(atATime: number, millis: number, look: () => void = () => {}): Promise<number> {
    let open: Asked[] = [];
    let done = 0;
    for (let time = 0; time < millis; time += 5) {
      while (open.length < atATime) open.push(this.ask());
      await this.pass(5);
      look();
      for (const { error } of open) assert.ifError(error);
      open = open.filter(({ outcome }) => outcome === undefined);
      done += atATime - open.length;
    }
    return (1000 * done) / millis;
  }

  /** Returns the bodies of the control messages with this subject that `from` has sent. */
  said<S extends ControlSubject>(from: PartyName, subject: S): ControlBody<S>[] {
    return this.#said
      .filter((each) => each.from === from && each.subject === subject)
      .map(({ body }) => body as ControlBody<S>);
  }

  /** Returns the event names of the audit records that `party` has written about a request. */
  recordsOf(party: PartyName, { id }: Asked): string[] {
    return this.run.machines
      .get(party)!
      .disk.log.flatMap((event) => ('id' in event && event.id === id ? event.event : []));
  }

  get warnings(): string[] {
    return this.run.world.history!.filter((line) => line.includes(' warns: '));
  }

  /** Waits until the cluster is idle, and then checks the simulation's invariants. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.pass(600_000);
    // The approval check assumes that every rule needs approvers, but the rules of these tests may need none.
    const faults = faultsOf(this.run).filter(
      (fault) => !(this.run.plan.hasPeople && fault.endsWith('without approval')),
    );
    for (const machine of this.run.machines.values()) machine.kill();
    assert.deepEqual(faults, []);
  }

  #note(from: PartyName, bytes: Uint8Array): Uint8Array {
    const frame = decodeFrame(bytes);
    if (frame.kind === 'control') this.#said.push({ from, ...decodeControl(frame.subject, frame.body) });
    return bytes;
  }
}
