/**
 * The actions of simulated approvers at their consoles, and the corresponding commands of operators: approve,
 * reject, suspend, freeze and lift.
 */
import { asMpcError } from '#src/core/errors.js';
import { challengeFor, freezeChallengeFor } from '#src/signer/service/approvers/challenge.js';
import {
  suspend as suspendByPasskey,
  suspensionChallenge,
} from '#src/signer/service/approvers/suspending.js';
import { awaitsApprovers, findRequest } from '#src/signer/service/open-requests.js';
import type { Authenticator } from '../../support/approvals/approvals.js';
import type { Cluster } from './cluster.js';
import { originOf, PASSKEYS } from './fixtures.js';
import type { Fact, Observation } from './model/trace.js';
import type { Site } from './site.js';

const signedBy = (
  person: string,
  { name }: Site,
  challenge: string,
): ReturnType<Authenticator['sign']> & { person: string } => ({
  person,
  ...PASSKEYS.get(person)!.sign(challenge, { origin: originOf(name) }),
});

/**
 * Returns whether the daemon accepted a command. An error with the code `BUG` is also recorded in the trace,
 * where it counts as a violation.
 */
export async function succeeds(cluster: Cluster, party: string, command: Promise<unknown>): Promise<boolean> {
  try {
    await command;
    return true;
  } catch (cause) {
    const { code, message } = asMpcError(cause);
    cluster.world.log(party, `answers ${code}: ${message}`);
    if (code === 'BUG') cluster.note({ type: 'broke', party, reason: `reports a bug: ${message}` });
    return false;
  }
}

function decide(
  cluster: Cluster,
  site: Site,
  approver: string,
  id: string,
  decision: string,
): Promise<unknown> {
  return site.call(({ context }) => {
    const { challenge, until, policy } = challengeFor(context, { id, decision });
    if (decision === 'approved')
      cluster.note({ type: 'approved', party: site.name, id, approver, policy: site.policy!.hash });
    return site.command('give-approval', {
      id,
      approval: { decision, until, policy, ...signedBy(approver, site, challenge) },
    });
  });
}

export const approve = (cluster: Cluster, site: Site, approver: string, id: string): Promise<unknown> =>
  decide(cluster, site, approver, id, 'approved');

const consolesAwaiting = (cluster: Cluster, id: string): Site[] =>
  cluster.sites.filter(({ running, name, policy }) => {
    const listed = running && findRequest(running.daemon, name, id);
    // A console that is behind sends its approvers to another one.
    const takesApprovals = listed && !running.daemon.exchange.mayHaveSuccessor(listed.request.from);
    return takesApprovals && awaitsApprovers(running.context, listed) && policy?.consoles.has(name);
  });

/**
 * Lets two approvers, starting with `first`, approve the request at two different consoles at which it is
 * waiting.
 */
export function approveByTwo(cluster: Cluster, id: string, first = ''): void {
  const consoles = consolesAwaiting(cluster, id);
  const approvers = Object.keys(cluster.trace.honest('policy').at(-1)!.file.people);
  const start = Math.max(0, approvers.indexOf(first));
  for (const i of [start, start + 1].slice(0, consoles.length)) {
    const site = consoles[i % consoles.length]!;
    void succeeds(cluster, site.name, approve(cluster, site, approvers[i % approvers.length]!, id));
  }
}

/** Enrols an approver's passkey at a console whose approval policy does not know that passkey yet. */
export const enrol = (site: Site, person: string): Promise<unknown> =>
  site.call(({ context }) => {
    const { passkey } = PASSKEYS.get(person)!;
    const { challenge, decision, until, policy } = challengeFor(context, { person, passkey });
    const proof = { decision, until, policy, ...signedBy(person, site, challenge) };
    return site.command('enrol', { person, passkey, proof });
  });

/**
 * Returns the suspensions or freezes that at least one party has stored, and that have not been lifted
 * cluster-wide.
 */
export const standing = ({ trace }: Cluster, what: Fact<'prohibited'>['what']): Fact<'prohibited'>[] =>
  trace
    .all('prohibited', { what })
    .filter(({ name }) => trace.last('heard', { name }) && !trace.last('lifted', { name, isLocal: false }));

/**
 * Issues a prohibition (a rejection, suspension or freeze) by running `act`, records it in the trace, and
 * returns its name. Throws if the daemon does not accept it.
 */
async function prohibit(
  cluster: Cluster,
  prohibition: Omit<Observation<'prohibited'>, 'type'>,
  act: () => Promise<unknown>,
): Promise<string> {
  const { party, name } = prohibition;
  cluster.note({ type: 'prohibited', ...prohibition });
  try {
    await act();
  } catch (cause) {
    const { code, message } = asMpcError(cause);
    cluster.note({ type: 'refused', party, name, code, reason: message });
    throw cause;
  }
  cluster.note({ type: 'heard', party, name });
  return name;
}

export const reject = (cluster: Cluster, site: Site, by: string, id: string): Promise<string> =>
  prohibit(cluster, { party: site.name, name: `${id} ${by}`, what: 'rejection', subject: id, by }, () =>
    decide(cluster, site, by, id, 'rejected'),
  );

/** Lets an approver reject the request at one of the consoles at which it is waiting. */
export function rejectByOne(cluster: Cluster, id: string): void {
  const consoles = consolesAwaiting(cluster, id);
  if (consoles.length === 0) return;
  const site = cluster.world.dice.pick(consoles);
  cluster.note({ type: 'step', party: site.name, action: 'reject' });
  void succeeds(cluster, site.name, reject(cluster, site, 'ann', id));
}

const newName = ({ trace }: Cluster): string => `#${trace.facts.length}`;

export const suspend = (cluster: Cluster, site: Site, person: string, by?: string): Promise<string> =>
  site.call(({ service, end }) =>
    prohibit(
      cluster,
      { party: site.name, name: newName(cluster), what: 'suspension', subject: person, by },
      () => {
        if (by === undefined) return site.command('suspend', { person, on: true });
        const user = { emit: () => {}, signal: end.signal };
        const asked = { service, params: { name: person }, input: {}, person: by, user, check: () => {} };
        const { challenge, nonce } = suspensionChallenge(asked);
        return site.call(() =>
          suspendByPasskey({ ...asked, input: { nonce, ...signedBy(by, site, challenge) } }),
        );
      },
    ),
  );

export const freeze = (cluster: Cluster, site: Site, subject: string, by?: string): Promise<string> =>
  site.call(({ context }) => {
    const { challenge, key, policy, id } = freezeChallengeFor(context, { key: cluster.idOf(subject) });
    return prohibit(cluster, { party: site.name, name: id, what: 'freeze', subject, by }, () =>
      by === undefined
        ? site.command('freeze', { key })
        : site.command('give-freeze', { freeze: { key, policy, id, ...signedBy(by, site, challenge) } }),
    );
  });

/**
 * Lets the operator of `site` lift the suspensions of an approver, or the operator's own freeze of a key.
 * Suspensions that other parties issued are lifted only at this party.
 */
export const lift = (
  cluster: Cluster,
  site: Site,
  { what, subject }: Pick<Fact<'prohibited'>, 'what' | 'subject'>,
  ignore?: readonly string[],
): Promise<unknown> =>
  site.call<unknown>(() => {
    for (const { name, party, by } of cluster.trace.all('prohibited', { what, subject }))
      if (what === 'suspension' || by === undefined)
        cluster.note({ type: 'lifted', party: site.name, name, isLocal: party !== site.name });
    return what === 'suspension'
      ? site.command('suspend', { person: subject, on: false, ...(ignore && { ignore }) })
      : site.command('freeze', { key: cluster.idOf(subject), on: false });
  });
