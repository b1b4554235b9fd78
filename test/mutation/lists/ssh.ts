/** SSH certificates and logins: their readers, and the conditions of rules. */
import type { Mutant } from '../mutant.js';

type Row = readonly [name: string, before: string, after: string];

const inFile = (file: string, test: string, ...rows: readonly Row[]): Mutant[] =>
  rows.map(([name, before, after]) => ({ name, file, edits: [[before, after]], test }));

export const mutants: readonly Mutant[] = [
  ...inFile(
    'content/ssh/certificate',
    'content/ssh-certificate',
    [
      'an SSH certificate names any authority',
      '!equalBytes(authority, keyBlob(publicKeyOf(context)))',
      'false',
    ],
    ['an SSH certificate needs no principal', 'principals.length === 0', 'false'],
    ['an SSH principal may have a comma', "name.includes(',')", 'false'],
  ),
  ...inFile('content/ssh/options', 'content/ssh-certificate', [
    'an SSH option may occur twice',
    'options.has(name)',
    'false',
  ]),
  ...inFile(
    'content/ssh/login',
    'content/ssh-login',
    ['an unbound SSH login is not grave', "grave: ['unbound-logins']", 'grave: []'],
    ['a claimed SSH server is not verified', '!isSignatureOf(hostKey, login.session, signature)', 'false'],
    ['a claimed SSH server is the host', 'claimedHost: host', 'host'],
  ),
  ...inFile(
    'content/ssh/server',
    'content/ssh-login',
    ['an SSH host certificate is not verified', '!isSignatureOf(authority, content, signature)', 'false'],
    ['an SSH authority names any server', 'fitsList(name, list))', 'true)'],
  ),
  ...inFile(
    'approvals/ssh-conditions',
    'approvals/ssh-rules',
    ['a rule for X.509 allows SSH certificates', 'isForOthers(judged.rule)', 'false'],
    ['a rule for SSH users allows hosts', "facts.type === 'host'", 'false'],
    ['an SSH certificate needs no source address', 'sourceAddress.length === 0', 'false'],
  ),
  ...inFile('doors/ssh/binding', 'doors/ssh-agent-limits', [
    'an SSH client brings its own claim',
    'if (hasClaim(data))',
    'if (false)',
  ]),
];
