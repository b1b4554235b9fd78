/** The decoders of CRLs and OCSP responses, and the rule condition for them. */
import type { Mutant } from '../mutant.js';

const test = 'content/revocation';
const ofRules = { file: 'approvals/rules/revocation-conditions', test: 'approvals/revocation-rules' };

export const mutants: readonly Mutant[] = [
  {
    name: 'extra members at the end are ignored',
    file: 'content/x509/cursor',
    test,
    edits: [['if (!this.isAtEnd)', 'if (false)']],
    named: 'that verifiers could interpret differently',
  },
  {
    name: 'an extension may occur twice',
    file: 'content/x509/revocation',
    test,
    edits: [['other.id === id', 'false']],
    named: 'that verifiers could interpret differently',
  },
  {
    name: 'a revocation that is dated in the future counts as effective',
    file: 'content/x509/revocation',
    test,
    edits: [['at > from + DAY', 'false']],
    named: 'certificate valid',
  },
  {
    name: 'only the last entry can set a risk flag',
    file: 'content/x509/crl-entries',
    test,
    edits: [['isOther ||=', 'isOther =']],
    named: 'unknown extension',
  },
  {
    name: 'a rule for certificates allows revocation lists',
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
    name: 'a future revocation counts as a current one',
    ...ofRules,
    edits: [['isInFuture(facts.revokedFrom, judged.now)', 'false']],
    named: 'a rule without the status good rejects a revocation that is dated in the future',
  },
  {
    name: 'a full CRL does not imply the status good for the certificates that it omits',
    file: 'content/x509/crl',
    edits: [['!isDelta ||', '']],
    test: 'approvals/revocation-rules',
    named: 'statuses limits',
  },
];
