/** Each statement proves itself, has a quota, and reaches every party that it concerns. */
import type { Mutant } from '../mutant.js';

type Row = readonly [name: string, from: string, to: string, named: string];

const of = (file: string, test: string, rows: readonly Row[]): Mutant[] =>
  rows.map(([name, from, to, named]) => ({
    name,
    file: `daemon/statements/${file}`,
    edits: [[from, to]],
    test: `daemon/${test}`,
    named,
  }));

export const mutants: readonly Mutant[] = [
  ...of('decisions', 'approvals/policy-approvals', [
    [
      'an approval is not checked',
      'checkPersonalApproval(policyOf(this.#context), id, approval)',
      "'alice'",
      'approvals that do not count are refused',
    ],
    [
      'an approval may count for ever',
      '> MAX_MILLIS',
      '> Infinity',
      'approvals that do not count are refused',
    ],
    [
      'a person fills the log with approvals',
      '!this.#whyNot(earlier.approval)',
      'false',
      'does not fill the log',
    ],
  ]),
  ...of('decisions', 'approvals/last-checks', [
    [
      'an approval does not expire',
      'approval.until <= this.#context.clock.now().getTime()',
      'false',
      'an approval ends with its time',
    ],
    [
      'an approval outlasts its file',
      'approval.policy !== policyOf(this.#context).hash',
      'false',
      'an approval ends with its time',
    ],
  ]),
  ...of('decisions', 'requests/guards', [
    [
      'approvals that expire at once fill the log',
      'count >= MAX_APPROVALS',
      'false',
      'approvals that expire at once',
    ],
  ]),
  ...of('decisions', 'approvals/rejections', [
    [
      'a request takes any number of approvals',
      'open.given.size >= MAX_APPROVALS',
      'false',
      'has no room for further approvals',
    ],
    [
      'a rejection is believed without its proof',
      'checkRejection(policy, id, approval)',
      "'bob'",
      'is not believed without the proof',
    ],
    [
      'a rejection is not recorded',
      'if (audit.unfinished().has(id))',
      'if (false)',
      'honours and records a rejection',
    ],
  ]),
  ...of('requests', 'approvals/rejections', [
    [
      'a participant goes on after a rejection',
      'participant.refuse(id, rejection);',
      '',
      'waits for the operator of a participant',
    ],
    [
      'a rejection of an unread request is forgotten',
      'participant.record(id);',
      '',
      'rejected before it is read',
    ],
  ]),
  ...of('statements', 'approvals/rejections', [
    ['nothing is relayed', 'this.#relay([statement], sender);', ';', 'sends the proof before'],
  ]),
  ...of('statements', 'approvals/rejections-everywhere', [
    [
      'a party that was away gets no rejection',
      '...decisions.rejections(),',
      '',
      'cannot show the approvals alone',
    ],
  ]),
  ...of('decisions', 'approvals/rejections-everywhere', [
    ['an approval is stored as a rejection', "|| decision !== 'rejected'", '', 'is not stored'],
    ['a rejection is stored for another request', 'requestId(request) !== id', 'false', 'is not stored'],
    ['a rejection of a request in the future is stored', '+ AHEAD_MILLIS', '+ Infinity', 'is not stored'],
    ['rejections of invented requests fill the log', 'if (!hasRoom)', 'if (false)', 'cannot fill the log'],
    [
      'a rejection of a request that is not resumed is dropped',
      'logged.approvals.some(isRejection)',
      'true',
      'that only the log of a restarted holder has',
    ],
  ]),
  ...of('decisions', 'approvals/suspensions', [
    [
      'a suspended person rejects a change',
      'this.#prohibitions.suspended.has(person)',
      'false',
      'cannot reject a change',
    ],
    [
      'a suspended person cannot reject a signature',
      "ruleOperationOf(operation) === 'approvals' &&",
      '',
      'cannot reject a change',
    ],
  ]),
  ...of('prohibitions', 'approvals/suspensions', [
    [
      'an approver who is named again is not suspended',
      'keys()) this.#update(person);',
      'keys());',
      'outlasts other files',
    ],
    [
      'a party that was down misses the suspension of a removed approver',
      'personField.safeParse(subject).success',
      'false',
      'the suspension of a removed approver',
    ],
    [
      'an approval is taken during a suspension',
      'this.suspended.has(person)',
      'false',
      'a lifting voids the approvals',
    ],
    [
      'a lifting voids no approval',
      '!liftingsIn(approval).includes(idOf(lifting))',
      'false',
      'a lifting voids the approvals',
    ],
    [
      'an ignored party voids approvals',
      '!this.#isIgnored(person, lifting.author) &&',
      '',
      'an ignored party voids nothing',
    ],
    ['a party signs for another', 'signed.party === author', 'true', 'only its author'],
    ['a party uses up its numbers', 'number > clock.now().getTime()', 'false', 'only its author'],
    ['an old suspension replaces a new one', 'entry.prohibition?.number ?? 0', '0', 'only its author'],
    [
      'a replaced certificate lifts',
      "status === 'current' ? number : 0",
      'number',
      'a replaced certificate proves',
    ],
    [
      "a thief's lifting is signed again",
      '&& entry.lifting.number <= entry.lifted',
      '',
      'signs its own lifting again',
    ],
    [
      'a lifting from a lost folder ends a new suspension',
      'entry.isGivenHere &&',
      'false &&',
      'from a lost state folder',
    ],
    ['a peer fills the log', '> BURST * CHANGE_MILLIS', '> Infinity', 'cannot fill the log'],
    ['a suspension waits like a lifting', 'mayWait && refilledAt', 'refilledAt', 'cannot fill the log'],
    ['a peer fills a party without an approval policy', '&& hasRoom()', '', 'within a quota'],
  ]),
  ...of('prohibition-entry', 'approvals/suspensions', [
    [
      'an ignored peer suspends again',
      'entry.overruled && !entry.isIgnored',
      'entry.overruled',
      'that the operator ignores',
    ],
  ]),
  ...of('prohibitions', 'approvals/uncheckable-statements', [
    [
      'a peer freezes a party after its recovery',
      'lossesOf(this.#context.store).isUnheard(sender)',
      'true',
      'once from each peer',
    ],
    ['a peer freezes a key that was never lost', '!mayBeLost ||', '', 'that were created in it'],
    ['a peer freezes a new key in advance', "origin === 'keygen' ||", '', 'that were created in it'],
    [
      'a freeze does not come back with its key',
      'this.#restoreFreeze(key);',
      '',
      'gets its freeze back with the key',
    ],
    ['an older uncheckable lifting is dropped', '&& !isDeferred', '', 'has missed a later one'],
    [
      'a signature is not checked',
      "if (status === 'invalid') throw",
      'if (false) throw',
      'displaces no checked one',
    ],
    [
      'an uncheckable suspension is dropped',
      "status === 'invalid' && type === 'suspension'",
      'false',
      'outlasts the removal of its author',
    ],
    [
      'an uncheckable suspension is not relayed',
      '? this.#unsignedIn(entry)',
      '? []',
      'outlasts the removal of its author',
    ],
    [
      'a party that has left still signs',
      'signed.party === author && this.#isMember(author)',
      'signed.party === author',
      'outlasts the removal of its author',
    ],
    [
      'an overruled suspension is relayed as that of its relayer',
      "this.#statusOf(prohibition) !== 'invalid'",
      'true',
      'stops relaying it',
    ],
    [
      'a party that has left voids approvals',
      'lifting !== null && this.#isMember(author)',
      'lifting !== null',
      'voids no approval',
    ],
    [
      'the lifting of a party that has left is relayed',
      '&& this.#isMember(entry.author)',
      '',
      'voids no approval',
    ],
    ['invented authors fill the challenge', '=> this.#isMember(author))', '=> true)', 'voids no approval'],
    ['a flood of liftings comes first', 'one.length - other.length', '0', 'out of the challenge'],
    [
      "a thief's suspension is signed again",
      'if (entry.isGivenHere) entry',
      'if (true) entry',
      'does not sign again',
    ],
    ['a checkable lifting gives way', "&& this.#statusOf(lifting) === 'invalid'", '', 'with a lower number'],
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
    ['a peer uses up numbers', 'Math.min(number, 2 * this.#seconds)', 'number', 'uses up no numbers'],
    ['invented authors fill the journal', 'holding.length >= MAX_RELAYED.holding', 'false', 'fill neither'],
    ['invented approvers fill the journal', 'this.#checkSubject(entry, true);', '', 'fill neither'],
    ['invented suspensions are not paced', 'sender, holding.length > 0', 'sender, false', 'fill neither'],
    ['a peer freezes a recovering party again', '|| entry.relayed.length > 0', '', 'once from each peer'],
  ]),
  ...of('prohibitions', 'freezes/operator', [
    [
      'a peer fills the memory with keys',
      'holdersOfKey(this.#context, subject).includes(author)',
      'true',
      'is kept only for stored keys',
    ],
  ]),
  ...of('statements', 'freezes/operator', [
    ['a refusal outlasts the freeze', 'this.changes += 1; if (of', 'if (of', 'repeated after the lifting'],
  ]),
  ...of('statements', 'approvals/deferred-statements', [
    [
      'what does not count yet is dropped',
      'this.#defer(this.#peer(sender), statement);',
      '',
      'as soon as the approval policies are equal',
    ],
    [
      'deferred statements fill the memory',
      'bytes > (isProhibition ? 4 : 1) * MAX_DEFERRED_BYTES',
      'false',
      'what has found no room',
    ],
  ]),
  ...of('personal-freezes', 'freezes/people', [
    ['any freeze is taken', 'checkFreeze(policy, freeze);', '', 'only what the person has signed'],
    ['a lifted freeze is replayed', '|| freezes.isLifted(freeze)', '', 'cannot be replayed'],
    ['a person fills the disk', 'full !== undefined', 'false', 'a bounded number of freezes'],
    ['one peer brings the freeze of a removed person', 'Math.max(1, enough)', '1', 'outlives the removal'],
    ['peers lift without approvals', ".decision === 'approved'", ".decision !== ''", 'no number of peers'],
    [
      'a peer lifts without gate records',
      '!isCommittedByMajority(',
      'false && (',
      'with the gate records of a majority',
    ],
  ]),
  ...(
    [
      [
        'a returning party denies its own callers',
        '2 * unconfirmed.length <= parties.length',
        'true',
        'a caller who asks at once',
      ],
      [
        'the newer policy of a peer delays no denial',
        '[initiator, ...this.#differing]',
        '[initiator]',
        'for some seconds only',
      ],
      [
        'a minority denies before its peers have connected',
        'this.#isStarting ||',
        '',
        'just after its start',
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
    name: 'the removal of its person voids a rejection on its way',
    file: 'daemon/statements/decisions',
    edits: [['open?.policy?.hash === approval.policy', 'false']],
    test: 'daemon/approvals/rejections',
    named: 'was on its way',
    hangs: true,
  },
  {
    name: 'the upgrade ends a suspension',
    file: 'approvals/enrolments',
    edits: [['file?.suspensions ?? []', '[]']],
    test: 'daemon/approvals/suspensions',
    named: 'suspensions of version 0.3',
  },
  {
    name: 'audit verify counts a voided approval',
    file: 'approvals/recorded-approvals',
    edits: [['&& covers(each)', '']],
    test: 'daemon/approvals/suspensions',
    named: 'a lifting voids the approvals',
  },
];
