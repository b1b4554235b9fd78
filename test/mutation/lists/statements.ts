/** Each statement carries its own proof, has a quota, and reaches every party that it concerns. */
import type { Mutant } from '../mutant.js';

type Row = readonly [name: string, from: string, to: string, named: string];

const of = (file: string, test: string, rows: readonly Row[]): Mutant[] =>
  rows.map(([name, from, to, named]) => ({
    name,
    file: file.includes('/') ? `daemon/${file}` : `daemon/statements/${file}`,
    edits: [[from, to]],
    test: `daemon/${test}`,
    named,
  }));

export const mutants: readonly Mutant[] = [
  ...of('decisions', 'approvals/policy-approvals', [
    [
      'an approval is not checked',
      'this.verify(id, approval)',
      "'alice'",
      'refuses invalid approvals, each with a specific reason',
    ],
    [
      'an approval may count for ever',
      '> MAX_VALIDITY_MILLIS',
      '> Infinity',
      'refuses invalid approvals, each with a specific reason',
    ],
    [
      'an approver fills the log with approvals',
      '!this.#whyInvalid(id, earlier.approval)',
      'false',
      'repeated approvals by the same approver are recorded only once',
    ],
  ]),
  ...of('decisions', 'approvals/last-checks', [
    [
      'an approval does not expire',
      'approval.until <= this.#context.clock.now().getTime()',
      'false',
      'an approval becomes invalid when it expires, the policy changes, or its approver is',
    ],
    [
      'an approval stays valid after a policy change',
      '!this.isUnder(policyOf(this.#context), id, approval)',
      'false',
      'an approval becomes invalid when it expires, the policy changes, or its approver is',
    ],
  ]),
  ...of('decisions', 'requests/guards', [
    [
      'approvals that expire at once fill the log',
      'count >= MAX_APPROVALS',
      'false',
      'a peer with a passkey cannot fill the audit log with approvals that expire immediately',
    ],
  ]),
  ...of('decisions', 'approvals/rejections', [
    [
      'a request accepts any number of approvals',
      'open.given.size >= MAX_APPROVALS',
      'false',
      'a request that has the maximum number of approvals can still be rejected',
    ],
    [
      'a rejection is believed without its proof',
      'checkRejection(policy, id, approval)',
      "'bob'",
      "does not believe a peer's claim of a rejection without a valid signature",
    ],
    [
      'a rejection is not recorded',
      'if (audit.unfinished().has(id))',
      'if (false)',
      'honours and records a rejection',
    ],
  ]),
  ...of('requests/decided-requests', 'approvals/rejections', [
    [
      'a participant continues after a rejection',
      'participant.refuse(id, rejection);',
      '',
      'waits for the operator of a participant',
    ],
    [
      'a rejection of a request that is not decoded yet is forgotten',
      'participant.record(id);',
      '',
      'a request that is rejected before it is decoded cannot be submitted again',
    ],
  ]),
  ...of('statements', 'approvals/rejections', [
    [
      'nothing is relayed',
      'this.#relay([statement], sender);',
      ';',
      'a participant that has approved relays the rejection before it withdraws its approval',
    ],
  ]),
  ...of('statements', 'approvals/rejections-everywhere', [
    [
      'a party that was offline gets no rejection',
      '...decisions.rejections(),',
      '',
      'an initiator cannot hide a rejection from a party that was offline',
    ],
  ]),
  ...of('decisions', 'approvals/rejections-everywhere', [
    [
      'an approval is stored as a rejection',
      "|| decision !== 'rejected'",
      '',
      'does not store a forged, mismatched, future-dated or unauthorised rejection',
    ],
    [
      'a rejection is stored for another request',
      'requestId(request) !== id',
      'false',
      'does not store a forged, mismatched, future-dated or unauthorised rejection',
    ],
    [
      'a rejection of a request in the future is stored',
      '+ AHEAD_MILLIS',
      '+ Infinity',
      'does not store a forged, mismatched, future-dated or unauthorised rejection',
    ],
    ['rejections of invented requests fill the log', 'if (!hasQuota)', 'if (false)', 'cannot fill the log'],
    [
      'a rejection of a request that is not resumed is dropped',
      'logged.approvals.some(isRejection)',
      'true',
      'a rejection ends a durable request that a restarted holder has only in its audit log',
    ],
  ]),
  ...of('decisions', 'approvals/suspensions', [
    [
      'a suspended approver can reject a policy change',
      'this.#prohibitions.suspended.has(person)',
      'false',
      'a suspended approver cannot reject a policy change, but can reject a signature',
    ],
    [
      'a suspended approver cannot reject a signature',
      "ruleOperationOf(operation) === 'approvals' &&",
      '',
      'a suspended approver cannot reject a policy change, but can reject a signature',
    ],
  ]),
  ...of('prohibitions', 'approvals/suspensions', [
    [
      'a lifting does not warn of a lost passkey',
      'passkeys.every((each) => listed.includes(each))',
      'false',
      'a lifting names the passkeys from before the suspension',
    ],
    [
      'an approver who is added again is no longer suspended',
      'keys()) this.#update(person);',
      'keys());',
      'a suspension survives policy changes, new passkeys, restarts and the removal of its',
    ],
    [
      'a party that was down misses the suspension of a removed approver',
      'approverField.safeParse(subject).success',
      'false',
      'the suspension of a removed approver',
    ],
    [
      'an approval is accepted during a suspension',
      'this.suspended.has(person)',
      'false',
      'a lifting invalidates approvals from before and during the suspension, including withheld',
    ],
    [
      'a lifting invalidates no approval',
      '!liftingsIn(approval).includes(idOf(lifting))',
      'false',
      'a lifting invalidates approvals from before and during the suspension, including withheld',
    ],
    [
      "an ignored party's lifting invalidates approvals",
      '!this.#isIgnored(person, lifting.author) &&',
      '',
      "parties that receive different liftings agree on one, and an ignored party's lifting has",
    ],
    ['a party can sign a statement for another party', 'signed.party === author', 'true', 'only its author'],
    [
      'a party can use up its statement numbers',
      'number > clock.now().getTime()',
      'false',
      'only its author',
    ],
    ['an old suspension replaces a new one', 'entry.prohibition?.number ?? 0', '0', 'only its author'],
    [
      'a lifting under a replaced certificate counts',
      "status === 'current' ? number : 0",
      'number',
      'accepts a suspension that is signed under a replaced certificate, but not a lifting',
    ],
    [
      "a thief's lifting is signed again",
      '&& entry.lifting.number <= entry.lifted',
      '',
      'an author re-signs its own lifting under a new certificate, but not one signed with its',
    ],
    [
      'a lifting from a lost folder ends a new suspension',
      'entry.isGivenHere &&',
      'false &&',
      'from a lost state folder',
    ],
    [
      'a peer fills the log',
      '> BURST * CHANGE_MILLIS',
      '> Infinity',
      'a peer cannot fill the audit log with suspensions, and its latest statement eventually',
    ],
    [
      'a suspension is rate-limited like a lifting',
      'mayDefer && refilledAt',
      'refilledAt',
      'a peer cannot fill the audit log with suspensions, and its latest statement eventually',
    ],
    [
      'a peer fills the storage of a party that has no approval policy',
      '&& hasQuota()',
      '',
      'a party without an approval policy stores suspensions, up to a quota per author',
    ],
  ]),
  {
    name: 'an ignored peer suspends again',
    file: 'party/freezes/prohibition-entry',
    edits: [['entry.overruled && !entry.isIgnored', 'entry.overruled']],
    test: 'daemon/approvals/suspensions',
    named: 'that the operator ignores',
  },
  ...of('prohibitions', 'approvals/uncheckable-statements', [
    [
      'a peer freezes a party after its recovery',
      'recoveryStateOf(this.#context.store).awaitsAnswerFrom(sender)',
      'true',
      'once from each peer',
    ],
    [
      'a peer freezes a key that was never lost',
      '!mayBeLost ||',
      '',
      'a peer that never answered a new state folder cannot freeze the keys that were created in',
    ],
    [
      'a peer freezes a new key in advance',
      "origin === 'keygen' ||",
      '',
      'a peer that never answered a new state folder cannot freeze the keys that were created in',
    ],
    [
      'a freeze is not restored with its key',
      'this.#restoreFreeze(key);',
      '',
      'gets its freeze back with the key',
    ],
    [
      'an older unverifiable lifting is dropped',
      '&& !isDeferred',
      '',
      'a challenge includes the unverifiable lifting from a peer that has missed a later lifting',
    ],
    [
      'a signature is not checked',
      "if (status === 'invalid') throw",
      'if (false) throw',
      'an unverifiable lifting lifts nothing, and does not replace a verified lifting',
    ],
    [
      'an unverifiable suspension is dropped',
      "status === 'invalid' && type === 'suspension'",
      'false',
      'a suspension survives the removal of its author, and the loss of all machines that had',
    ],
    [
      'an unverifiable suspension is not relayed',
      '? this.#unsignedIn(entry)',
      '? []',
      'a suspension survives the removal of its author, and the loss of all machines that had',
    ],
    [
      'the signature of a party that has left still counts',
      'signed.party === author && this.#isMember(author)',
      'signed.party === author',
      'a suspension survives the removal of its author, and the loss of all machines that had',
    ],
    [
      "an overruled suspension is relayed as the relaying party's own",
      "this.#statusOf(prohibition) !== 'invalid'",
      'true',
      'stops relaying it',
    ],
    [
      'the lifting of a party that has left invalidates approvals',
      'lifting !== null && this.#isMember(author)',
      'lifting !== null',
      'a lifting by a party that has left invalidates no approval, and is not relayed',
    ],
    [
      'the lifting of a party that has left is relayed',
      '&& this.#isMember(entry.author)',
      '',
      'a lifting by a party that has left invalidates no approval, and is not relayed',
    ],
    [
      'invented authors fill the challenge',
      '=> this.#isMember(author))',
      '=> true)',
      'a lifting by a party that has left invalidates no approval, and is not relayed',
    ],
    [
      'a flood of liftings pushes others out of the challenge',
      'one.length - other.length',
      '0',
      'out of the challenge',
    ],
    [
      "a thief's suspension is signed again",
      'if (entry.isGivenHere) entry',
      'if (true) entry',
      'a party does not re-sign a suspension that a thief signed with its former TLS key',
    ],
    [
      'a verified lifting is replaced by an unverifiable one',
      "&& this.#statusOf(lifting) === 'invalid'",
      '',
      'with a lower number',
    ],
    [
      'an invented statement displaces a lifting',
      "&& this.#statusOf(statement) === 'current'",
      '',
      'with a lower number',
    ],
    [
      'an ignored peer relays suspensions',
      '[author, sender].some(',
      '[author].some(',
      'whom the operator can ignore',
    ],
    [
      'an ignored author suspends through others',
      '[author, sender].some(',
      '[sender].some(',
      'whom the operator can ignore',
    ],
    ['a relayed copy undoes a lifting', 'relayed.some(isSame)', 'false', 'whom the operator can ignore'],
    [
      "a peer can use up another party's statement numbers",
      'Math.min(number, 2 * this.#seconds)',
      'number',
      "a forged suspension does not hide a genuine one, and does not exhaust a party's numbers",
    ],
    [
      'invented authors fill the journal',
      'holding.length >= MAX_RELAYED.holding',
      'false',
      'forged suspensions cannot fill the journal or the audit log, or use up the quota of other',
    ],
    [
      'invented approvers fill the journal',
      'this.#checkSubject(entry, true);',
      '',
      'forged suspensions cannot fill the journal or the audit log, or use up the quota of other',
    ],
    [
      'invented suspensions are not rate-limited',
      'sender, holding.length > 0',
      'sender, false',
      'forged suspensions cannot fill the journal or the audit log, or use up the quota of other',
    ],
    ['a peer freezes a recovering party again', '|| entry.relayed.length > 0', '', 'once from each peer'],
  ]),
  ...of('prohibitions', 'freezes/operator', [
    [
      'a peer fills the memory with keys',
      'holdersOfKey(this.#context, subject).includes(author)',
      'true',
      "a peer's freeze statement does not freeze this party, and is stored only for known keys",
    ],
  ]),
  ...of('statements', 'freezes/operator', [
    [
      'a refusal is reused after the freeze is lifted',
      'this.changes += 1; for (const watcher of of',
      'for (const watcher of of',
      "a client's call succeeds when repeated after the unfreeze, and a client cannot freeze or",
    ],
  ]),
  ...of('statements', 'approvals/deferred-statements', [
    [
      'a statement that does not count yet is dropped',
      'this.#defer(this.#peer(sender), statement);',
      '',
      'a deferred approval counts as soon as both parties have the same approval policy',
    ],
    [
      'deferred statements fill the memory',
      'bytes > (isProhibition ? 4 : 1) * MAX_DEFERRED_BYTES',
      'false',
      "requests dropped statements again, and treats the peer's list as incomplete until then",
    ],
  ]),
  ...of('approver-freezes', 'freezes/approvers', [
    [
      'any freeze is accepted',
      'checkFreeze(policy, freeze);',
      '',
      'accepts a freeze only if the approver signed it for this key, policy and freeze id',
    ],
    ['a lifted freeze is replayed', '|| freezes.isLifted(freeze)', '', 'cannot be replayed'],
    [
      'an approver fills the disk with freezes',
      'reachedLimit !== undefined',
      'false',
      'limits the number of freezes per approver, and a lifting frees quota',
    ],
    [
      'one peer is enough to relay the freeze of a removed approver',
      'Math.max(1, enough)',
      '1',
      "a freeze survives its approver's removal, and a party then accepts it from a majority of",
    ],
    [
      'peers can lift a freeze without approvals',
      ".decision === 'approved'",
      ".decision !== ''",
      'peers cannot lift a freeze without valid approvals for that freeze',
    ],
    [
      'a peer can lift a freeze without gate records',
      '!isCommittedByMajority(',
      'false && (',
      'accepts a lifting from one peer, however late, with gate records of a majority including',
    ],
  ]),
  ...(
    [
      [
        'a party that was offline denies its own callers by an outdated policy',
        '2 * unconfirmed.length <= parties.length',
        'true',
        'a party that was offline signs a request that a missed policy change allows, even right',
      ],
      [
        "a peer's newer policy does not delay a denial",
        '[initiator, ...this.#differing]',
        '[initiator]',
        "a single peer that announces a different policy delays a party's denials only for a few",
      ],
      [
        'a peer without the proof of its policy ends the wait for a missed change',
        'isAnyAbsent &&',
        'false &&',
        'a party that meets a newer policy without its proof waits for the next peer',
      ],
      [
        'a party waits for a proof that no peer has',
        'isAnyAbsent &&',
        '',
        'a policy without a proof delays denials only briefly, and only while a peer is absent',
      ],
      [
        'a minority denies requests before its peers have connected',
        'this.#isStarting ||',
        '',
        'a minority that can sign waits for the other parties only shortly after startup',
      ],
    ] as const
  ).map(
    ([name, from, to, named]): Mutant => ({
      name,
      file: 'daemon/approvals/exchange',
      edits: [[from, to]],
      test: 'daemon/approvals/catching-up',
      named,
    }),
  ),
  {
    name: 'a rejection in transit becomes invalid when its approver is removed',
    file: 'daemon/statements/decisions',
    edits: [['this.isUnder(open.policy, id, approval)', 'false']],
    test: 'daemon/approvals/rejections',
    named: 'a rejection that was in transit when its approver was removed counts, but a later one',
    hangs: true,
  },
  {
    name: 'the upgrade ends a suspension',
    file: 'approvals/people/enrolments',
    edits: [['file?.suspensions ?? []', '[]']],
    test: 'daemon/approvals/suspensions',
    named: 'migrates suspensions from version 0.3: their authors sign them, and overruled ones stay',
  },
  {
    name: 'audit verify counts an invalidated approval',
    file: 'approvals/audit/recorded-approvals',
    edits: [['&& covers(each)', '']],
    test: 'daemon/approvals/suspensions',
    named: 'a lifting invalidates approvals from before and during the suspension, including withheld',
  },
];
