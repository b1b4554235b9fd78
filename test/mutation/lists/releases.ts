/** Attestations, JWT headers, the JWKS, and the plug-in for cosign. */
import type { Mutant } from '../mutant.js';

const ofStatements = {
  file: 'content/in-toto',
  test: 'content/dsse',
  named: 'rejects a statement that is invalid, or that consumers could interpret in two ways',
};
const ofEnvelopes = { file: 'content/dsse', test: 'content/dsse' };
const ofHeaders = {
  file: 'content/jwt-header',
  test: 'content/jwt-header',
  named: 'a header with another key',
};
const ofJobs = { test: 'jobs/releases' };

export const mutants: readonly Mutant[] = [
  {
    name: 'names that differ only in case are accepted outside the predicate',
    file: 'content/in-toto',
    edits: [["first === 'predicate'", 'true']],
    test: 'content/dsse',
    named: 'only the names of build variables may differ in case alone',
  },
  {
    name: 'a key may sign dsse and text',
    ...ofEnvelopes,
    file: 'content/content',
    edits: [["names.includes('dsse') && names.includes('text')", 'false']],
    named: 'an attestation is also a valid text, so a key cannot sign both message types',
  },
  {
    name: 'a payload may have any length',
    ...ofEnvelopes,
    edits: [['payload.length !== Number(length)', 'false']],
    named: 'accepts only the canonical pre-authentication encoding',
  },
  {
    name: 'a payload type can be mistaken for a predicate type',
    ...ofEnvelopes,
    edits: [["type.includes(':')", 'false']],
    named: 'other payloads',
  },
  {
    name: 'two members may have names that differ only in case',
    ...ofStatements,
    edits: [['lookalike !== undefined', 'false']],
  },
  {
    name: 'a statement may have any payload type',
    ...ofStatements,
    edits: [['!PAYLOAD_TYPE.test(payloadType)', 'false']],
  },
  {
    name: 'an artifact without a name is skipped',
    ...ofStatements,
    edits: [['names.length === artifacts.length', 'true']],
    named: 'omits the decoded field names if an artifact has no name',
  },
  {
    name: 'a rule for certificates allows attestations',
    file: 'approvals/rules/kind-condition',
    edits: [['isForOtherMessageTypes(judged.rule)', 'false']],
    test: 'approvals/attestations',
    named: 'a rule with names or type allows attestations only if it lists the message type dsse',
  },
  { name: 'jwk may be any key', ...ofHeaders, edits: [['!isSameKey({ kty, crv, x, y }, own)', 'false']] },
  { name: 'jwk may have any member', ...ofHeaders, edits: [['other !== undefined', 'false']] },
  { name: 'x5c may certify any key', ...ofHeaders, edits: [['!isSameKey(keyIn(first), own)', 'false']] },
  {
    name: 'a header may have any field',
    ...ofHeaders,
    edits: [['!STRING_PARAMETERS.includes(name)', 'false']],
  },
  {
    name: 'jku has no risk flag',
    ...ofHeaders,
    edits: [['name in header', 'false']],
    named: 'a header with a key URL or an ACME URL has a risk flag',
  },
  {
    name: 'anybody gets every JWKS',
    ...ofJobs,
    file: 'endpoints/http/jwks',
    edits: [['set.name === name ? set.keys : []', '[name]']],
    named: 'jose verifies a JWT with the published JWKS, and other key sets need authentication',
  },
  {
    name: 'the plug-in accepts every signature',
    ...ofJobs,
    file: 'cli/cosign/methods',
    edits: [['return verify();', 'return true;']],
    named: 'sends a digest only',
  },
];
