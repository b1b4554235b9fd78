/** SSH certificates and logins: their decoders, and the conditions of rules. */
import type { Mutant } from '../mutant.js';

type Row = readonly [name: string, before: string, after: string, named: string];

const inFile = (file: string, test: string, ...rows: readonly Row[]): Mutant[] =>
  rows.map(([name, before, after, named]) => ({ name, file, edits: [[before, after]], test, named }));

export const mutants: readonly Mutant[] = [
  ...inFile(
    'content/ssh/certificate',
    'content/ssh-certificate',
    [
      'an SSH certificate may name any authority',
      '!equalBytes(authority, keyBlob(publicKeyOf(context)))',
      'false',
      'rejects a certificate that is malformed, ambiguous or too broad',
    ],
    [
      'an SSH certificate needs no principal',
      'principals.length === 0',
      'false',
      'rejects a certificate that is malformed, ambiguous or too broad',
    ],
    [
      'an SSH principal may have a comma',
      "name.includes(',')",
      'false',
      'rejects a certificate that is malformed, ambiguous or too broad',
    ],
  ),
  ...inFile('content/ssh/options', 'content/ssh-certificate', [
    'an SSH option may occur twice',
    'options.has(name)',
    'false',
    'rejects a certificate that is malformed, ambiguous or too broad',
  ]),
  ...inFile(
    'content/ssh/login',
    'content/ssh-login',
    [
      'an unbound SSH login has no risk flag',
      "riskFlags: ['unbound-logins']",
      'riskFlags: []',
      'a login that names no server has a risk flag, and no decoded field host',
    ],
    [
      'a claimed SSH server is not verified',
      '!isSignatureOf(hostKey, login.session, signature)',
      'false',
      'verifies and shows a claimed server, and keeps the risk flag',
    ],
    [
      'a claim hides a JWT',
      'if (startsLikeToken(signed))',
      'if (false)',
      'accepts a session id that begins like a JWT by chance, but rejects one that is a JWT',
    ],
    [
      'a claimed SSH server counts as the verified host',
      'claimedHost: host',
      'host',
      'verifies and shows a claimed server, and keeps the risk flag',
    ],
  ),
  ...inFile(
    'content/ssh/server',
    'content/ssh-login',
    [
      'an SSH host certificate is not verified',
      '!isSignatureOf(authority, content, signature)',
      'false',
      'names a server with a certificate by its known host key, or by the principals that a',
    ],
    [
      'an SSH authority may certify any server',
      'matchesPatternList(name, list))',
      'true)',
      'names a server with a certificate by its known host key, or by the principals that a',
    ],
  ),
  ...inFile(
    'approvals/rules/ssh-conditions',
    'approvals/ssh-rules',
    [
      'a rule for X.509 allows SSH certificates',
      'isForOtherMessageTypes(judged.rule)',
      'false',
      'a rule with names, days or type allows SSH certificates only if it lists that message type',
    ],
    [
      'a rule for SSH users allows hosts',
      "facts.type === 'host'",
      'false',
      'a host certificate needs a rule',
    ],
    [
      'an SSH certificate needs no source address',
      'sourceAddress.length === 0',
      'false',
      'can require critical options',
    ],
  ),
  ...inFile('endpoints/ssh/binding', 'endpoints/ssh-agent-limits', [
    'an SSH client can add its own claim',
    'if (hasClaim(data))',
    'if (false)',
    'a login that names no server must be for the bound session, and only the agent may add',
  ]),
];
