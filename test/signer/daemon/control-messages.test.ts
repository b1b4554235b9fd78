// Tests the control messages between daemons: each has exactly one encoding, sizes are limited, and the id of
// a request covers its whole content.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { UndecodableError } from '#src/core/codec.js';
import { MAX_PARTIES } from '#src/mpc/crypto/access/policy.js';
import {
  decodeControl,
  encodeControl,
  encodeRequest,
  MAX_BACKED_UP,
  MAX_REQUEST_BYTES,
} from '#src/signer/daemon/control-messages.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import type { RequestItem } from '#src/signer/party/operations/sign.js';
import type { OperationRequest } from '#src/signer/party/operations/table.js';
import { MESSAGES, REQUESTS } from '../../support/daemons/control-messages.js';

const { sign: content, keygen: keygenRequest } = REQUESTS;
const [item] = content.items as [RequestItem];
const idOf = (from: string, request: OperationRequest): string => describeRequest(from, request).id;

test('decodes the control message with the largest number of values', () => {
  const shares = new Array(MAX_BACKED_UP).fill({
    key: randomBytes(16),
    shid: randomBytes(32),
    own: 'present',
    openers: [],
    copies: [],
  });
  const body = { anew: true, folder: 'ready' as const, recoveryKey: null, shares };
  assert.deepEqual(decodeControl('backed-up', encodeControl('backed-up', body)).body, body);
});

/** These messages all have the same body, so they differ only in their subject. */
const ID_ONLY: readonly string[] = ['ended', 'lasting', 'not-now', 'recall', 'recalled', 'waits'];

test('every message survives a round trip, and is rejected under any other subject', () => {
  for (const [subject, bytes] of MESSAGES) {
    const message = decodeControl(subject, bytes);
    assert.deepEqual(encodeControl(message.subject, message.body as never), bytes);
    for (const [other] of MESSAGES)
      if (other !== subject && !(ID_ONLY.includes(subject) && ID_ONLY.includes(other)))
        assert.throws(() => decodeControl(other, bytes), UndecodableError, `${subject} as ${other}`);
  }
  for (const subject of ['', 'message', '__proto__', 'constructor'])
    assert.throws(() => decodeControl(subject, MESSAGES[0]![1]), UndecodableError);
});

test('a request fits a message of 1 MiB and the maximum number of parties, but not a much longer message', () => {
  const quorum = Array.from({ length: MAX_PARTIES }, (_, index) => `${index}`.padStart(32, 'x'));
  const longest = {
    ...content,
    quorum,
    receivers: quorum,
    items: [{ ...item, message: new Uint8Array(1024 * 1024) }],
  };
  assert.ok(encodeRequest(longest).length <= MAX_REQUEST_BYTES);
  const bytes = encodeControl('request', { content: longest });
  assert.deepEqual(decodeControl('request', bytes).body, { content: longest });

  const more = { ...content, items: [{ ...item, message: new Uint8Array(MAX_REQUEST_BYTES + 1024) }] };
  assert.throws(
    () => decodeControl('request', encodeControl('request', { content: more })),
    UndecodableError,
  );
});

test('the id of a request depends on its initiator and on its whole content', () => {
  const others: readonly OperationRequest[] = [
    { ...content, nonce: randomBytes(16) },
    { ...content, client: 'shop' },
    { ...content, key: randomBytes(16) },
    { ...content, items: [{ ...item, message: Uint8Array.from([...item.message, 0]) }] },
    { ...content, items: [{ ...item, path: [0, 6] }] },
    { ...content, items: [{ ...item, kind: 'text' }] },
    { ...content, items: [item, item] },
    { ...content, quorum: ['alice', 'charlie'] },
    { ...content, receivers: ['bob'] },
    { ...content, quorum: ['alice'], receivers: ['bob', 'alice'] },
    { operation: 'refresh', nonce: content.nonce, client: null, key: content.key, epoch: 0 },
    { operation: 'refresh', nonce: content.nonce, client: null, key: content.key, epoch: 1 },
    { ...keygenRequest, nonce: content.nonce },
    { ...keygenRequest, nonce: content.nonce, curve: 'secp256k1' },
    { ...keygenRequest, nonce: content.nonce, name: 'treasury' },
  ];
  const ids = [idOf('alice', content), idOf('bob', content), ...others.map((other) => idOf('alice', other))];
  assert.equal(new Set(ids).size, ids.length);
  assert.match(ids[0]!, /^[0-9a-f]{64}$/);
  assert.equal(idOf('alice', { ...content }), ids[0]);
});

test('rejects an import request whose public key is not a point on its curve', () => {
  const content = REQUESTS.import;
  const bytes = encodeControl('request', { content });
  const at = Buffer.from(bytes).indexOf(content.publicKey);
  bytes.fill(0xff, at, at + content.publicKey.length);
  assert.throws(() => decodeControl('request', bytes), UndecodableError);
});
