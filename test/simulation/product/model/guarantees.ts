/**
 * Checks a trace against the guarantees G1 to G9 of docs/security/guarantees.md. Each check yields the
 * observations that violate its guarantee, each with a description.
 */
import { BACKUP_CHECKS } from './backup-guarantees.js';
import { BATCH_CHECKS } from './batch-guarantees.js';
import { DECISION_CHECKS } from './decision-guarantees.js';
import { INVOICE_CHECKS } from './invoice-guarantees.js';
import { LIMIT_CHECKS } from './limit-guarantees.js';
import { budgetsOf, limitsOf, linkOf } from './limit-state.js';
import { PAYMENT_CHECKS } from './payment-guarantees.js';
import {
  allowingAt,
  approvalsAt,
  DAY,
  deletionOf,
  holdersOf,
  isApprover,
  isBinding,
  isMet,
  isRemembered,
  isSaved,
  knows,
  liftingOf,
  type Moment,
  paymentRequestOf,
  prohibitionsAt,
  rulesAt,
  rulesFor,
  satisfies,
  sharingOf,
} from './state.js';
import type { ApprovalPolicy, Attributes, Fact, Rule, Trace } from './trace.js';
import { UNWELL_CHECKS } from './unwell-guarantees.js';

export type Check = (trace: Trace) => Iterable<readonly [Fact, string]>;

const textOf = (attributes: Attributes | undefined): string =>
  attributes ? `${attributes.name ?? 'unnamed'}, ${attributes.kinds}, ${attributes.state}` : 'none';
const titleOf = ({ operation, id }: Fact<'requested'>): string => `${operation} ${id.slice(0, 8)}`;
const requestOf = (trace: Trace, { id }: { id: string }): Fact<'requested'> =>
  trace.last('requested', { id })!;
const isByMajority = ({ operation }: Fact<'requested'>): boolean =>
  operation === 'approvals' || operation === 'unfreeze';

/**
 * Yields each case in which an honest party has acted on a request, with the moments at which it may have
 * committed. For a signing, the commit point is known exactly. For other operations, it lies between the
 * start of the session and the effect, so both moments are given.
 */
function* commitments(
  trace: Trace,
): Iterable<readonly [Fact, Fact<'requested'>, readonly [Moment, ...Moment[]]]> {
  for (const signing of trace.honest('signing')) yield [signing, requestOf(trace, signing), [signing]];
  for (const effect of trace.honest('effect')) {
    const began = trace.last('began', { party: effect.party, id: effect.id }, effect.n);
    if (began) yield [effect, requestOf(trace, effect), [began, effect]];
  }
}

/** Returns the signatures of the message with this number, at most one per request. */
const signaturesOf = (trace: Trace, number: number): Fact<'effect'>[] =>
  trace
    .all('requested')
    .flatMap(({ id, message }) =>
      message?.number === number ? trace.all('effect', { id }).slice(0, 1) : [],
    );

/** The actions that are no reason for a payment to fail or to wait for long. */
const CALM = [
  'pay',
  'burst',
  'repeat',
  'sign-text',
  'approve',
  'keygen',
  'back-up',
  'unmount-backups',
  'stall-disk',
];
/**
 * The actions that may delay a durable payment or use up a limit, but are no reason for the payment to fail.
 */
const HARMLESS = [
  ...CALM,
  'reject',
  'cancel',
  'suspend',
  'reinstate',
  'change-policy',
  'kill',
  'kill-at-gate',
  'crash',
  'restart',
  'delay',
  'partition',
  'lock-key',
  'pay-at-start',
  'renew-certificate',
  'new-ca',
];

/** The actions that are no reason for a procedure to fail. */
const UNOBTRUSIVE = ['pay', 'burst', 'repeat', 'sign-text', 'approve', 'back-up', 'reinstate'];

/**
 * Yields the payments that nobody has cancelled or rejected, and that have not expired. Yields nothing unless
 * all parties are honest and use an approval policy.
 */
function* unopposedPayments(
  trace: Trace,
): Iterable<readonly [Fact<'called'>, Fact<'requested'>, Fact<'answered'>]> {
  if (trace.cast.dishonest.length > 0 || trace.cast.approval !== 'policy') return;
  for (const request of trace.all('requested', { operation: 'sign', key: 'treasury' })) {
    const { id } = request;
    const [answer] = trace.all('answered', { id });
    const isStopped = trace.last('cancelled', { id }) ?? trace.last('prohibited', { subject: id });
    if (answer && !isStopped && answer.time - request.time < DAY / 2)
      yield [trace.last('called', { call: answer.call })!, request, answer];
  }
}

/** Whether all these requests together are within the limits of the rule, and the budgets of the policy. */
const areWithin = (file: ApprovalPolicy, rule: Rule, requests: readonly Fact<'requested'>[]): boolean =>
  [...limitsOf(rule), ...budgetsOf(file)].every(
    ({ sum, max }) => requests.reduce((total, { message }) => total + (message![sum] ?? 0), 0) <= max,
  );

export const CHECKS = {
  ...PAYMENT_CHECKS,
  ...INVOICE_CHECKS,
  ...BATCH_CHECKS,
  ...DECISION_CHECKS,
  ...LIMIT_CHECKS,
  ...UNWELL_CHECKS,
  ...BACKUP_CHECKS,

  /** A lock lasts until it is lifted, or its machine is lost. */
  *'G5 locked key'(trace) {
    for (const fact of trace.honest('admitted')) {
      const { party, peer, publicKey, n } = fact;
      const lock = trace.last('key-lock', { party, peer }, n);
      const isLost = (trace.last('lost', { party }, n)?.n ?? -1) > (lock?.n ?? 0);
      if (lock?.isLocked && lock.publicKey === publicKey && !isLost)
        yield [fact, `${party} is connected to ${peer}, whose key it has locked`];
    }
  },

  *'G1 quorum'(trace) {
    for (const signing of trace.honest('signing')) {
      const { party, quorum, n } = signing;
      const { key = '', message } = requestOf(trace, signing);
      const { attributes } = trace.last('key', { party, key }, n) ?? {};
      const own = trace.last('key', { party, key, share: 'complete' }, n)?.epoch ?? 0;
      if (
        !trace
          .all('key', { key, share: 'complete' }, n)
          .some(({ epoch, policy }) => epoch >= own && satisfies(quorum, policy))
      )
        yield [signing, `${party} signs with ${quorum}, who are not a quorum of ${key}`];
      if (attributes?.state !== 'enabled' || !attributes.kinds.includes(message!.kind))
        yield [
          signing,
          `${party} signs ${message!.kind} with ${key}, whose attributes are ${textOf(attributes)}`,
        ];
    }
  },

  /**
   * If a party's key attributes change without a request, the new attributes must be those of an honest
   * party. That includes the attributes that a party had when its machine was lost.
   */
  *'G1 attributes'(trace) {
    for (const fact of trace.honest('key', { id: undefined })) {
      const { party, key, attributes, n } = fact;
      const earlier = trace.honest('key', { key }, n).filter((each) => each.attributes);
      const current = new Map(earlier.map((each) => [each.party, textOf(each.attributes)]));
      const isHolder = holdersOf(sharingOf(trace, key, n)?.policy ?? '').includes(party);
      if (attributes && isHolder && current.has(party) && ![...current.values()].includes(textOf(attributes)))
        yield [
          fact,
          `${party} changes ${key} from (${current.get(party)}) to (${textOf(attributes)}) without a request`,
        ];
    }
  },

  *'G1 erasure'(trace) {
    for (const fact of trace.honest('key', { isToBeDeleted: true }))
      if (
        !deletionOf(trace, fact.key, fact.n + 1) &&
        holdersOf(sharingOf(trace, fact.key, fact.n)?.policy ?? '').includes(fact.party)
      )
        yield [fact, `${fact.party} plans to erase ${fact.key}, which nobody has deleted`];
    for (const erased of trace.honest('erased')) {
      const { party, key, why, n, time } = erased;
      const deletion = deletionOf(trace, key, n);
      // A single wrong clock must not cause an early erasure. It is excused only if at least two parties have
      // a wrong clock or are dishonest.
      const hasWrongClocks =
        new Set(trace.all('step', { action: 'jump-clock' }, n).map((each) => each.party)).size +
          trace.cast.dishonest.length >
        1;
      const own = trace.all('key', { party, key }, n);
      const isRemoved = trace
        .all('key', { key })
        .some(({ epoch, policy }) => epoch > (own.at(-1)?.epoch ?? -1) && !holdersOf(policy).includes(party));
      const isDue =
        own.at(-1)?.isToBeDeleted && deletion && (time - deletion.time >= 6.9 * DAY || hasWrongClocks);
      if (!isDue && !isRemoved && own.at(-1)?.share !== 'pending')
        yield [erased, `${party} erases its share of ${key} as ${why}`];
    }
  },

  *'G1 removal'(trace) {
    for (const { call, party, keys, remove: [removed] = [], n } of trace.honest('called')) {
      const done = trace.last('answered', { call, end: 'done' });
      const isAddedAgain = trace
        .all('called')
        .some((each) => each.add?.includes(removed!) && !trace.last('answered', { call: each.call }, n));
      if (!removed || !done || isAddedAgain) continue;
      for (const fact of trace.all('key', { party, share: 'complete' }))
        if (fact.n > done.n && keys.includes(fact.key) && holdersOf(fact.policy).includes(removed))
          yield [fact, `${removed} holds ${fact.key} at ${party}, which has reported the removal as done`];
    }
    for (const probe of trace.all('probed', { purpose: 'remove' }))
      if (probe.failure)
        yield [probe, `the dishonest holders of ${probe.key} cannot be removed: ${probe.failure}`];
  },

  *'G2 recovery'(trace) {
    for (const probe of trace.all('probed', { purpose: 'sign' }))
      if (probe.failure && trace.last('lost'))
        yield [probe, `${probe.party} cannot sign with ${probe.key} after the recovery: ${probe.failure}`];
  },

  *'G2 pruning'(trace) {
    for (const pruned of trace.all('pruned'))
      if (!pruned.isReplaced)
        yield [pruned, `${pruned.party} deletes a backup of epoch ${pruned.epoch} that is still needed`];
  },

  /** A current backup folder brings back the approval policy that was in force. */
  *'G2 rules'(trace) {
    for (const configured of trace.honest('configured')) {
      const { party, policy, failure, takesScript, n } = configured;
      if (takesScript) yield [configured, `a forged backup can make ${party} run a script`];
      const loss = trace.last('lost', { party }, n)!;
      const inForce = trace.last('policy', { party }, loss.n);
      if (inForce && isSaved(trace, inForce, loss) && policy !== inForce.hash)
        yield [
          configured,
          `the folder of ${party} does not bring back its rules: ${failure ?? 'it has others'}`,
        ];
    }
  },

  /** A current backup folder brings back the party's suspensions and freezes, even if no peer survives. */
  *'G2 prohibitions'(trace) {
    for (const status of trace.honest('status')) {
      const { party, unrestricted } = status;
      for (const prohibition of trace.all('prohibited')) {
        const { what, subject, name } = prohibition;
        const heard = trace.all('heard', { party, name })[0];
        const losses = trace.all('lost', { party }).filter(({ n }) => n > (heard?.n ?? Infinity));
        if (
          losses.length > 0 &&
          losses.every((loss) => isSaved(trace, heard!, loss)) &&
          (what !== 'suspension' || trace.isHonest(prohibition.party)) &&
          isBinding(status, prohibition) &&
          unrestricted.includes(subject) &&
          !liftingOf(trace, status, prohibition)
        )
          yield [status, `the folder of ${party} does not bring back the ${what} of ${subject}`];
      }
    }
  },

  *'G3 rules'(trace) {
    for (const [fact, request, moments] of commitments(trace)) {
      if (trace.cast.approval === 'auto' && !isByMajority(request)) continue;
      if (moments.every((at) => allowingAt(trace, at, request).length === 0))
        yield [fact, `${fact.party} takes part in ${titleOf(request)} although no rule is met`];
    }
    // A party that catches up on a policy change or an unfreeze runs no session, so the loop above does not
    // cover it.
    for (const effect of trace.honest('effect')) {
      const { party, id, n } = effect;
      const request = trace.last('requested', { id });
      if (
        request &&
        isByMajority(request) &&
        !trace.last('began', { party, id }) &&
        !isMet({ approvals: 2 }, trace.all('approved', { id }, n))
      )
        yield [effect, `${party} catches up on ${titleOf(request)}, which two approvers have not approved`];
    }
  },

  /**
   * Lifting a suspension invalidates all earlier approvals of that approver. This holds as long as the party
   * that lifted it is in the cluster.
   */
  *'G3 voided approval'(trace) {
    for (const [fact, request, moments] of commitments(trace)) {
      if (trace.cast.approval === 'auto' && !isByMajority(request)) continue;
      const allowing = (at: Moment): Rule[] =>
        allowingAt(trace, at, request).filter(({ name }) => fact.type !== 'signing' || name === fact.rule);
      const validAt = (at: Moment): Fact<'approved'>[] =>
        approvalsAt(trace, at, request).filter(({ approver, n }) =>
          trace.all('prohibited', { subject: approver }, at.n).every((each) => {
            const lifting = liftingOf(trace, at, each);
            if (!knows(trace, at, each) || lifting!.isLocal || lifting!.n < n) return true;
            return trace.last('left', { party: lifting!.party }, at.n);
          }),
        );
      const verdicts = moments.flatMap((at) => allowing(at).map((rule) => isMet(rule, validAt(at))));
      if (verdicts.length > 0 && !verdicts.includes(true))
        yield [
          fact,
          `${fact.party} takes part in ${titleOf(request)} on an approval from before the lifting of a suspension`,
        ];
    }
  },

  *'G3 record'(trace) {
    for (const signing of trace.cast.approval === 'policy' ? trace.honest('signing') : []) {
      const request = requestOf(trace, signing);
      const allowing = allowingAt(trace, signing, request);
      const named = approvalsAt(trace, signing, request).filter(({ approver }) =>
        signing.approvers.includes(approver),
      );
      if (allowing.length > 0 && !allowing.some((rule) => rule.name === signing.rule && isMet(rule, named)))
        yield [
          signing,
          `the log of ${signing.party} names "${signing.rule}" and [${signing.approvers}], which do not allow ${titleOf(request)}`,
        ];
    }
  },

  /** The last message that a party posts about a request tells how the request has ended. */
  *'G4 last word'(trace) {
    const lastWords = new Map(trace.honest('posted').map((post) => [`${post.party} ${post.id}`, post]));
    for (const post of lastWords.values()) {
      const { party, id, event, says } = post;
      const request = trace.last('requested', { id });
      const atRequester = request && trace.last('last-open', { party: request.party });
      const hasEnded =
        atRequester !== undefined && !atRequester.ids.includes(id) && request!.n < atRequester.n;
      const isListening = trace.survives(post) && trace.last('last-open', { party }) !== undefined;
      if (!request || !trace.isHonest(request.party) || !hasEnded || !isListening) continue;
      const hasEffect = trace.honest('effect', { id }).length > 0;
      // The command of a batch operation also fails for the keys that its request has left out.
      const failedCall = request.operation.endsWith('-all')
        ? undefined
        : trace.last('answered', { id, end: 'failed' });
      const hasFailed = failedCall ?? trace.last('failed', { id });
      // Only the requester knows that a rejection came too late, and a lost machine takes that with it.
      const isExcused = says === 'undecided' || (says === 'rejected' && !trace.survives(request));
      const title = `the last word of ${party} on ${titleOf(request)} is "${event}"`;
      if (says === 'open') yield [post, `${title}, although the request has ended`];
      else if (says === 'done' && hasFailed && !hasEffect) yield [post, `${title}, although it has failed`];
      else if (says !== 'done' && !isExcused && hasEffect) yield [post, `${title}, although it took effect`];
    }
  },

  *'G4 failure'(trace) {
    for (const report of [...trace.honest('answered', { end: 'failed' }), ...trace.honest('failed')])
      for (const effect of trace.honest('effect', { id: report.id ?? '' }))
        yield [
          report.n > effect.n ? report : effect,
          `${titleOf(requestOf(trace, effect))} takes effect at ${effect.party}, and ${report.party} reports ${report.reason}`,
        ];
  },

  *'G5 prohibition'(trace) {
    for (const [fact, request, [at]] of commitments(trace))
      for (const { what, subject, by = 'its operator', n } of prohibitionsAt(trace, at)) {
        // A suspended approver cannot stop a policy change or an unfreeze.
        if (isByMajority(request) && trace.last('prohibited', { subject: by }, n)) continue;
        if (
          subject === request.id ||
          subject === request.batch ||
          subject === paymentRequestOf(trace, request)?.id ||
          (subject === request.key && fact.type === 'signing')
        )
          yield [fact, `${fact.party} takes part in ${titleOf(request)} after a ${what} by ${by}`];
      }
  },

  *'G5 permanence'(trace) {
    for (const status of trace.honest('status'))
      for (const prohibition of trace.all('prohibited')) {
        const { what, subject, by, time } = prohibition;
        // An approver who has been removed can still freeze a key at a party that has an older approval
        // policy. Another party may ignore that freeze if it already knows of the removal when the freeze
        // arrives, which takes at most a second.
        const policy = trace
          .all('policy', { party: status.party })
          .findLast((each) => each.time <= time + 1000);
        const wasRemoved = what === 'freeze' && by !== undefined && policy && !(by in policy.file.people);
        if (wasRemoved && !knows(trace, status, prohibition)) continue;
        if (
          isBinding(status, prohibition) &&
          status.unrestricted.includes(subject) &&
          isRemembered(trace, status, prohibition) &&
          !liftingOf(trace, status, prohibition)
        )
          yield [
            status,
            `the ${what} of ${subject} does not hold at ${status.party}, and nobody has lifted it`,
          ];
      }
  },

  *'G5 emergency stop'(trace) {
    for (const refused of trace.honest('refused', { code: 'FORBIDDEN' })) {
      const { what, by, subject } = trace.last('prohibited', { name: refused.name })!;
      // An approver may have at most four freezes on one key, so further ones may be refused.
      const hasRoom = trace.all('prohibited', { by, subject }, refused.n).length <= 4;
      // The console of a party that is being removed is no longer in the policy.
      const hasConsole =
        refused.party in trace.last('policy', { party: refused.party }, refused.n)!.file.consoles;
      if (what === 'freeze' && hasRoom && hasConsole && isApprover(trace, refused, by!))
        yield [refused, `${by} cannot freeze ${subject}: ${refused.reason}`];
    }
  },

  *'G6 once'(trace) {
    for (const again of trace.honest('called').filter(({ retry }) => retry)) {
      const first = trace.all('called').find(({ message }) => message === again.message)!;
      const last = trace.all('called').findLast(({ message }) => message === again.message)!;
      const isKnown =
        again.retry === 'idempotency key'
          ? trace.survives(first, again.n) && again.time - first.time < 7 * DAY
          : trace.last('started', { party: again.party }, again.n)!.n < first.n &&
            again.time - first.time < 600_000;
      const [, second] = signaturesOf(trace, again.message!.number);
      if (again === last && isKnown && second)
        yield [second, `a payment that was repeated with the ${again.retry} is signed twice`];
    }
  },

  /**
   * A call that fails without a request id must not have created a request. If it has an idempotency key,
   * there must also be no earlier request with that key.
   */
  *'G6 definite failure'(trace) {
    for (const answer of trace.honest('answered', { end: 'failed', id: undefined })) {
      const { message, retry, n } = trace.last('called', { call: answer.call })!;
      if (message === undefined) continue;
      const calls = trace.all('called', { message });
      const [signature] = signaturesOf(trace, message.number);
      if (signature === undefined || !trace.survives(calls[0]!, n)) continue;
      const isEarlier = retry === 'idempotency key' && requestOf(trace, signature).n < n;
      if (calls.length === 1 || isEarlier)
        yield [
          answer.n > signature.n ? answer : signature,
          `a message is signed, and ${isEarlier ? 'a repeated' : 'its only'} call gets ${answer.reason}`,
        ];
    }
  },

  /**
   * A durable payment may fail before it expires only if the initiator's approval policy, or a later policy,
   * forbids it.
   */
  *'G8 early end'(trace) {
    for (const [called, request, answer] of unopposedPayments(trace)) {
      const actions = trace.actions(answer.n);
      if (answer.end === 'done' || !called.isDurable || !actions.every((action) => HARMLESS.includes(action)))
        continue;
      const { hash } = trace.last('policy', { party: called.party }, called.n)!;
      const files = [...new Map(trace.all('policy', {}, answer.n).map((each) => [each.hash, each.file]))];
      // A payment may count against the limit while it is open, and once it is signed. If a failure has
      // occurred, it may also count as soon as a party has released a partial signature.
      const mayCount = actions.every((action) => CALM.includes(action)) ? 'effect' : 'signing';
      const used = trace
        .all('requested', { operation: 'sign' }, answer.n)
        .filter(({ id }) => trace.last(mayCount, { id }) || !trace.last('answered', { id }, called.n));
      const isAllowed = files
        .slice(files.findIndex(([each]) => each === hash))
        .every(([, file]) =>
          rulesFor(file, request, 'treasury', request.time).some((rule) => areWithin(file, rule, used)),
        );
      if (isAllowed) yield [answer, `the rules allow ${titleOf(request)}, and it ends with ${answer.reason}`];
    }
  },

  /**
   * A party that was down during a policy change must not deny a payment based on its outdated policy while
   * it is catching up.
   */
  *'G8 catch-up'(trace) {
    for (const [called, request, answer] of unopposedPayments(trace)) {
      const { party } = called;
      // The caller may get the answer only after a restart, so use the moment of the denial.
      const denial = trace.all('denied', { id: request.id }, answer.n)[0] ?? answer;
      const own = trace.last('policy', { party }, denial.n)!;
      const started = trace.last('started', { party }, denial.n)!;
      // Count only changes that this party applies later. A change that failed halfway, or that an operator
      // installed by hand, may never reach this party.
      const missed = trace
        .all('policy', { party })
        .filter(({ n, id }) => id && n > answer.n && trace.last('policy', { id }, started.n));
      if (missed.length === 0 || !/^REJECTED.*approval policy/.test(answer.reason)) continue;
      // The party cannot learn of the change from peers that have missed it, too.
      const reached = trace.cast.parties.filter((peer) => linkOf(trace, party, peer, denial.time)?.isUp);
      const isBehind = (peer: string): boolean =>
        trace.last('policy', { party: peer }, denial.n)?.hash === own.hash;
      if (reached.length > 0 && reached.every(isBehind)) continue;
      // A file that this party's operator has installed by hand may deny whatever that operator wants.
      if (missed[0]!.file.previous !== own.hash) continue;
      // If the refusing peer's operator has installed another policy file, that peer has not missed a change,
      // and may refuse based on that file.
      const refuser = /^REJECTED: (\w+) refused/.exec(answer.reason)?.[1];
      const [, ...later] = refuser ? trace.all('policy', { party: refuser }, answer.n) : [];
      if (later.length > 0 && later.at(-1)!.id === undefined) continue;
      // A peer that has the newest policy may refuse because of a limit, which this check ignores.
      if (later.at(-1)?.hash === missed.at(-1)!.hash) continue;
      const isAllowedBy = ({ file }: Fact<'policy'>): boolean =>
        rulesFor(
          file,
          request,
          trace.last('key', { party, key: 'treasury' }, answer.n)?.attributes?.name,
          request.time,
        ).length > 0;
      if (missed.every(isAllowedBy) && !isAllowedBy(own))
        yield [
          answer,
          `${party} has missed a policy change, and denies ${titleOf(request)} by its old policy`,
        ];
    }
  },

  /**
   * An invented freeze may take effect only at a party with a new state folder, and at most once for each
   * peer.
   */
  *'G8 invented freeze'(trace) {
    for (const frozen of trace.honest('frozen')) {
      const { party, key, n } = frozen;
      const given = trace.all('prohibited', { party, what: 'freeze', subject: key, by: undefined }, n);
      const hadNoKeys = trace.all('key', { party })[0]?.epoch !== 0;
      const folders = trace.all('lost', { party }, n).length + Number(hadNoKeys);
      if (
        trace.all('frozen', { party, key }, n).length >=
        given.length + folders * (trace.cast.parties.length - 1)
      )
        yield [frozen, `${party} freezes ${key} in the name of its operator, who has not asked for it`];
    }
  },

  *'G8 reinstatement'(trace) {
    for (const fact of trace.honest('reinstated'))
      if (fact.uncounted.length > 0)
        yield [
          fact,
          `all suspensions are lifted, and ${fact.party} does not count approvals of ${fact.approver} at [${fact.uncounted}]`,
        ];
  },

  /**
   * If an operator has lifted a suspension only at their own party, that party must report the peers at which
   * the suspension still applies.
   */
  *'G8 suspended elsewhere'(trace) {
    for (const status of trace.honest('status'))
      for (const { party: peer, suspendedAt } of trace.honest('status'))
        for (const approver of status.unrestricted)
          if (suspendedAt[approver]?.includes(peer) && !status.suspendedAt[approver]?.includes(peer))
            yield [status, `${approver} is suspended at ${peer}, and ${status.party} does not say so`];
  },

  /** If a party's disk hangs, the other parties must sign without it when they can. */
  *'G8 failover'(trace) {
    for (const [called, request, answer] of unopposedPayments(trace)) {
      const late = trace.facts.find(({ time }) => time > called.time + 90_000)?.n ?? Infinity;
      if (answer.n < late || called.quorum || !trace.actions(late).every((action) => CALM.includes(action)))
        continue;
      const others = trace.cast.parties.filter(
        (party) => !trace.last('step', { party, action: 'stall-disk' }, late),
      );
      const used = trace
        .all('requested')
        .filter((each) => each === request || trace.last('signing', { id: each.id }, late));
      const { file } = trace.last('policy', { party: called.party }, called.n)!;
      const isUnattended = rulesAt(trace, called, request).some(
        (rule) => rule.approvals === 0 && areWithin(file, rule, used),
      );
      if (
        isUnattended &&
        others.includes(called.party) &&
        satisfies(others, sharingOf(trace, 'treasury', late)!.policy)
      )
        yield [answer, `${titleOf(request)} waits for over 90 seconds, although ${others} could sign`];
    }
  },

  *'G8 progress'(trace) {
    for (const open of trace.honest('open')) {
      const request = requestOf(trace, open);
      const hasTwo = isMet({ approvals: 2 }, approvalsAt(trace, open, request));
      yield [
        open,
        `${titleOf(request)} of ${open.party} ${hasTwo ? 'has two approvals' : 'is shown at too few consoles'}, and waits for [${open.waitsFor}] for good`,
      ];
    }
    for (const shown of trace.honest('shown')) {
      const { previous, proposed } =
        trace.last('called', { call: trace.last('accepted', { id: shown.id })?.call ?? -1 }) ?? {};
      const current = trace.last('policy', { party: shown.party }, shown.n)!;
      // A party waits briefly for the requester to announce its policy, which a slow connection delays.
      const isDelayed = trace
        .all('slow', { peer: shown.party }, shown.n)
        .some(({ until }) => until > shown.time);
      if (isDelayed && shown.time < current.time + 5_000) continue;
      if (
        previous &&
        previous !== current.hash &&
        trace.last('policy', { party: shown.party, hash: previous }, shown.n) &&
        // A proposal may still succeed if it proposes exactly the policy that an operator has installed.
        proposed !== current.hash &&
        !trace.last('effect', { id: shown.id })
      )
        yield [shown, `${shown.party} asks for approvals of a change to a policy that is no longer in force`];
    }
  },

  *'G8 schedule'(trace) {
    for (const overdue of trace.honest('overdue')) {
      const { key, n } = overdue;
      const isPossible = holdersOf(sharingOf(trace, key, n)!.policy).every((party) => {
        const { attributes, share } = trace.last('key', { party, key }, n) ?? {};
        const rules = rulesFor(
          trace.last('policy', { party }, n)!.file,
          { operation: 'refresh' },
          attributes?.name,
          overdue.time,
        );
        return (
          !trace.last('lost') && share === 'complete' && attributes?.state === 'enabled' && rules.length > 0
        );
      });
      // A resharing excuses the missing refresh, because an unfinished resharing must be repeated before the
      // key can be refreshed.
      if (isPossible && !trace.last('requested', { operation: 'reshare', key }, n))
        yield [overdue, `the schedule never refreshes ${key}: ${overdue.reason}`];
    }
  },

  *'G8 agreement'(trace) {
    const keys = new Set(trace.all('key').map(({ key }) => key));
    for (const status of trace.honest('status'))
      for (const { party: peer, differs } of trace.honest('status', {}, status.n)) {
        const both = [status.party, peer];
        const [ours, theirs] = both.map((party) => trace.last('policy', { party }, status.n)!.hash);
        if (ours !== theirs && !status.differs.includes(peer))
          yield [status, `${both} have different approval policies, and status does not say so`];
        for (const key of keys) {
          const [one, other] = both.map((party) => trace.last('key', { party, key }, status.n));
          const holders = holdersOf(sharingOf(trace, key, status.n)?.policy ?? '');
          if (![one, other].every((each) => each && holders.includes(each.party) && trace.survives(each)))
            continue;
          if (
            textOf(one!.attributes) !== textOf(other!.attributes) &&
            ![...differs, ...status.differs].includes(key)
          )
            yield [status, `${both} have different attributes for ${key}, and status does not say so`];
        }
      }
  },

  *'G8 service'(trace) {
    for (const broke of trace.all('broke')) yield [broke, `the daemon of ${broke.party} ${broke.reason}`];
    for (const probe of trace.all('probed', { purpose: 'sign' }))
      if (probe.failure && !trace.last('lost'))
        yield [probe, `${probe.party} cannot sign with ${probe.key} in the end: ${probe.failure}`];
  },

  /**
   * A procedure must succeed if nothing disturbs it. The other checks already cover each step of a procedure,
   * but not whether it completes.
   */
  *'G9 procedure'(trace) {
    for (const followed of trace.all('followed')) {
      const others = trace.actions(followed.n).filter((action) => !UNOBTRUSIVE.includes(action));
      // A new recovery key requires a refresh of all keys, which some approval policies do not allow.
      const isForbidden = followed.action === 'replace-recovery-key' && trace.cast.refreshesAllKeys === false;
      if (followed.failure && others.length === 1 && !isForbidden)
        yield [followed, `${followed.action} fails although nothing disturbs it: ${followed.failure}`];
    }
  },

  /**
   * If nothing else disturbs the connections, a renewal cuts the party off from no peer. During a change of
   * its key, the party always reaches a quorum if any one of two or more other holders completes one.
   */
  *'G9 certificates'(trace) {
    for (const step of trace.all('renewing')) {
      const { party, hasNewKey, missing, n } = step;
      const harmless = [...UNOBTRUSIVE, 'freeze', 'suspend'];
      if (trace.actions(n).filter((action) => !harmless.includes(action)).length > 1) continue;
      const { policy } = sharingOf(trace, 'treasury')!;
      const peers = holdersOf(policy).filter((holder) => holder !== party);
      const needsOnePeer = peers.length > 1 && peers.every((peer) => satisfies([party, peer], policy));
      if (hasNewKey ? needsOnePeer && peers.every((peer) => missing.includes(peer)) : missing.length > 0)
        yield [step, `the new certificate cuts ${party} off from ${missing.join(', ')}`];
    }
  },

  /**
   * After a party has been recovered with a recovery key, it must not back up to an older recovery key that
   * this key has replaced.
   */
  *'G9 recovery key'(trace) {
    for (const backup of trace.honest('backed-up')) {
      const { party, recoveryKey, n } = backup;
      const recovered = trace.all('recovered', { party }, n).filter((each) => trace.survives(each, n));
      if (recovered.some((each) => each.recoveryKey > recoveryKey))
        yield [backup, `${party} is recovered, and backs up a share to a recovery key that was replaced`];
    }
  },
} satisfies Record<`G${number} ${string}`, Check>;

export interface Violation {
  readonly check: keyof typeof CHECKS;
  readonly fact: Fact;
  readonly text: string;
}

/** Returns all violations in the trace, earliest first. */
export const violationsOf = (trace: Trace): Violation[] =>
  (Object.entries(CHECKS) as [Violation['check'], Check][])
    .flatMap(([check, find]) => Array.from(find(trace), ([fact, text]) => ({ check, fact, text })))
    .toSorted((a, b) => a.fact.n - b.fact.n);
