// Tests the escaping of untrusted text in chat messages, against the rules in Slack's "Formatting text" and
// Mattermost's "Slack compatibility".
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { chatText, literal } from '#src/apps/endpoints/notifications/message.js';
import { either } from '../../../support/torture.js';

const ACTIVE = [
  ...[
    '@channel',
    '<!here>',
    '<@U1>',
    '<#C1|x>',
    '&lt;!all&gt;',
    '~town-square',
    '#general',
    '[x](y)',
    '![x](y)',
  ],
  ...[
    '<https://a.example|bank>',
    'https://host/x',
    'mailto:ann',
    'tel:123',
    'www.example.com',
    'ann@example.com',
  ],
  ...[
    '192.0.2.1/x',
    'пример.рф',
    'example。com',
    '1.example',
    '`',
    '```',
    '\n# Approved',
    '\r',
    '\u2028',
    '\\',
    ':tada:',
  ],
];

test('untrusted text cannot become a mention, a link or a separate line', async () => {
  const link = 'https://alice.example/#/requests/ab';
  const check = (text: string): void => {
    const fields = {
      summary: text,
      note: text,
      reason: text,
      keyName: text,
      client: text,
      approvers: [text],
    };
    const lines = chatText({
      event: 'waiting',
      party: 'alice',
      from: 'bob',
      time: '',
      link,
      ...fields,
    }).split('\n');
    assert.equal(lines.pop(), link);
    assert.equal(lines.length, 7);
    for (const line of lines) {
      const [, code] = /^[\w' ():]+`([^`\r\u2028]+)`$/.exec(line) ?? assert.fail(line);
      assert.doesNotMatch(code!, /[<>&@#~]|\]\(|\\$|[a-z]:\S|[.。．｡]\p{L}|\d\.\d+\.\d/iu);
    }
  };
  for (const text of ACTIVE) for (const each of [text, `"${text}"`]) check(each);
  const pieces = fc.array(fc.constantFrom(...ACTIVE, ...'.:( a1'), { minLength: 1 });
  await fc.assert(
    fc.property(pieces, (each) => check(each.join(''))),
    { numRuns: either(300, 20_000) },
  );
});

test('amounts, times and sentences stay as they are', () => {
  for (const text of [
    'pay 1,250.75 USDC (fee 0.001) at 10:30. Thanks: Ann',
    'It is 0.09.',
    'Bob’s Müller GmbH 請求書',
  ])
    assert.equal(literal(text), `\`${text}\``);
  assert.equal(literal('ann@example.com'), '`ann＠example[.]com`');
  assert.ok(literal('x'.repeat(100_000)).length < 600);
});

test('shows a threshold in words, but leaves a text to sign as it is', () => {
  const summary = 'policy Threshold(2, Leaf(alice), Leaf(bob), Leaf(charlie))';
  const textOf = (operation: string): string =>
    chatText({ event: 'waiting', party: 'alice', time: '', operation, summary });
  assert.match(textOf('keygen'), /policy 2 of 3 \(alice, bob, charlie\)/);
  assert.ok(textOf('sign').includes(summary));
});

test('a payroll names the request that it replaces, and a suspension is not blamed on an operator alone', () => {
  const [party, time] = ['bob', ''];
  const summary = 'sign 2 payments (ethereum) with the key 05b7';
  assert.match(
    chatText({ event: 'waiting', party, time, operation: 'sign', summary, replaces: 'ab'.repeat(32) }),
    /^Request: `sign 2 payments \(ethereum\)`\nReplaces the request: `(ab){8}`$/m,
  );
  const by = (operator: string) => chatText({ event: 'suspended', party, time, operator }).split('\n').at(-1);
  assert.equal(by('bob'), 'By: `the operator of bob`');
  assert.equal(by('alice'), 'By: `the operator of alice`, or an approver at its console');
});
