// Tests which messages count as tokens, whose signatures the audit log must not keep.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasBearerToken } from '#src/policy/content/bearer-tokens.js';

test('a JWT or a login is a token under any message type, and also beside other messages', () => {
  const has = (kind: string, ...texts: string[]): boolean =>
    hasBearerToken(texts.map((text) => ({ kind, message: Buffer.from(text) })));
  assert.ok(has('jwt', 'ICB7.e30'));
  assert.ok(has('bytes', 'a release', 'eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJhbm4ifQ'));
  assert.ok(has('ethereum-message', 'shop.example wants you to sign in with your Ethereum account:\n0x'));
  assert.ok(!has('text', 'a release', 'eyJ is how a token begins.'));
});
