/**
 * What the names and lifetimes in a rule match: SSH servers, patterns, wildcards, and the tolerance for
 * clocks.
 */
import type { Mutant } from '../mutant.js';

type Row = readonly [name: string, file: string, before: string, after: string, named: string];

const killedBy = (test: string, ...rows: readonly Row[]): Mutant[] =>
  rows.map(([name, file, before, after, named]) => ({ name, file, edits: [[before, after]], test, named }));

export const mutants: readonly Mutant[] = [
  ...killedBy(
    'approvals/ssh-hosts',
    [
      'only the first line of a host key counts',
      'config/known-hosts',
      'before === undefined ? names :',
      'true ? (before ?? names) :',
      'two servers share',
    ],
    [
      'a rule needs to match only the first server of a key',
      'approvals/rules/host-conditions',
      'servers.find(',
      'servers.slice(0, 1).find(',
      'two servers share',
    ],
    [
      'servers that have one name in common count as one server',
      'content/ssh/host-names',
      'identity.every(',
      'identity.some(',
      'two servers share',
    ],
    [
      'the fingerprint of a shared key names each server',
      'content/ssh/server',
      'servers.length === 1 && ',
      '',
      'two servers share',
    ],
    [
      'hooks see only one server of a shared key',
      'content/ssh/server',
      "servers.join(' ')",
      'first',
      'approvers, hooks and denials show every server that has the host key',
    ],
    [
      'a host name matches its servers on all ports',
      'content/ssh/host-names',
      'own.has(port)',
      'true',
      'a rule may omit the port, unless the same host has a different key on another port',
    ],
    [
      'a hashed name matches any name',
      'content/ssh/host-names',
      ".digest('base64') === hash",
      ".digest('base64') !== ''",
      'a hashed name matches',
    ],
    [
      'a pattern in known_hosts matches a pattern in a rule',
      'approvals/rules/host-conditions',
      'isHostPattern(name) ?',
      'false ?',
      'a pattern in known_hosts counts as many servers, and a negated name as none',
    ],
  ),
  ...killedBy(
    'approvals/name-patterns',
    [
      'an asterisk matches any characters',
      'approvals/rules/name-patterns',
      'LABEL.test(label)',
      'true',
      'exactly one label',
    ],
    [
      'a pattern matches the beginning of a name',
      'approvals/rules/name-patterns',
      "end === 'name'",
      "end !== 'address'",
      'exactly one label',
    ],
    [
      'a pattern of addresses matches names',
      'approvals/rules/name-patterns',
      'ADDRESS.test(name)',
      'true',
      'exactly one label',
    ],
    ['an asterisk alone is a pattern', 'approvals/rules/name-patterns', 'text !== ANY && ', '', 'a * alone'],
    [
      'only a leading asterisk is a wildcard',
      'approvals/rules/name-patterns',
      'name.includes(ANY)',
      'name.startsWith(ANY)',
      'a name with a * at any position needs the wildcards field',
    ],
    [
      'a question mark is not treated as a wildcard in SSH',
      'approvals/rules/name-patterns',
      '/[*?]/',
      '/[*]/',
      'a name with a * at any position needs the wildcards field',
    ],
  ),
  ...killedBy('approvals/rewritten-logs', [
    'every log may have inner wildcards',
    'approvals/audit/recorded-conditions',
    '&& mayBeBefore05(version)',
    '',
    'a wildcard inside a name',
  ]),
  ...killedBy('approvals/lifetimes', [
    'the tolerance for clocks counts twice',
    'content/duration',
    'seconds - CLOCK_TOLERANCE',
    'seconds - 2 * CLOCK_TOLERANCE',
    'five minutes ahead',
  ]),
  ...killedBy(
    'content/bitcoin-taproot',
    [
      'a Taproot input may have a time-based lock',
      'content/bitcoin/inputs',
      '&& sequence <= LOCK_LENGTH_MASK',
      '',
      'rejects inputs of other keys, inputs with an invalid amount, and unsupported timelocks',
    ],
    [
      'a long relative lock is not in the summary',
      'content/bitcoin/display',
      'blocks <= BLOCKS_PER_DAY',
      'true',
      'BIP-326',
    ],
  ),
  ...killedBy('content/bitcoin-single', [
    'a SegWit input may have a block-based lock',
    'content/bitcoin/inputs',
    'isTaproot && sequence <= LOCK_LENGTH_MASK',
    'sequence <= LOCK_LENGTH_MASK',
    'rejects a sequence number only if it sets a relative timelock',
  ]),
];
