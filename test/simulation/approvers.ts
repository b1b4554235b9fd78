/**
 * Simulates the humans who decide on requests during a run. Without an approval policy, each party has an
 * operator who decides. With an approval policy, each party's console has one approver.
 */

import { type Clock, pause } from '#src/core/clock.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { APPROVALS_FILE } from '#src/policy/policy.js';
import type { Approval, Decision } from '#src/signer/daemon/approvals/approval-request.js';
import { Authenticator } from '../support/approvals/approvals.js';
import { type Disk, type Machine, unlessEnded } from './machine.js';
import { NAMES } from './plan.js';
import type { Witness } from './witness.js';
import type { World } from './world.js';

/** The number of approvals that a request needs. Each must come from a different console. */
export const NEEDED = 2;

/** How long an approval is valid. This is longer than any simulated clock jump. */
const APPROVAL_MILLIS = 15 * 86_400_000;

/**
 * The approver at each party's console. The passkeys use Ed25519, whose signatures are deterministic and have
 * a fixed length, so the passkeys do not affect the course of a run.
 */
const PEOPLE = new Map(
  NAMES.map((party, at) => [
    party as PartyName,
    { person: `person-${at}`, origin: `http://localhost:${9001 + at}`, authenticator: new Authenticator(-8) },
  ]),
);

const POLICY = JSON.stringify({
  version: 1,
  previous: null,
  rpId: 'localhost',
  consoles: Object.fromEntries(Array.from(PEOPLE, ([party, { origin }]) => [party, origin])),
  people: Object.fromEntries(
    Array.from(PEOPLE.values(), ({ person, authenticator }) => [
      person,
      { passkeys: [authenticator.passkey] },
    ]),
  ),
  rules: ['sign', 'refresh', 'terms', 'keygen', 'approvals'].map((operation) => ({
    ...{ name: operation, operation, approvals: NEEDED, consoles: NEEDED },
    ...(operation === 'sign' && { kind: 'bytes' }),
  })),
});

export const withApprovalPolicy = (disk: Disk): Disk => ({
  ...disk,
  files: new Map([...disk.files, [APPROVALS_FILE, new TextEncoder().encode(POLICY)]]),
});

export class Approvers {
  /** Maps each request id to the parties at which the request was approved. */
  readonly approved = new Map<string, Set<PartyName>>();
  /** The ids of the requests that somebody has rejected or has tried to reject. */
  readonly rejected = new Set<string>();
  /** Once this is set to true, approvers approve every request immediately. */
  isEasy = false;
  /** True if most decisions are made without delay. */
  isQuick = false;
  readonly #world: World;
  readonly #witness: Witness;

  constructor(world: World, witness: Witness) {
    this.#world = world;
    this.#witness = witness;
  }

  /** Draws and records the decision of the approver at party `self` on the request `id`. */
  decide(self: PartyName, id: string): Decision {
    const isRejected = !this.isEasy && this.#world.dice.oneIn(24);
    if (isRejected) this.rejected.add(id);
    else this.approved.set(id, (this.approved.get(id) ?? new Set<PartyName>()).add(self));
    return { decision: isRejected ? 'rejected' : 'approved', by: this.#world.dice.pick(['user', 'rule']) };
  }

  approvalAt(self: PartyName, clock: Clock): Approval {
    return async ({ id }, signal) => {
      if (!this.isEasy) await pause(clock, this.#delay(), signal);
      return this.decide(self, id);
    };
  }

  /**
   * Schedules the decision of the approver at this machine's console after a random delay. No decision is
   * made if `over` has been aborted by then.
   */
  waits(machine: Machine, id: string, over: AbortSignal): void {
    this.#world.after(this.isEasy ? 0 : this.#delay(), () => {
      if (!over.aborted) this.#atConsole(machine, id, this.decide(machine.self, id).decision);
    });
  }

  /**
   * Rejects a random open request, at whatever stage it is. With an approval policy, the approver rejects it
   * at the console. Without a policy, the operator withdraws an approval.
   */
  reject(machine: Machine): void {
    if (machine.life === undefined) return;
    const { daemon, context } = machine.life;
    const open = [...daemon.participant.list(), ...daemon.initiator.list()];
    if (open.length === 0) return;
    const { id } = this.#world.dice.pick(open).request;
    this.rejected.add(id);
    if (context.policyApprovals.isInForce) this.#atConsole(machine, id, 'rejected');
    else
      this.#tries(machine, () => {
        this.#world.log(machine.self, `takes back the approval of ${id}`);
        if (daemon.participant.withdraw(id)) this.#witness.stopped(machine, id, 'rejection');
      });
  }

  #atConsole(machine: Machine, id: string, decision: Decision['decision']): void {
    if (machine.life === undefined) return;
    const { context, clock } = machine.life;
    const { person, origin, authenticator } = PEOPLE.get(machine.self)!;
    const policy = context.decisions.ofApprovers.hashToSign(id);
    const until = clock.now().getTime() + APPROVAL_MILLIS;
    const approval = authenticator.approve(id, { person, decision, until, policy }, { origin });
    if (decision === 'rejected') this.#witness.rejections.set(approval.signature, id);
    this.#world.log(machine.self, `has ${id} ${decision} at its console`);
    this.#tries(machine, () => {
      context.decisions.decide(id, approval);
      if (decision === 'rejected') this.#witness.stopped(machine, id, 'rejection');
    });
  }

  /**
   * Runs `act`, and only logs a `USAGE` error, because a decision may arrive too late. Any other error fails
   * the run.
   */
  #tries({ self, life }: Machine, act: () => void): void {
    try {
      unlessEnded(life!.end, act);
    } catch (error) {
      if (error instanceof MpcError && error.code === 'USAGE') this.#world.log(self, error.message);
      else this.#witness.faults.push(`${self} cannot take a decision: ${(error as Error).stack}`);
    }
  }

  #delay(): number {
    const { dice } = this.#world;
    if (this.isQuick && !dice.oneIn(8)) return 0;
    return dice.oneIn(8) ? dice.below(60_000) : dice.below(this.isQuick ? 2_000 : 500);
  }
}
