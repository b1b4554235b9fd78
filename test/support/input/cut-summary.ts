/**
 * Returns a message's summary in the truncated form that a list of requests shows after other summaries have
 * used up the size budget.
 */
import assert from 'node:assert/strict';
import type { DecodedMessage } from '#src/policy/content/message-type.js';
import { describeList, describeRequest, SUMMARY_BUDGET } from '#src/signer/service/describe/describe.js';

export function cutInList(decoded: DecodedMessage): string {
  const listed = {
    request: { operation: {}, facts: {} },
    valid: { messages: [decoded] },
    since: new Date(0),
    waitingFor: [],
  };
  const contents = ['x'.repeat(SUMMARY_BUDGET + 1)];
  const text = describeList([listed as never], (each) => ({ ...describeRequest(each), contents }))[0]!
    .contents[0]!;
  assert.ok(text.length <= 300, text);
  return text;
}
