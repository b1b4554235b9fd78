// Tests the bodies for Teams, Google Chat and Discord against the rules and limits in their documentation.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { type ChatMessage, serviceOf } from '#src/apps/endpoints/notifications/formats.js';
import { chatText, type Notification } from '#src/apps/endpoints/notifications/message.js';
import { ChatWebhook } from '#src/apps/endpoints/notifications/receiver.js';
import { hasWords, wordsOf } from '#src/core/search.js';
import { CHAT_FORMATS, type ChatFormat } from '#src/signer/config/chat-formats.js';
import { looksLikeUrl } from '#src/signer/config/notification-settings.js';
import { pastedId } from '#src/treasury/ids/chat-id.js';
import { invoiceIdOf } from '#src/treasury/ids/invoices.js';
import { TestClock } from '../../../support/daemons/clock.js';

// Nothing is posted to these URLs.
const DISCORD = 'https://discord.com/api/webhooks/1/token';
const GOOGLE = 'https://chat.googleapis.com/v1/spaces/A/messages?key=k&token=t';
const WORKFLOW = 'https://a.b.environment.api.powerplatform.com/powerautomate/automations?sig=s';
const OTHER = 'https://chat.example/hooks/token';
const link = 'https://alice.example/#/requests/ab';

function messageOf(fields: Partial<Notification>): ChatMessage {
  const notification = {
    event: 'waiting',
    party: 'alice',
    time: '',
    summary: 'pay 5 ETH',
    link,
    ...fields,
  } as const;
  return { text: chatText(notification), ...notification };
}
const sent = (url: string, message: ChatMessage, format?: ChatFormat) =>
  JSON.parse(JSON.stringify(serviceOf(new URL(url), format).bodyOf(message)));

const plain = messageOf({
  note: '@everyone <users/all> <at>Ann</at> **[x](y)** {{DATE(2017-02-14T06:08:39Z)}}',
});

test('the host chooses the format unless the settings name one, and other receivers get the fields', () => {
  for (const url of [OTHER, `${DISCORD}/slack`, 'https://notdiscord.com/api/webhooks/1/token'])
    assert.deepEqual(sent(url, plain), plain);
  assert.deepEqual(sent(WORKFLOW, plain, 'slack'), plain);
  assert.deepEqual(sent(GOOGLE, plain), { text: plain.text });
  assert.deepEqual(sent(DISCORD, plain), { content: plain.text, allowed_mentions: { parse: [] }, flags: 4 });
  assert.deepEqual(sent(OTHER, plain, 'discord'), sent(DISCORD, plain));
  for (const url of [WORKFLOW, 'https://prod-1.westus.logic.azure.com/workflows/1'])
    assert.deepEqual(sent(url, plain), { ...plain, ...sent(url, plain, 'teams') });
  assert.doesNotMatch(plain.text, /[@<>]/);
});

test("Teams gets an Adaptive Card in which users' text is neither Markdown nor a function", () => {
  const { attachments, ...envelope } = sent(OTHER, plain, 'teams');
  const [{ contentType, content }] = attachments;
  assert.deepEqual(
    [envelope, contentType, content.type],
    [{ type: 'message' }, 'application/vnd.microsoft.card.adaptive', 'AdaptiveCard'],
  );
  assert.deepEqual(content.actions, [{ type: 'Action.OpenUrl', title: 'Open the console', url: link }]);
  const blocks: { type: string; inlines: { text: string }[] }[] = content.body;
  assert.ok(blocks.every(({ type }) => type === 'RichTextBlock'));
  const lines = blocks.map(({ inlines }) => inlines.map(({ text }) => text).join(''));
  assert.deepEqual(lines.slice(0, 2), ['Approval needed at alice', 'Request: pay 5 ETH']);
  assert.match(lines.at(-1)!, /＠everyone.*\*\*［x］\(y\)\*\* ｛｛DATE/);
});

test('a long message is cut to the limit of each service, and keeps its short values and its link', () => {
  const long = '請💸.'.repeat(200);
  const some = messageOf({ note: long, reason: long, keyName: long, client: long, approvers: [long] });
  const lines = (count: number): ChatMessage => ({
    ...some,
    text: some.text.replace(/\nReason.*/, (line) => line.repeat(count)),
  });
  for (const message of [some, lines(40), lines(400)]) {
    const [discord, google, teams] = [
      sent(DISCORD, message),
      sent(GOOGLE, message),
      sent(OTHER, message, 'teams'),
    ];
    assert.ok(discord.content.length <= 2_000);
    assert.ok(Buffer.byteLength(JSON.stringify(google)) <= 32_000);
    assert.ok(Buffer.byteLength(JSON.stringify(teams)) <= 28_000);
    for (const text of [discord.content, google.text] as string[]) {
      assert.ok(text.includes('Request: `pay 5 ETH`') && text.endsWith(`\n${link}`));
      assert.doesNotMatch(text, /\p{Cs}|^[^`\n]*`[^`\n]*$/mu);
    }
  }
});

test('Discord is asked to confirm a message, and only a confirmation counts as one', () => {
  const url = new URL(`${DISCORD}?thread_id=7&wait=false`);
  serviceOf(url).adjust!(url);
  assert.equal(url.href, 'https://discord.com/api/v10/webhooks/1/token?thread_id=7&wait=true');
  const answers = ['', 'ok', '{"id":"1"}', '{"name":"spaces/A/messages/B"}', '<html>ok</html>'];
  assert.deepEqual(
    [OTHER, DISCORD, GOOGLE, WORKFLOW].map((each) => answers.filter(serviceOf(new URL(each)).confirms)),
    [[answers[1]], [answers[2]], [answers[3]], []],
  );
});

test('a mock of Discord gets its body with wait=true', async (t) => {
  const server = createServer(async (request, response) =>
    response.end(JSON.stringify([request.url, await json(request)])),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/api/webhooks/1/token`;
  using webhook = new ChatWebhook(url, 'the URL', undefined, 'discord');
  assert.deepEqual(await webhook.post('1', plain, new TestClock(), new AbortController().signal), {
    status: 200,
    retryAfterMillis: undefined,
    body: JSON.stringify(['/api/webhooks/1/token?wait=true', sent(DISCORD, plain)]),
  });
});

test("the services' URLs are recognised as secrets even without their scheme", () => {
  for (const url of [DISCORD.replace('/1/', '/1234567890/'), GOOGLE, WORKFLOW])
    assert.ok(looksLikeUrl(url.replace('https://', '')), url);
});

test('ids can be pasted from every format, also from a message that was cut', () => {
  const request = 'ab'.repeat(32);
  const usual = ['invoice-2041#2', 'INV_2026.11/7', 'say "x" *y*', 'x'.repeat(128)];
  const odd = [
    'ann@example.com',
    'a[.]b',
    '<!here> #general',
    'a   b\\',
    '`{{DATE}}`',
    'tel:1&~',
    '192.0.2.1',
  ];
  const valuesIn = (message: ChatMessage, format: ChatFormat): string[] => {
    const { text, content, attachments } = sent(OTHER, message, format);
    const blocks: { inlines: { text: string }[] }[] | undefined = attachments?.[0].content.body;
    return blocks?.flatMap(({ inlines }) => inlines.map((each) => each.text)) ?? (text ?? content).split('`');
  };
  const long = 'long '.repeat(100);
  for (const format of CHAT_FORMATS) {
    for (const id of [...usual, ...odd]) {
      const payments = [{ id, summary: '' }] as never;
      const values = valuesIn(messageOf({ id: request, payments, warnings: Array(20).fill(long) }), format);
      const shown = values.find((each) => pastedId(each) === id) ?? assert.fail(`${format}: ${id}`);
      assert.ok(values.includes(request) && hasWords(id, wordsOf(shown)), `${format}: ${id}`);
      if (usual.includes(id)) assert.equal(shown, id);
      else assert.doesNotMatch(shown, /[<>&@#~[\]:.]| {2}|\\$/);
    }
    assert.ok(valuesIn(messageOf({ id: request, warnings: Array(99).fill(long) }), format).includes(request));
  }
  assert.match(pastedId(messageOf({ reason: 'waits behind "acme.nov#2"' }).text), /"acme\.nov#2"/);
});

test('a message has the invoice number as it was typed, and the id only if that says more', () => {
  const invoice = 'RE 2027/0045';
  const linesOf = (id: string): string[] =>
    [{ payments: [{ id, invoice, summary: '' }] }, { payment: { id, invoice, chain: 1 } as never }].map(
      (fields) =>
        messageOf(fields)
          .text.match(/^(Invoice|Payment id): .*/gm)!
          .join(),
    );
  assert.deepEqual(linesOf(invoiceIdOf('Müller', invoice)), Array(2).fill('Invoice: `RE 2027/0045`'));
  assert.deepEqual(linesOf('order-7'), Array(2).fill('Invoice: `RE 2027/0045`,Payment id: `order-7`'));
});
