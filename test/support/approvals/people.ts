/**
 * Helpers that approve requests at the consoles of daemons, both for daemons in memory and for daemon
 * processes.
 */

import { enrolmentId } from '#src/policy/passkey-id.js';
import type { PasskeyApproval } from '#src/signer/approvals/people/assertion.js';
import type { FirstUse } from '#src/signer/approvals/people/enrolments.js';
import type { DaemonProcesses } from '../daemons/daemon-processes.js';
import type { TestDaemon } from '../daemons/daemons.js';
import { until } from '../until.js';
import { type Authenticator, CONSOLES, PEOPLE, policyFile } from './approvals.js';

const HOUR = 3_600_000;

/** The text of an approval policy with these rules. */
export const policyWith = (...rules: readonly Record<string, unknown>[]): string =>
  JSON.stringify({ ...policyFile(), rules });

export const TWO_PEOPLE = { name: 'two people', operation: 'sign', kind: 'bytes', approvals: 2, consoles: 2 };

export const originOf = ({ self }: Pick<TestDaemon, 'self'>): string =>
  CONSOLES[self as keyof typeof CONSOLES];

/** Returns a decision that `person` has signed at this daemon's console. By default it is an approval. */
export function decisionAt(
  daemon: TestDaemon,
  person: keyof typeof PEOPLE,
  id: string,
  decided: Partial<PasskeyApproval> = {},
): PasskeyApproval {
  const policy = daemon.context.decisions.ofApprovers.hashToSign(id);
  const decision = { person, decision: 'approved', until: Date.now() + HOUR, policy, ...decided } as const;
  const { liftings } = daemon.context.decisions.prohibitions.describe(person);
  return PEOPLE[person].approve(id, decision, { origin: originOf(daemon) }, liftings);
}

/** Waits until a request needs approvers at this daemon, and returns the request's id. */
export const waitingAt = ({ self, context }: TestDaemon): Promise<string> =>
  until(() => context.policyApprovals.waiting[0], `a request that waits for people at ${self}`);

/** Approves the waiting request twice: as ann at the first daemon, and as bea at the second. */
export async function approveAt(first: TestDaemon, second: TestDaemon): Promise<void> {
  const id = await waitingAt(second);
  first.context.decisions.decide(id, decisionAt(first, 'ann', id));
  second.context.decisions.decide(id, decisionAt(second, 'bea', id));
}

/** Returns the proof that `person` has used a new passkey at the console with this origin. */
function firstUse(person: string, authenticator: Authenticator, policy: string, origin: string): FirstUse {
  const { passkey } = authenticator;
  const decided = { person, decision: 'approved', until: Date.now() + HOUR, policy } as const;
  const proof = authenticator.approve(enrolmentId(person, passkey), decided, { origin });
  return { person, passkey, proof };
}

/** Returns the proof that `person` has used a new passkey at this daemon's console. */
export const firstUseAt = (daemon: TestDaemon, person: string, authenticator: Authenticator): FirstUse =>
  firstUse(person, authenticator, daemon.context.policyApprovals.file.policy!.hash, originOf(daemon));

type Party = keyof typeof CONSOLES;

const policyAt = async (daemons: DaemonProcesses, party: Party): Promise<string> =>
  (await daemons.call(party, 'approval-policy', {})).hash!;

/** Like {@link firstUseAt}, for a daemon that runs as a process. */
export const firstUseAtProcess = async (
  daemons: DaemonProcesses,
  party: Party,
  person: string,
  authenticator: Authenticator,
): Promise<FirstUse> => firstUse(person, authenticator, await policyAt(daemons, party), CONSOLES[party]);

/**
 * Waits until a request needs approval at the daemon process `party`, and approves it as `person` at that
 * daemon's console. Returns the request's id.
 */
export async function decideAtProcess(
  daemons: DaemonProcesses,
  party: Party,
  person: keyof typeof PEOPLE,
): Promise<string> {
  const id = await until(
    async () => (await daemons.requests(party)).find(({ state }) => state === 'waiting')?.id,
    `a request waits at ${party}`,
  );
  const policy = await policyAt(daemons, party);
  const decision = { person, decision: 'approved', until: Date.now() + HOUR, policy } as const;
  const { people } = await daemons.call(party, 'approval-policy', {});
  const liftings = people.find(({ name }) => name === person)?.liftings;
  const approval = PEOPLE[person].approve(id, decision, { origin: CONSOLES[party] }, liftings);
  // Retry, because the daemon lists a request shortly before it accepts decisions on that request.
  const isTaken = () =>
    daemons.call(party, 'give-approval', { id, approval }).then(
      () => true,
      (error) => {
        if (error.message === 'there is no open request of that id') return false;
        throw error;
      },
    );
  await until(isTaken, `${party} takes the decision of ${person}`);
  return id;
}
