/** The readers of revocation lists and OCSP answers, and their condition. */
import type { Mutant } from '../mutant.js';

const test = 'content/revocation';
const ofRules = { file: 'approvals/revocation-conditions', test: 'approvals/revocation-rules' };

export const mutants: readonly Mutant[] = [
  {
    name: 'members after the last are overlooked',
    file: 'content/x509/cursor',
    test,
    edits: [['if (!this.isAtEnd)', 'if (false)']],
    named: 'that verifiers could interpret differently',
  },
  {
    name: 'an extension may stand twice',
    file: 'content/x509/revocation',
    test,
    edits: [['other.id === id', 'false']],
    named: 'that verifiers could interpret differently',
  },
  {
    name: 'a date in the future revokes',
    file: 'content/x509/revocation',
    test,
    edits: [['at > from + DAY', 'false']],
    named: 'certificate valid',
  },
  {
    name: 'only the last entry can be grave',
    file: 'content/x509/crl-entries',
    test,
    edits: [['isOther ||=', 'isOther =']],
    named: 'unknown extension',
  },
  {
    name: 'a rule for certificates allows lists',
    ...ofRules,
    edits: [['REVOCATION_KINDS.has(kind) && isForOtherMessageTypes', 'false && isForOtherMessageTypes']],
    named: 'allows neither',
  },
  {
    name: 'a rule allows every status',
    ...ofRules,
    edits: [['!isSubset([each], wanted)', 'false']],
    named: 'statuses limits',
  },
  {
    name: 'a future revocation passes for one',
    ...ofRules,
    edits: [['isInFuture(facts.revokedFrom, judged.now)', 'false']],
    named: 'a rule without the status good rejects a revocation that is dated in the future',
  },
  {
    name: 'a full CRL says nothing of what it omits',
    file: 'content/x509/crl',
    edits: [['!isDelta ||', '']],
    test: 'approvals/revocation-rules',
    named: 'statuses limits',
  },
];
