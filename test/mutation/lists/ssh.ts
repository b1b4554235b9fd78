/** SSH certificates and logins: their readers, and the conditions of rules. */
import type { Mutant } from '../mutant.js';

type Row = readonly [name: string, before: string, after: string, named: string];

const inFile = (file: string, test: string, ...rows: readonly Row[]): Mutant[] =>
  rows.map(([name, before, after, named]) => ({ name, file, edits: [[before, after]], test, named }));

export const mutants: readonly Mutant[] = [
  ...inFile(
    'content/ssh/certificate',
    'content/ssh-certificate',
    [
      'an SSH certificate names any authority',
      '!equalBytes(authority, keyBlob(publicKeyOf(context)))',
      'false',
      'what servers could read otherwise',
    ],
    [
      'an SSH certificate needs no principal',
      'principals.length === 0',
      'false',
      'what servers could read otherwise',
    ],
    ['an SSH principal may have a comma', "name.includes(',')", 'false', 'what servers could read otherwise'],
  ),
  ...inFile('content/ssh/options', 'content/ssh-certificate', [
    'an SSH option may occur twice',
    'options.has(name)',
    'false',
    'what servers could read otherwise',
  ]),
  ...inFile(
    'content/ssh/login',
    'content/ssh-login',
    [
      'an unbound SSH login is not grave',
      "grave: ['unbound-logins']",
      'grave: []',
      'names no server is grave',
    ],
    [
      'a claimed SSH server is not verified',
      '!isSignatureOf(hostKey, login.session, signature)',
      'false',
      'a claimed server is verified',
    ],
    ['a claim hides a token', 'if (startsLikeToken(signed))', 'if (false)', 'a token as the session'],
    ['a claimed SSH server is the host', 'claimedHost: host', 'host', 'a claimed server is verified'],
  ),
  ...inFile(
    'content/ssh/server',
    'content/ssh-login',
    [
      'an SSH host certificate is not verified',
      '!isSignatureOf(authority, content, signature)',
      'false',
      'or by a known authority',
    ],
    ['an SSH authority names any server', 'fitsList(name, list))', 'true)', 'or by a known authority'],
  ),
  ...inFile(
    'approvals/ssh-conditions',
    'approvals/ssh-rules',
    [
      'a rule for X.509 allows SSH certificates',
      'isForOthers(judged.rule)',
      'false',
      'unless it names the kind',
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
    'an SSH client brings its own claim',
    'if (hasClaim(data))',
    'if (false)',
    'only the agent adds its claim',
  ]),
];
